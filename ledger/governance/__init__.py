"""Rosters, cards and grants: who may write, and how many agencies certify a log."""
