"""Finds the records of a signed entry that a withdrawal of the whole entry covers.

A family's request to erase hides a record, but never stops its withdrawal: the holder of a diploma could
otherwise keep it from being withdrawn. Only an erased record cannot be withdrawn. It needs no withdrawal,
because its proofs no longer verify as standing.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from ledger.records.record import Record
from ledger.records.state import ENDED, RecordState, Use, obstacles
from pledger.errors import Usage
from pledger.protocol.messages import ProblemAnswer
from pledger.protocol.signed_request import ask_hidden
from pledger.workspace.store.outbox import PREFIX_MIN, OutboxEntry
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.session import Session


class Covered(NamedTuple):
    """What the withdrawal of some entries covers, and what it cannot cover."""

    records: Sequence[Record]
    """The hidden ones have no content."""
    left_out: Mapping[bytes, RecordState]
    """The states of the records that cannot be withdrawn from here, and have not ended otherwise, by hash."""


def find_entries(session: Session, names: Sequence[str]) -> dict[str, OutboxEntry | None]:
    """Map each name to the own entry whose id starts with it, for `covered_in`; to None if no entry fits.

    Raises `Usage` for an entry whose records have to be named separately: one of corrections, and one that
    has come from a colleague or the node, perhaps only in part.
    """
    catch_up(session)  # which records are hidden or erased
    session.history().check_key()
    entries = session.outbox.about(names, with_hidden=True)
    found = {name: _entry_named(name, entries) for name in names}
    others = tuple(name for name in names if found[name] is None and len(name) >= PREFIX_MIN)
    for entry in map(bytes.hex, session.shared.ids() if others else ()):
        if entry.startswith(others):
            raise Usage(
                "entry {entry} has come from a colleague or from the node, perhaps only in part: specify its "
                "records one by one",
                entry[:16],
            )
    return found


def _entry_named(name: str, entries: Sequence[OutboxEntry]) -> OutboxEntry | None:
    matches = [stored for stored in entries if stored.entry_id.hex().startswith(name)]
    if len(name) < PREFIX_MIN or len(matches) != 1:
        return None
    if any(record.supersedes for record in matches[0].records):
        raise Usage(
            "entry {entry} contains corrections or withdrawals: specify its records one by one", name[:16]
        )
    return matches[0]


def covered_in(session: Session, stored: OutboxEntry) -> Covered:
    """Return the records of a stored entry. The node describes the hidden ones that this computer lacks."""
    history = session.history()
    records = history.records_in(stored)
    left_out = dict[bytes, RecordState]()
    for name in sorted(stored.gone):
        state = history.state_of_hash(name)
        is_hidden = RecordState.HIDDEN in state and not obstacles(state, Use.WITHDRAW)
        if is_hidden and not session.is_offline and (described := _fetch_hidden(session, name)):
            records.append(described)
        elif not state & ENDED:
            left_out[name] = state
    for record in records:
        latest = history.newest(record)
        if latest and RecordState.ERASED in (state := history.state(latest)):
            left_out[record.hash] = state
    return Covered([record for record in records if record.hash not in left_out], left_out)


def _fetch_hidden(session: Session, record_hash: bytes) -> Record | None:
    try:
        return session.ask(partial(ask_hidden, record_hash))
    except ProblemAnswer as answer:
        if answer.problem.code != "node.unreadable":
            raise
        return None
