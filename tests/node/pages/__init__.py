"""Tests of `node.pages`."""
