"""Destroys records after their last day or again after a loss, and proves why."""
