"""Reads a school's file, and finds the rows of records in it."""
