"""Tests of ``node/records/access``."""
