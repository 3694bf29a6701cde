"""Stores how far a workspace has caught up with its node, so that the next call asks only for the digest.

A bookmark is no answer that is trusted for a period. Each call fetches the node's digest, and compares it and
the workspace's own state with the bookmark. It has only hashes of both, so it names no pupil and no record.

The workspace's own entries and pupils leave a bookmark valid: they are younger than its digest, so any news
about them changes the digest.
"""

import hashlib
from dataclasses import dataclass, replace

from ledger import codec
from pledger.base.version import VERSION
from pledger.errors import DamagedWorkspace
from pledger.protocol.signed_request import Digest
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.folder import Settings


@dataclass(frozen=True, slots=True, kw_only=True)
class Bookmark:
    """The state of node and workspace after a catch-up that left nothing undone. The default fits none."""

    schools: tuple[bytes, ...] = ()
    """The schools that an issuer names when it asks for the digest."""
    node: bytes = b""
    """The `node_state`."""
    workspace: bytes = b""
    """A hash of the stored answers, and of all else on which the questions depend, except the register."""
    register_version: int = 0
    renewed: bytes = b""
    """A hash of the key's newest entry, here and at the node, when all receipts were last found in order."""
    renewed_ms: int = 0


_BOOKMARK = SealedValue("bookmark", Bookmark, Backup.WITH_RECORDS)


def read_bookmark(store: SealedStore) -> Bookmark:
    """Return the stored bookmark. A damaged row costs a full catch-up, which replaces it."""
    try:
        return _BOOKMARK.read(store)
    except DamagedWorkspace:
        return Bookmark()


def write_bookmark(store: SealedStore, bookmark: Bookmark) -> None:
    """Store the bookmark, unless it is unchanged."""
    _BOOKMARK.refresh(store, bookmark)


def carry_bookmark(store: SealedStore, before: int, after: int) -> None:
    """Let a bookmark of the register's version ``before`` fit the version ``after``."""
    bookmark = read_bookmark(store)
    if bookmark.node and bookmark.register_version == before:
        write_bookmark(store, replace(bookmark, register_version=after))


def node_state(digest: Digest, settings: Settings, cards: bytes) -> bytes:
    """Return a hash of the digest, and of the address, keys and cards that were stored for it."""
    return hash_of(digest.value, settings, cards, VERSION)


def hash_of(*values: object) -> bytes:
    """Return a hash for a field of a `Bookmark`."""
    return hashlib.sha256(codec.dump(values)).digest()
