"""Tests of `node.record_store`."""
