"""Tests of `pledger.workspace.pupils`."""
