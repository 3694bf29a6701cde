"""Tests of `ledger.schema`."""
