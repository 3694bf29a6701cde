"""Tests of `node.witness`."""
