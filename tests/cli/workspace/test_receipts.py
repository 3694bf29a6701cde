"""`cli.workspace.receipts`: receipts become certified ones; what a node lost goes again, what it changed is
told."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from cli.workspace.delivery import RandomBytes, sign_records
from cli.workspace.outbox import Outbox, Stored, accepted, refused
from cli.workspace.receipts import Renewal, read_cards, renew
from cli.workspace.settings import Target
from ledger import codec
from ledger.errors import Malformed, StoreError, Unproven
from ledger.governance.quorum import format_card_entries
from ledger.log.leaf import parse_leaf
from ledger.records.entry import Entry
from ledger.records.record import Record
from ledger.tlog import merkle
from ledger.tlog.note import verifier_of
from ledger.tlog.proof import TlogProof, format_proof
from node.protocol.messages import (
    ProblemAnswer,
    ProblemDocument,
    Procedure,
    Request,
    Response,
    Unreachable,
    format_problem,
)
from node.protocol.submission import open_submission
from tests.support.damaged_bytes import flipped
from tests.support.memory_ledger import Log, World, key, record, seed
from tests.support.staff_workspace import AGENCY, author, conflict, down, randomness, staff_key, target

QUORUM = ("centre", "sport", AGENCY)
Answer = Response | Exception


def proof(log: Log, entry_id: bytes, *cosigners: str) -> bytes:
    """The receipt of an entry under the log's checkpoint now."""
    hashes = [merkle.leaf_hash(leaf) for leaf in log.leaves]
    index = [parse_leaf(leaf).header.entry_id for leaf in log.leaves].index(entry_id)
    path = tuple(merkle.prove_inclusion_in(hashes, index))
    note = log.cosigned(cosigners)
    return format_proof(TlogProof(extra=log.leaves[index], index=index, hashes=path, checkpoint=note))


@dataclass
class Node:
    """What a node of the district would answer; ``cosigners`` have cosigned its newest checkpoint."""

    log: Log
    cosigners: tuple[str, ...] = ()
    changed: dict[str, Answer] = field(default_factory=dict)
    """Other answers, by the beginning of a path or by method."""
    asked: list[str] = field(default_factory=list)

    def answer(self, request: Request) -> Answer:
        self.asked.append(f"{request.method} {request.path}")
        for start, answer in self.changed.items():
            if self.asked[-1].startswith(start):
                return answer
        if request.method == "POST":
            return self._take(open_submission(request.body, seed(f"{AGENCY} sealing")).entry)
        if request.path == "/v1/cards":
            openings = [parse_leaf(one.leaves[0]).entry for one in self.log.world.logs.values()]
            return Response(status=200, body=format_card_entries(openings))
        if request.path.startswith("/v1/entries/"):
            return self._receipt(bytes.fromhex(request.path.rpartition("/")[2]))
        data = self.log.files().get(request.path[1:])
        missing = format_problem(ProblemDocument(status=404, code="node.path", detail="not here"))
        return missing if data is None else Response(status=200, body=data[request.offset :])

    def _take(self, entry: Entry) -> Response:
        if entry.header.entry_id not in self._ids():
            self.log.take(self.log.leaf(entry))
        return Response(status=200, body=proof(self.log, entry.header.entry_id))

    def _receipt(self, entry_id: bytes) -> Response:
        if entry_id not in self._ids():
            return format_problem(ProblemDocument(status=404, code="node.entry", detail="no entry"))
        return Response(status=200, body=proof(self.log, entry_id, *self.cosigners))

    def _ids(self) -> list[bytes]:
        return [parse_leaf(leaf).header.entry_id for leaf in self.log.leaves]


def drive(procedure: Procedure[Renewal], answer: Callable[[Request], Answer]) -> Renewal:
    """Run a client procedure against a node that may also not answer."""
    try:
        request = next(procedure)
        while True:
            given = answer(request)
            request = procedure.throw(given) if isinstance(given, Exception) else procedure.send(given)
    except StopIteration as stop:
        renewal: Renewal = stop.value
        return renewal


def renewing(outbox: Outbox, at: Target, world: World, random: RandomBytes) -> Procedure[Renewal]:
    """Look after entries with the cards that the node shows, as `cli.workspace.session` does."""
    try:
        cards = yield from read_cards([world.roster], world.ledger_id)
    except (ProblemAnswer, Unreachable, Malformed, Unproven):
        cards = None
    return (yield from renew(outbox, at, cards))


@dataclass
class Session:
    """An outbox whose entries a node has accepted."""

    folder: Path
    world: World = field(default_factory=World)

    def __post_init__(self) -> None:
        self.random = randomness()
        self.author = author(staff_key(), self.world, self.random)
        self.node = Node(self.log)

    @property
    def log(self) -> Log:
        return self.world.logs[AGENCY]

    @property
    def outbox(self) -> Outbox:
        """As the next command opens it."""
        return Outbox(self.folder, staff_key(), self.random)

    def accept(self, *records: Record) -> Stored:
        """Sign an entry and let the node take it, with a plain receipt."""
        [stored] = sign_records(records, ["typed"] * len(records), self.author)
        outbox = self.outbox
        outbox.put(stored)
        self.log.take(self.log.leaf(stored.submission.entry))
        kept = accepted(outbox.waiting()[0], proof(self.log, stored.entry_id))
        outbox.update(kept)
        return kept

    def look(self) -> Renewal:
        """What ``outbox send`` would find, against this node."""
        return drive(self.renewing(self.outbox), self.node.answer)

    def renewing(self, outbox: Outbox) -> Procedure[Renewal]:
        return renewing(outbox, target(self.log), self.world, self.random)

    def found(self) -> list[str]:
        return [one.word for one in self.look().findings]

    def only(self) -> Stored:
        [stored] = self.outbox.entries()
        return stored

    def lose(self, count: int = 1) -> None:
        """The node is restored to a backup without its last leaves."""
        del self.log.leaves[-count:]
        self.log.rebuild()


@pytest.fixture
def session(tmp_path: Path) -> Session:
    return Session(tmp_path / "outbox")


def test_a_quorum_s_receipt_takes_the_place_of_the_plain_one(session: Session) -> None:
    """Two of three are no quorum of three; once it is certified, nobody is asked any more."""
    plain = session.accept(record())
    session.node.cosigners = QUORUM[:2]
    assert session.found() == [] and session.only() == plain
    session.node.cosigners = QUORUM
    assert session.found() == ["certified"]
    kept = session.only()
    assert kept.receipt == proof(session.log, plain.entry_id, *QUORUM)
    assert set(kept.cosigned) == set(QUORUM) and (kept.word, kept.earlier) == ("certified", ())
    session.node.asked.clear()
    assert session.found() == [] and session.node.asked == ["GET /v1/cards"]


def test_a_certified_receipt_under_a_longer_log_must_continue_the_plain_one(session: Session) -> None:
    """The proof is computed from the tiles that the node serves, once for all entries of two checkpoints."""
    for number in range(3):
        session.accept(record(number=number, term=f"q{number + 1}"))
    session.node.cosigners = QUORUM
    assert session.found() == ["certified"] * 3
    assert not any(one.earlier for one in session.outbox.entries())
    assert sum("/tile/0/" in one for one in session.node.asked) == 2


def test_another_history_below_the_same_leaf_is_told_and_both_receipts_stay(session: Session) -> None:
    """A forging owner changes what lies below, keeps the entry's leaf and place, and finds a quorum."""
    plain = session.accept(record())
    leaves = session.log.leaves
    leaves[1] = session.log.leaf(session.log.entry([session.log.grant("stranger")], by="registrar"))
    session.log.append(session.log.leaf(session.log.entry([session.log.grant("another")], by="registrar")))
    session.node.cosigners = QUORUM
    assert session.found() == ["contradicts"]
    kept = session.only()
    assert kept.earlier == (plain.receipt,)
    assert kept.receipt == proof(session.log, plain.entry_id, *QUORUM)


def test_the_same_entry_at_another_place_is_told_and_both_receipts_stay(session: Session) -> None:
    """Told once: the next command has nothing new to say. The content stays as it was."""
    plain = session.accept(record())
    session.lose()
    session.log.take(session.log.leaf(session.log.entry([session.log.grant("another")], by="registrar")))
    session.log.take(session.log.leaf(plain.submission.entry))
    assert session.found() == ["contradicts"]
    kept = session.only()
    assert (kept.earlier, kept.records, kept.word) == ((plain.receipt,), plain.records, "accepted")
    assert session.found() == []
    session.node.cosigners = QUORUM
    assert session.found() == ["certified"] and session.only().earlier == (plain.receipt,)


def test_tiles_that_are_not_there_decide_nothing(session: Session) -> None:
    """No history is believed unproven, and no owner accused for what it has not published yet."""
    plain = session.accept(record())
    session.log.take(session.log.leaf(session.log.entry([session.log.grant("another")], by="registrar")))
    session.node.cosigners = QUORUM
    session.node.changed["GET /log/"] = format_problem(
        ProblemDocument(status=404, code="node.path", detail="no")
    )
    assert session.found() == [] and session.only() == plain


@pytest.mark.slow
def test_a_receipt_that_proves_nothing_is_told_and_not_kept(session: Session) -> None:
    """Each byte of it changed, or of another entry."""
    plain = session.accept(record())
    other = session.accept(record(term="q2"))
    path = f"GET /v1/entries/{plain.entry_id.hex()}"
    good = proof(session.log, plain.entry_id, *QUORUM)
    spoiled = [*list(flipped(good))[::97], proof(session.log, other.entry_id, *QUORUM), b"<html>"]
    for one in spoiled:
        session.node.changed[path] = Response(status=200, body=one)
        renewal = session.look()
        kept = next(one for one in session.outbox.entries() if one.entry_id == plain.entry_id)
        assert kept.receipt == plain.receipt
        assert [one.word for one in renewal.findings] in (["false"], [])  # a line of one cosigner spoiled
    assert [one.word for one in renewal.findings] == ["false"]


def test_what_the_node_lost_is_sent_again_as_it_was_signed(session: Session) -> None:
    """The same bytes; where they stand at another place now, the receipt of the old place stays too."""
    plain = session.accept(record())
    session.lose()
    assert session.found() == ["sent_again"]
    assert session.only() == plain  # the same leaf at the same place: nothing contradicts anything
    session.lose()
    session.log.take(session.log.leaf(session.log.entry([session.log.grant("another")], by="registrar")))
    assert session.found() == ["sent_again"]
    assert parse_leaf(session.log.leaves[-1]).entry == plain.submission.entry
    assert session.only().earlier == (plain.receipt,)


def test_what_was_lost_and_is_refused_now_is_kept_with_its_receipt(session: Session) -> None:
    """It lies among the refused with the reason, and ``--again`` sends it."""
    plain = session.accept(record())
    session.lose()
    session.node.changed["POST"] = format_problem(conflict(plain.records[0].hash))
    assert session.found() == ["refused"]
    kept = session.only()
    assert (kept.state, kept.receipt, kept.records) == ("refused", plain.receipt, plain.records)
    assert "record.identity" in kept.reason
    assert session.outbox.waiting(with_refused=True) == [kept]


BUSY = format_problem(
    ProblemDocument(status=503, code="node.store", detail="this node does not sequence now")
)


def test_a_node_that_lost_it_and_takes_nothing_now_is_asked_again(session: Session) -> None:
    """It may be fetching its log back."""
    plain = session.accept(record())
    session.lose()
    session.node.changed["POST"] = BUSY
    assert session.found() == ["lost"] and session.only() == plain
    session.node.changed.clear()
    assert session.found() == ["sent_again"]


@pytest.mark.parametrize(
    "changed",
    [
        {"GET /v1/cards": format_problem(ProblemDocument(status=404, code="node.path", detail="not here"))},
        {"GET /v1/cards": Response(status=200, body=b"<html>log in</html>")},
        {"GET /v1/cards": Response(status=200, body=codec.encode([]))},
        {"GET /v1/entries": Response(status=404, body=b"<html>no such page</html>")},
        {"GET /v1/entries": BUSY},
        {"GET": down()},
    ],
)
def test_a_node_that_cannot_say_leaves_everything_as_it_is(
    session: Session, changed: dict[str, Answer]
) -> None:
    """An older node, a proxy's page, a busy one, none at all: nothing is asked twice, nothing sent."""
    plain = [session.accept(record(term=term)) for term in ("q1", "q2")]
    session.node.cosigners, session.node.changed = QUORUM, changed
    assert session.look().findings == ()
    assert sorted(session.outbox.entries(), key=lambda one: plain.index(one)) == plain
    assert len(session.node.asked) <= 2 and not any("POST" in one for one in session.node.asked)


def test_a_log_under_another_key_than_the_workspace_knows_is_left_alone(session: Session) -> None:
    """By the old key the new receipts would seem false."""
    plain = session.accept(record())
    old = replace(target(session.log), log=verifier_of(str(session.log.origin), key("other").public_key))
    drive(renewing(session.outbox, old, session.world, session.random), session.node.answer)
    assert session.node.asked == ["GET /v1/cards"] and session.only() == plain


def test_in_a_ledger_of_one_nobody_is_asked(tmp_path: Path) -> None:
    """Nobody certifies there: everything stays accepted."""
    session = Session(tmp_path / "outbox", World([AGENCY]))
    session.accept(record())
    assert session.look() == Renewal() and session.node.asked == ["GET /v1/cards"]


def test_what_is_certified_is_not_opened(session: Session) -> None:
    """Thousands of entries cost a listing: a file that cannot even be opened does not matter here."""
    session.accept(record())
    session.node.cosigners = QUORUM
    assert session.found() == ["certified"]
    [path] = (session.folder / "certified").iterdir()
    path.write_bytes(b"damaged")
    session.node.cosigners = ()
    session.accept(record(term="q2"))
    assert session.found() == []


def test_a_stop_between_any_two_steps_leaves_one_entry(session: Session) -> None:
    """In two folders it lies where less is left to do; sent or asked about again, it does no harm."""
    plain = session.accept(record())
    [file] = (session.folder / "accepted").iterdir()
    data = file.read_bytes()
    session.node.cosigners = QUORUM
    session.look()
    for folder in (session.folder / "accepted", session.folder):
        (folder / file.name).write_bytes(data)
        assert session.only().is_certified and session.outbox.waiting(with_refused=True) == []
        assert session.found() == []
    (session.folder / "certified" / file.name).unlink()
    (session.folder / file.name).unlink()
    session.outbox.update(refused(plain, "record.date: no"))
    (session.folder / "accepted" / file.name).write_bytes(data)
    assert session.only() == plain


def test_a_disk_that_takes_nothing_is_told(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node is forgiven everything, one's own disk nothing; the plain receipt is still there."""
    plain = session.accept(record())
    session.node.cosigners = QUORUM

    def full(files: Mapping[Path, bytes]) -> None:
        raise StoreError(f"{min(files)}: no space left")

    with monkeypatch.context() as patch:
        patch.setattr("cli.workspace.outbox.replace_files", full)
        with pytest.raises(StoreError):
            session.look()
    assert session.only() == plain


def test_a_node_that_goes_away_ends_the_round(session: Session) -> None:
    """What was certified before it stays so; nothing more is asked."""
    for term in ("q1", "q2", "q3"):
        session.accept(record(term=term))
    session.node.cosigners = QUORUM
    entries: list[str] = []

    def leaving(request: Request) -> Answer:
        entries.extend([request.path] if "/v1/entries/" in request.path else [])
        return down() if len(entries) > 1 else session.node.answer(request)

    renewal = drive(session.renewing(session.outbox), leaving)
    assert [one.word for one in renewal.findings] == ["certified"]
    assert isinstance(renewal.stopped, Unreachable) and len(entries) == 2
