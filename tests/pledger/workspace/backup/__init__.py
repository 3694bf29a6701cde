"""Tests of `pledger.workspace.backup`."""
