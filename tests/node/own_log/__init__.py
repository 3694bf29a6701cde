"""Tests of `node.own_log`."""
