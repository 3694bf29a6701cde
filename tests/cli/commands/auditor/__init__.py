"""Tests of ``cli/commands/auditor``."""
