"""Saves and restores a workspace."""
