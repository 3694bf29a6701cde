"""Tests of `pledger.dossier`."""
