"""Gets TweetNaCl for the tests of old browsers, if the installation did not."""

from __future__ import annotations

import shutil

import pytest

from node.web.tweetnacl import library
from tools.fetch_tweetnacl import fetch


def need_npm() -> None:
    """Skip the test without npm. In CI that is a failure."""
    if shutil.which("npm") is None:
        pytest.skip("no npm on PATH (Debian: apt install npm)")


def need_tweetnacl() -> None:
    """Make sure that the nodes of this checkout serve the library."""
    if library() is None:
        need_npm()
        fetch()
        library.cache_clear()
