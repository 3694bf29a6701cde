"""Tests of `pledger.workspace.sync`."""
