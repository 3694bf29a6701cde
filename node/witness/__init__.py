"""Cosigns other agencies' logs, and records their current cards in the own log."""
