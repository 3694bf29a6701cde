"""Imports without a person."""
