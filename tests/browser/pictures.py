"""``make pictures``: the office's pages as docs/pictures shows them, from a real node and browser.

``python -m tests.browser.pictures FOLDER ru 320`` draws all pages elsewhere, to look at a change.
"""

from __future__ import annotations

import re
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cli.commands.demo import SAMPLES
from cli.i18n import LANGUAGES
from tests.browser.office_window import OfficeWindow, every_page, open_window
from tests.support.agencies import REPOSITORY, Nodes, found_agencies
from tests.support.clerks import clerk_of, grant

PICTURES = REPOSITORY / "docs" / "pictures"
HEIGHT_MAX = 1400
MARKS = ("5", "4", "7", "5", "3", "4")
"""One of them is none that a school gives."""


@contextmanager
def office(folder: Path, language: str, width: int) -> Iterator[OfficeWindow]:
    """Yield a clerk's unlocked office with the sample class."""
    nodes, agency = Nodes(), found_agencies(folder / "agencies")["district"]
    nodes.serve(agency)
    clerk = clerk_of(agency, folder / "clerk")
    grant(agency, "clerk")
    clerk.enrol(roster=(SAMPLES / "roster.csv").read_text())
    try:
        with open_window(clerk, folder / "window", language) as window:
            window.browser.resize(width)
            window.unlock()
            yield window
    finally:
        nodes.end()


def marks_of(names: list[str]) -> str:
    """Return a list of marks as a school's program writes it."""
    rows = [f"{name};Алгебра;1 четверть;{mark};2026/2027" for name, mark in zip(names, MARKS, strict=False)]
    return "\n".join(["Ученик;Предмет;Период;Итоговая оценка;Учебный год", *rows, ""])


def draw(window: OfficeWindow, path: Path, width: int) -> None:
    """Save the open page whole."""
    driver = window.browser.driver
    height = min(int(window.browser.run("return document.documentElement.scrollHeight")), HEIGHT_MAX)
    size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
    driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
    assert driver.save_screenshot(str(path))
    window.browser.resize(width)


def pictures(folder: Path, language: str, pixels: int, *, all_pages: bool) -> None:
    """Draw the check of a list with one wrong mark, and a pupil; all pages, to look at them."""
    folder.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch, office(Path(scratch), language, pixels) as window:
        browser = window.browser
        names = [line.split(";")[1] for line in (SAMPLES / "roster.csv").read_text().splitlines()[1:]]
        window.choose_file("marks.csv", marks_of(names))
        browser.one("option[value=ru5]").click()
        window.go(lambda: browser.one("button.main").click())
        draw(window, folder / f"import-{language}.png", pixels)
        window.go(lambda: browser.one("button.main").click())
        browser.type("typed", names[0].split()[0])
        window.go(lambda: browser.one(".find button").click())
        draw(window, folder / f"pupil-{language}.png", pixels)
        for path in every_page(window) if all_pages else ():
            name = re.sub(r"\W+", "-", path).strip("-")
            draw(window, folder / f"page-{name}-{language}.png", pixels)


def main(*words: str) -> None:
    """Draw the documents' pictures in both languages, or all pages into another folder."""
    if words:
        target, language, width = words
        pictures(Path(target), language, int(width), all_pages=True)
        return
    for language in LANGUAGES:
        pictures(PICTURES, language, 1000, all_pages=False)


if __name__ == "__main__":
    main(*sys.argv[1:])
