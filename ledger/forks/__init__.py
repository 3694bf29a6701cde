"""Logs with two histories: the evidence, and the rules for their repair."""
