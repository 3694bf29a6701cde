"""Saves the proof of one record for an outsider. The command and the API both call this module."""

from collections.abc import Iterable
from functools import partial
from pathlib import Path

from ledger.proofs.record_proof import make_record_proof
from ledger.records.endings import first_format_with_ending
from ledger.records.open_badge import award_text, proof_document
from ledger.records.record import Record
from ledger.records.state import WORDING, Use, obstacles
from ledger.sentence import Sentence
from pledger.errors import Undone
from pledger.i18n import current
from pledger.news import News
from pledger.protocol.showing import PROVE, AwardQuestion
from pledger.workspace.store.download_notes import RecordFile
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.exports.hand_out import hand_out
from pledger.workspace.tasks.reading import CurrentView, current_view


def why_not_shown(view: CurrentView, record: Record) -> str:
    """Return why a record's state forbids showing it to others; "" if this computer knows no reason."""
    blocking = obstacles(view.history.state(record), Use.SHOW)
    if not blocking:
        return ""
    return Sentence(
        "record {record} may not be shown to others now. {reason}",
        record=record.hash.hex(),
        reason=WORDING[blocking.leading].sentence,
    )


def save_proof(session: Session, stored: OutboxEntry, record: Record, path: Path) -> bool:
    """Write the proof of a record in an accepted entry to a new file; return whether the node has signed it.

    Raises `Undone` if the record's state forbids showing it to others, `ProblemAnswer` if the node does not
    agree, and otherwise as `hand_out` does.
    """
    if reason := why_not_shown(current_view(session), record):
        raise Undone("{problem}", reason)
    assert stored.receipt is not None
    receipt, _, _ = session.workspace.check_receipt(stored.receipt, stored.entry_id)
    answer = session.ask(partial(PROVE.ask, AwardQuestion(record.hash, current())))
    plain = make_record_proof(receipt, record, stored.hashes(), answer.scope or None)
    text = answer.file or award_text(proof_document(plain))
    hand_out(session, RecordFile(data=text.encode(), hashes=[record.hash]), path)
    tell_if_vote_needed(session, [record])
    return bool(answer.file)


def tell_if_vote_needed(session: Session, records: Iterable[Record]) -> None:
    """Tell the user if the proofs of some records can pass only after a vote for a later roster format."""
    roster = session.workspace.rosters()[-1]
    kinds = roster.record_schema.kinds
    formats = (first_format_with_ending(kinds[one.kind], one.fields) for one in records if one.kind in kinds)
    if any(roster.format < first for first in formats if first):
        session.screen.tell(News(code="record.needs_vote"))
