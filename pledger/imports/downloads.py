"""Defines the columns of an exported table of records (a *download*)."""

from __future__ import annotations

from ledger.sentence import Sentence
from pledger.drafts.rows import LOCAL_ID
from pledger.spoken import text as english_text

KIND = "kind"
CHECKSUM = "checksum"
FIRST_COLUMNS = (LOCAL_ID, "name", "class", KIND)
"""The columns with which each table of a download begins. The record's fields and `CHECKSUM` follow."""

_HEADERS = {
    KIND: Sentence("Kind of record"),
    CHECKSUM: Sentence("Checksum"),
    "class_level": Sentence("Year group"),
}
"""Headers that differ from the labels of forms. In Russian, class and level have the same label."""


def header_of(name: str) -> str:
    """Return the English header of a field's column."""
    return _HEADERS.get(name) or english_text("label", name) or name


def title_of_kind(kind: str) -> str:
    """Return the English text of a cell in the column `KIND`."""
    return english_text("title", kind) or kind
