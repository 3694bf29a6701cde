"""Walks through all that an open office offers."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from urllib.parse import urljoin

from cli.office.run import ROUTES
from ledger.sentence import Sentence
from pledger import i18n
from tests.browser.office_window import route_of
from tests.support.office_client import OfficeClient

ENDING = ("Lock", "Quit pledger", "English", "Русский")
"""Buttons after which a walk through the pages could not go on."""


def walk(office: OfficeClient, *starts: str) -> Iterator[tuple[str, str]]:
    """Open each sort of page, and press each sort of button on it; yield the routes and texts of the
    pages. Without ``starts`` the walk begins at all pages with a fixed address."""
    paths = starts or [route.path for route in ROUTES if route.method == "GET" and "{" not in route.path]
    ending = {*ENDING, *(i18n.in_language(Sentence(text), "ru") for text in ENDING)}
    steps: list[tuple[tuple[str, str], Callable[[], str]]] = [
        ((office.html, office.url), partial(office.get, path)) for path in paths
    ]
    seen: set[object] = set(paths)
    for shown, step in steps:
        office.html, office.url = shown
        text = step()
        yield route_of(office.url), text
        here = office.html, office.url
        for text, link in office.page.links.items():
            if (route := route_of(urljoin(office.url, link))) and route not in seen:
                seen.add(route)
                steps.append((here, partial(office.follow, text)))
        for text in sorted(set(office.buttons) - ending - seen):
            seen.add(text)
            steps.append((here, partial(office.press, text)))
