"""Receipts through the command line, with real nodes: certified later by themselves, lost and sent again."""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from cli.commands.registrar_directory import open_agency
from ledger.records.credential import proof_in
from node.ops.health import open_files
from tests.support.agencies import Agency, Nodes, RunningNode, ServedNode, found_agencies, wait_for
from tests.support.clerks import Clerk, clerk_of, exchange, grant
from tests.support.memory_ledger import key
from tests.support.operator_commands import answer_to, grant_by_command, write_secret

pytestmark = pytest.mark.slow

NAMES = ("centre", "district", "sport")
AWARD = ("contest_award", "event_code=VSOSH-GEO", "level=school", "status=winner", "date=2024-11-14")


@dataclass
class Town:
    """Agencies, their nodes as far as they run, and the district's clerks."""

    folder: Path
    agencies: dict[str, Agency]
    nodes: Nodes
    running: dict[str, RunningNode | ServedNode] = field(default_factory=dict)

    @property
    def district(self) -> Agency:
        return self.agencies["district"]

    def start(self, *names: str) -> None:
        """Start nodes, and wait until the district's says whether it sequences."""
        for name in names:
            self.running[name] = self.nodes.serve(self.agencies[name])

    def stop(self, *names: str) -> None:
        for name in names:
            self.running.pop(name).stop()

    def sizes(self, at: str) -> tuple[int, int]:
        """Size and certified size of the district's log as a node shows it."""
        logs = {one["origin"].split("/")[1]: one for one in self.running[at].status()["logs"]}
        return logs["district"]["size"], logs["district"]["certified_size"]

    def wait_sequencing(self) -> None:
        wait_for(lambda: self.running["district"].status()["is_sequencing"], "the answers of the others")

    def wait_certified(self, at: Iterable[str] = ("district",)) -> None:
        """Until all that stands in the district's log is certified.

        Its session may add to it meanwhile: it pins an agency whose card came late.
        """

        def is_certified() -> bool:
            size = self.log_size()
            return all(self.sizes(one) == (size, size) for one in at)

        wait_for(is_certified, "the cosignatures")

    def log_size(self) -> int:
        """What the district has sequenced, published or not."""
        with open_files(self.district.config()) as files:
            return files.state.size

    def clerk(self, name: str) -> Clerk:
        return clerk_of(self.district, self.folder / name, name)

    def back_up(self) -> None:
        """Copy the district's databases with its instance record, the node being stopped."""
        shutil.copytree(self.district.config().data, self.folder / "backup")

    def restore(self) -> None:
        shutil.rmtree(self.district.config().data)
        shutil.copytree(self.folder / "backup", self.district.config().data)

    @contextmanager
    def losing(self) -> Iterator[None]:
        """Let the district's node lose the entries of the block, which no other node has seen."""
        self.stop("district")
        self.back_up()
        self.start("district")
        self.wait_sequencing()
        self.stop("centre", "sport")
        yield
        self.stop("district")
        self.restore()
        self.start(*NAMES)
        self.wait_sequencing()

    def times_recorded(self, clerk: Clerk) -> dict[str, int]:
        """How often each entry of a clerk stands in the log."""
        rows = clerk.ask("log", "--last", "1000")["entries"]
        return {"private": sum(row["author"] == clerk.key for row in rows), "all": len(rows)}


@pytest.fixture
def town(tmp_path: Path, nodes: Nodes) -> Town:
    """Three agencies that know each other's cards, and two clerks of the district."""
    made = Town(tmp_path, found_agencies(tmp_path / "agencies", NAMES), nodes)
    made.start(*NAMES)
    made.wait_sequencing()
    grant(made.district, "clerk", "colleague")
    made.clerk("clerk")
    made.wait_certified()
    return made


def clerk_in(town: Town) -> Clerk:
    return Clerk(town.district, "clerk", town.folder / "clerk")


def words(clerk: Clerk) -> list[bool]:
    return [one["certified"] for one in clerk.ask("outbox", "list")["entries"]]


def test_outbox_send_fetches_certified_receipts_and_other_commands_do_not(town: Town) -> None:
    """Publishing waits for nobody; the proof holds for ever."""
    clerk = clerk_in(town)
    clerk.enrol()
    assert words(clerk) == [False]
    town.wait_certified(NAMES)
    said = clerk.type("append", *AWARD, "--pupil", "7a-01", "--offline")
    assert said.stderr == "" and words(clerk) == [False, False]
    assert clerk.ask("outbox", "send")["certified"] == [clerk.entries()[0].entry_id.hex()]
    assert words(clerk) == [True, False]
    listed = clerk.type("outbox", "list").stdout
    assert "certified" in listed and "accepted" in listed
    assert "заверен" in clerk.type("outbox", "list", "--lang", "ru").stdout
    [first, second] = clerk.ask("outbox", "list")["entries"]
    shown = clerk.ask("show", first["entry_id"])
    assert shown["receipt"]["certified"] and sorted(shown["receipt"]["cosigned"]) == list(NAMES)
    assert "certified by a quorum, cosigned by " in clerk.type("show", first["entry_id"]).stdout
    assert "not certified yet" in clerk.type("show", second["entry_id"]).stdout
    town.wait_certified(NAMES)
    assert clerk.ask("outbox", "send")["certified"] == [second["entry_id"]]
    assert words(clerk) == [True, True]
    assert clerk.ask("outbox", "send")["certified"] == []
    waited = clerk.ask("receipt", "wait", first["entry_id"][:16], "-o", clerk.home / "first.tlog-proof")
    assert waited["certified"] and waited["entry_id"] == first["entry_id"]
    result = clerk.type("receipt", "wait", "ffffffff", "-o", clerk.home / "none", code=2)
    assert "starts with ffffffff" in result.stderr


def test_a_proof_of_a_certified_receipt_is_verified_at_that_level(town: Town, tmp_path: Path) -> None:
    """With the dossier; one made before, from the plain receipt, is verified at the level leaf."""
    clerk = clerk_in(town)
    clerk.enrol()
    record = clerk.ask("append", *AWARD, "--pupil", "7a-01")["entries"][0]["records"][0]
    early, late, dossier = (tmp_path / name for name in ("early", "late", "dossier.zip"))
    assert not clerk.ask("prove", record, "--for-family", "-o", early)["certified"]
    town.wait_certified(NAMES)
    clerk.type("outbox", "send")
    assert clerk.ask("prove", record, "--for-family", "-o", late)["certified"]
    sources = [f"--from={one.url}" for one in town.agencies.values()]
    clerk.type("export", *sources, "-o", dossier, "--ledger", town.district.world.ledger_id.hex())
    ledger = ("--keys", dossier, "--ledger", town.district.world.ledger_id.hex())
    assert clerk.ask("verify", late, *ledger, "--level", "certified")["verdict"] == "verified"
    assert clerk.ask("verify", early, *ledger)["verdict"] == "verified"
    told = clerk.type("verify", late, *ledger, "--lang", "ru").stdout
    assert told.startswith("ПРОВЕРЕНО: ") and "показана запись" in told and "1 пакет, в них 1 запись" in told
    assert "Не проверено: " in told and "о каком она ученике" in told
    cosigners = proof_in(late.read_bytes()).count(b"/witness ")
    assert cosigners == len(NAMES) and proof_in(early.read_bytes()).count(b"/witness ") <= 1


def test_what_a_restored_node_lost_is_posted_again(town: Town) -> None:
    """Nobody else had it: what rests on it is refused with the command that sends it again; no doubles."""
    clerk, colleague = clerk_in(town), town.clerk("colleague")
    town.wait_certified(NAMES)
    with town.losing():
        clerk.enrol()
        exchange(clerk, colleague)
    grant(town.district, "somebody")
    assert "type pledger outbox send" in clerk.type("append", *AWARD, "--pupil", "7a-01", code=4).stderr
    said = clerk.type("outbox", "send", "--again")
    [first, second] = clerk.ask("outbox", "list")["entries"]
    assert f"no longer knew entry {first['entry_id'][:16]}" in said.stderr
    assert (first["state"], second["state"]) == ("accepted", "accepted")
    shown = clerk.ask("show", first["entry_id"])
    assert shown["receipt"]["index"] == shown["earlier_receipts"][0]["index"] + 1
    assert "an earlier receipt, of another history" in clerk.type("show", first["entry_id"]).stdout
    assert town.times_recorded(clerk)["private"] == 2
    town.wait_certified(NAMES)
    assert clerk.type("outbox", "send").stderr == "" and words(clerk) == [True, True]
    assert town.times_recorded(clerk)["private"] == 2


def test_the_registrars_next_command_looks_after_what_was_granted(town: Town) -> None:
    """As a clerk's does: receipts become certified, and a grant that the node has lost is sent again."""
    directory = town.district.directory
    write_secret(directory / "keys" / "registrar.key", "district registrar", "registrar")
    give = partial(grant_by_command, town.district)
    give("first")
    town.wait_certified(NAMES)
    with town.losing():
        give("second")
    told = give("third")
    agency = open_agency(directory)
    outbox = agency.outbox(key("district registrar"))
    first, second, third = outbox.entries()
    assert f"no longer knew entry {second.entry_id.hex()[:16]}" in told
    assert [one.word for one in (first, second, third)] == ["certified", "accepted", "accepted"]
    town.wait_certified(NAMES)
    assert "no longer knew" not in give("fourth")
    assert [one.word for one in outbox.entries()] == ["certified"] * 3 + ["accepted"]
    assert agency.outbox(key("district successor")).entries() == []  # whose keys open none of it


def test_what_the_others_hold_is_not_posted_again(town: Town) -> None:
    """The restored node fetches it back, but not its bodies: it stays in hand until they are taken again."""
    clerk = clerk_in(town)
    town.stop("district")
    town.back_up()
    town.start("district")
    town.wait_sequencing()
    clerk.enrol()
    town.wait_certified(NAMES)
    size = town.sizes("sport")[0]
    town.stop("district")
    town.restore()
    town.start("district")
    wait_for(lambda: town.sizes("district") == (size, size), "the log to be fetched back")
    answer = clerk.ask("outbox", "send")
    [one] = clerk.ask("outbox", "list")["entries"]
    assert answer["certified"] == answer["sent_again"] == [] and not one["certified"]
    assert "the node lost the content of entry" in clerk.type("outbox", "send").stderr
    assert town.times_recorded(clerk) == {"private": 1, "all": size}


def test_a_node_that_shows_the_entry_in_another_history_is_told(town: Town) -> None:
    """An owner that signs twice: both receipts are in the clerk's hands, whole, and neither is lost."""
    clerk = clerk_in(town)
    with town.losing():
        clerk.enrol()
        [stored] = clerk.entries()
    grant(town.district, "somebody")
    again = answer_to(town.district, stored.submission)
    said = clerk.type("outbox", "send")
    assert f"entry {stored.entry_id.hex()[:16]} in another history" in said.stderr
    shown: dict[str, Any] = clerk.ask("show", stored.entry_id.hex())
    [kept] = clerk.entries()
    assert [one["receipt"].encode() for one in shown["earlier_receipts"]] == [stored.receipt]
    assert isinstance(again, bytes) and kept.receipt != stored.receipt
    assert town.times_recorded(clerk)["private"] == 1


def test_without_a_node_nothing_is_told_and_nothing_fails(town: Town) -> None:
    """The command that was typed does what it does without a node."""
    clerk = clerk_in(town)
    clerk.enrol()
    town.stop(*NAMES)
    before = clerk.entries()
    said = clerk.type("outbox", "send")
    assert said.stdout == "nothing waits\n" and said.stderr == ""
    clerk.type("append", *AWARD, "--pupil", "7a-01", "--offline")
    clerk.type("outbox", "send", code=5)
    assert clerk.entries()[:1] == before
