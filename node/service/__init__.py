"""Connects the parts, and runs them: loops, process, status, health and metrics."""
