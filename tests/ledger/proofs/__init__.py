"""Tests of `ledger.proofs`."""
