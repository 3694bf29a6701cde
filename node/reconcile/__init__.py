"""Repairs a forked log by a new era."""
