"""Checks what a family or an outsider holds: receipts, single records, awards and saved files."""
