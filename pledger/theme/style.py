"""Gives every page the same style sheet and icons: the family's page, the office, and a node's own pages.

They are here, and not in `node`, because a school's computer and an auditor load nothing of that package.
The sheet needs no script, font, picture or ``style`` attribute, so a policy can allow it by its hash alone.
"""

import base64
import hashlib
import json
import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import quote

from jinja2 import ChoiceLoader, DictLoader, Environment, FileSystemLoader, StrictUndefined, Template

from ledger.sentence import NO_VALUE, Sentence
from pledger.base.direction import isolated_in_html, marked
from pledger.i18n import Language, in_language

_HERE = Path(__file__).parent
_PART = re.compile(r"(?m)^/\* == (\w+)\b.*\n")
"""The comment that begins a part of the style sheet, such as ``/* == office: ... */``."""


@cache
def style_sheet(*parts: str) -> str:
    """Return the rules that all pages share and those of ``parts``, without comments and spaces.

    The parts of ``pledger.css`` are ``family``, ``diploma``, ``office``, ``status`` and ``report``. Raises
    `KeyError` for another.
    """
    shared, *rest = _PART.split(_text_of("pledger.css"))
    by_name = dict(zip(rest[::2], rest[1::2], strict=True))
    plain = re.sub(r"(?s)/\*.*?\*/", "", "".join([shared, *(by_name[part] for part in parts)]))
    return re.sub(r"\s*([{};,])\s*|(:) +", r"\1\2", plain).strip()


@cache
def icons() -> Mapping[str, str]:
    """Return the SVG path of each icon, by the kind of record or another name. The grid is 24 by 24."""
    paths: dict[str, str] = json.loads(_text_of("icons.json"))
    return paths


@cache
def sheet_template(language: Language) -> str:
    """Return the empty sheet of a diploma as an HTML template, which `sheet_script` fills in."""

    def say(sentence: str, value: object = NO_VALUE, **named: str) -> str:
        return in_language(Sentence(sentence, value, **named), language)

    return templates(_HERE).get_template("sheet.html").render(say=say, language=lambda: language)


def sheet_script() -> str:
    """Return the script that draws the sheet of a diploma."""
    return _text_of("sheet.js")


def tab_icon() -> str:
    """Return the icon of a browser's tab, as a ``data:`` address."""
    picture = _text_of("tab.svg").strip().replace("@wordmark@", icons()["wordmark"])
    return "data:image/svg+xml," + quote(picture, safe="/=:")


def source_hash(text: str) -> str:
    """Return the hash of a script or style as a source in a Content-Security-Policy."""
    return "sha256-" + base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()


class _Template(Template):
    """A template whose values keep their own direction of writing."""

    def render(self, *arguments: Any, **values: Any) -> str:
        return isolated_in_html(super().render(*arguments, **values))


def templates(folder: Path, *parts: str) -> Environment:
    """Return a Jinja environment for the templates in ``folder``, which escapes every value.

    A template can import the macros of ``look.html``, and include ``sheet.html`` and ``pledger.css``, which
    is `style_sheet` with ``parts``.
    """
    sheet = "{% raw %}" + style_sheet(*parts) + "{% endraw %}"
    shared = DictLoader(
        {"pledger.css": sheet, **{name: _text_of(name) for name in ("look.html", "sheet.html")}}
    )
    jinja = Environment(
        loader=ChoiceLoader([shared, FileSystemLoader(folder)]),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=marked,
    )
    jinja.template_class = _Template
    jinja.globals |= {"icons": icons(), "tab_icon": tab_icon()}
    return jinja


def _text_of(name: str) -> str:
    return (_HERE / name).read_text(encoding="utf-8")
