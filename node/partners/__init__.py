"""Replicates the agency's private data, encrypted, to two partners, and stores what they replicate here."""
