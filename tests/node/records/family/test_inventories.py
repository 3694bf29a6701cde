"""Signed inventories convict a node that hides records from a family, and never an honest node."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from ledger.errors import LedgerError, Malformed, VerificationError
from ledger.proofs.record_proof import make_record_proof
from ledger.proofs.saved_file import SavedRecords, parse_saved
from ledger.records.record import Record, parse_record
from ledger.tlog.proof import parse_proof
from ledger.verify.trust import trust_in
from node.records.erasure.retention import Retention
from node.records.store.portfolio_index import PortfolioIndex
from node.turns import finish
from pledger.dossier.single import SingleVerifier
from pledger.protocol.signed_request import Asker, ask_staff
from tests.support.agencies import mark
from tests.support.memory_ledger import record
from tests.support.saved_files import judge, save
from tests.support.school import ANNA, SHARED, Parent, School, new_school, opened, two_parents
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS, Person, take


def shown(school: School, fact: Record) -> SavedRecords:
    """Return the record proof that a member of staff gives a family."""
    entry = school.agency.enrol("anna")
    assert entry.private is not None
    receipt = school.node.own.sequencer.receipt(entry.entry.header.entry_id)
    return parse_saved(make_record_proof(parse_proof(receipt), fact, entry.private.hashes, for_family=True))


def hide(monkeypatch: pytest.MonkeyPatch, hidden: Record) -> Callable[[], None]:
    """Make the node hide a record, and return a function that ends the hiding."""
    held = PortfolioIndex.records_under

    def without(self: PortfolioIndex, tag: bytes) -> list[Any]:
        return [record for record in held(self, tag) if record.hash != hidden.hash]

    monkeypatch.setattr(PortfolioIndex, "records_under", without)
    return lambda: monkeypatch.setattr(PortfolioIndex, "records_under", held)


def test_a_family_saves_everything_with_proofs_and_a_signed_inventory(school: School, parent: Parent) -> None:
    saved = parse_saved(save(parent))
    assert saved.records.keys() > {record.hash for record in ANNA} and saved.inventory is not None
    assert saved.inventory.count == len(saved.records) == len(saved.claims)
    assert {claim.record.owner_part for claim in saved.claims.values()} == {None}
    assert judge(school, save(parent), save(parent)) == []


def test_a_node_that_hides_a_record_is_convicted_by_whoever_has_its_proof(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    exhibit = shown(school, ANNA[2])
    assert judge(school, save(parent), exhibit) == []
    school.node.records.requests.inventories._signed_roots.clear()  # a liar forgets
    hide(monkeypatch, ANNA[2])
    [found] = judge(school, save(parent), exhibit)
    assert (found.what, found.file, list(found.records)) == ("kept_back", "0", [ANNA[2].hash])


def test_two_inventories_that_contradict_convict(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node shows one parent fewer records than the other parent."""
    father = opened(school.print_slip("anna", "father", by_two=True, scope="see_only"))
    first = save(father)
    school.node.records.requests.inventories._signed_roots.clear()
    show = hide(monkeypatch, ANNA[2])
    [found] = judge(school, first, save(parent))
    assert found.what == "contradiction" and list(found.records) == [ANNA[2].hash]
    late = save(parent)
    show()
    assert school.node.records.enter_journal(NOW_MS + HOUR_MS) is not None
    [found] = judge(school, late, save(father))
    assert found.what == "kept_back" and found.file == "0"


def test_a_file_does_not_say_to_whom_the_other_parent_shows_records(school: School) -> None:
    """The inventory still counts the hidden consent, so the node cannot leave it out."""
    mother, father = two_parents(school)
    assert isinstance(mother.ask("allow", **SHARED), dict)
    school.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert school.node.records.enter_journal(NOW_MS + 2 * HOUR_MS).kept_back == 0
    mother.now_ms = father.now_ms = NOW_MS + 2 * HOUR_MS
    assert b'"north"' in save(mother).replace(b'"agencies": ["north"', b"")
    told = json.loads(save(father))
    assert SHARED["recipient"] not in json.dumps(told["records"] + told["looks"] + told["shares"])
    assert SHARED["recipient"].encode().hex() not in json.dumps(told["proofs"])  # type: ignore[attr-defined]
    saved = parse_saved(json.dumps(told).encode())
    assert len(saved.others) == 1 and judge(school, save(mother), save(father)) == []


def test_a_family_passes_off_no_part_as_the_whole(school: School, parent: Parent) -> None:
    """A file with only the hash of a record still fits the inventory, but is marked as partial."""
    told = json.loads(save(parent))
    assert parse_saved(json.dumps(told).encode()).is_whole
    owner_part, shown_part, _ = told["proofs"][0]
    told["proofs"][0] = [parse_record(bytes.fromhex(owner_part), bytes.fromhex(shown_part)).hash.hex()]
    told["records"] = [item for item in told["records"] if [item["record"]] != told["proofs"][0]]
    part = json.dumps(told).encode()
    assert judge(school, part) == [] and not parse_saved(part).is_whole


def test_no_honest_node_is_framed(school: School, parent: Parent) -> None:
    """Changed files, another child's file and foreign proofs are refused and convict nobody."""
    other = opened(school.print_slip("boris"))
    assert judge(school, save(parent), save(other)) == []
    with pytest.raises(Malformed, match="the same child"):
        SingleVerifier(trust=trust_in(bytes(32)), place="").verify_saved(
            {"1": save(parent), "2": save(other)}
        )
    held = json.loads(save(parent))
    for change in (
        lambda file: file["proofs"].pop(),
        lambda file: file["inventory"].__setitem__(1, "00" * 64),
        lambda file: file.__setitem__("inventory", json.loads(save(other))["inventory"]),
    ):
        changed = json.loads(json.dumps(held))
        change(changed)
        with pytest.raises(VerificationError, match="inventory"):
            judge(school, json.dumps(changed).encode())
    for change in (
        lambda file: file["proofs"][0].__setitem__(2, file["proofs"][1][2]),
        lambda file: file["proofs"].append(json.loads(save(other))["proofs"][0]),
        lambda file: file.pop("proofs"),
        lambda file: file["proofs"][0].__setitem__(2, 5),
        lambda file: file["proofs"][0].__setitem__(0, None),
        lambda file: file["inventory"].append("00"),
    ):
        changed = json.loads(json.dumps(held))
        change(changed)
        with pytest.raises(Malformed):
            judge(school, json.dumps(changed).encode())
    receipt = parse_proof(
        school.node.own.sequencer.receipt(school.agency.enrol("anna").entry.header.entry_id)
    )
    outside = make_record_proof(receipt, ANNA[2], school.agency.enrol("anna").private.hashes)  # type: ignore[union-attr]
    with pytest.raises(Malformed, match="--for-family"):
        parse_saved(outside)


def test_a_node_signs_nothing_that_it_might_contradict(school: School, parent: Parent) -> None:
    """After a start or an erasure the node signs no inventory until the log has grown."""
    assert parse_saved(save(parent)).inventory is not None
    school.node.stores.bodies.eraser.erase([ANNA[2].hash])
    assert parse_saved(save(parent)).inventory is None
    assert school.node.records.enter_journal(NOW_MS + HOUR_MS) is not None
    assert parse_saved(save(parent)).inventory is not None
    school.restart()
    assert parse_saved(save(parent)).inventory is None


def test_a_node_that_lost_keys_signs_nothing_of_the_children_concerned(
    school: School, parent: Parent
) -> None:
    """With an older key database some records do not open, which would look like hiding."""
    other, keys = school.print_slip("boris"), school.agency.log_path.with_name("keys.db")
    assert other.open() == {"opened": ""}
    school.node.close()
    older = keys.read_bytes()
    school.node = school.agency.node()
    school.enter(mark("anna", "physics", number=90), number=90)
    school.node.close()
    keys.write_bytes(older)
    school.restart()
    school.enter(mark("boris", "physics", number=91), number=91)
    assert parse_saved(save(parent)).inventory is None
    assert parse_saved(save(other)).inventory is not None


STEPS = (
    *("mother saves", "father saves", "erase", "undo", "restrict", "dispute", "mark", "correct", "misfiled"),
    *("hour", "week", "start", "cut short"),
)


class HonestSchool:
    """An honest node, with families and clerks who take any steps."""

    def __init__(self, made: School) -> None:
        self.school, self.now_ms, self.number = made, NOW_MS, 200
        self.parents = two_parents(made)
        self.saved: list[bytes] = []
        self.signed = [(made.agency.enrol("anna"), record) for record in ANNA]
        self.acts: list[bytes] = []

    def step(self, word: str) -> None:
        mother, father = self.parents
        if word.endswith("saves"):
            self.saved.append(save(mother if word.startswith("mother") else father))
        elif word in ("erase", "restrict", "dispute", "undo"):
            self.act(word, mother)
        elif word in ("mark", "correct", "misfiled"):
            self.write(word)
        elif word in ("hour", "week"):
            self.now_ms += HOUR_MS if word == "hour" else 7 * MS_PER_DAY
            mother.now_ms = father.now_ms = self.now_ms
            self.school.node.records.enter_journal(self.now_ms)
        elif word == "start":
            self.school.restart()
        else:  # a kill between an erasure and the hour's entry
            families = self.school.node.records.requests.families
            finish(families.erase_due((self.now_ms + 7 * MS_PER_DAY) // MS_PER_DAY))

    def act(self, word: str, mother: Parent) -> None:
        arguments: dict[str, dict[str, Any]] = {
            "erase": {"kinds": ["subject_result"], "period": ""},
            "restrict": {"scope": "showing"},
            "dispute": {"record": ANNA[2].hash, "reason": "wrong_fact"},
            "undo": {"record": self.acts[-1] if self.acts else bytes(32)},
        }
        answer = mother.ask("withdraw" if word == "undo" else word, **arguments[word])
        if word == "erase":  # records are destroyed once both parents have asked for it
            self.parents[1].ask(word, **arguments[word])
        if isinstance(answer, dict):
            self.acts.append(answer["record"])

    def write(self, word: str) -> None:
        """Let the clerk add, correct or withdraw the newest mark, if the rules allow that."""
        self.number += 1
        _, newest = self.signed[-1]
        if word == "mark":
            made = mark("anna", f"s{self.number}", number=self.number)
        elif word == "correct":
            fields = newest.fields | {"value": str(2 + self.number % 4)}
            made = record(
                newest.kind, number=self.number, supersedes=newest.hash, period=newest.period, **fields
            )
        else:
            made = record(newest.kind, number=self.number, supersedes=newest.hash, reason_code="misfiled")
        entry = self.school.agency.entry([made], number=self.number)
        with suppress(AssertionError, LedgerError):
            take(self.school.node, self.school.agency, entry, hour=self.now_ms // HOUR_MS)
            self.signed.append((entry, made))
            if word == "misfiled":
                colleague = Person(self.school.agency, self.school.node, "colleague", self.now_ms)
                confirmed = colleague.run(ask_staff("confirm", {"request": made.hash}, self.asker(colleague)))
                assert confirmed == {"record": made.hash}

    def asker(self, person: Person) -> Asker:
        return replace(person.asker(), now_ms=self.now_ms)

    def exhibits(self) -> Iterator[SavedRecords]:
        """Yield a proof of every record that was ever signed for the child."""
        for entry, signed in self.signed:
            receipt = parse_proof(self.school.node.own.sequencer.receipt(entry.entry.header.entry_id))
            yield parse_saved(make_record_proof(receipt, signed, entry.private.hashes, for_family=True))


@pytest.mark.slow
@settings(max_examples=10, deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck))
@given(steps=st.lists(st.sampled_from(STEPS), min_size=4, max_size=14))
def test_nothing_convicts_an_honest_node(steps: list[str]) -> None:
    """No sequence of erasures, corrections and restarts makes saved files contradict each other."""
    with tempfile.TemporaryDirectory() as folder:
        made = new_school(Path(folder))
        try:
            check_honest(made, steps)
        finally:
            made.node.close()


@pytest.mark.parametrize(
    "steps", ["erase week", "erase hour cut short", "correct misfiled", "misfiled start"]
)
def test_what_was_destroyed_by_right_convicts_nobody(school: School, steps: str) -> None:
    """A kept copy still proves that the destroyed record stood in the log."""
    words = steps.replace("cut short", "cut-short").split()
    destroyed = check_honest(school, [word.replace("-", " ") for word in words])
    assert destroyed


def check_honest(made: School, steps: Sequence[str]) -> set[bytes]:
    """Check that no saved file and no proof convicts the node, and return the destroyed records."""
    honest = HonestSchool(made)
    for word in ["mother saves", *steps, "mother saves", "hour", "father saves"]:
        honest.step(word)
    saved, exhibits = [parse_saved(data) for data in honest.saved], list(honest.exhibits())
    assert judge(made, *saved, *exhibits) == []
    return {name for exhibit in exhibits for name in exhibit.records} - saved[-1].records.keys()


def test_a_node_signs_nothing_before_the_log_has_something_of_that_day(
    school: School, parent: Parent
) -> None:
    """A kill between the destruction of old records and the hourly entry would make the node a liar."""
    before, parent.now_ms = save(parent), NOW_MS + 20 * 366 * MS_PER_DAY
    finish(Retention(access=school.node.records.requests.access).destroy_due(parent.now_ms // MS_PER_DAY))
    school.node.records.requests.inventories._signed_roots.clear()
    assert parse_saved(save(parent)).inventory is None
    assert judge(school, before, save(parent)) == []


def test_what_is_past_its_last_day_convicts_nobody(school: School, parent: Parent) -> None:
    before, later = save(parent), NOW_MS + 20 * 366 * MS_PER_DAY
    school.node.records.enter_journal(later)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "erased"
    parent.now_ms = later
    assert judge(school, before, save(parent)) == []
