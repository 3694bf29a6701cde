"""The version of a build."""

import os
from pathlib import Path

import pytest

from pledger.base import version


def test_without_git_the_version_is_the_time_of_the_last_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """pip asks twice while it builds, so the answer must not depend on the clock."""
    (tmp_path / "cli").mkdir()
    for name, seconds in (("pyproject.toml", 0), ("cli/main.py", 86_461), ("cli/main.pyc", 10**6)):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (seconds, seconds))
    monkeypatch.setattr(version, "_SOURCE", tmp_path)
    monkeypatch.delenv("SOURCE_DATE_EPOCH", raising=False)
    assert version.BUILD == "1970.1.2.101"
