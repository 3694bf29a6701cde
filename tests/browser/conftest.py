"""Browsers, a clerk and the office's windows, for all tests in a real browser."""

from collections.abc import Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path
from typing import Any

import pytest

from pledger.i18n import Language
from tests.browser.chromium import Browser
from tests.browser.office_window import OfficeWindow, Sit, open_window
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, Computer, enrolled_clerk

OF_2017 = """
if (crypto.subtle) {
  const known = crypto.subtle.importKey;
  SubtleCrypto.prototype.importKey = function (format, data, algorithm, ...more) {
    return /25519/.test(algorithm.name || algorithm)
      ? Promise.reject(new DOMException("Unrecognized name.", "NotSupportedError"))
      : known.call(this, format, data, algorithm, ...more);
  };
}
delete window.BigInt;
"""


@pytest.fixture(params=[True, False], ids=["new", "of-2017"])
def has_curves(browser: Browser, request: pytest.FixtureRequest) -> Iterator[bool]:
    """Whether the browser has Ed25519 and X25519. One of 2017 has neither, nor long integers."""
    if not request.param:
        request.getfixturevalue("with_tweetnacl")
    with nullcontext() if request.param else browser.beforehand(OF_2017):
        yield request.param


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk with rights and pupils, whose node runs."""
    return enrolled_clerk(tmp_path, nodes)


@pytest.fixture
def sit(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Sit]:
    """A function that opens a clerk's office in a browser until the test ends.

    The first English window is a tab of the shared browser.
    """
    shared = list[Browser]()

    def window(clerk: Computer, language: Language, **options: Any) -> OfficeWindow:
        if language == "en" and not shared:
            shared.append(request.getfixturevalue("chromium"))
            options["browser"] = shared[0]
        return stack.enter_context(
            open_window(clerk, tmp_path / f"{clerk.home.name} window", language, **options)
        )

    with ExitStack() as stack:
        yield window
    for browser in shared:
        browser.complaints()  # an office that has ended leaves errors in the console


@pytest.fixture(scope="package")
def chromium() -> Iterator[Browser]:
    """A browser that the tests share, because it takes a second to start."""
    browser = Browser()
    yield browser
    browser.quit()


@pytest.fixture(autouse=True)
def leave_page(request: pytest.FixtureRequest) -> Iterator[None]:
    """An open first page goes on asking its nodes, and would complain during a later test."""
    shared = request.getfixturevalue("chromium") if "chromium" in request.fixturenames else None
    yield
    if shared:
        shared.driver.get("about:blank")
        shared.complaints()


@pytest.fixture
def browser(chromium: Browser) -> Iterator[Browser]:
    """The shared browser. Its console must stay empty: the security policy complains there."""
    chromium.resize(1280)
    yield chromium
    chromium.allow_script(is_allowed=True)
    assert chromium.complaints() == []
