"""Tests of `node.replicas`."""
