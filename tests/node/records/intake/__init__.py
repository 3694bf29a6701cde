"""Tests of ``node/records/intake``."""
