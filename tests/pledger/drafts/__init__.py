"""Tests of `pledger.drafts`."""
