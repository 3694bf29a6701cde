"""Tests of `node.contents`."""
