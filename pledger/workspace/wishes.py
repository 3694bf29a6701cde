"""Stores which records signed here are disputed by families, and which records families want to have erased.

The workspace keeps the node's answer: the hashes of the records, and for each disputed record the right
result and the day of the objection. The records themselves are in the outbox.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from ledger.errors import VerificationError
from pledger.protocol.signed_request import Objection
from pledger.workspace.sealed import SealedStore, SealedValue


@dataclass(frozen=True, slots=True, kw_only=True)
class Wishes:
    """Hashes of records that families dispute or want to have erased."""

    disputed: Mapping[bytes, Objection] = field(default_factory=dict)
    hidden: frozenset[bytes] = frozenset()
    """Records whose erasure a parent has requested."""


_WISHES = SealedValue("wishes", Wishes)


def read_wishes(store: SealedStore) -> Wishes:
    """Read which records families dispute or want to have erased, as stored from the node's last answer."""
    return _WISHES.read(store)


def keep_wishes(store: SealedStore, wishes: Wishes) -> int:
    """Store which records families dispute or want to have erased; return the count of new disputes."""
    try:
        before = read_wishes(store)
    except VerificationError:  # the node's answer replaces all that the damaged row had
        before = None
    if wishes != before:
        _WISHES.write(store, wishes)
    return len(wishes.disputed.keys() - (before.disputed if before else ()))
