"""Tests of `pledger.workspace.importing`."""
