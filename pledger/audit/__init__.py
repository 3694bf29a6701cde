"""Verifies a ledger or one record; reads, publishes and watches a ledger's files."""
