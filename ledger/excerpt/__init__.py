"""Excerpts: the few leaves of a log that prove an entry. Cuts them from a log, and checks them."""
