"""Tests of `pledger.workspace.model`."""
