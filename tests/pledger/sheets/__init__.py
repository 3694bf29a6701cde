"""Tests of ``pledger/sheets``."""
