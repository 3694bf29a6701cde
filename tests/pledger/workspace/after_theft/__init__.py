"""Tests of `pledger.workspace.after_theft`."""
