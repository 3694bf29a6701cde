"""Pupils, classes and terms, without storage."""
