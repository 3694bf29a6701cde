"""Builds pledger with setuptools, after getting TweetNaCl from npm.

An sdist is made to be handed out, so it needs the library. An installation from a clone goes on without npm:
it then serves only current browsers, and ``pledger node doctor`` says so.
"""

from __future__ import annotations

import sys
from typing import Any

from fetch_tweetnacl import Unavailable, fetch
from setuptools import build_meta
from setuptools.build_meta import *  # noqa: F403 (the other hooks stay as they are)


def build_sdist(*arguments: Any, **options: Any) -> str:
    """Build an sdist with TweetNaCl, or fail."""
    fetch()
    return build_meta.build_sdist(*arguments, **options)


def build_wheel(*arguments: Any, **options: Any) -> str:
    """Build a wheel, with TweetNaCl if the sdist or npm has it."""
    _fetch_if_possible()
    return build_meta.build_wheel(*arguments, **options)


def build_editable(*arguments: Any, **options: Any) -> str:
    """Install a clone, with TweetNaCl if npm has it."""
    _fetch_if_possible()
    return build_meta.build_editable(*arguments, **options)


def _fetch_if_possible() -> None:
    try:
        fetch()
    except Unavailable as error:
        sys.stderr.write(f"warning: {error}. The families' page will work only in current browsers.\n")
