"""Tests of `node.partners`."""
