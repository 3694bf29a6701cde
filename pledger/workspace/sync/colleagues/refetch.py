"""Fetches missing records from the node, pupil by pupil, and stores them like a colleague's entries.

The node cannot plant a record, because each is checked (`pledger.workspace.sync.colleagues.authorship`). It
can still withhold a record.
"""

import time
from dataclasses import dataclass, field, replace
from functools import partial
from http import HTTPStatus

from ledger.errors import LedgerError, Malformed, VerificationError
from ledger.log.leaf import Leaf
from ledger.records.private_entry import PrivateBodies
from ledger.records.record import Record, parse_record
from pledger.i18n import say
from pledger.news import News
from pledger.protocol.environment import HOUR_MS
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.procedures import fetch_receipt
from pledger.protocol.refetch import ORIGIN, ask_copies
from pledger.protocol.signed_request import Read
from pledger.protocol.submission import Submission
from pledger.workspace.store.from_node.hidden import requested_hashes
from pledger.workspace.store.from_node.missing import MISSING, MissingRecords
from pledger.workspace.store.local.edits import Editor
from pledger.workspace.store.local.subjects import DECISIONS, note_subjects
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.store.register import changes_to_catch_up
from pledger.workspace.sync.colleagues.authorship import ReceivedEntry
from pledger.workspace.sync.colleagues.completeness import compare_with_node
from pledger.workspace.sync.colleagues.file import ColleagueFile
from pledger.workspace.sync.colleagues.merge import take_missing
from pledger.workspace.sync.family_news import news_about
from pledger.workspace.sync.session import Session

ROUND_S = 5.0
"""Seconds after which a round asks about no further pupil. Each round rewrites the entries that it adds to,
so shorter rounds would make the whole slower."""
WATCHED_ROUND_S = 1.5
"""The same for a round whose end somebody awaits, while further rounds can follow in the background."""
_MINUTE_MS = 60_000


@dataclass(slots=True, kw_only=True)
class _Round:
    """The records that a download round has fetched and checked, but not stored yet."""

    session: Session
    entries: dict[bytes, ReceivedEntry] = field(default_factory=dict)
    records: dict[bytes, list[Record]] = field(default_factory=dict)
    """By the id of their entry."""
    hidden: dict[bytes, frozenset[bytes]] = field(default_factory=dict)
    """For each pupil whose download is complete, the records that the node left out (`Copies.hidden`)."""
    failed: set[bytes] = field(default_factory=set)

    def fetch(self, pseudonym: bytes) -> None:
        """Add all of a pupil's missing records, or none: a record without its correction would look live."""
        session = self.session
        unit = self.session.workspace.settings.unit
        here = session.outbox.index.records([pseudonym])
        held = {indexed.record.hash for indexed in here if indexed.state != "refused"}
        copies = session.ask(partial(ask_copies, unit, pseudonym, held))
        found = dict[bytes, tuple[bytes, Record]]()
        for owner_part, shown_part, entry_id, _ in copies.records:
            record = parse_record(owner_part, shown_part)
            if record.hash in held:  # see `pledger.protocol.refetch.HELD_MAX`
                continue
            if entry_id not in self.entries:
                self.entries[entry_id] = fetch_entry(session, entry_id, record)
            if record.pseudonym != pseudonym:
                raise VerificationError("the node answered with a different record from the requested record")
            self.entries[entry_id].check_records([record])
            found[record.hash] = entry_id, record
        for entry_id, record in found.values():
            self.records.setdefault(entry_id, []).append(record)
        self.hidden[pseudonym] = copies.hidden

    def store(self) -> None:
        """Store the records, and bring the class register and the list of subjects up to date with them."""
        session = self.session
        for entry_id in sorted(self.records, key=lambda name: self.entries[name].stored.created_ms):
            [stored] = session.shared.accepted_among([entry_id]) or [self.entries[entry_id].stored]
            file = ColleagueFile(entries=(stored.with_records(self.records[entry_id]),))
            take_missing(session, file, is_checked=True)
        decided = DECISIONS.read(session.store)  # a subject that the school has removed stays removed
        for entry_id, records in self.records.items():
            stored = self.entries[entry_id].stored
            fields = (record.fields for record in records)
            unknown = (
                row for row in fields if ("subject_title", row.get("subject_title", "")) not in decided
            )
            note_subjects(
                session.store, unknown, Editor(stored.submission.entry.header.author, stored.created_ms)
            )
        history = session.history().of_pupils(self.hidden)
        accepted = [held.record for held in history if held.state in ("accepted", "certified")]
        session.settle(changes_to_catch_up(accepted, session.settled))


def recover_records(session: Session, *, is_watched: bool = False) -> LedgerError | None:
    """Fetch missing records for about `ROUND_S` seconds; return the error that ended the round early.

    Sends no request if nothing is missing. What has arrived before an error is stored.
    """
    _queue_shown_again(session)
    round_s = min(ROUND_S, WATCHED_ROUND_S) if is_watched else ROUND_S
    error = _fetch_round(session, round_s) if MISSING.read(session.store).waiting else None
    missing = MISSING.read(session.store)
    is_complete = not (missing.waiting or missing.failed or missing.hidden)
    session.outbox.scans.release_early(are_records_complete=is_complete)
    return error


def _fetch_round(session: Session, round_s: float) -> LedgerError | None:
    fetched = _Round(session=session)
    error = None
    try:
        compare_with_node(session)
        _fetch_queued(fetched, round_s)
    except (Unreachable, ProblemAnswer, Malformed, VerificationError) as caught:
        error = caught
    fetched.store()
    missing = MISSING.read(session.store)
    missing = replace(
        missing,
        queued=missing.queued.difference(fetched.hidden, fetched.failed),
        failed=missing.failed.difference(fetched.hidden) | fetched.failed,
        hidden={pupil: names for pupil, names in {**missing.hidden, **fetched.hidden}.items() if names},
    )
    MISSING.refresh(session.store, missing)
    _report(fetched, missing, error)
    return error


def recover_pupil(session: Session, pseudonym: bytes) -> None:
    """Fetch and store the records of a pupil that this computer lacks; raise if the node gives none."""
    fetched = _Round(session=session)
    fetched.fetch(pseudonym)
    fetched.store()


def _queue_shown_again(session: Session) -> None:
    """Queue the pupils whose hidden records are not hidden any more: the family may have changed its mind."""
    missing = MISSING.read(session.store)
    requested = requested_hashes(session.store)
    still_hidden = {pupil: names for pupil, names in missing.hidden.items() if names <= requested}
    if pupils := missing.hidden.keys() - still_hidden.keys():
        MISSING.write(session.store, replace(missing, queued=missing.queued | pupils, hidden=still_hidden))


def _fetch_queued(fetched: _Round, round_s: float) -> None:
    """Fetch the pupils who attend the school first, and class by class, because a class shares entries.

    Within a class they go by pseudonym, because the order of the class register would name them.
    """
    session = fetched.session
    end_s = time.monotonic() + round_s
    pupils = session.register.pupils.values()
    classes = {pupil.pseudonym: (not pupil.is_here, pupil.class_name) for pupil in pupils}
    queued = sorted(MISSING.read(session.store).queued)
    queued.sort(key=lambda pseudonym: (pseudonym not in classes, classes.get(pseudonym)))
    with session.screen.progress() as progress:
        for done, pseudonym in enumerate(queued, start=1):
            try:
                fetched.fetch(pseudonym)
            except Malformed, VerificationError:
                fetched.failed.add(pseudonym)
            except ProblemAnswer as answer:
                if answer.problem.code != "node.unreadable" and answer.problem.status != HTTPStatus.NOT_FOUND:
                    raise
                fetched.failed.add(pseudonym)
            progress(say("Fetching pupils' records"), done, len(queued))
            if time.monotonic() >= end_s:
                return


def fetch_entry(session: Session, entry_id: bytes, record: Record) -> ReceivedEntry:
    """Fetch and check the entry of a record; raise `Malformed` or `VerificationError` for a false answer."""
    origin = session.ask(partial(ORIGIN.ask, Read(record.hash)))
    with session.client() as client:
        receipt = client.run(fetch_receipt(entry_id))
    proof, leaf, _ = session.workspace.check_receipt(receipt, entry_id)
    private = PrivateBodies(padding_seed=origin.padding_seed, records=())
    stored = OutboxEntry(
        submission=Submission(entry=leaf.entry, private=private),
        created_ms=_signed_ms(leaf, proof.index),
        state="accepted",
        receipt=receipt,
        gone=origin.hashes,
    )
    return ReceivedEntry(session, stored, origin)


def _signed_ms(leaf: Leaf, index: int) -> int:
    """Estimate when an entry was signed: the log has only the day, and the hour of receipt.

    The index keeps the entries of an hour in their order, and in separate lists.
    """
    first_hour = leaf.header.created_day * 24
    return min(max(leaf.received_hour, first_hour), first_hour + 23) * HOUR_MS + index % _MINUTE_MS


def _report(fetched: _Round, missing: MissingRecords, error: LedgerError | None) -> None:
    session = fetched.session
    if fetched.failed:
        pupils = [session.register.with_pupil(pseudonym) for pseudonym in sorted(fetched.failed)]
        session.screen.tell(news_about("recovery.unproven", pupils))
    if error is not None and not session.cancel.is_cancelled:
        session.screen.tell(News(code="recovery.stopped", count=len(missing.waiting), detail=str(error)))
