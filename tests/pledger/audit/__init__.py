"""Tests of `pledger.audit`."""
