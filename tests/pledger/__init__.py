"""Tests of `pledger`."""
