"""Tests of ``cli/wording``."""
