"""Keeps the scans and photos that records name by their SHA-256, encrypted in the workspace's database.

A scan is kept exactly as long as some record on this computer names it, whoever has signed that record. So it
follows corrections, and is deleted in the same transaction as the last such record. Pages find a scan only
through a record that is not hidden. Scans are in backups, and never in the files for colleagues.

Only a restored scan can be here before its record, which the node has yet to send.
"""

import hashlib
import json
from collections.abc import Iterable, Iterator

from ledger.records.record import Record
from ledger.sentence import Sentence
from pledger.workspace.store.database import AMONG, Database, read_note, write_note
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.tags import Tags

FIELD = "evidence_hash"
BYTES_MAX = 10 * 1024 * 1024
"""Enough for a scanner's PDF or a camera's photo. Each backup has all scans."""
TOO_LARGE = Sentence(
    "The file is larger than {size} MB, so this computer will keep only its checksum, not the file itself.",
    BYTES_MAX // 1024**2,
)
TABLE = "scans"
_IS_NAMED = "EXISTS (SELECT 1 FROM index_rows WHERE topic = sealed_rows.name)"
"""The name of a scan's row is the topic under which the index lists the records that name the scan."""
_EARLY = "scans.early"
"""Name of the note that lists, in JSON, the topics of the restored scans that wait for their records."""
_IS_EARLY = f"name IN (SELECT value FROM json_each((SELECT value FROM notes WHERE name = '{_EARLY}')))"


def scan_hash(data: bytes) -> str:
    """Return the hash by which a record refers to a scanned file."""
    return hashlib.sha256(data).hexdigest()


def scan_of(record: Record) -> str:
    """Return the hash of the scan to keep with a record; "" if it names none.

    The record schema promises that no copy of a certificate is kept.
    """
    return "" if record.kind == "certificate" else str(record.fields.get(FIELD, ""))


def scan_topic(tags: Tags, name: str) -> int:
    """Return the search tag under which the index lists the scanned file with the hash ``name``."""
    return tags.topic("scan", name.encode())


def delete_unnamed_scans(database: Database) -> None:
    """Delete the scans that no record refers to any more, inside the caller's transaction."""
    database.execute(f"DELETE FROM sealed_rows WHERE kind = ? AND NOT ({_IS_NAMED} OR {_IS_EARLY})", [TABLE])


class Scans:
    """The scans in a workspace. Readers raise `DamagedWorkspace` for a damaged row."""

    def __init__(self, store: SealedStore, tags: Tags) -> None:
        self._store = store
        self._tags = tags

    def keep(self, files: Iterable[bytes]) -> None:
        """Store each of the ``files`` that a record refers to by its hash. Durable on return."""
        for data in files:
            topic = scan_topic(self._tags, scan_hash(data))
            with self._store.writing() as database:
                if database.execute("SELECT 1 FROM index_rows WHERE topic = ?", [topic]).fetchone():
                    row = TABLE, topic, self._store.seal(TABLE, data)
                    database.execute("INSERT OR REPLACE INTO sealed_rows VALUES (?, ?, ?)", row)

    def keep_early(self, data: bytes) -> None:
        """Store a restored scan, even if its record is not here yet. `release_early` ends that exception."""
        topic = scan_topic(self._tags, scan_hash(data))
        with self._store.writing() as database:
            row = TABLE, topic, self._store.seal(TABLE, data)
            database.execute("INSERT OR REPLACE INTO sealed_rows VALUES (?, ?, ?)", row)
            write_note(
                database, _EARLY, json.dumps([*json.loads(read_note(database, _EARLY) or "[]"), topic])
            )

    def release_early(self, *, are_records_complete: bool) -> None:
        """Let each restored scan whose record has come follow that record.

        Once all records have come, delete the other restored scans: their records were erased.
        """
        query = f"SELECT name FROM sealed_rows WHERE kind = ? AND {_IS_EARLY} AND NOT {_IS_NAMED}"
        with self._store.reading() as database:
            if not (before := json.loads(read_note(database, _EARLY) or "[]")):
                return
            unnamed = [topic for (topic,) in database.execute(query, [TABLE])]
        if are_records_complete or len(unnamed) < len(before):
            with self._store.writing() as database:
                write_note(database, _EARLY, json.dumps([] if are_records_complete else unnamed))
                delete_unnamed_scans(database)
        if are_records_complete and unnamed:
            self._store.compact()

    def sizes(self) -> dict[int, int]:
        """Return the length of each `sealed` scan by its topic, in ascending order. No scan is read."""
        query = "SELECT name, length(sealed) FROM sealed_rows WHERE kind = ? ORDER BY name"
        with self._store.reading() as database:
            return dict(database.execute(query, [TABLE]).fetchall())

    def topics_of(self, records: Iterable[Record]) -> set[int]:
        """Return the topics of the scans that some records name."""
        return {scan_topic(self._tags, name) for name in map(scan_of, records) if name}

    def entries_naming(self, topics: Iterable[int]) -> list[bytes]:
        """Return the ids of the entries in which a record names one of these scans."""
        query = f"SELECT id FROM entries WHERE key IN (SELECT entry FROM index_rows WHERE topic {AMONG})"
        with self._store.reading() as database:
            return [bytes.fromhex(name) for (name,) in database.execute(query, [json.dumps(list(topics))])]

    def sealed(self, topic: int) -> bytes:
        """Return the scan with one of the topics in `sizes`, encrypted as it is stored."""
        query = "SELECT sealed FROM sealed_rows WHERE kind = ? AND name = ?"
        with self._store.reading() as database:
            (sealed,) = database.execute(query, [TABLE, topic]).fetchone()
        if not self._store.is_intact(TABLE, sealed):
            raise self._store.damage_error(TABLE)
        return bytes(sealed)

    def of(self, record: Record) -> bytes | None:
        """Return the scan that a record names; None if this computer has none."""
        query = "SELECT sealed FROM sealed_rows WHERE kind = ? AND name = ?"
        name = scan_of(record)
        if not name:
            return None
        with self._store.reading() as database:
            row = database.execute(query, [TABLE, scan_topic(self._tags, name)]).fetchone()
        if row is None:
            return None
        data = self._store.unseal(TABLE, bytes, row[0])
        if scan_hash(data) != name:
            raise self._store.damage_error(TABLE)
        return data

    def all(self) -> Iterator[bytes]:
        """Yield each scan."""
        with self._store.reading() as database:
            for (sealed,) in database.execute("SELECT sealed FROM sealed_rows WHERE kind = ?", [TABLE]):
                yield self._store.unseal(TABLE, bytes, sealed)
