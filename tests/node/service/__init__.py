"""Tests of `node.service`."""
