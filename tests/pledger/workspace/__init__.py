"""Tests of `pledger.workspace`."""
