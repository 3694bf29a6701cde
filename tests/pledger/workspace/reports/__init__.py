"""Tests of `pledger.workspace.reports`."""
