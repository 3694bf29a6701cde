"""Tests of `pledger.imports`."""
