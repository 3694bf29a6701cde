"""Lists the documents that ``make texts`` writes."""

from __future__ import annotations

from pathlib import Path

from tests.support.documents import DOCS, language_of
from tools.reference import api_pages, commands_page, kinds_page

FIRST_LINES = {
    "en": "<!-- Generated from the code by `make texts`. Do not edit. -->",
    "ru": "<!-- Этот файл создаёт из кода команда `make texts`. Не правьте его. -->",
}


def documents() -> dict[Path, str]:
    """Return the path and the text of each generated document."""
    pages = {
        "reference/COMMANDS.md": commands_page.page("en"),
        "ru/COMMANDS.md": commands_page.page("ru"),
        "reference/KINDS.md": kinds_page.page("en"),
        "ru/KINDS.md": kinds_page.page("ru"),
        "reference/REFERENCE.md": api_pages.python_page(),
        "reference/HTTP_REFERENCE.md": api_pages.http_page(),
    }
    return {
        DOCS / name: "\n\n".join([FIRST_LINES[language_of(DOCS / name)], *paragraphs]) + "\n"
        for name, paragraphs in pages.items()
    }
