"""Cosigns other agencies' logs, and counts the cosignatures of each log."""
