"""``pledger export`` fails on two histories of a log, and loses neither."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from ledger.log.state import head_of
from pledger.protocol.invitation import Invitation
from tests.support.agencies import Nodes, found_agencies
from tests.support.forked_logs import cut, forked, reopened
from tests.support.ledger_files import tree
from tests.support.memory_ledger import World
from tests.support.new_users import NewUser
from tests.support.operator_commands import ask, say
from tests.support.rewrites import folder_with, rewritten


def test_a_newspaper_s_copy_is_not_overwritten_by_a_new_history(tmp_path: Path) -> None:
    ledger_id, before, after = rewritten()
    copy, checkpoint = tmp_path / "newspaper", "log/district/1/checkpoint"
    say("export", "--from", folder_with(before, tmp_path / "before"), "-o", copy)
    assert "has forked" in say("export", "--from", folder_with(after, tmp_path / "after"), "-o", copy, code=1)
    assert (copy / checkpoint).read_bytes() == before[checkpoint]
    report = ask("verify", copy, "--ledger", ledger_id.hex(), code=3)
    assert {(problem["code"], problem["fault"]) for problem in report["problems"]} == {
        ("log.forked", "owner")
    }


@pytest.mark.parametrize("trick", ["shared branch", "new era", "rival roster"])
def test_a_second_source_cannot_hide_that_it_differs(trick: str, tmp_path: Path) -> None:
    old, new = forked([1, 3])
    short = cut(new, 2)
    if trick == "shared branch":
        trees = [tree(old), tree(new) | short.files(branch=bytes(32))]
    elif trick == "new era":
        trees = [tree(old), tree(short, eras=(reopened([short], kept=head_of(short.state)),))]
    else:
        worlds = [World(), World()]
        for day, world in enumerate(worlds, 30_000):
            world.next_roster(world.root_names, last_write_day=day)
        trees = [world.tree() for world in worlds]
    one, other = (folder_with(files, tmp_path / str(number)) for number, files in enumerate(trees))
    assert "evidence" in say("export", "--from", one, "--from", other, "-o", tmp_path / "dossier.zip", code=1)


@pytest.mark.parametrize(
    ("removed", "added", "code"), [(1, 1, 1), (1, 2, 1), (2, 1, 1), (0, 2, 0), (2, 0, 0)]
)
def test_two_sources_are_compared_at_any_sizes(removed: int, added: int, code: int, tmp_path: Path) -> None:
    _, before, after = rewritten(removed, added)
    one, other = folder_with(before, tmp_path / "one"), folder_with(after, tmp_path / "other")
    say("export", "--from", one, "--from", other, "-o", tmp_path / "dossier.zip", code=code)
    assert (tmp_path / "dossier.zip").exists() == (code == 0)


def test_a_mirror_that_is_behind_is_named_and_no_fault(tmp_path: Path) -> None:
    _, longer, shorter = rewritten(1, 0)
    say("export", "--from", folder_with(longer, tmp_path / "longer"), "-o", tmp_path / "copy")
    answer = ask("export", "--from", folder_with(shorter, tmp_path / "shorter"), "-o", tmp_path / "copy")
    assert answer["behind"] == ["test/district/1"]


@pytest.mark.slow
def test_an_invitation_names_the_node_and_the_ledger(tmp_path: Path, nodes: Nodes) -> None:
    agency = found_agencies(tmp_path, ["district"])["district"]
    nodes.start(agency)
    ledger_id = bytes.fromhex(ask("node", "status", "--url", agency.url)["ledger_id"])
    invitation = Invitation(url=agency.url, ledger_id=ledger_id, roster_hash=ledger_id)
    dossier = tmp_path / "dossier.zip"
    for false in (replace(invitation, ledger_id=bytes(32)), replace(invitation, roster_hash=bytes(32))):
        assert "named in the invitation" in say("export", "--from", false, "-o", dossier, code=1)
    assert not dossier.exists()
    say("export", "--from", invitation, "-o", dossier)
    assert ask("verify", dossier, "--ledger", invitation)["verdict"] == "verified"
    assert ask("node", "status", "--url", invitation)["ledger_id"] == ledger_id.hex()


@pytest.mark.slow
@pytest.mark.parametrize("founder", [("--school", "school-7"), ("--no-school",)], ids=["clerk", "operator"])
def test_export_and_watch_take_the_own_ledger(founder: tuple[str, ...], tmp_path: Path, nodes: Nodes) -> None:
    user, dossier = NewUser(tmp_path / "home"), tmp_path / "dossier.zip"
    assert "add --from" in user.say("export", "-o", dossier, code=2)
    assert "give an invitation" in user.say("watch", tmp_path / "watched", code=2)
    made = user.init(*founder)
    user.serve(nodes)
    assert user.ask("export", "-o", dossier)["ledger_id"] == made["ledger_id"]
    assert ask("verify", dossier, "--ledger", made["ledger_id"])["verdict"] == "verified"
    assert user.ask("watch", tmp_path / "watched")["nodes"] == [user.url]
    user.say("export", "-o", tmp_path / "other.zip", "--ledger", "ab" * 32, code=3)
