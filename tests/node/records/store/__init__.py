"""Tests of ``node/records/store``."""
