"""Tests of `ledger.forks`."""
