"""Tests of `pledger.workspace.colleagues`."""
