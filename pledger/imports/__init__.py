"""Reads a school's file, and makes records of its rows."""
