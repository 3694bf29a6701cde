"""The family's page and the page of a link as files: size, security policy and forbidden contents."""

import base64
import gzip
import hashlib
import json
import re
import tomllib
from pathlib import Path

import pytest

from node.pages import tweetnacl
from node.pages.page import SCRIPTS, page_at, security_headers, text_of
from pledger.theme.style import source_hash
from tests.support.source_texts import ROOT

WEB = ROOT / "node" / "pages"
FORBIDDEN = (
    "innerHTML outerHTML insertAdjacentHTML document.write eval( Function( "
    "localStorage sessionStorage indexedDB document.cookie ?. ?? {... BigInt"
)
"""What makes markup or code of data; what keeps it; what an old phone cannot read."""


@pytest.fixture(params=SCRIPTS)
def path(request: pytest.FixtureRequest) -> str:
    """Return the path of each page in turn."""
    return str(request.param)


def script(path: str) -> str:
    """Return a page's script without comments."""
    return re.sub(r"(?m)^ *//.*", "", "".join(map(text_of, SCRIPTS[path])))


def test_the_page_is_short(path: str) -> None:
    """Parents open the page on old phones."""
    assert len(gzip.compress(page_at(path))) < 120_000


def test_the_page_has_each_script_as_it_is_written(path: str) -> None:
    assert b"\n".join(text_of(name).encode() for name in SCRIPTS[path]) + b"</script>" in page_at(path)


def test_nothing_in_the_script_is_markup_to_the_browser(path: str) -> None:
    """Even in a string or a comment, these signs move the place where the browser ends the script."""
    assert re.findall(rb"(?i)</?script|<!--", page_at(path)) == [b"<script", b"</script"]


def test_the_page_loads_nothing_and_names_nobody(path: str) -> None:
    page = page_at(path).decode().replace('href = "https://www.linkedin.com/', "", 1)  # a link to press
    assert set(re.findall(r"https?://([\w.-]+)", page)) <= {"records.example", "www.w3.org"}
    assert set(re.findall(r'(?:src|href)="([^":]*:)', page)) == {"data:"}
    assert "@" not in re.sub(r"(?s)<(style|script)>.*?</\1>", "", page)  # every part is filled in


def test_the_policy_allows_this_script_and_this_style_only(path: str) -> None:
    page, policy = page_at(path).decode(), security_headers(path)["Content-Security-Policy"]
    for tag in ("script", "style"):
        (text,) = re.findall(f"(?s)<{tag}>(.*?)</{tag}>", page)
        digest = base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
        pinned = f" '{tweetnacl.HASH}' '{source_hash(text_of('relay.js'))}'" if tag == "script" else ""
        assert f"; {tag}-src 'sha256-{digest}'{pinned};" in policy
    (of_page,) = re.findall('Content-Security-Policy" content="([^"]*)"', page)
    assert policy.startswith(f"{of_page}; frame-ancestors 'none';")
    assert "allow-same-origin" not in policy
    assert ("; sandbox " in policy) == (path != "/family"), "only password managers need an origin"
    assert policy.startswith("default-src 'none'; ")
    assert "unsafe" not in policy


@pytest.mark.parametrize("word", FORBIDDEN.split())
def test_the_script_keeps_nothing_and_makes_no_markup(path: str, word: str) -> None:
    assert word not in script(path)


def test_a_sentence_with_a_count_has_three_russian_forms() -> None:
    for said in json.loads((WEB / "words.json").read_text())["said"].values():
        assert all(text.count("~") == 2 * ("{count}" in english) for english, text in said.items())


def test_the_parts_of_the_page_are_packaged() -> None:
    packaged = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["setuptools"]["package-data"]
    suffixes = {f"*{Path(path).suffix}" for path in WEB.iterdir() if path.is_file()} - {"*.py"}
    assert set(packaged["node.pages"]) == suffixes
