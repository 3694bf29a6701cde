"""Encrypted bodies, their keys, and the access journal."""
