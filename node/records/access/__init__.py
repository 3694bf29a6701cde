"""Reads records, and logs who has read them."""
