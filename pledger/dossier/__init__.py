"""A ledger as files: reading, writing and publishing."""
