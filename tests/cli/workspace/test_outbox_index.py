"""`cli.workspace.outbox_index`: a command opens the entries that it needs, and no others."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

import pytest

from cli.workspace import outbox
from cli.workspace.delivery import sign_records
from cli.workspace.outbox import INDEX_FILE, TAKEN_BACK_FILE, Outbox, Stored, accepted, refused
from ledger.records.record import Record
from ledger.records.record_types import default_schema_json, parse_record_schema
from tests.support.memory_ledger import World, key, record
from tests.support.staff_workspace import author, randomness, staff_key

RECORD_SCHEMA = parse_record_schema(default_schema_json())
ENTRIES = 12


class Clerk:
    """An outbox of accepted entries, and the names of those that were opened."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.opened, self.random = folder, list[str](), randomness()
        self.author = author(staff_key(), World(), self.random)
        read = Outbox._read

        def noting(outbox: Outbox, path: Path, data: bytes) -> Stored:
            self.opened.append(path.name.partition(".")[0])
            return read(outbox, path, data)

        monkeypatch.setattr(Outbox, "_read", noting)

    def outbox(self, signer: str = "") -> Outbox:
        """The outbox as the next command opens it."""
        self.opened.clear()
        return Outbox(self.folder, key(signer) if signer else staff_key(), self.random, RECORD_SCHEMA)

    def accept(self, *records: Record, taken_back: Collection[bytes] = ()) -> Stored:
        """Keep an entry of these records as one that the node has taken."""
        [stored] = sign_records(records, [f"row {one.kind}" for one in records], self.author)
        stored = replace(stored, taken_back=frozenset(taken_back))
        box = self.outbox()
        box.put(stored)
        box.update(kept := accepted(stored, b"receipt"))
        return kept

    def names(self, *entries: Stored) -> set[str]:
        return {one.entry_id.hex() for one in entries}


def mark(number: int, **fields: str) -> Record:
    return record(number=number, subject_code=f"S{number}", **fields)


@pytest.fixture
def clerk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Clerk:
    """With a dozen entries, and an index whatever their size."""
    monkeypatch.setattr(outbox, "WORTH_INDEXING_BYTES", 0)
    made = Clerk(tmp_path / "outbox", monkeypatch)
    for number in range(ENTRIES):
        made.accept(mark(2 * number), mark(2 * number + 1))
    made.outbox().about(["000000"])  # takes all of them in
    return made


def test_a_record_opens_its_own_entry_and_those_that_followed(clerk: Clerk) -> None:
    """By six digits, a whole hash, the entry or the fact: with its correction and the withdrawal of that."""
    first = mark(100)
    corrected = mark(101, supersedes=first.hash)
    withdrawn = record(number=102, supersedes=corrected.hash, reason_code="court")
    entries = [clerk.accept(one) for one in (first, corrected, withdrawn)]
    clerk.outbox().about(["000000"])
    tags = clerk.outbox().tags
    fact = tags.fact_of(first)
    assert fact is not None
    for names, facts in (([first.hash.hex()[:6]], []), ([corrected.hash.hex()], []), ([], [fact])):
        found = clerk.outbox().about(names, facts)
        assert clerk.names(*found) == set(clerk.opened) == clerk.names(*entries)
    found = clerk.outbox().about([entries[0].entry_id.hex()[:8]])
    assert clerk.names(*found) == clerk.names(*entries)


def test_what_was_moved_to_the_right_pupil_is_followed_there(clerk: Clerk) -> None:
    """The record of the right pupil, and what became of that."""
    wrong = mark(100)
    back = record(number=101, supersedes=wrong.hash, reason_code="misfiled")
    right = mark(100, subject="boris")
    corrected = mark(102, subject="boris", supersedes=right.hash)
    entries = [clerk.accept(*ones) for ones in ((wrong,), (back, right), (corrected,))]
    assert clerk.names(*clerk.outbox().about([wrong.hash.hex()])) == clerk.names(*entries)


def test_an_index_that_does_not_fit_is_made_anew(clerk: Clerk) -> None:
    """Gone, damaged, half of it, an older copy, or one with entries that are no longer there."""
    path, wanted = clerk.folder / INDEX_FILE, mark(3)
    whole = path.read_bytes()
    clerk.accept(mark(100))
    for data in (None, b"", b"no database", whole[: len(whole) // 2], whole):
        path.unlink(missing_ok=True)
        if data is not None:
            path.write_bytes(data)
        assert [len(one.records) for one in clerk.outbox().about([wanted.hash.hex()])] == [2]
    next(iter((clerk.folder / "accepted").glob("*.sealed"))).unlink()
    assert clerk.outbox().about([mark(100).hash.hex()])


def test_the_index_shows_nothing_to_whoever_steals_the_disk(clerk: Clerk) -> None:
    """No record hash, pseudonym, field or kind; only names of files, which the folder shows too."""
    one = mark(3)
    data = b"".join(path.read_bytes() for path in clerk.folder.glob(f"{INDEX_FILE}*"))
    canaries = (one.hash, one.hash.hex().encode(), one.subject, one.subject.hex().encode(), b"subject_result")
    assert not any(canary in data for canary in canaries)
    assert (clerk.folder / INDEX_FILE).stat().st_mode & 0o077 == 0


def test_facts_taken_back_are_known_without_opening_an_entry(clerk: Clerk) -> None:
    """Not even the first time, when the index has none of the entries."""
    (clerk.folder / INDEX_FILE).unlink()
    first, second = clerk.outbox().tags.fact_of(mark(3)), clerk.outbox().tags.fact_of(mark(4))
    assert first and second
    back = clerk.accept(record(number=200, supersedes=mark(3).hash, reason_code="court"), taken_back={first})
    assert clerk.outbox().which_taken_back({first, second}) == {first}
    assert clerk.opened == []
    for data in (None, b"damaged"):
        (path := clerk.folder / TAKEN_BACK_FILE).unlink()
        if data:
            path.write_bytes(data)
        assert clerk.outbox().which_taken_back({first, second}) == {first}
        assert clerk.names(back) < set(clerk.opened)
        assert clerk.outbox().which_taken_back({second}) == set(clerk.opened) == set()


def test_what_the_node_refused_took_nothing_back(clerk: Clerk) -> None:
    """Until it is sent again."""
    box, fact = clerk.outbox(), b"12345678"
    [stored] = sign_records([mark(100)], ["row"], clerk.author)
    box.put(stored := replace(stored, taken_back=frozenset([fact])))
    assert box.which_taken_back({fact}) == {fact}
    box.update(refused(stored, "why"))
    assert box.which_taken_back({fact}) == clerk.outbox().which_taken_back({fact}) == set()
    box.let_wait([refused(stored, "why")])
    assert box.which_taken_back({fact}) == {fact}
    box.drop(stored)
    assert box.which_taken_back({fact}) == set()
