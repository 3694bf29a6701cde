"""Tests of `pledger.api`."""
