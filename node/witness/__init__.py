"""Cosigns other agencies' logs, and pins their cards."""
