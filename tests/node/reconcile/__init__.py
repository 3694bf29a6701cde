"""Tests of `node.reconcile`."""
