"""Finds the accepted entries that contain a record or a fact, so that no other entry has to be opened.

The index is a SQLite file beside the entries. It contains only keyed hashes (tags) of record hashes and of
facts: a pupil and the identity of a record. The key is derived from the staff key. A thief of the disk learns
how many records an entry has, and nothing else.

The index can always be rebuilt from the entries. New entries are added during the next search. If the index
cannot be opened, belongs to another key, or names entries that are gone, a new index replaces the file.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Set
from contextlib import ExitStack, suppress
from pathlib import Path

from ledger import codec
from ledger.errors import StoreError
from ledger.records.portfolio import record_identity
from ledger.records.record import SALT_BYTES, Record
from ledger.records.record_types import RecordSchema
from node.files import remove_files
from node.store.database import Schema, batches
from node.store.sqlite import SqliteDatabase

PREFIX_DIGITS = 6
"""Hex digits of a record hash in the index: the smallest number that a user may type."""
TAG_BYTES = 8
"""Length of a keyed BLAKE2b hash, which takes a tenth of the time of HMAC-SHA256. If two records have the
same tag, a command opens one entry too many."""
_DOMAIN = b"pledger/outbox-index/v1\x00"
_SCHEMA = Schema(
    part="outbox_index",
    steps=(
        (
            "CREATE TABLE owner (tag BLOB NOT NULL)",
            "CREATE TABLE entry (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE)",
            "CREATE TABLE mention (tag BLOB NOT NULL, entry INTEGER NOT NULL, PRIMARY KEY (tag, entry)) "
            "WITHOUT ROWID",
        ),
    ),
)


class Tags:
    """Computes the keyed hashes (tags) of records and facts, with a key that is derived from a staff key."""

    def __init__(self, seed: bytes, record_schema: RecordSchema | None = None) -> None:
        """Derive the key for the hashes from ``seed``, the seed of the staff key.

        Without ``record_schema`` no record has a fact: the records of registrars are about no pupil.
        """
        key = hashlib.sha256(_DOMAIN + seed).digest()
        self._mac = hashlib.blake2b(key=key, digest_size=TAG_BYTES)
        self._record_schema = record_schema
        self._identities: dict[bytes, bytes | None] = {}

    def name(self, digits: str) -> bytes:
        """Return the search tag (a keyed hash) for a record hash in hex, or for its first digits."""
        return self._tag(b"name", digits[:PREFIX_DIGITS].encode())

    def fact(self, subject: bytes, identity: bytes) -> bytes:
        """Return the search tag for a pupil and the key fields of a record, such as subject and term."""
        return self._tag(b"fact", subject + identity)

    def fact_of(self, record: Record) -> bytes | None:
        """Return the search tag for a record's pupil, kind and key fields; None if it has no unique key.

        Withdrawals state no fact. Records of some kinds can be repeated, so their facts are not unique.
        """
        if self._record_schema is None:
            return None
        head = record.shown_part[:-SALT_BYTES]  # the same for many rows of a list, so worth caching
        if head not in self._identities:
            self._identities[head] = record_identity(self._record_schema, record)
        identity = self._identities[head]
        return None if identity is None else self.fact(record.subject, identity)

    def owner(self) -> bytes:
        """Return a fingerprint of the staff key and the record schema.

        An index with another fingerprint has to be rebuilt.
        """
        kinds = self._record_schema.kinds.values() if self._record_schema else ()
        return self._tag(b"owner", codec.encode([[kind.name, *kind.identity] for kind in kinds]))

    def of(self, record: Record) -> set[bytes]:
        """Return a record's search tags: for its hash, its pupil and key fields, and the corrected record."""
        names = [record_hash.hex() for record_hash in (record.hash, record.supersedes) if record_hash]
        fact = self.fact_of(record)
        return {*map(self.name, names), *([fact] if fact else [])}

    def _tag(self, what: bytes, data: bytes) -> bytes:
        """Return a keyed hash. ``what`` keeps record names, facts and owners apart."""
        mac = self._mac.copy()
        mac.update(what + b"\x00" + data)
        return mac.digest()


class OutboxIndex:
    """Maps tags to the file names of the entries that contain them."""

    def __init__(self, path: Path, tags: Tags, read: Callable[[str], Iterable[bytes]]) -> None:
        """Use the index file at ``path``. ``read`` returns the tags of the entry in a file."""
        self._path, self._tags, self._read = path, tags, read

    def find(self, names: Set[str], tags: Iterable[bytes]) -> set[str]:
        """Return the files whose entries have at least one of the tags.

        ``names`` are all files of accepted entries.
        """
        with self._open(names) as database:
            self._add_new(database, names)
            return {
                name
                for marks, some in batches(sorted(set(tags)))
                for (name,) in database.rows(
                    f"SELECT DISTINCT name FROM mention JOIN entry ON entry = id WHERE tag IN ({marks})", some
                )
            }

    def _open(self, names: Set[str]) -> SqliteDatabase:
        """Open the SQLite index. Start an empty index if it is damaged, is of another staff key, or lists
        files outside ``names``."""
        with suppress(StoreError), ExitStack() as opened:
            database = opened.enter_context(SqliteDatabase(self._path, [_SCHEMA]))
            owners = {tag for (tag,) in database.rows("SELECT tag FROM owner")}
            indexed = {name for (name,) in database.rows("SELECT name FROM entry")}
            if owners == {self._tags.owner()} and indexed <= names:
                opened.pop_all()
                return database
        remove_files(*(self._path.with_name(self._path.name + end) for end in ("", "-wal", "-shm")))
        database = SqliteDatabase(self._path, [_SCHEMA])
        with database.transaction():
            database.write("INSERT INTO owner (tag) VALUES (?)", (self._tags.owner(),))
        return database

    def _add_new(self, database: SqliteDatabase, names: Set[str]) -> None:
        """Insert the entry files in ``names`` that the SQLite index lacks, each with its search tags (keyed
        hashes)."""
        new_names = sorted(names - {name for (name,) in database.rows("SELECT name FROM entry")})
        if not new_names:
            return
        with database.transaction():
            ((last_id,),) = database.rows("SELECT ifnull(max(id), 0) FROM entry")
            for number, name in enumerate(new_names, last_id + 1):
                database.write("INSERT INTO entry (id, name) VALUES (?, ?)", (number, name))
                tags = sorted(set(self._read(name)))
                database.write_many(
                    "INSERT INTO mention (tag, entry) VALUES (?, ?)", [(tag, number) for tag in tags]
                )
