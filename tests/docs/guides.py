"""Finds the users' guides, each of which has an English and a Russian half."""

from __future__ import annotations

import re

from tests.support.source_texts import ROOT

GUIDES = ("STAFF", "FAMILY", "LOST", "FEED", "OPERATOR", "ERAS", "POSTGRESQL")
WALK = re.compile("<!-- the walk begins.*?<!-- the walk ends -->", re.DOTALL)
"""A part of the guide for staff that a test follows step by step."""


def file_name(guide: str, language: str) -> str:
    """Return the name of a guide's half in ``docs``."""
    return f"{guide}.md" if language == "en" else f"{guide}.{language}.md"


def read_guide(guide: str, language: str) -> str:
    """Return the Markdown of a guide's half."""
    return (ROOT / "docs" / file_name(guide, language)).read_text("utf-8")
