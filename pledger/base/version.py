"""Gives each build a version of its own, so that pip replaces an older build by a newer build.

``VERSION`` is the version of the installed program. ``BUILD`` is the version that a new build gets: the time
of the newest commit, such as 2026.12.21.184502. If files were changed since, or this is no checkout,
``BUILD`` is the time of the last change to a file. An sdist keeps the version that it was made with.

Only ``pyproject.toml`` reads ``BUILD``. Both are computed when they are read, because no program is installed
during the first build.
"""

from __future__ import annotations

import os
import subprocess
import time
from email import message_from_string
from importlib import metadata
from pathlib import Path

PACKAGE = "portfolio-ledger"
_SOURCE = Path(__file__).resolve().parents[2]


def __getattr__(name: str) -> str:
    """Compute ``VERSION`` or ``BUILD`` when it is read."""
    if name == "VERSION":
        return metadata.version(PACKAGE)
    if name == "BUILD":
        return _build_version()
    raise AttributeError(name)


def _build_version() -> str:
    """Return the version for a new build: the sdist's, or the time of the last commit or of the build."""
    made = _SOURCE / "PKG-INFO"
    if made.is_file():
        return str(message_from_string(made.read_text("utf-8"))["Version"])
    is_clean = _git("rev-parse", "--show-toplevel") == str(_SOURCE) and not _git("status", "--porcelain")
    seconds = os.environ.get("SOURCE_DATE_EPOCH") or (_git("log", "-1", "--format=%ct") if is_clean else "")
    at = time.gmtime(int(seconds or _last_change_s()))
    return f"{at.tm_year}.{at.tm_mon}.{at.tm_mday}.{at.tm_hour * 10_000 + at.tm_min * 100 + at.tm_sec}"


def _last_change_s() -> float:
    """Return the time of the newest source file.

    The clock would not do: pip asks twice for the version of a build, and refuses two different answers.
    """
    paths = (
        path for package in ("ledger", "pledger", "node", "cli") for path in (_SOURCE / package).rglob("*.*")
    )
    return max(path.stat().st_mtime for path in (_SOURCE / "pyproject.toml", *paths) if path.suffix != ".pyc")


def _git(*words: str) -> str:
    """Return what git says of the source folder; "" if the folder is no checkout."""
    try:
        done = subprocess.run(["git", *words], cwd=_SOURCE, capture_output=True, text=True, check=False)
    except OSError:
        return ""
    return done.stdout.strip()
