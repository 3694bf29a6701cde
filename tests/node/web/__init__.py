"""Tests of `node.web`."""
