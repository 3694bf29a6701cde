"""Tests of `ledger.records`."""
