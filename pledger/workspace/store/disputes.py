"""Stores the families' disputes and restrictions, and whether the node's last news arrived.

The workspace keeps the node's answer: for each disputed record its hash, the right result and the day of the
objection. The records themselves are in the outbox.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pledger.protocol.signed_request import Objection
from pledger.workspace.store.encrypted import SealedStore, SealedValue


@dataclass(frozen=True, slots=True, kw_only=True)
class Disputes:
    """Hashes of records that families dispute."""

    disputed: Mapping[bytes, Objection] = field(default_factory=dict)


DISPUTES = SealedValue("wishes", Disputes)
RESTRICTED = SealedValue("restricted", frozenset[bytes])
"""Pseudonyms of the pupils whose families forbid showing any records to others."""
NEWS_FAILED_MS = SealedValue("news_failed", int)
"""Since when (milliseconds since 1970) families' requests could not be fetched; 0 if the last attempt
succeeded."""


def store_disputes(store: SealedStore, disputes: Disputes) -> int:
    """Store which records families dispute; return the count of new disputes."""
    before = DISPUTES.refresh(store, disputes)
    return len(disputes.disputed.keys() - before.disputed.keys())


def note_fetch_result(store: SealedStore, failed_ms: int) -> None:
    """Store ``failed_ms`` as the time since which families' requests could not be fetched.

    If a time is stored already, it stays. 0 means that fetching has succeeded, and clears the time.
    """
    if bool(failed_ms) != bool(NEWS_FAILED_MS.read(store)):
        NEWS_FAILED_MS.write(store, failed_ms)
