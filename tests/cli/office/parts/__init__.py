"""Tests of `cli.office.parts`."""
