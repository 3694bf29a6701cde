"""A ledger as files: reads, writes and publishes folders and ZIP files."""
