"""Tests of `pledger.workspace.store`."""
