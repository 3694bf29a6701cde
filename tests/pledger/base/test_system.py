"""On Windows staff's commands do what they do here; `tests.support.windows` says what is tried of it."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from ledger.errors import StoreError
from pledger.base import system
from pledger.base.files import open_to_append, remove_files, replace_file
from pledger.dossier import archive
from tests.support.agencies import DEADLINE_S, REPOSITORY
from tests.support.clerks import NOTICE, ROSTER
from tests.support.memory_ledger import World
from tests.support.staff_workspace import PASSPHRASE, connected
from tests.support.windows import Locks

HELD = PermissionError(13, "The process cannot access the file")


def become_windows(patch: pytest.MonkeyPatch) -> None:
    """Let `pledger.base.system` believe itself there."""
    patch.setattr(system, "sys", SimpleNamespace(platform="win32"))
    patch.setattr(system, "msvcrt", Locks(), raising=False)


def become_posix(patch: pytest.MonkeyPatch) -> None:
    """Change nothing: the tests run on POSIX."""


def scanning(times: int, call: Callable[..., None]) -> Callable[..., None]:
    """Return a call that is refused so many times, because a scanner reads the file."""
    refused = iter(range(times))

    def tried(*arguments: object, **more: object) -> None:
        if next(refused, None) is not None:
            raise HELD
        call(*arguments, **more)

    return tried


@pytest.mark.parametrize("become", [become_posix, become_windows])
def test_a_file_is_held_by_one_alone(
    become: Callable[[pytest.MonkeyPatch], None], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    become(monkeypatch)
    path = tmp_path / "lock"
    with open_to_append(path) as mine, open_to_append(path) as other:
        with system.held(mine) as is_mine:
            mine.write(b"more")
            with system.held(other) as is_theirs:
                assert (is_mine, is_theirs) == (True, False)
        if become is become_windows:  # elsewhere it is free when the file is closed
            with system.held(other) as is_theirs:
                assert is_theirs
    with open_to_append(path) as mine, system.held(mine) as is_mine:
        assert is_mine


def test_files_that_a_scanner_holds_are_written_and_deleted_a_moment_later(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On other systems the same refusal is final at once."""
    path = tmp_path / "out"
    replace_file(path, b"old")
    monkeypatch.setattr(os, "replace", scanning(3, os.replace))
    monkeypatch.setattr(os, "unlink", scanning(3, os.unlink))
    with monkeypatch.context() as patch:
        become_windows(patch)
        replace_file(path, b"new")
        assert path.read_bytes() == b"new"
        remove_files(path)
    assert list(tmp_path.iterdir()) == []
    monkeypatch.setattr(os, "replace", scanning(1, os.replace))
    with pytest.raises(StoreError, match="check owner and mode"):
        replace_file(path, b"newer")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("word", "quoted"),
    [
        ("dossier.zip", "dossier.zip"),
        (r"C:\Users\Анна\dossier.zip", r"C:\Users\Анна\dossier.zip"),
        (r"C:\Мои документы\a.zip", r"'C:\Мои документы\a.zip'"),
        ("place=$(del *); x & y", "'place=$(del *); x & y'"),
        ("a'; del *", "'a''; del *'"),
        ("a’; del *", "'a’’; del *'"),
        ("1,2", "'1,2'"),
        ("", "''"),
    ],
)
def test_what_is_to_be_typed_is_quoted_for_powershell(
    word: str, quoted: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No quote that PowerShell knows turns a value into a command."""
    become_windows(monkeypatch)
    assert system.as_typed(["pledger", word]) == f"pledger {quoted}"


def typed(folder: Path, *words: str | Path, encoding: str = "cp1251", stdin: int = subprocess.DEVNULL) -> str:
    """Return the output of ``pledger`` on a Russian Windows, followed by the exit code."""
    unwanted = ("LANG", "LC_", "PLEDGER_", "PYTHON")
    kept = {name: value for name, value in os.environ.items() if not name.startswith(unwanted)}
    ours = {"PYTHONPATH": str(REPOSITORY), "PYTHONIOENCODING": encoding, "PLEDGER_PASSPHRASE": PASSPHRASE}
    done = subprocess.run(
        [sys.executable, "-m", "tests.support.windows", *map(str, words)],
        cwd=folder,
        env=kept | ours,
        stdin=stdin,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding=encoding,
        timeout=DEADLINE_S,
    )
    assert "Traceback" not in done.stdout
    return f"{done.stdout}{done.returncode}"


def test_staff_work_on_windows(tmp_path: Path) -> None:
    """The computer speaks Russian, saves lists in cp1251, and has a console that lacks some letters."""
    folder = tmp_path / "Мои документы"
    folder.mkdir()
    connected(folder / ".pledger", World())
    (folder / "класс.csv").write_text(
        ROSTER.replace("Алёна", "Алёна—Анна"), encoding="cp1251", newline="\r\n"
    )
    home = ("--home", folder / ".pledger")
    said = typed(folder, "import", "класс.csv", *NOTICE, "--yes", "--offline", *home)
    assert "будет зачислено 3 ученика" in said and said.endswith("\n0"), said
    said = typed(folder, "append", "transfer", "--pupil", "Алёна—Анна", "x=1", *home, encoding="cp866")
    assert r"Алёна\u2014Анна" in said and said.endswith("\n4"), said


@pytest.mark.slow
def test_a_dossier_is_checked_on_windows_and_not_written_over_an_open_one(tmp_path: Path) -> None:
    world = World()
    for name, data in world.tree().items():
        (tmp_path / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tree" / name).write_bytes(data)
    path = tmp_path / "dossier.zip"
    archive.write(path, sorted(world.tree().items()))
    ledger = ("--ledger", world.ledger_id.hex())
    assert typed(tmp_path, "verify", path, *ledger).startswith("ПРОВЕРЕНО: ")
    whole = path.read_bytes()
    with path.open("rb") as held:
        said = typed(tmp_path, "export", "--from", "tree", "-o", path, *ledger, stdin=held.fileno())
    assert "закройте его там" in said and said.endswith("\n5")
    assert path.read_bytes() == whole and {path.name for path in tmp_path.iterdir()} == {
        "tree",
        "dossier.zip",
    }
