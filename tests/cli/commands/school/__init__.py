"""Tests of ``cli/commands/school``."""
