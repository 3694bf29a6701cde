"""Learns from the node which of the school's keys were stolen, and which records are suspect.

The node's word is taken, because it is the node that withholds suspect records from outsiders. A false alarm
costs a clerk's check. Reading the revocations in the log instead would make every office check the whole log.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from functools import partial

from ledger.errors import LedgerError, Malformed, VerificationError
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.refetch import Suspects, ask_suspects
from pledger.workspace.colleagues.completeness import queue_pupils
from pledger.workspace.store.thefts import THEFTS, Thefts
from pledger.workspace.sync.session import Session


def fetch_thefts(session: Session) -> LedgerError | None:
    """Find the suspect entries on this computer; return the error if the node gives no valid answer.

    When a key is newly reported, the user is told, and all pupils are queued for download: a thief's entries
    are not on the school's computers.
    """
    try:
        answer = session.ask(partial(ask_suspects, session.workspace.settings.unit, ()))
        thefts = _with_new_entries(session, _note_keys(session, answer))
    except (Unreachable, ProblemAnswer, Malformed, VerificationError) as error:
        return error
    THEFTS.refresh(session.store, thefts)
    return None


def fetch_suspect(session: Session, records: Collection[bytes]) -> frozenset[bytes]:
    """Return those of some record hashes that are suspect, whoever signed them. Raises as `Session.ask`."""
    if not records:
        return frozenset()
    return session.ask(partial(ask_suspects, session.workspace.settings.unit, records)).records


def _note_keys(session: Session, answer: Suspects) -> Thefts:
    """Store the stolen keys, and act on the new ones. Return what is still known about their entries."""
    before = THEFTS.read(session.store)
    new = [stolen for stolen in answer.keys if stolen.key not in before.keys]
    thefts = replace(before, keys=frozenset(stolen.key for stolen in answer.keys))
    with session.store.writing():  # a key is never stored without its news
        THEFTS.refresh(session.store, thefts)
        if any(stolen.is_readable for stolen in new):
            queue_pupils(session, session.settled.all_pseudonyms())
        if new:
            session.screen.tell(News(code="key.stolen"))
    return (
        thefts if answer.revision == before.revision else Thefts(keys=thefts.keys, revision=answer.revision)
    )


def _with_new_entries(session: Session, thefts: Thefts) -> Thefts:
    """Ask about the stolen keys' entries that have not been asked about. One record stands for an entry."""
    if not thefts.keys:
        return thefts
    history = session.history()
    samples = dict[bytes, bytes]()
    new = {entry.entry_id for entry in thefts.unasked(session.outbox.index)}
    for stored in (*session.outbox.among(new), *session.shared.among(new)):
        if shown := history.without_hidden(stored).records:
            samples[shown[0].hash] = stored.entry_id
    suspect = {samples[name] for name in fetch_suspect(session, samples) & samples.keys()}
    trusted = set(samples.values()) - suspect
    return replace(thefts, suspect=thefts.suspect | suspect, trusted=thefts.trusted | trusted)
