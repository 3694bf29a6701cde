"""Talks to the other nodes: polls heads, pulls logs, gathers cosignatures, compares clocks."""
