"""Tests of `pledger.workspace.recording`."""
