"""Lists the documents that ``make texts`` writes."""

from __future__ import annotations

from pathlib import Path

from pledger.i18n import Language
from tests.support.source_texts import ROOT
from tools.reference import api_pages, commands_page, kinds_page

FIRST_LINES: dict[Language, str] = {
    "en": "<!-- Generated from the code by `make texts`. Do not edit. -->",
    "ru": "<!-- Этот файл создаёт из кода команда `make texts`. Не правьте его. -->",
}


def documents() -> dict[Path, str]:
    """Return the path and the text of each generated document."""
    pages = {
        "COMMANDS.md": commands_page.page("en"),
        "COMMANDS.ru.md": commands_page.page("ru"),
        "KINDS.md": kinds_page.page("en"),
        "KINDS.ru.md": kinds_page.page("ru"),
        "REFERENCE.md": api_pages.python_page(),
        "HTTP_REFERENCE.md": api_pages.http_page(),
    }
    return {
        ROOT / "docs" / name: "\n\n".join([FIRST_LINES["ru" if ".ru." in name else "en"], *paragraphs]) + "\n"
        for name, paragraphs in pages.items()
    }
