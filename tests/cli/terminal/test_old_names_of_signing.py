"""The steps of ``roster`` and ``repair`` in release 0.2.0 do what they did, with a warning."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.agencies import Nodes
from tests.support.operator_commands import founded, registrar, say

pytestmark = pytest.mark.slow


def old(line: str, *more: object, code: int = 0) -> str:
    group, name, *words = line.split()
    said = say(group, name, "--dir", "district", *words, *more, code=code)
    assert f"will remove pledger {group} {name}" in said
    assert f"\n  {name}  " not in say(group, "--help")
    return said


def test_the_steps_of_a_repair(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    node = nodes.serve(founded(tmp_path)["district"])
    assert "no fork is known" in old("repair list")
    assert "no fork of" in old("repair export district -o fork", code=2)
    assert "give the reason" in old("repair plan", code=2)
    assert "Nothing was changed" in old("repair plan --reason key_lost --passphrase-file unused")
    old("repair plan --reason key_lost -o draft")
    old("repair sign draft -o entry", *registrar())
    old("repair open entry --reason fork", code=2)
    assert node.status()["era"] == 1
    old("repair open entry")
    old("repair open --reason key_lost --yes")
    assert node.status()["era"] == 3


def test_the_steps_of_a_vote(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    founded(tmp_path, ("district", "sport"))
    Path("secret").write_text("seven lanterns drift over quiet marshes")
    Path("secret").chmod(0o600)
    assert "its public key is" in old("roster recovery-key -o new.key --passphrase-file secret")
    say("roster", "draft", "--next", "--last-write-day", "2090-01-01", "--dir", "district", "-o", "draft")
    old("roster sign draft -o one --passphrase-file unused")
    old("roster sign draft -o two --dir sport")
    old("roster finish draft one", code=1)
    assert "has 1 of 2 votes" in old("roster post draft one")
    assert "has version 2" in old("roster finish draft one two --root-key district/keys/root.key")
