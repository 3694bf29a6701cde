"""Reads the workspace for pages and files."""
