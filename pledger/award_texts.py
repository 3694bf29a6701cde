"""Puts a record into the words of an award, with the titles in ``spoken.toml``.

``pledger verify`` compares an award with these words. So a changed title makes earlier awards fail, and
families have to fetch them again.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pledger import spoken
from pledger.i18n import in_language

_UNTOLD = ("org_id", "scale", "result_type", "school_year")
"""Fields that the short text leaves out."""


def award_texts(kind: str, fields: Mapping[str, Any], language: str) -> tuple[str, str]:
    """Return the name and the description of a record's award in ``language`` (en or ru)."""

    def title(titles: Mapping[str, str], word: object) -> str:
        """Return the title of a word in the language of the award; the word itself if it has none."""
        english = titles.get(str(word))
        return str(word) if english is None else in_language(english, "ru" if language == "ru" else "en")

    known = spoken.texts()

    texts = {name: title(known["word"].get(name, {}), value) for name, value in fields.items()}
    if texts.get("value", "")[:1].isalpha():
        texts["value"] = f"{fields['value']} ({texts['value']})"
    short = ", ".join(text for name, text in texts.items() if name not in _UNTOLD)
    long = "; ".join(f"{title(known['label'], name)}: {text}" for name, text in texts.items())
    return f"{title(known['title'], kind)}: {short}", long
