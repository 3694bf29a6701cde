"""Keeps the cursor of the node's last news, with which the next question is only about what is new."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import replace

from pledger.errors import DamagedWorkspace
from pledger.protocol.signed_request import NewsCursor
from pledger.workspace.store.encrypted import SealedStore, SealedValue

_CURSOR = SealedValue("news_cursor", NewsCursor)


def read_cursor(store: SealedStore, watched: Set[bytes] = frozenset()) -> NewsCursor:
    """Return the stored cursor. The entries with the ids ``watched`` are asked about in any case."""
    try:
        cursor = _CURSOR.read(store)
    except DamagedWorkspace:  # a damaged row costs a question about all entries
        return NewsCursor()
    return replace(cursor, quiet=cursor.quiet - watched)


def store_cursor(store: SealedStore, cursor: NewsCursor) -> None:
    """Store a cursor. Call this only after the news that came with it are stored."""
    if cursor != read_cursor(store):
        _CURSOR.write(store, cursor)
