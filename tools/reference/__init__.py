"""Writes the documents in ``docs`` that are generated from the code."""
