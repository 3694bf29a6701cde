"""Logs with two histories: the evidence, the fork choice, and the repair."""
