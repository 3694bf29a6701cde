"""Lists the users' guides, each of which has an English and a Russian half."""

import re

from tests.support.documents import read_document

GUIDES = ("STAFF", "FAMILY", "LOST", "FEED", "OPERATOR", "RECOVERY", "POSTGRESQL")
WALK = re.compile("<!-- the walk begins.*?<!-- the walk ends -->", re.DOTALL)
"""The part of the guide for staff that a test follows step by step."""
LOST = "The server is lost"
FORKED = "The log has forked"


def recovery_section(heading: str, language: str) -> str:
    """Return the section of RECOVERY.md that has this heading in English."""
    headings = [part.partition("\n")[0] for part in read_document("RECOVERY").split("\n## ")]
    return read_document("RECOVERY", language).split("\n## ")[headings.index(heading)]
