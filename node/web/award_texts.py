"""Puts a record into the words of an award, with the titles of the family's page.

``pledger verify`` compares an award with these words. So a changed title makes earlier awards fail, and
families have to fetch them again.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import cache
from typing import Any

from node.web.page import text_of

_UNTOLD = ("org_id", "scale", "result_type", "school_year")
"""Fields that the short text leaves out."""


def award_texts(kind: str, fields: Mapping[str, Any], language: str) -> tuple[str, str]:
    """Return the name and the description of a record's award in ``language`` (en or ru)."""

    def title(sort: str, word: object) -> str:
        """Return a word in the language of the award."""
        translation = _titles().get(sort, {}).get(str(word), str(word))
        if isinstance(translation, list):
            return translation[language == "ru"]
        return translation if language == "ru" else str(word)

    texts = {name: title(name, value) for name, value in fields.items()}
    if texts.get("value", "")[:1].isalpha():
        texts["value"] = f"{fields['value']} ({texts['value']})"
    short = ", ".join(text for name, text in texts.items() if name not in _UNTOLD)
    long = "; ".join(f"{title('label', name)}: {text}" for name, text in texts.items())
    return f"{title('kind', kind)}: {short}", long


@cache
def _titles() -> dict[str, dict[str, str | list[str]]]:
    """Load the translated titles of kinds, fields and values from ``words.json``."""
    titles: dict[str, dict[str, str | list[str]]] = json.loads(text_of("words.json"))["titles"]
    return titles
