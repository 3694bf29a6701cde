"""Tests of `cli.samples`."""
