"""Tests of ``cli/commands/agency``."""
