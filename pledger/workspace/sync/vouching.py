"""Keeps an honest signature off a thief's values, unless the signer vouches for them.

A correction repeats the fields that it does not change, and a move to another pupil repeats them all. So the
records whose values it *carries* are judged at the signature, and again if the entry is sent by a later
session. The signer vouches by naming the suspect records that she was shown.
"""

from collections.abc import Collection, Mapping, Set

from ledger.records.record import Record
from ledger.records.state import WORDING, RecordState
from ledger.schema.record_types import is_misfiled, is_withdrawal
from pledger.base.refusals import format_reason
from pledger.errors import UNVOUCHED, CellProblem, ListRefused
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.workspace.store.from_node.thefts import VOUCHED
from pledger.workspace.store.outbox import RecordFault
from pledger.workspace.sync.colleagues.thefts import fetch_suspect
from pledger.workspace.sync.session import Session

_SUSPECT = WORDING[RecordState.SUSPECT].sentence


def carried_by(record: Record) -> bytes | None:
    """Return the hash of the record whose values a correction or a move repeats; else None."""
    return None if is_withdrawal(record.fields) and not is_misfiled(record.fields) else record.supersedes


def known_suspect(session: Session, hashes: Collection[bytes]) -> set[bytes]:
    """Return those of some records that this computer knows to be suspect."""
    if not hashes or not (history := session.history()).has_stolen_key:
        return set()
    return {name for name in hashes if RecordState.SUSPECT in history.state_of_hash(name)}


def check_vouched(
    session: Session, labels: Mapping[bytes, str], vouched: Set[bytes], *, needs_node: bool = False
) -> None:
    """Raise `ListRefused` if a record with one of these hashes is suspect now, and is not ``vouched``.

    Without an answer from the node this computer's knowledge counts, unless ``needs_node``.
    """
    unseen = labels.keys() - vouched
    suspect = known_suspect(session, unseen)
    try:
        suspect |= fetch_suspect(session, unseen - suspect)
    except Unreachable, ProblemAnswer:
        if needs_node:
            raise
    if suspect:
        problems = (CellProblem(file=labels[name], text=_SUSPECT, code=UNVOUCHED) for name in sorted(suspect))
        raise ListRefused(list(problems))


def refuse_unvouched(session: Session) -> None:
    """Refuse the waiting entries that carry the values of records which have become suspect meanwhile.

    Raises as `Session.ask` does.
    """
    new = [stored for stored in session.waiting_from_before() if stored.receipt is None]
    carried = {name for stored in new for name in map(carried_by, stored.records) if name}
    suspect = fetch_suspect(session, carried - VOUCHED.read(session.store)) if carried else frozenset()
    for stored in new if suspect else ():
        faults = [
            RecordFault(record=record.hash, code=UNVOUCHED, detail=_SUSPECT)
            for record in stored.records
            if carried_by(record) in suspect
        ]
        if faults and session.find_receipt(stored.entry_id) is None:
            session.outbox.refuse(stored, format_reason(UNVOUCHED, _SUSPECT), faults)
            entry = stored.entry_id.hex()
            session.screen.tell(News(code="entry.refused", entry=entry, rule=UNVOUCHED, detail=_SUSPECT))
