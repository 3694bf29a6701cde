"""Stores the families' objections and restrictions, and whether the node's last news arrived.

The workspace keeps the node's answer: for each objected record its hash, the right result and the day of the
objection. The records themselves are in the outbox.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from pledger.protocol.signed_request import NewsCursor, Objection
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue


@dataclass(frozen=True, slots=True, kw_only=True)
class Objections:
    """Hashes of records that families object to."""

    disputed: Mapping[bytes, Objection] = field(default_factory=dict)
    """The field's name is stored, so it cannot change."""


OBJECTIONS = SealedValue("wishes", Objections, Backup.WITH_RECORDS)
RESTRICTED = SealedValue("restricted", frozenset[bytes], Backup.WITH_RECORDS)
"""Pseudonyms of the pupils whose families forbid showing any records to others."""
NEWS_CURSOR = SealedValue("news_cursor", NewsCursor, Backup.WITH_RECORDS)
"""The position in the node's last answer, so that the next request asks only for changes since then."""
NEWS_FAILED_MS = SealedValue("news_failed", int, Backup.WITH_RECORDS)
"""Since when (milliseconds since 1970) families' requests could not be fetched; 0 if the last attempt
succeeded."""


def store_objections(store: SealedStore, objections: Objections) -> int:
    """Store which records families object to; return the count of new objections."""
    before = OBJECTIONS.refresh(store, objections)
    return len(objections.disputed.keys() - before.disputed.keys())


def note_fetch_result(store: SealedStore, failed_ms: int) -> None:
    """Store ``failed_ms`` as the time since which families' requests could not be fetched.

    If a time is stored already, it stays. 0 means that fetching has succeeded, and clears the time.
    """
    if bool(failed_ms) != bool(NEWS_FAILED_MS.read(store)):
        NEWS_FAILED_MS.write(store, failed_ms)
