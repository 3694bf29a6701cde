"""Keeps the workspace in step with the agency's node."""
