"""Tests of `ledger.governance`."""
