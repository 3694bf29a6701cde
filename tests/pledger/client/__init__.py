"""Tests of `pledger.client`."""
