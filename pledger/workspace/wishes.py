"""Stores which records signed here are disputed by families, and which records families want to have erased.

``wishes.json`` contains the node's answer: the hashes of the records, and for each disputed record the right
result and the day of the objection. The records themselves are in the outbox.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from ledger.errors import Malformed
from pledger.protocol.signed_request import Objection
from pledger.workspace.json_file import read_json, write_json

FILE = "wishes.json"
BYTES_MAX = 4 * 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class Wishes:
    """Hashes of records that families dispute or want to have erased."""

    disputed: Mapping[bytes, Objection] = field(default_factory=dict)
    hidden: frozenset[bytes] = frozenset()
    """Records whose erasure a parent has requested."""


def read_wishes(home: Path) -> Wishes:
    """Read which records families dispute or want to have erased, as stored from the node's last answer."""
    return read_json(home / FILE, Wishes, bytes_max=BYTES_MAX)


def keep_wishes(home: Path, wishes: Wishes) -> int:
    """Store which records families dispute or want to have erased; return the count of new disputes."""
    try:
        before = read_wishes(home)
    except Malformed:  # the node's answer replaces all that the file had
        before = None
    if wishes != before:
        write_json(home / FILE, wishes)
    return len(wishes.disputed.keys() - (before.disputed if before else ()))
