"""pledger.base.system on Linux, and what Wine cannot show of Windows. ``tests/windows`` has the rest."""

import ctypes
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import pytest

from ledger.errors import StoreError
from pledger.base import locks, system
from pledger.base.files import open_to_append, replace_file

MEBIBYTE = 2**20


@pytest.fixture
def on_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let `pledger.base.system` take its branches for Windows."""
    monkeypatch.setattr(system, "sys", SimpleNamespace(platform="win32"))


def test_a_file_is_held_by_one_alone(tmp_path: Path) -> None:
    path = tmp_path / "lock"
    with open_to_append(path) as mine, open_to_append(path) as other, locks.held(mine) as is_mine:
        mine.write(b"more")
        with locks.held(other) as is_theirs:
            assert (is_mine, is_theirs) == (True, False)
    with open_to_append(path) as mine, locks.held(mine) as is_mine:
        assert is_mine


def test_a_refusal_to_replace_a_file_is_final(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only on Windows a second attempt can help."""
    monkeypatch.setattr(os, "replace", mock.Mock(side_effect=[PermissionError(13, "Permission denied")]))
    with pytest.raises(StoreError, match="check the owner and the permissions"):
        replace_file(tmp_path / "out", b"new")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("word", "quoted"),
    [
        ("dossier.zip", "dossier.zip"),
        (r"C:\Users\Анна\dossier.zip", r"C:\Users\Анна\dossier.zip"),
        (r"C:\Мои документы\a.zip", r'"C:\Мои документы\a.zip"'),
        ("place=$(del *); x & y", "'place=$(del *); x & y'"),
        ("$a'; del *", "'$a''; del *'"),
        ("$a’; del *", "'$a’’; del *'"),
        ("1,2", '"1,2"'),
        ("pupil:1!2=O'Neil & son", '"pupil:1!2=O\'Neil & son"'),
        ('say "no"', """'say "no"'"""),
        ("a`n", "'a`n'"),
        ("", '""'),
    ],
)
@pytest.mark.usefixtures("on_windows")
def test_what_is_to_be_typed_is_quoted_for_cmd_and_powershell(word: str, quoted: str) -> None:
    """No quote that PowerShell knows turns a value into a command. Wine has no PowerShell."""
    assert system.as_typed(["pledger", word]) == f"pledger {quoted}"


@pytest.mark.usefixtures("on_windows")
def test_on_windows_the_child_enters_a_job_with_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """Wine takes the limit, but does not enforce it. The numbers are those of the 64-bit structure."""
    calls = list[Any]()

    def set_limits(job: Any, what: int, limits: Any, size: int) -> bool:
        raw = ctypes.string_at(limits, size)
        calls.append(
            (job.value, what, size, *(int.from_bytes(raw[at : at + 4], "little") for at in (16, 112)))
        )
        return True

    def assign(job: Any, process: Any) -> bool:
        calls.append((job.value, ctypes.c_ssize_t(process.value).value))
        return True

    kernel = SimpleNamespace(
        CreateJobObjectW=lambda *_: 7, SetInformationJobObject=set_limits, AssignProcessToJobObject=assign
    )
    monkeypatch.setattr(ctypes, "windll", SimpleNamespace(kernel32=kernel), raising=False)
    system.limit_own_process(MEBIBYTE, 60)
    assert calls == [(7, 9, 144, 0x102, MEBIBYTE), (7, -1)]
