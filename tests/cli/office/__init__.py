"""Tests of `cli.office`."""
