"""Reads marks as people write them, in the scales of the record schema.

The values of a scale are data in ``record_types.json``. A cell is a mark of a scale only if its value is in
the scale, so 7 is not a mark of the scale from 2 to 5.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Literal, NamedTuple, TypeAlias

from ledger.schema.record_types import Kind
from pledger.imports.words import NO_MARK, plain

RUSSIAN = "ru5"
"""The only scale whose marks are also written in words."""
PERCENT = "pt100"
LETTERS = "letters"
"""The scale of a mark that is a letter. More scales may contain the letter, such as U in GCSE grades."""
_NUMBER = re.compile(r"[0-9]{1,3}(?:[.,][0-9]+)?(?: ?%)?")
_LETTER = re.compile(r"[a-gu][+-]?|a\*")
_IN_WORDS = re.compile(
    r"([2-5])?\W*(?:(отл(?:ично)?)|(хор(?:ошо)?)|(уд(?:овл(?:етворительно)?)?)"
    r"|(неуд(?:овл(?:етворительно)?)?))\W*"
)
_PASSED = {
    **dict.fromkeys(("зач", "зач.", "зачет", "зачтено", "pass", "passed"), "pass"),
    **dict.fromkeys(("незач", "незач.", "незачет", "не зачтено", "fail", "failed"), "fail"),
}
_TASKS = re.compile(r"(?:[1-9нбу][+-]?[/ ,]?){1,6}")
"""Marks of single lessons, such as ``4/5`` or ``Н 4``."""
_SHARE = 0.75
"""Share of the marks in a column that must be in a scale. The other marks are typing errors and are shown to
the user."""
_LEAST_TOP: Mapping[str, float] = {"pt100": 20, "pt20": 10, "pt10": 5, "gb9": 6}
"""The best mark of a class is higher than this number in each scale: if the best mark is 8, the scale does
not go to 100."""

CellLook: TypeAlias = Literal["mark", "tasks", "none", "text", ""]
"""What a cell looks like: a mark, marks of single tasks such as ``4/5``, a sign that there is no mark, other
text, or empty."""


class Mark(NamedTuple):
    """The value of a mark, as records store it; ``scale`` is "" if the value fits several scales."""

    value: str
    scale: str = ""


@lru_cache(maxsize=65536)
def mark_of(text: str) -> Mark | None:
    """Return the mark in a cell: 14.5 for ``14,50``, 4 for ``4 (хор)``; None if the cell is not a mark."""
    plain_text = plain(text)
    if _NUMBER.fullmatch(plain_text) and not re.match(r"0\d", plain_text):
        whole, _, part = plain_text.rstrip("% ").replace(",", ".").partition(".")
        return Mark(f"{whole}.{part.rstrip('0')}".rstrip("."), PERCENT if "%" in plain_text else "")
    if plain_text in _PASSED:
        return Mark(_PASSED[plain_text], "pass_fail")
    if _LETTER.fullmatch(plain_text):
        return Mark(plain_text.upper(), LETTERS)
    if in_words := _IN_WORDS.fullmatch(plain_text):
        mark = str(7 - (in_words.lastindex or 0))
        return Mark(mark, RUSSIAN) if in_words[1] in (None, mark) else None
    return None


@lru_cache(maxsize=65536)
def look_of_mark(text: str) -> CellLook:
    """Classify a cell: "mark", "none" (sign for no mark), "tasks" (marks of lessons), "text", "" (empty)."""
    if not text:
        return ""
    if mark_of(text):
        return "mark"
    plain_text = plain(text)
    if NO_MARK.fullmatch(plain_text):
        return "none"
    return "tasks" if _TASKS.fullmatch(plain_text) else "text"


class Scales:
    """The scales of a kind of record, as its schema defines them."""

    def __init__(self, kind: Kind) -> None:
        """Read the grading scales and their allowed values from the schema of ``kind``."""
        self.names: tuple[str, ...] = tuple(kind.schema["properties"]["scale"]["enum"])
        self._values: dict[str, Mapping[str, Any]] = {}
        for rule in kind.schema["allOf"]:
            if scales := rule["if"]["properties"].get("scale"):
                self._values |= dict.fromkeys(scales["enum"], rule["then"]["properties"]["value"])

    def holds(self, scale: str, mark: Mark) -> bool:
        """Return whether a mark is in a scale."""
        if scale not in self._values or mark.scale not in ("", LETTERS, scale):
            return False
        values = self._values[scale]
        return (
            mark.value in values["enum"]
            if "enum" in values
            else bool(re.fullmatch(values["pattern"], mark.value))
        )

    def marks(self, scale: str) -> Sequence[str]:
        """Return the marks of a scale; an empty sequence if the scale is a range of numbers."""
        values: Sequence[str] = self._values[scale].get("enum", ())
        return values

    def possible(self, texts: Counter[str], share: float = _SHARE) -> list[str]:
        """Return the scales that contain at least this share of the marks; ``texts`` counts the cells."""
        marks = [(mark, count) for text, count in texts.items() if (mark := mark_of(text))]
        size = sum(count for _, count in marks)
        return [
            scale
            for scale in self.names
            if marks and sum(count for mark, count in marks if self.holds(scale, mark)) >= share * size
        ]

    def likely(self, texts: Counter[str]) -> list[str]:
        """Return the `possible` scales without those for which the best mark in the column is too low."""
        numbers = [
            float(mark.value) for text in texts if (mark := mark_of(text)) and mark.value[0].isdecimal()
        ]
        best = max(numbers, default=0)
        return [scale for scale in self.possible(texts) if best > _LEAST_TOP.get(scale, -1)]
