"""Tests of `pledger.base`."""
