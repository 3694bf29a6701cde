"""Stores which records signed here are disputed by families, and which records families want to have erased.

``wishes.json`` contains the node's answer: the hashes of the records, and for each disputed record the right
result and the day of the objection. The records themselves are in the outbox.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pledger.base.files import read_file, replace_file
from pledger.protocol.signed_request import Objection

FILE = "wishes.json"
BYTES_MAX = 4 * 1024 * 1024


class Wishes(NamedTuple):
    """Hashes of records that families dispute or want to have erased."""

    disputed: Mapping[bytes, Objection]
    hidden: frozenset[bytes]
    """Records whose erasure a parent has requested."""


def read_wishes(home: Path) -> Wishes:
    """Read which records families dispute or want to have erased, as stored from the node's last answer."""
    path = home / FILE
    if not path.exists():
        return Wishes({}, frozenset())
    value = json.loads(read_file(path, bytes_max=BYTES_MAX))
    disputed = {bytes.fromhex(name): Objection(*said) for name, said in value["disputed"].items()}
    return Wishes(disputed, frozenset(map(bytes.fromhex, value["hidden"])))


def keep_wishes(home: Path, wishes: Wishes) -> int:
    """Store which records families dispute or want to have erased; return the count of new disputes."""
    before = read_wishes(home)
    if wishes != before:
        disputed = {name.hex(): said for name, said in sorted(wishes.disputed.items())}
        value = {"disputed": disputed, "hidden": sorted(name.hex() for name in wishes.hidden)}
        replace_file(home / FILE, json.dumps(value).encode())
    return len(wishes.disputed.keys() - before.disputed.keys())
