"""Tests of ``node/records/family``."""
