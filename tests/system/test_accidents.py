"""Accidents of which more is promised than the generated drill (`tests.drill`) checks."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cli.terminal import output
from node.directory.config import load_config
from node.own_log.keyring import needed_keys
from node.service.agency_files import card_in_force
from tests.docs.guides import FORKED, recovery_section
from tests.drill.accidents import Drill
from tests.drill.families import Families
from tests.drill.oracle import check_end, check_readable
from tests.drill.region import Region
from tests.drill.server import Server
from tests.support.agencies import wait_for
from tests.support.operator_commands import ask

pytestmark = pytest.mark.slow


@pytest.fixture
def agencies() -> int:
    return 2


@pytest.fixture
def drill(tmp_path: Path, agencies: int, request: pytest.FixtureRequest) -> Iterator[Drill]:
    """A `clone` forks only without replicas. With them, the original stops because it is behind."""
    with Region(tmp_path) as region:
        region.found(agencies, has_replicas="clone" not in request.fixturenames)
        yield Drill(region, Families(region))


@pytest.fixture
def clone(drill: Drill) -> Server:
    drill.two_copies()
    wait_for(lambda: states(drill.district) == ["forked"], "the original's doctor to name the fork")
    return drill.region.copies[0]


def ask_at(server: Server, *words: object, code: int | None = 0) -> dict[str, Any]:
    return ask(*words, "--dir", server.directory, code=code)


def states(server: Server) -> list[str]:
    findings = ask_at(server, "node", "doctor", code=None)["findings"]
    return [finding["state"] for finding in findings if finding["state"] != "backup_place"]


def check_mended(drill: Drill, *, era: int, commands: int) -> None:
    drill.operators.mend()
    assert len(drill.operators.typed) == commands, drill.operators.typed
    assert drill.district.status()["era"] == era
    check_end(drill.region)


def test_a_healthy_node_needs_no_era(drill: Drill) -> None:
    assert ask_at(drill.district, "repair") == {"origin": None}
    drill.district.systemctl("stop")
    assert ask_at(drill.district, "repair") == {"origin": None}
    check_mended(drill, era=1, commands=1)


def test_clerks_find_a_new_address_by_themselves(drill: Drill) -> None:
    drill.new_address()
    check_mended(drill, era=1, commands=2)
    assert "pledger join" not in "".join(drill.region.transcript)


@pytest.mark.parametrize(
    "is_started", [True, pytest.param(False, marks=pytest.mark.long)], ids=["started", "not started"]
)
def test_a_snapshot_that_was_put_back(drill: Drill, is_started: bool) -> None:
    drill.marks()
    drill.region.wait_for_rest()
    drill.snapshot_put_back()
    if is_started:
        drill.reboot()
    else:
        drill.operators.intend("repair", insists=False)
    check_mended(drill, era=2, commands=4 if is_started else 5)
    assert "moved: 0, rejected: 0" in "".join(drill.region.transcript)


@pytest.mark.parametrize("agencies", [4])
def test_two_running_copies(drill: Drill, clone: Server) -> None:
    """Nobody can reach the clone, and yet everybody hears of the fork."""
    sport = drill.region.servers[1]
    wait_for(lambda: states(sport) == ["agencies"], "another agency's doctor to warn")
    assert sport.status()["quorum"]["may_fail"] == 0
    for words in (("--root-key", clone.root_key), ("-o", "era.draft")):
        refused = ask_at(clone, "repair", *words, "--yes", code=output.USAGE)
        assert refused["error"] == "OtherCopy" and drill.district.web.url in refused["text"]
    check_mended(drill, era=2, commands=2)


def test_a_clones_entries_are_moved_while_the_clerks_computer_is_off(drill: Drill, clone: Server) -> None:
    district = drill.district
    wait_for(lambda: ask_at(district, "repair", "--dry-run", code=None).get("moved"), "the clone's branch")
    clone.systemctl("disable --now")
    district.type("pledger repair")
    drill.region.wait_for_rest()
    ledger_id = drill.region.world.ledger_id.hex()
    for server in drill.region.servers:
        report = ask("verify", server.web.url, "--ledger", ledger_id, "--level", "certified")
        assert report["verdict"] == "verified", "which takes the closed branch too"
        assert report["repairs"][0]["moved"]
    assert district.status()["condition"]["missing_bodies"]
    check_mended(drill, era=2, commands=0)


@pytest.mark.parametrize("language", ["en", pytest.param("ru", marks=pytest.mark.long)])
def test_the_example_in_the_guide(drill: Drill, clone: Server, language: str) -> None:
    """Each ``text`` block is on the screen after the command before it, up to a line's "…"."""
    screen = ""
    for kind, block in re.findall(r"(?ms)^```(\w+)\n(.*?)^```", recovery_section(FORKED, language)):
        server = clone if clone.is_enabled else drill.district
        own = {"/var/lib/pledger/district": server.directory, "https://school.example": server.web.url}
        for name, value in {**own, "region/": "test/"}.items():
            block = block.replace(name, str(value))
        if kind == "text":
            assert all(line.strip(" …") in screen for line in block.splitlines()), screen
        else:
            option = f" --lang {language}" if block.startswith("pledger") else ""
            screen = server.type(block.strip() + option).text
            # The kept entries are certified only if the witness sees them before it learns of the fork.
            screen = screen.replace("o   :  kept", "*   :  kept")
    check_mended(drill, era=2, commands=0)


@pytest.mark.long
def test_a_clone_that_starts_after_the_repair_suspects_no_theft(drill: Drill, clone: Server) -> None:
    clone.systemctl("stop")
    drill.district.type("pledger repair")
    drill.region.wait_for_rest()
    clone.systemctl("start")
    wait_for(
        lambda: any(log["origin"] == "test/district/2" for log in clone.status().get("logs", ())), "era 2"
    )
    said = clone.type("pledger node doctor").text
    assert "another copy of this node is running" in said and "stolen" not in said


def test_a_restore_beside_a_running_node(drill: Drill, tmp_path: Path) -> None:
    district, sport = drill.region.servers
    [backup] = district.backups.iterdir()
    beside = tmp_path / "restored"
    ledger = ("--from", sport.web.url, "--ledger", drill.region.world.ledger_id.hex())
    for words in ((backup, "--keys", district.key_copy), ledger):
        root_key = ("--root-key", district.root_key, "--yes")
        refused = ask("node", "restore", *words, "--dir", beside, *root_key, code=output.USAGE)
        assert refused["error"] == "OtherCopy" and not beside.exists()
    check_mended(drill, era=1, commands=0)


def test_a_signed_era_waits_at_the_start_while_the_other_copy_answers(drill: Drill) -> None:
    """The original came back after the repair was signed on the copy."""
    drill.district.systemctl("stop")
    copy = drill.region.copy_district("clone")
    drill.region.copies.append(copy)
    assert copy.type("pledger repair --reason key_lost").code == 0
    drill.district.systemctl("start")
    copy.systemctl("start")
    wait_for(lambda: copy.status()["refused_opening"], "the copy to hold the era back")
    check_mended(drill, era=1, commands=1)


def test_an_agency_that_leaves(drill: Drill) -> None:
    """Its clerks still read all, also after a dead disk, and new marks are refused as final."""
    ask_at(drill.district, "roster", "leave")
    check_readable(drill.region)
    drill.agency_leaves()
    drill.remedy()
    check_readable(drill.region)
    drill.backup()
    drill.dead_disk()
    check_mended(drill, era=1, commands=3)
    printed = "".join(drill.region.transcript)
    assert "This is final" in printed and "has left permanently: ask" in printed


def test_a_thief_who_has_taken_over_the_address(drill: Drill) -> None:
    district = drill.district
    stolen = card_in_force(load_config(district.directory)).card
    thief = drill.region.copy_district("loot")
    district.web.node_port = thief.port
    thief.systemctl("start")
    refused = district.type("pledger repair --reason key_stolen")
    assert refused.code == output.USAGE and "--ignore-other-copy" in refused.text
    assert district.type("pledger repair --reason key_stolen --ignore-other-copy").code == 0
    assert not set(needed_keys(stolen)) & set(
        needed_keys(card_in_force(load_config(district.directory)).card)
    )
    thief.systemctl("stop")
    district.web.node_port = district.port
    drill.region.loot.append(thief)
    drill.remedy()
    assert district.status()["era"] == 2
    check_end(drill.region)
