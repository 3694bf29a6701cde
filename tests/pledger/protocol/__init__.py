"""Tests of `pledger.protocol`."""
