"""Comparisons with other programs for signed logs (``make bench-peers``)."""
