"""Saves the proof of one record for an outsider. The command and the API both call this module."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from ledger.errors import LedgerError
from ledger.proofs.record_proof import make_record_proof
from ledger.records.open_badge import award_text, proof_document
from ledger.records.record import Record
from pledger.i18n import current
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.signed_request import ask_staff
from pledger.workspace.reports.hand_out import hand_out
from pledger.workspace.store.download_notes import RecordFile
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.session import Session


def save_proof(
    session: Session,
    stored: OutboxEntry,
    record: Record,
    path: Path,
    on_unconfirmed: Callable[[LedgerError], None] | None = None,
) -> bool:
    """Write the proof of a record in an accepted entry to a new file; return whether the node has signed it.

    The node is asked whether a current record may be shown to others. If it does not agree, its error is
    raised, or passed to ``on_unconfirmed``, which may let the proof be written nevertheless.
    """
    assert stored.receipt is not None
    receipt, _, _ = session.workspace.check_receipt(stored.receipt, stored.entry_id)
    answer: Mapping[str, Any] = {"file": ""}
    if session.history().successor(record) is None:
        terms = {"record": record.hash, "lang": current()}
        try:
            answer = session.ask(lambda asker: ask_staff("prove", terms, asker))
        except (ProblemAnswer, Unreachable) as error:
            if on_unconfirmed is None:
                raise
            on_unconfirmed(error)
    signed = str(answer["file"])
    plain = make_record_proof(receipt, record, stored.hashes(), answer.get("scope"))
    text = signed or award_text(proof_document(plain))
    hand_out(session, RecordFile(data=text.encode(), hashes=[record.hash]), path)
    return bool(signed)
