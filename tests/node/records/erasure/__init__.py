"""Tests of ``node/records/erasure``."""
