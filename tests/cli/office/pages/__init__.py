"""Tests of `cli.office.pages`."""
