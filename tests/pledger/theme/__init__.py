"""Tests of the style sheet and the icons."""
