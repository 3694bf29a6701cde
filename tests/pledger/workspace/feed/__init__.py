"""Tests of `pledger.workspace.feed`."""
