"""Only the pinned TweetNaCl is fetched and served, and an installation without it says so."""

from __future__ import annotations

import shutil
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from node.web import tweetnacl
from tests.support.operator_commands import founded, say
from tools.fetch_tweetnacl import WEB, Unavailable, fetch


@pytest.fixture
def web(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A folder with the pin and a changed library, on a computer without npm."""
    shutil.copy(WEB / "tweetnacl.json", tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(tweetnacl, "FILE", tmp_path / "npm" / tweetnacl.FILE.name)
    tweetnacl.FILE.parent.mkdir()
    tweetnacl.FILE.write_text("self.nacl = 'changed'")
    tweetnacl.library.cache_clear()
    yield tmp_path
    tweetnacl.library.cache_clear()


def test_a_changed_file_is_not_served_and_the_doctor_says_so(web: Path) -> None:
    assert tweetnacl.library() is None
    district = founded(web / "ledger")["district"]
    assert "lacks TweetNaCl" in say("node", "doctor", "--dir", district.directory, code=None)


def test_without_npm_no_changed_file_gets_into_a_build(web: Path) -> None:
    with pytest.raises(Unavailable, match="apt install npm"):
        fetch(web)
    assert not tweetnacl.FILE.exists()


def test_a_registry_that_delivers_other_bytes_fails_the_build(
    web: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This npm delivers only if it is told to run no scripts."""
    with tarfile.open(web / "false.tgz", "w:gz") as archive:
        archive.add(tweetnacl.FILE, f"package/{tweetnacl.FILE.name}")
    steps = f"assert '--ignore-scripts' in sys.argv; shutil.copy({str(web / 'false.tgz')!r}, '.')"
    (web / "npm.py").write_text(f"#!{sys.executable}\nimport shutil, sys\n{steps}\n")
    (web / "npm.py").chmod(0o755)
    monkeypatch.setattr(shutil, "which", lambda _: str(web / "npm.py"))
    with pytest.raises(ValueError, match="with the hash"):
        fetch(web)
    assert not tweetnacl.FILE.exists()
