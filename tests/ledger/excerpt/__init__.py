"""Tests of `ledger.excerpt`."""
