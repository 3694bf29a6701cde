"""Finds the records of a signed entry that a withdrawal of the whole entry covers.

A family's request to erase hides a record, but never stops its withdrawal: the holder of a diploma could
otherwise keep it from being withdrawn. Only an erased record cannot be withdrawn. It needs no withdrawal,
because its proofs no longer verify as standing.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ledger.records.record import Record
from ledger.records.state import ENDED, RecordState
from pledger.errors import Usage
from pledger.workspace.store.outbox import PREFIX_MIN
from pledger.workspace.sync.session import Session


class WholeEntry(NamedTuple):
    """The records of an entry. The hidden ones have no content."""

    records: Sequence[Record]
    erased: Sequence[bytes]
    """Hashes of the records that were erased without having been corrected or withdrawn."""


def find_whole_entry(session: Session, name: str) -> WholeEntry | None:
    """Return the records of the own entry whose id starts with ``name``; None if no entry fits.

    Raises `Usage` for an entry of corrections, whose records have to be named separately.
    """
    entries = session.outbox.about([name], with_hidden=True)
    matches = [stored for stored in entries if stored.entry_id.hex().startswith(name)]
    if len(name) < PREFIX_MIN or len(matches) != 1:
        return None
    [stored] = matches
    history = session.history()
    records = history.records_in(stored)
    if any(record.supersedes for record in records):
        raise Usage(
            "entry {entry} contains corrections or withdrawals: specify its records one by one", name[:16]
        )
    latest = {record.hash: history.newest(record) for record in records}
    erased = {
        name for name, newest in latest.items() if newest and RecordState.ERASED in history.state(newest)
    }
    gone = [
        name for name in stored.gone if not history.state_of_tag(session.outbox.tags.record(name)) & ENDED
    ]
    return WholeEntry([record for record in records if record.hash not in erased], sorted([*erased, *gone]))
