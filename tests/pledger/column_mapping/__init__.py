"""Tests of `pledger.column_mapping`."""
