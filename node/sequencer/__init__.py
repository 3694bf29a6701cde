"""Checks new entries, and appends them to the agency's own log."""
