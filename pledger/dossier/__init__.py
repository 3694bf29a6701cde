"""A ledger as files: reads, writes, publishes and watches folders and ZIP files."""
