"""Stores which records signed here are disputed by families, and whether the node's last news arrived.

The workspace keeps the node's answer: for each disputed record its hash, the right result and the day of the
objection. The records themselves are in the outbox.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pledger.errors import DamagedWorkspace
from pledger.protocol.signed_request import Objection
from pledger.workspace.store.encrypted import SealedStore, SealedValue


@dataclass(frozen=True, slots=True, kw_only=True)
class Wishes:
    """Hashes of records that families dispute."""

    disputed: Mapping[bytes, Objection] = field(default_factory=dict)


_WISHES = SealedValue("wishes", Wishes)
_FAILED_MS = SealedValue("news_failed", int)


def read_wishes(store: SealedStore) -> Wishes:
    """Read which records families dispute, as stored from the node's last answer."""
    return _WISHES.read(store)


def store_wishes(store: SealedStore, wishes: Wishes) -> int:
    """Store which records families dispute; return the count of new disputes."""
    try:
        before = read_wishes(store)
    except DamagedWorkspace:  # the node's answer replaces all that the damaged row had
        before = None
    if wishes != before:
        _WISHES.write(store, wishes)
    return len(wishes.disputed.keys() - (before.disputed if before else ()))


def news_failed_ms(store: SealedStore) -> int:
    """Return since when (milliseconds since 1970) no news have arrived; 0 if the last news arrived."""
    return _FAILED_MS.read(store)


def note_news(store: SealedStore, failed_ms: int) -> None:
    """Store that news failed at the time ``failed_ms``, unless they failed before; with 0, that they
    arrived."""
    if bool(failed_ms) != bool(news_failed_ms(store)):
        _FAILED_MS.write(store, failed_ms)
