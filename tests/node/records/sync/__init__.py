"""Tests of ``node/records/sync``."""
