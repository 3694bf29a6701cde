"""Tests of `cli.office.web`."""
