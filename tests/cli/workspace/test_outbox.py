"""`cli.workspace.outbox` and `cli.workspace.delivery`: what was signed is not lost, not doubled, and not
believed unproven."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from cli.errors import Usage
from cli.workspace.delivery import Delivery, send_waiting, sign_records
from cli.workspace.outbox import EntryCache, Outbox, Stored, accepted, refused
from ledger.errors import Conflict, StoreError, Unproven
from ledger.records.entry import RECORDS_MAX
from ledger.records.record import Record
from node.protocol.messages import ProblemDocument, Response, Unreachable
from node.protocol.submission import Submission
from tests.cli.workspace.test_register import change, enrolment, pupil
from tests.ledger.records.test_portfolio import withdrawal
from tests.support.damaged_bytes import flipped, truncated
from tests.support.memory_ledger import Log, World, key, record, seed
from tests.support.staff_workspace import (
    AGENCY,
    Answer,
    ScriptedNode,
    author,
    conflict,
    down,
    randomness,
    receipt,
    repetition,
    staff_key,
    target,
)

REPOSITORY = Path(__file__).resolve().parents[3]


@dataclass
class Session:
    """An outbox, the log it sends to, and how to do both."""

    world: World
    folder: Path

    def __post_init__(self) -> None:
        self.random = randomness()
        self.outbox = Outbox(self.folder, staff_key(), self.random)
        self.author = author(staff_key(), self.world, self.random)

    @property
    def log(self) -> Log:
        return self.world.logs[AGENCY]

    def sign(self, count: int, *, number: int = 0) -> list[Stored]:
        records = [record(number=number + one, term=f"q{one % 4 + 1}") for one in range(count)]
        entries = sign_records(records, [f"list.csv row {one + 2}" for one in range(count)], self.author)
        for stored in entries:
            self.outbox.put(stored)
        return entries

    def send(self, *answers: Answer) -> tuple[Delivery, ScriptedNode]:
        node = ScriptedNode(self.log, list(answers))
        sending = send_waiting(self.outbox, target(self.log), self.author)
        return node.run(sending), node

    def states(self) -> list[str]:
        return [stored.state for stored in self.outbox.entries()]


@pytest.fixture
def session(tmp_path: Path) -> Session:
    return Session(World(), tmp_path / "outbox")


def hashes(records: tuple[Record, ...]) -> set[bytes]:
    return {one.hash for one in records}


def test_an_entry_is_kept_and_read_back_whole(session: Session) -> None:
    """Records, labels, changes of the register, receipt and reason come back as they were put."""
    [stored] = sign_records([record()], ["list.csv row 2"], session.author)
    changes = (change(pupil(), after=enrolment()), change(pupil(1), before=enrolment(1)))
    full = refused(accepted(replace(stored, changes=changes, number=7), b"receipt"), "record.date: no")
    session.outbox.put(full)
    assert session.outbox.entries() == [full]
    assert full.label_of(stored.records[0].hash) == "list.csv row 2"


def test_nothing_of_a_pupil_can_be_read_from_the_disk(session: Session) -> None:
    """Neither marks, pseudonyms nor labels stand in the outbox's files in the clear."""
    [stored] = session.sign(1)
    [path] = session.folder.iterdir()
    data = path.read_bytes()
    canaries = (b"subject_result", b"school-1", stored.records[0].subject, b"list.csv")
    assert not any(canary in data for canary in canaries)
    assert path.stat().st_mode & 0o077 == 0


def test_another_staff_key_opens_nothing(session: Session) -> None:
    """The key follows from the staff key."""
    session.sign(1)
    with pytest.raises(Unproven, match="another staff key"):
        Outbox(session.folder, key("stranger"), session.random).entries()


def test_a_changed_file_is_never_read_as_an_entry(session: Session) -> None:
    """Damaged, cut short or renamed: told by its name, not sent."""
    [stored] = session.sign(1)
    [path] = session.folder.iterdir()
    data = path.read_bytes()
    for spoiled in [*list(flipped(data))[::101], *list(truncated(data))[1::101]]:
        path.write_bytes(spoiled)
        with pytest.raises(Unproven, match=stored.entry_id.hex()[:16]):
            session.outbox.entries()
    path.unlink()
    path.with_name("0" * 64 + ".sealed").write_bytes(data)
    with pytest.raises(Unproven, match="another entry"):
        session.outbox.entries()


def test_the_records_of_one_entry_are_not_taken_for_those_of_another(session: Session) -> None:
    """Both are locked under one key; each says whose they are."""
    session.sign(1), session.sign(1, number=10)
    one, other = session.folder.glob("*.sealed")
    first, second = one.read_bytes(), other.read_bytes()
    end = 20 + int.from_bytes(first[16:20])
    one.write_bytes(first[:end] + second[20 + int.from_bytes(second[16:20]) :])
    with pytest.raises(Unproven, match=one.name):
        session.outbox.entries()


def test_a_list_is_kept_whole_or_not_at_all(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    """The disk fails at the second of three entries: none is there, and none waits to be sent."""
    made = [sign_records([record(number=number)], [""], session.author) for number in (0, 10, 20)]
    entries = [stored for [stored] in made]
    sync, synced = os.fsync, list[int]()

    def failing(descriptor: int) -> None:
        synced.append(descriptor)
        if len(synced) == 3:  # the first is that of the folder
            raise OSError(28, "No space left on device")
        sync(descriptor)

    monkeypatch.setattr("os.fsync", failing)
    with pytest.raises(StoreError):
        session.outbox.put(*entries)
    monkeypatch.undo()
    assert (list(session.folder.iterdir()), session.outbox.waiting()) == ([], [])
    session.outbox.put(*entries)
    assert session.outbox.waiting() == entries


def test_receipts_that_cannot_be_kept_at_once_are_kept_later(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They are put away while the node is at work; a disk that is full just then holds up nothing."""
    monkeypatch.setattr("cli.workspace.delivery.TOGETHER_MAX", 1)
    [first], [second] = session.sign(1), session.sign(1, number=5)
    update, tried = session.outbox.update, list[int]()

    def full_at_first(*entries: Stored) -> list[Stored]:
        tried.append(len(entries))
        if len(tried) == 1:
            raise StoreError("the disk is full")
        return update(*entries)

    monkeypatch.setattr(session.outbox, "update", full_at_first)
    node, sending = (
        ScriptedNode(session.log, ["accept"] * 2),
        send_waiting(session.outbox, target(session.log), session.author),
    )
    request = sending.send(node._answer(next(sending)))  # type: ignore[arg-type]
    assert request.meanwhile is not None
    request.meanwhile()
    assert session.outbox.waiting() == [first, second]
    with pytest.raises(StopIteration) as end:
        sending.send(node._answer(request))  # type: ignore[arg-type]
    assert (tried, session.states(), end.value.value.stopped) == ([1, 2], ["accepted"] * 2, None)


def test_an_entry_is_put_once(session: Session) -> None:
    """A second put of one entry does not overwrite its receipt."""
    [stored] = session.sign(1)
    session.outbox.update(accepted(stored, b"receipt"))
    with pytest.raises(Conflict):
        session.outbox.put(stored)
    assert session.states() == ["accepted"]


def test_a_stop_while_a_receipt_is_put_away_leaves_one_accepted_entry(session: Session) -> None:
    """Killed between the two steps, the entry lies in both folders: it is accepted, and not sent again."""
    [stored] = session.sign(1)
    [path] = session.folder.glob("*.sealed")
    data = path.read_bytes()
    session.outbox.update(accepted(stored, b"receipt"))
    path.write_bytes(data)
    assert session.states() == ["accepted"]
    assert session.outbox.waiting() == []


def test_an_accepted_entry_keeps_its_proven_receipt(session: Session) -> None:
    """The node sees exactly what was signed, and the receipt is kept."""
    [stored] = session.sign(5)
    delivery, node = session.send("accept")
    [outcome] = delivery.outcomes
    assert (outcome.index, outcome.problem, delivery.stopped) == (2, None, None)
    assert node.got[0].private == stored.submission.private
    assert session.outbox.entries()[0].receipt == receipt(session.log, 2)


def test_a_list_takes_one_signature_for_each_4096_records(session: Session) -> None:
    """10,000 rows are three entries, sent in their order."""
    records = [record(number=one) for one in range(10_000)]
    entries = sign_records(records, [f"row {one}" for one in range(10_000)], session.author)
    assert [len(one.records) for one in entries] == [RECORDS_MAX, RECORDS_MAX, 10_000 - 2 * RECORDS_MAX]
    for stored in entries:
        session.outbox.put(stored)
    assert [one.entry_id for one in session.outbox.waiting()] == [one.entry_id for one in entries]


def test_an_entry_as_large_as_may_be_is_read_back(session: Session) -> None:
    """Whoever looks a record of a long list up finds it, however short the name of the list is."""
    records = [record(number=one) for one in range(RECORDS_MAX)]
    session.outbox.put(*sign_records(records, [f"7 row {one}" for one in range(RECORDS_MAX)], session.author))
    again = Outbox(session.folder, staff_key(), session.random)
    assert [len(one.records) for one in again.entries()] == [RECORDS_MAX]


def test_what_is_signed_later_goes_later_whatever_the_clock_says(session: Session) -> None:
    """In one millisecond, after the clock was set back, and by another command: the order of signing."""
    signed = [one for number in range(0, 60, 10) for one in session.sign(1, number=number)]
    session.outbox = Outbox(session.folder, staff_key(), session.random)
    session.author = replace(session.author, now_ms=0)
    signed += session.sign(1, number=90)
    assert [one.entry_id for one in session.outbox.waiting()] == [one.entry_id for one in signed]
    _, node = session.send(*["accept"] * len(signed))
    assert [one.entry.header.entry_id for one in node.got] == [one.entry_id for one in signed]


def test_a_node_that_does_not_answer_loses_nothing(session: Session) -> None:
    """Everything waits, and is sent in the order in which it was signed."""
    first, second = session.sign(1), session.sign(1, number=50)
    delivery, _ = session.send(down())
    assert isinstance(delivery.stopped, Unreachable)
    assert session.states() == ["waiting", "waiting"]
    later, node = session.send("accept", "accept")
    assert {one.entry.header.entry_id for one in node.got} == {first[0].entry_id, second[0].entry_id}
    assert len(later.outcomes) == 2
    assert session.states() == ["accepted", "accepted"]


def test_a_node_that_fails_in_the_middle_keeps_what_came_before(session: Session) -> None:
    """The first is accepted; the one that met a broken node and those behind it wait."""
    for number in range(3):
        session.sign(1, number=10 * number)
    busy = ProblemDocument(status=503, code="node.store", detail="this node does not sequence now")
    delivery, _ = session.send("accept", busy, busy)
    assert len(delivery.outcomes) == 1
    assert sorted(session.states()) == ["accepted", "waiting", "waiting"]


def test_killed_before_receipts_are_kept_all_is_sent_again_and_adds_nothing(session: Session) -> None:
    """Receipts of one sending are kept together: until then the entries wait, and have their places."""

    def kill(submission: Submission) -> ProblemDocument:
        raise KeyboardInterrupt

    for number in range(3):
        session.sign(1, number=10 * number)
    with pytest.raises(KeyboardInterrupt):
        session.send("accept", "accept", kill)
    assert session.states() == ["waiting"] * 3
    size = len(session.log.leaves)
    later, _ = session.send("accept", "accept", "accept")
    assert [one.index for one in later.outcomes] == [size - 2, size - 1, size]
    assert (session.states(), len(session.log.leaves)) == (["accepted"] * 3, size + 1)


def test_what_was_misfiled_goes_although_it_was_sent_just_before(session: Session) -> None:
    """A record of the wrong pupil and its withdrawal wait together: the content leaves this disk too."""
    [first] = session.sign(2)
    wrong = first.records[0]
    [back] = sign_records([withdrawal(wrong, "misfiled")], ["by hand"], session.author)
    session.outbox.put(back)
    session.send("accept", "accept")
    kept = {one.entry_id: one for one in session.outbox.entries()}[first.entry_id]
    assert (kept.gone, hashes(kept.records)) == ((wrong.hash,), {first.records[1].hash})


def test_small_entries_go_together_and_in_their_order(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As many as fit into one request; a larger one alone."""
    small = [one for number in range(5) for one in session.sign(1, number=10 * number)]
    [large] = session.sign(40, number=60)
    monkeypatch.setattr("cli.workspace.delivery.TOGETHER_MAX", 2 * 65 + 5)
    sizes = list[int]()
    node = ScriptedNode(session.log, ["accept"] * 6)
    real, node._answer = node._answer, lambda one: sizes.append(len(one.body)) or real(one)  # type: ignore
    delivery = node.run(send_waiting(session.outbox, target(session.log), session.author))
    assert [one.entry.header.entry_id for one in node.got] == [one.entry_id for one in [*small, large]]
    assert (len(sizes), len(delivery.outcomes)) == (4, 6)


def test_what_was_judged_without_the_entry_before_it_is_judged_again(session: Session) -> None:
    """Of two that went together the first is signed again without a repetition: the second rests on it."""
    [first], [second] = session.sign(3), session.sign(1, number=50)
    equal = [first.records[0].hash]
    missing = conflict(second.records[0].hash)
    delivery, node = session.send(repetition(equal), missing, "accept", "accept")
    assert [one.problem for one in delivery.outcomes] == [None, None]
    assert len(node.got) == 4 and hashes(node.got[2].private.records) == hashes(first.records[1:])  # type: ignore
    assert session.states() == ["accepted", "accepted"]


@pytest.mark.parametrize("status", [404, 429, 500, 502, 503])
def test_an_answer_that_judges_nothing_leaves_the_entry_waiting(session: Session, status: int) -> None:
    """A proxy's page or a busy node is no refusal."""
    session.sign(1)
    delivery, _ = session.send(Response(status=status, body=b"<html>busy</html>"))
    assert delivery.stopped is not None
    assert session.states() == ["waiting"]


def test_equal_facts_are_dropped_and_the_rest_is_signed_again(session: Session) -> None:
    """A list with three rows that stand already records the others, in an entry of its own."""
    [stored] = session.sign(7)
    equal = [one.hash for one in stored.records[:3]]
    delivery, node = session.send(lambda submission: repetition(equal), "accept")
    [outcome] = delivery.outcomes
    assert [one.record.hash for one in outcome.known] == equal
    assert [one.label for one in outcome.known] == ["list.csv row 2", "list.csv row 3", "list.csv row 4"]
    assert node.got[1].private is not None
    assert hashes(node.got[1].private.records) == hashes(stored.records[3:])
    [kept] = session.outbox.entries()
    assert (kept.state, hashes(kept.records)) == ("accepted", hashes(stored.records[3:]))
    assert kept.labels == stored.labels[3:]


def test_an_entry_that_is_signed_again_takes_back_what_it_took_back(session: Session) -> None:
    """One of its records stands already; a list must not bring the withdrawn fact back unnoticed."""
    [stored] = sign_records([record(), record(number=1)], ["a", "b"], session.author)
    fact = b"12345678"
    session.outbox.put(replace(stored, taken_back=frozenset({fact})))
    session.send(repetition([stored.records[0].hash]), "accept")
    assert session.outbox.which_taken_back({fact}) == {fact}


def test_a_new_era_is_asked_about_an_entry_of_which_a_record_was_erased(session: Session) -> None:
    """The new era may lack the entry, whatever is left of it here."""
    [stored] = session.sign(2)
    session.outbox.update(accepted(stored, b"receipt", cosigned=("sport",)))
    session.outbox.follow(2)
    session.outbox.forget([stored.records[0].hash])
    assert [one.entry_id for one in session.outbox.uncertified()] == [stored.entry_id]


def test_what_was_erased_leaves_the_memory_too(session: Session) -> None:
    """The office keeps the entries that it has read, for days; this entry moved to another folder since."""
    cache: EntryCache = {}
    outbox = Outbox(session.folder, staff_key(), session.random, cache=cache)
    [stored] = session.sign(2)
    for state in (stored, accepted(stored, b"receipt"), accepted(stored, b"receipt", cosigned=("sport",))):
        outbox.update(state)
        outbox.entries()
    erased = stored.records[0].hash
    outbox.forget([erased])
    assert not any(one.hash == erased for _, kept in cache.values() for one in kept.records)


def test_a_list_imported_twice_adds_nothing_and_leaves_nothing_behind(session: Session) -> None:
    """All facts stand already: nothing is signed again, nothing waits."""
    [stored] = session.sign(4)
    delivery, _ = session.send(repetition([one.hash for one in stored.records]))
    [outcome] = delivery.outcomes
    assert (outcome.stored, len(outcome.known)) == (None, 4)
    assert session.outbox.entries() == []


def test_two_clerks_at_once_are_told_one_after_the_other(session: Session) -> None:
    """While the rest is signed again, a colleague records more of it: that is dropped too."""
    [stored] = session.sign(6)
    first, second = [one.hash for one in stored.records[:2]], [one.hash for one in stored.records[2:4]]
    delivery, _ = session.send(repetition(first), repetition(second), "accept")
    [outcome] = delivery.outcomes
    assert {one.record.hash for one in outcome.known} == {*first, *second}
    assert session.states() == ["accepted"]


def test_one_conflict_refuses_the_whole_entry_and_nothing_is_signed_again(session: Session) -> None:
    """Nothing is overwritten silently, and nothing of a refused list is written."""
    [stored] = session.sign(4)
    both = ProblemDocument(
        status=409,
        code="record.identity",
        detail="in the way",
        obstacles=(
            *repetition([stored.records[0].hash]).obstacles,
            *conflict(stored.records[1].hash).obstacles,
        ),
    )
    delivery, node = session.send(both)
    [outcome] = delivery.outcomes
    assert outcome.problem is not None
    assert len(node.got) == 1
    [kept] = session.outbox.entries()
    assert (kept.state, kept.entry_id) == ("refused", stored.entry_id)
    assert "other content" in kept.reason


def test_a_node_cannot_make_us_drop_a_record_that_it_did_not_name(session: Session) -> None:
    """Obstacles about records that are not of this entry, or of no record, are a refusal like any other."""
    for problem in (
        repetition([seed("not ours")]),
        ProblemDocument(status=409, code="record.identity", detail="equal"),
    ):
        session.sign(2, number=len(session.outbox.entries()) * 10)
        session.send(problem)
    assert session.states() == ["refused", "refused"]


def test_a_refused_entry_does_not_go_by_itself(session: Session) -> None:
    """``--again`` sends it, see test_staff_commands."""
    session.sign(1)
    session.send(ProblemDocument(status=403, code="author.unknown", detail="no grant for the key"))
    assert session.send()[0].outcomes == () and session.states() == ["refused"]


def test_a_receipt_of_another_entry_is_not_taken(session: Session) -> None:
    """A node that answers with somebody else's receipt has acknowledged nothing."""
    session.sign(1)
    delivery, _ = session.send(Response(status=200, body=receipt(session.log, 1)))
    assert isinstance(delivery.stopped, Unproven)
    assert session.states() == ["waiting"]


def test_a_receipt_by_another_log_key_is_not_taken(session: Session) -> None:
    """Only the log's own key acknowledges."""
    [stored] = session.sign(1)
    impostor = World().logs["sport"]
    impostor.append(impostor.leaf(stored.submission.entry))
    delivery, _ = session.send(Response(status=200, body=receipt(impostor, 2)))
    assert isinstance(delivery.stopped, Unproven)
    assert session.states() == ["waiting"]


def test_an_answer_that_is_no_receipt_is_not_taken(session: Session) -> None:
    """200 and a web page is no acknowledgement."""
    session.sign(1)
    delivery, _ = session.send(Response(status=200, body=b"<html>welcome</html>"))
    assert delivery.stopped is not None
    assert session.states() == ["waiting"]


def test_sending_twice_gives_the_same_place(session: Session) -> None:
    """The answer was lost after the node had sequenced: the second sending finds it there."""
    [stored] = session.sign(1)
    session.log.append(session.log.leaf(stored.submission.entry))
    delivery, _ = session.send("accept")
    assert delivery.outcomes[0].index == 2
    assert session.log.state.size == 3


def test_a_disk_that_fails_before_sending_sends_nothing(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What cannot be kept is not sent."""

    def full(*_: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("os.fsync", full)
    with pytest.raises(StoreError):
        session.sign(1)
    monkeypatch.undo()
    assert session.outbox.entries() == []


def test_records_and_entries_are_found_by_the_start_of_their_names(session: Session) -> None:
    """Six hex digits or more, of one thing only."""
    [stored] = session.sign(3)
    assert session.outbox.find(stored.entry_id.hex()[:8]) == (stored, None)
    found, one = session.outbox.find(stored.records[1].hash.hex()[:12])
    assert (found, one) == (stored, stored.records[1])
    for bad in ("", "abc", "xyzxyz", "0" * 64, "../../etc"):
        with pytest.raises(Usage):
            session.outbox.find(bad)


KILLED = """
import os, sys
from pathlib import Path
from tests.cli.workspace.test_outbox import Session
from tests.support.memory_ledger import World
session = Session(World(), Path(sys.argv[1]))
for number in range(100_000):
    [stored] = session.sign(1, number=number * 10)
    print(stored.entry_id.hex(), flush=True)
"""


@pytest.mark.slow
@pytest.mark.parametrize("lines", [1, 4, 9, 17])
def test_kill_9_loses_nothing_that_was_kept(tmp_path: Path, lines: int) -> None:
    """Every entry that `put` returned for is there after the process was killed, and readable."""
    command = [sys.executable, "-c", KILLED, str(tmp_path / "outbox")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=REPOSITORY) as process:
        assert process.stdout is not None
        told = [process.stdout.readline().strip() for _ in range(lines)]
        process.send_signal(signal.SIGKILL)
        told += process.stdout.read().split()
    told = [line for line in told if len(line) == 64]
    kept = {stored.entry_id.hex() for stored in Session(World(), tmp_path / "outbox").outbox.entries()}
    assert set(told) <= kept
    assert len(told) >= lines
