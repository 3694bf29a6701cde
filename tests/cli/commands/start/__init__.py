"""Tests of ``cli/commands/start``."""
