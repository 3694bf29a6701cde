"""Tests of `node.admin`."""
