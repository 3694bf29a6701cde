"""Finds forks, stores their evidence, and opens new eras."""
