"""Tests of `cli.terminal`."""
