"""Stores the encrypted bodies of a node's own records, and finds them by blind tags.

No other module deletes bodies. A record has a place: era, leaf index, and position in the entry. The place
and the record's hash stay for ever, because the proofs of neighbouring records need the hash. The body is
encrypted with a data key of its own and can be destroyed. The tags can be destroyed too; they are the only
way from a child to a record. The database shows no pseudonym, kind, school or number of records.

Tables:
- ``record``: place -> record hash, and until erasure the encrypted body
  (`node.records.store.record_compression`) with the number of the data key.
- ``portfolio``: (pseudonym tag, identity tag, place), a single tree sorted by pseudonym. An index for each
  tag would make imports five times as expensive, because every record would write two more random pages.
  Erasure finds the rows by an index of the places, which only grows at its end.
- ``record_by_hash``: first bytes of a record hash -> place.
- ``body_entry``: place of an entry -> entry id, masked padding seed. ``scope``: openings of committed scopes.
- ``summaries``: pseudonym tag -> encrypted summary (`node.records.store.pupil_summaries`). A summary is
  deleted together with any body that it depends on, and counts only in the newest ``summary_generation``.
- ``key_row``: rows of the key database that have keys for this data (`node.records.store.lost_keys`).
- ``retention``: place and day up to which the retention schedule was carried out
  (`node.records.erasure.retention`).
- ``roster_seen``: the day on which the node first saw each roster version.
- ``mark``: hashes of erased records.
- ``misfiled``: identity tags of records that were written for the wrong pupil. Nothing leads from a child to
  these tags. But if somebody asks about exactly the same fact, the node answers that the fact was withdrawn.

`put` runs inside the caller's transaction, which also appends the leaf. `erase` has its own transactions, in
an order that is safe at any crash: the journal (`node.records.store.erasures`), then the keys, then the
bodies. If an operator restores an older copy of a database, the node first destroys everything again that the
journal lists.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from ledger import crypto
from ledger.crypto import NONCE_BYTES
from ledger.entry import RECORDS_MAX
from ledger.errors import Conflict, StoreError
from ledger.origin import Place
from ledger.records.record import Record, parse_record
from ledger.verify.report import BodyState
from node.records.store import erasures, lost_keys
from node.records.store.datakeys import SLOT_BITS, TAG_BYTES, DataKey, KeyAbsence, KeyStore
from node.records.store.erasures import ErasureJournal
from node.records.store.pupil_summaries import Summaries, unlock_stored
from node.records.store.record_compression import lengthen, shorten_each
from node.store.database import Database, Schema, batches, prefix_of

_POSITION_BITS = 12
"""Bits for the position in an entry, which has at most 4,096 records."""
INDEX_BITS = 37
"""Bits for the leaf index: 137 billion leaves in an era. With 14 bits for the era, counted from 0, a place is
a positive 64-bit integer. In an agency's first era the numbers are small, and SQLite stores small numbers in
fewer bytes."""
assert 1 << _POSITION_BITS == RECORDS_MAX


class StoredBody(NamedTuple):
    """A record that is to be stored.

    ``position`` is its index among the entry's record hashes, in ascending order. A tuple, because an entry
    has thousands of records.
    """

    record_hash: bytes
    position: int
    owner: bytes
    shown: bytes
    pseudonym_tag: bytes
    identity_tag: bytes
    is_new: bool = False
    """Whether this transaction has seen that nothing is stored under this pseudonym and identity. Then the
    record's hash is not stored either, unless the whole entry is."""
    key_tags: tuple[bytes, ...] = ()
    """More tags that lead to the record without the pupil's pseudonym, such as the tag of a family's key."""
    used_key: bytes | None = None
    """The tag of the family key that the record registers. `BodyStore.is_key_used` remembers it permanently.
    """

    def __repr__(self) -> str:
        """Return the hash only, so that no personal data gets into a log."""
        return f"StoredBody({self.record_hash.hex()})"


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredEntry:
    """The private parts of an entry: records, the seed of its dummy hashes, and granted rights by hash."""

    entry_id: bytes
    place: Place
    padding_seed: bytes | None = field(default=None, repr=False)
    records: Sequence[StoredBody] = ()
    scopes: Mapping[bytes, bytes] = field(default_factory=dict, repr=False)
    summaries: Mapping[bytes, bytes] | None = field(default=None, repr=False)
    """New summaries by pseudonym tag, if they differ from the stored summaries. None if the records were not
    judged."""


class NewRows:
    """Collects the rows that a batch of entries adds to the tables, before anything is written."""

    def __init__(
        self,
        bases: dict[bytes, int],
        known: dict[bytes, list[int]],
        erased: set[bytes],
        state: Callable[[bytes], BodyState],
    ) -> None:
        """Begin without rows. ``bases`` and ``known`` are the places of stored entries and records.

        ``erased`` are the hashes of erased records, and ``state`` returns the state of a record's body.
        """
        self.entries: dict[int, StoredEntry] = {}
        self.records: list[tuple[int, bytes]] = []
        self.bodies: list[tuple[int, StoredBody]] = []
        self.scopes: dict[bytes, bytes] = {}
        self.summaries: dict[bytes, bytes] = {}
        self._bases = bases
        self._known = known
        self._settled = erased
        """Records with a body that is stored or erased."""
        self._state = state

    @property
    def keys_needed(self) -> int:
        """Number of data keys that the rows need: one for each encrypted value."""
        return len(self.bodies) + len(self.scopes) + len(self.summaries)

    def add(self, entry: StoredEntry) -> None:
        """Add the rows for the parts of an entry that are not stored yet."""
        base = self._bases.get(entry.entry_id)
        if base is None:
            base = self._bases[entry.entry_id] = base_of(entry.place)
            self.entries[base] = entry
        for record in entry.records:
            self._add(base | record.position, record)
        self.scopes |= entry.scopes
        self.summaries |= entry.summaries or {}

    def _add(self, place: int, record: StoredBody) -> None:
        name = record.record_hash
        places = self._known.setdefault(name, [])
        is_settled = name in self._settled or (places and self._state(name) in ("held", "erased"))
        if not is_settled:
            self.bodies.append((min(places, default=place), record))
        if place not in places:
            self.records.append((place, name))
            places.append(place)
        self._settled.add(name)


def base_of(place: Place) -> int:
    """Pack an entry's era and index into the integer key under which the entry is stored.

    Adding a record's position gives the place of the record.
    """
    assert place.era >= 1 and 0 <= place.index < 1 << INDEX_BITS, place
    return ((place.era - 1) << INDEX_BITS | place.index) << _POSITION_BITS


def place_of(base: int) -> Place:
    """Unpack the integer key from `base_of` into the entry's era and index."""
    number = base >> _POSITION_BITS
    return Place((number >> INDEX_BITS) + 1, number & ((1 << INDEX_BITS) - 1))


PADDING_STEP_BYTES = 32
"""The length of an encrypted body is a multiple of this number. The exact length would show the kind of
record."""
PREFIX_BYTES = 4
"""Length of the hash prefixes by which a summary names records. If another record's hash begins the same way,
more is decrypted than necessary."""
SLICE = 256
"""Number of bodies that are encrypted and stored at a time, some 200 kB."""
SCOPES_OPEN_MAX = 4_096
"""Most scope openings in memory, some 200 bytes each."""
_ZERO_NONCE = bytes(NONCE_BYTES)
"""A constant nonce is safe here, because each data key encrypts only one message."""
_LENGTHS = struct.Struct(">HH")
"""Lengths of owner part and shown part. Each has at most 16 KiB."""
_BESIDE = 1 << (INDEX_BITS - 1)
"""Offset added to an entry's index if an entry of another branch already has its place. No log reaches it."""
SCHEMA = Schema(
    part="bodies",
    steps=(
        (
            "CREATE TABLE body_entry (place INTEGER PRIMARY KEY, entry_id BLOB NOT NULL, padding_seed BLOB)",
            "CREATE TABLE entry_by_id (prefix INTEGER NOT NULL, place INTEGER NOT NULL, "
            "PRIMARY KEY (prefix, place)) WITHOUT ROWID",
            "CREATE TABLE record (place INTEGER PRIMARY KEY, record_hash BLOB NOT NULL, data_key INTEGER, "
            "sealed BLOB)",
            "CREATE TABLE record_by_hash (prefix INTEGER NOT NULL, place INTEGER NOT NULL, "
            "PRIMARY KEY (prefix, place)) WITHOUT ROWID",
            "CREATE TABLE portfolio (pseudonym BLOB NOT NULL, identity BLOB NOT NULL, "
            "place INTEGER NOT NULL, "
            "PRIMARY KEY (pseudonym, identity, place)) WITHOUT ROWID",
            "CREATE TABLE scope (commitment BLOB PRIMARY KEY, data_key INTEGER NOT NULL, "
            "sealed BLOB NOT NULL) WITHOUT ROWID",
            "CREATE TABLE summaries (pseudonym BLOB PRIMARY KEY, data_key INTEGER NOT NULL, "
            "sealed BLOB NOT NULL) WITHOUT ROWID",
            "CREATE TABLE mark (record_hash BLOB PRIMARY KEY, state TEXT NOT NULL) WITHOUT ROWID",
            "CREATE TABLE erasing (place INTEGER PRIMARY KEY)",
            "CREATE TABLE key_store (id INTEGER PRIMARY KEY CHECK (id = 1), fingerprint BLOB NOT NULL)",
            "CREATE TABLE misfiled (identity BLOB PRIMARY KEY) WITHOUT ROWID",
            "CREATE TABLE key_row (number INTEGER PRIMARY KEY)",
            *erasures.TABLES,
            "CREATE TABLE retention (name TEXT PRIMARY KEY, place INTEGER NOT NULL, day INTEGER NOT NULL)",
            "CREATE INDEX record_without_body ON record (place) WHERE data_key IS NULL",
            # The tags of all keys that families ever had. They lead to no pupil, so erasing leaves them.
            "CREATE TABLE used_key (tag BLOB PRIMARY KEY) WITHOUT ROWID",
            "CREATE TABLE roster_seen (hash BLOB PRIMARY KEY, day INTEGER NOT NULL) WITHOUT ROWID",
        ),
        ("CREATE INDEX portfolio_by_place ON portfolio (place)",),
        (
            "ALTER TABLE summaries ADD COLUMN generation INTEGER NOT NULL DEFAULT 0",
            "CREATE TABLE summary_generation (number INTEGER PRIMARY KEY)",
            "DROP TABLE IF EXISTS erasing",
        ),
    ),
)


@dataclass(frozen=True, slots=True)
class Body:
    """The two decrypted parts of a record: ``owner`` identifies the pupil, ``shown`` has the content."""

    owner: bytes = field(repr=False)
    shown: bytes = field(repr=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordPlace:
    """Place of a record: the entry, the entry's leaf, and the index among the entry's record hashes."""

    entry_id: bytes
    place: Place
    position: int


class DecryptedRecords(dict[bytes, Record]):
    """A pupil's records by their ciphertexts. Unlike a plain dictionary, it allows weak references."""

    snapshot: tuple[tuple[int, int], Sequence[Record]] | None = None
    """A value of `BodyStore._writes`, and all the pupil's records at that time."""


class Watch:
    """Tells whether any record of a pupil was stored or erased since `BodyStore.watch` was called."""

    has_changed = False

    def note_change(self) -> None:
        self.has_changed = True


class BodyStore:
    """Stores entries' private records and granted rights, encrypted and indexed, in the log's database."""

    def __init__(
        self, database: Database, key_store: KeyStore, journal: ErasureJournal, *, is_read_only: bool = False
    ) -> None:
        """Open the store. ``database`` must have been opened with `SCHEMA`.

        Destroy everything that ``journal`` lists; old bytes may stay in the files until `finish_erasures`.
        Raise `StoreError` if ``key_store`` belongs to another database. With ``is_read_only`` nothing is
        destroyed.
        """
        self._database = database
        self._keys = key_store
        self._decrypted = WeakValueDictionary[bytes, DecryptedRecords]()
        """The records that running requests hold (`decrypt_ahead`), by the pupil's tag."""
        self._watches = WeakValueDictionary[bytes, Watch]()
        self.backup_secret = key_store.backup_secret
        self.erasure_journal = journal
        self._check_pair()
        self._scopes: dict[bytes, bytes] = {}
        self._scopes_at = 0
        self.summaries = Summaries(database, key_store)
        if not is_read_only:
            self._apply_erasures()

    def put(self, entries: Sequence[StoredEntry]) -> tuple[bytes, ...]:
        """Store the missing parts of these entries; return the hashes of the records that got a body.

        Existing bodies are not changed, and erased bodies stay erased. So authors can send an entry again to
        restore lost bodies. Raise `Conflict` if another entry has the same place.
        """
        bases = self._find_entries([entry.entry_id for entry in entries])
        posted_again = list(bases.values())
        hashes = [record.record_hash for entry in entries for record in entry.records]
        old = [
            record.record_hash
            for entry in entries
            for record in entry.records
            if entry.entry_id in bases or not record.is_new
        ]
        old_places = {name: places for name in old if (places := self._places(name))}
        rows = NewRows(bases, old_places, self._erased(hashes), self.state)
        for entry in entries:
            rows.add(entry)
        self._check_free(rows.entries)
        data_keys = self._new_keys(rows.keys_needed)
        self._put_entries(rows.entries)
        self._put_records(rows.records, rows.bodies, data_keys)
        self._put_scopes(rows.scopes, data_keys)
        if posted_again and rows.bodies:  # their retention period may be over already
            first = min(posted_again)
            self._database.write("UPDATE retention SET place = ? WHERE place > ?", (first, first))
        unjudged = {
            record.pseudonym_tag for entry in entries if entry.summaries is None for record in entry.records
        }
        stale = unjudged & {body.pseudonym_tag for _, body in rows.bodies}
        self.summaries.put(rows.summaries, stale, data_keys)
        self._note_changed(body.pseudonym_tag for _, body in rows.bodies)
        return tuple(record.record_hash for _, record in rows.bodies)

    def watch(self, pseudonym_tag: bytes) -> Watch:
        """Watch a pupil's records for as long as the caller holds the result."""
        return self._watches.setdefault(pseudonym_tag, Watch())

    def _note_changed(self, pseudonym_tags: Iterable[bytes]) -> None:
        for tag in set(self._watches).intersection(pseudonym_tags):
            self._watches.pop(tag, Watch()).note_change()

    def put_summaries(self, rows: Mapping[bytes, bytes]) -> None:
        """Store summaries by pseudonym tag under new data keys, in a transaction of their own."""
        with self._database.transaction():
            self.summaries.put(rows, frozenset(), self._new_keys(len(rows)))

    def _new_keys(self, count: int) -> Iterator[DataKey]:
        """Draw data keys, and note that this database needs them."""
        new_keys = self._keys.new_keys(count)
        lost_keys.note_rows(self._database, (key.number for key in new_keys))
        return iter(new_keys)

    def is_missing(self, entry_id: bytes) -> bool:
        """Return whether an entry's private records were never stored here, or their data keys are lost.

        Erased data keys do not count as lost.
        """
        base = self._find_entry(entry_id)
        if base is None:
            return True
        key_of_each_row = self._database.rows(
            "SELECT min(data_key) FROM record WHERE place >= ? AND place < ? AND data_key IS NOT NULL "
            f"GROUP BY data_key >> {SLOT_BITS}",
            (base, base + RECORDS_MAX),
        )
        return any(self._keys.key(row[0]) is KeyAbsence.MISSING for row in key_of_each_row)

    def held_entries(self, entry_ids: Iterable[bytes]) -> Set[bytes]:
        """Return the ids in ``entry_ids`` of entries that are stored, on any branch."""
        return self._find_entries(entry_ids).keys()

    def free_place(self, place: Place, entry_id: bytes) -> Place:
        """Return where to store an entry's records: the leaf's ``place``, or a spare if that is taken.

        In a forked log, an entry of another branch may be stored under ``place`` already.
        """
        row = self._database.row("SELECT entry_id FROM body_entry WHERE place = ?", (base_of(place),))
        if row is None or row[0] == entry_id:
            return place
        return Place(place.era, place.index + _BESIDE)

    def get(self, record_hash: bytes) -> Body | None:
        """Return the decrypted body of a record, or None. `state` tells why there is none."""
        if self._erased([record_hash]):
            return None
        for place in self._places(record_hash):
            body = self._open_body(place)
            if isinstance(body, Body):
                return body
        return None

    def state(self, record_hash: bytes) -> BodyState:
        """Return the state of a record's body: "held", "erased" or "missing".

        "held" means that the body can be decrypted. "erased" means that the record is marked as erased, or
        that the data key was erased.
        """
        bodies = [self._open_body(place) for place in self._places(record_hash)]
        if self._erased([record_hash]) or KeyAbsence.ERASED in bodies:
            return "erased"
        return "held" if any(isinstance(body, Body) for body in bodies) else "missing"

    def find(self, record_hash: bytes) -> RecordPlace | None:
        """Return the first place of a record, even without a body; None if the record was never stored."""
        for place in self._places(record_hash):
            base = place - place % RECORDS_MAX
            row = self._database.row("SELECT entry_id FROM body_entry WHERE place = ?", (base,))
            if row is not None:
                return RecordPlace(entry_id=row[0], place=place_of(base), position=place - base)
        return None

    def entries_of(self, record_hashes: Set[bytes]) -> dict[bytes, bytes]:
        """Map the hash of each stored record to the id of its first entry, as `find` does, in few queries."""
        entries = dict[bytes, bytes]()
        for marks, prefixes in batches(sorted(set(map(prefix_of, record_hashes)))):
            for name, entry_id in self._database.rows(
                "SELECT record_hash, entry_id FROM record_by_hash JOIN record USING (place) JOIN body_entry "
                f"ON body_entry.place = record.place - record.place % {RECORDS_MAX} "
                f"WHERE prefix IN ({marks}) ORDER BY record.place",
                prefixes,
            ):
                if name in record_hashes:
                    entries.setdefault(name, entry_id)
        return entries

    def entries_under(self, tag: bytes, record_hashes: Set[bytes]) -> dict[bytes, bytes]:
        """Map these records of a pupil to their entries. `entries_of` reads a random page for each record."""
        rows = self._database.rows(
            "SELECT record_hash, (SELECT entry_id FROM body_entry "
            f"WHERE body_entry.place = record.place - record.place % {RECORDS_MAX}) "
            "FROM portfolio JOIN record USING (place) WHERE pseudonym = ?",
            (tag,),
        )
        return {name: entry_id for name, entry_id in rows if name in record_hashes}

    def records_under(self, tag: bytes) -> list[Record]:
        """Return the stored records of a pupil or an alias in order; skip records whose keys are gone."""
        decrypted = self._decrypted.get(tag, DecryptedRecords())
        if decrypted.snapshot is not None and decrypted.snapshot[0] == self._writes:
            return list(decrypted.snapshot[1])
        return list(self._decrypt_each(tag, decrypted))

    def records_among(self, tag: bytes, prefixes: Set[bytes]) -> list[Record]:
        """Return the records of a pupil or lookup name whose hashes begin with any of ``prefixes``."""
        return list(self._decrypt_each(tag, {}, sorted(prefixes))) if prefixes else []

    @property
    def _writes(self) -> tuple[int, int]:
        """A value that changes with each write to either database."""
        return self._database.changes, self._keys.database.changes

    def decrypt_ahead(self, tag: bytes) -> Generator[None, None, DecryptedRecords]:
        """Decrypt a pupil's records, and yield after each, so that other work may use the databases.

        While the caller holds the result, `records_under` decrypts none of the records again. After any write
        that method asks the databases which records exist, so new records are included and erased ones are
        not.
        """
        decrypted = self._decrypted.setdefault(tag, DecryptedRecords())
        writes = self._writes
        records = list[Record]()
        for record in self._decrypt_each(tag, decrypted):
            records.append(record)
            yield
        decrypted.snapshot = writes, records
        return decrypted

    def _decrypt_each(
        self, tag: bytes, decrypted: dict[bytes, Record], prefixes: Sequence[bytes] = ()
    ) -> Iterator[Record]:
        """Yield the records whose keys exist; cache newly decrypted records in ``decrypted``."""
        marks = ",".join("?" * len(prefixes))
        only = f"AND substr(record_hash, 1, {PREFIX_BYTES}) IN ({marks}) " if prefixes else ""
        rows = self._database.rows(
            "SELECT data_key, sealed FROM portfolio JOIN record USING (place) WHERE pseudonym = ? "
            f"AND data_key IS NOT NULL {only}ORDER BY place",
            (tag, *prefixes),
        )
        self._keys.open_ahead(number for number, _ in rows)
        for number, sealed in rows:
            key = self._keys.key(number)
            if isinstance(key, KeyAbsence):
                continue
            if sealed not in decrypted:
                body = self._unlock(key, sealed)
                decrypted[sealed] = parse_record(body.owner, body.shown)
            yield decrypted[sealed]

    def version_of(self, pseudonym_tag: bytes) -> tuple[int, int]:
        """Return the number of a pupil's stored records and the last place. They change with the records."""
        [(count, last)] = self._database.rows(
            "SELECT count(*), max(place) FROM portfolio WHERE pseudonym = ?", (pseudonym_tag,)
        )
        return count, last or 0

    def pseudonyms_among(self, pseudonym_tags: Iterable[bytes]) -> list[bytes]:
        """Return the subset of ``pseudonym_tags`` (keyed hashes of pupils) with any stored record."""
        return [
            row[0]
            for marks, tags in batches(sorted(pseudonym_tags))
            for row in self._database.rows(
                "SELECT DISTINCT pseudonym FROM portfolio JOIN record USING (place) "
                f"WHERE pseudonym IN ({marks}) AND data_key IS NOT NULL",
                tags,
            )
        ]

    def can_decrypt_all(self, pseudonym_tag: bytes) -> bool:
        """Return whether all of a pupil's records that were not erased can be decrypted.

        Some cannot be decrypted if an older copy of the key database was restored.
        """
        rows = self._database.rows(
            "SELECT data_key FROM portfolio JOIN record USING (place) WHERE pseudonym = ? "
            "AND data_key IS NOT NULL",
            (pseudonym_tag,),
        )
        return all(self._keys.key(row[0]) is not KeyAbsence.MISSING for row in rows)

    def held(self, tags: Iterable[tuple[bytes, bytes]]) -> set[bytes]:
        """Return the facts that have a stored record, given pairs of keyed hashes of (pupil, fact)."""
        pairs = b"".join(pseudonym + identity for pseudonym, identity in sorted(tags))
        return {row[0] for row in self._database.rows(_HELD, (pairs,))}

    def bodies_with(self, tags: Iterable[tuple[bytes, bytes]]) -> dict[bytes, list[Body]]:
        """Decrypt the records with these keyed hashes of (pupil, fact); return them by the fact's hash."""
        pairs = b"".join(pseudonym + identity for pseudonym, identity in sorted(tags))
        found = dict[bytes, list[Body]]()
        for identity, number, sealed in self._database.rows(_HELD_BODIES, (pairs,)):
            if number is not None and isinstance(body := self._open(number, sealed), Body):
                found.setdefault(identity, []).append(body)
        return found

    def misfiled(self, tags: Iterable[bytes]) -> set[bytes]:
        """Return the keyed hashes in ``tags`` of facts that were erased as being about the wrong pupil."""
        return {
            row[0]
            for marks, part in batches(sorted(set(tags)))
            for row in self._database.rows(f"SELECT identity FROM misfiled WHERE identity IN ({marks})", part)
        }

    def is_key_used(self, tag: bytes) -> bool:
        """Return whether a record, stored or erased, has registered the family's key with this keyed hash."""
        return self._database.row("SELECT 1 FROM used_key WHERE tag = ?", (tag,)) is not None

    def records_of(self, entry_id: bytes) -> list[tuple[int, bytes]]:
        """Return position and hash of each real record of an entry, also if the record is erased.

        Return [] if the entry is not stored.
        """
        base = self._find_entry(entry_id)
        if base is None:
            return []
        return [
            (row[0] - base, row[1])
            for row in self._database.rows(
                "SELECT place, record_hash FROM record WHERE place >= ? AND place < ? ORDER BY place",
                (base, base + RECORDS_MAX),
            )
        ]

    def with_lost_bodies(self, entry_ids: Sequence[bytes]) -> list[bytes]:
        """Return the ids of the entries among ``entry_ids`` that have a record without a body."""
        bases = self._find_entries(entry_ids)
        found = {
            row[0]
            for marks, some in batches(sorted(bases.values()))
            for row in self._database.rows(
                f"SELECT place FROM body_entry AS entry WHERE place IN ({marks}) AND EXISTS "
                "(SELECT 1 FROM record WHERE data_key IS NULL "
                f"AND record.place >= entry.place AND record.place < entry.place + {RECORDS_MAX})",
                some,
            )
        }
        return [entry_id for entry_id in entry_ids if bases.get(entry_id) in found]

    def destroyed_of(self, entry_id: bytes) -> list[bytes]:
        """Return the hashes of an entry's erased records."""
        return sorted(self._erased([name for _, name in self.records_of(entry_id)]))

    def padding_seed(self, entry_id: bytes) -> bytes | None:
        """Return the seed of the dummy hashes that hide an entry's number of records, or None."""
        base = self._find_entry(entry_id)
        row = self._database.row("SELECT padding_seed FROM body_entry WHERE place = ?", (base,))
        return None if row is None or row[0] is None else self._keys.masked(entry_id, row[0])

    def scope(self, commitment: bytes) -> bytes | None:
        """Decrypt a granted right (role, school, kinds), given the hash in the log; None if not stored.

        Rights are never deleted, and each new entry needs those of its author. So they are cached until a
        write is rolled back.
        """
        if self._scopes_at != self._database.undone or len(self._scopes) >= SCOPES_OPEN_MAX:
            self._scopes = {}
            self._scopes_at = self._database.undone
        if commitment not in self._scopes:
            row = self._database.row("SELECT data_key, sealed FROM scope WHERE commitment = ?", (commitment,))
            opening = None if row is None else self._open_scope(row[0], row[1])
            if opening is None:
                return None
            self._scopes[commitment] = opening
        return self._scopes[commitment]

    def erase(self, record_hashes: Iterable[bytes], *, is_misfiled: bool = False) -> None:
        """Destroy the content, keys and index rows of these records. On return no file has a byte of them.

        The journal makes sure that the work is finished after a crash, and repeated in an older copy of a
        database. Hashes that were never stored are marked too, so that a body that is sent later is refused.
        If another program reads the database, the checkpoint raises `StoreError`: the records are erased, but
        bytes stay in the files until `finish_erasures` succeeds. With ``is_misfiled`` the identity tags are
        kept, without a connection to the pupil.
        """
        hashes = set(record_hashes)
        with self._database.transaction():  # fails if another process has become the node
            data_keys = self._column_at(_KEYS_ERASED, self._all_places(hashes))
        new = hashes if data_keys else hashes - self._erased(sorted(hashes))
        self.erasure_journal.add(sorted(new), data_keys, is_misfiled=is_misfiled)
        self.finish_erasures()

    def finish_erasures(self) -> None:
        """Destroy everything that the journal lists and that still exists.

        Raise `StoreError` as `erase` does.
        """
        end = self._apply_erasures()
        both = (self._keys.database, self._database)
        if any(erasures.applied_position(database) != end for database in both):
            for database in both:
                database.checkpoint()
            for database in both:
                erasures.note_applied(database, end)

    def _apply_erasures(self) -> erasures.JournalPosition:
        """Destroy the data that the list of erasures names and a database still has; return its end."""
        [of_keys, of_bodies] = [
            self.erasure_journal.since(erasures.applied_position(database))
            for database in (self._keys.database, self._database)
        ]
        if not of_bodies.is_same:  # the journal is new, was lost, or was restored from an older copy
            marked = {row[0] for row in self._database.rows("SELECT record_hash FROM mark")}
            self.erasure_journal.add(sorted(marked.difference(of_bodies.records, of_bodies.misfiled)), ())
        self._keys.blank(of_keys.data_keys)
        for hashes, is_misfiled in ((of_bodies.misfiled, True), (of_bodies.records, False)):
            if hashes:
                self._destroy(hashes, is_misfiled=is_misfiled)
        return of_bodies.end

    def _destroy(self, hashes: Sequence[bytes], *, is_misfiled: bool) -> None:
        """Erase the records' data keys, delete their content and index rows, and mark them as erased."""
        with self._database.transaction():
            places = self._all_places(hashes)
            self._keys.blank(self._column_at(_KEYS_ERASED, places))
            self._note_changed(self._column_at([_PUPILS], places))
            self._delete(places, is_misfiled=is_misfiled)
            self._database.write_many(
                "INSERT INTO mark (record_hash, state) VALUES (?, 'erased') ON CONFLICT (record_hash) "
                "DO UPDATE SET state = 'erased'",
                [(record_hash,) for record_hash in hashes],
            )

    def _all_places(self, hashes: Iterable[bytes]) -> list[int]:
        return sorted({place for record_hash in hashes for place in self._places(record_hash)})

    def _column_at(self, queries: Sequence[str], places: Sequence[int]) -> list[Any]:
        """Run ``queries`` (which use `_AT`) for these places; return the distinct results, sorted."""
        found = set[Any]()
        for marks, some in batches(places):
            for query in queries:
                found.update(self._database.column(query.format(marks), some))
        return sorted(found)

    def entries_from(self, place: int) -> Iterator[tuple[int, bytes]]:
        """Yield place and id of each entry that is stored at ``place`` or later."""
        query = "SELECT place, entry_id FROM body_entry WHERE place > ? ORDER BY place"
        for rows in self._database.rows_after(query, after=place - 1):
            yield from rows

    def records_from(self, place: int) -> list[tuple[int, bytes, bytes]]:
        """Return place, hash and entry id of the next batch of records, starting at ``place``."""
        return self._database.step_rows(
            "SELECT place, record_hash, (SELECT entry_id FROM body_entry "
            f"WHERE body_entry.place = record.place - record.place % {RECORDS_MAX}) "
            "FROM record WHERE place >= ? ORDER BY place",
            (place,),
        )

    def retention(self, name: str) -> tuple[int, int] | None:
        """Return the place and day up to which the group ``name`` was checked; None if it never was."""
        row = self._database.row("SELECT place, day FROM retention WHERE name = ?", (name,))
        return None if row is None else (row[0], row[1])

    def note_retention(self, name: str, place: int, day: int) -> None:
        """Store the log position and day up to which the group ``name`` was checked for expired records."""
        with self._database.transaction():
            self._database.upsert("retention", name=name, place=place, day=day)

    def rosters_seen(self) -> dict[bytes, int]:
        """Return the day (since 1970) on which the node first saw each roster version, by its hash."""
        return dict(self._database.rows("SELECT hash, day FROM roster_seen"))

    def note_rosters_seen(self, hashes: Iterable[bytes], day: int) -> None:
        """Store ``day`` as the day of first sight for the roster versions that have no day yet."""
        if new := set(hashes) - self.rosters_seen().keys():
            with self._database.transaction():
                command = "INSERT INTO roster_seen (hash, day) VALUES (?, ?)"
                self._database.write_many(command, [(name, day) for name in sorted(new)])

    def _check_pair(self) -> None:
        """Raise `StoreError` unless the key database belongs to this database.

        A new database notes its fingerprint.
        """
        row = self._database.row("SELECT fingerprint FROM key_store")
        if row is None:
            with self._database.transaction():
                self._database.write(
                    "INSERT INTO key_store (id, fingerprint) VALUES (1, ?)", (self._keys.fingerprint,)
                )
        elif row[0] != self._keys.fingerprint:
            raise StoreError(
                "{path}: the key database is new or belongs to another node; restore the key database that "
                "goes with this file, or no record or pupil can be found",
                self._database.path,
            )

    def _find_entries(self, entry_ids: Iterable[bytes]) -> dict[bytes, int]:
        """Return the places of stored entries by id.

        The result may include more entries: all ids that begin with the same bytes as an id in ``entry_ids``.
        """
        wanted = set(map(prefix_of, entry_ids))
        return {
            entry_id: place
            for marks, prefixes in batches(sorted(wanted))
            for entry_id, place in self._database.rows(
                "SELECT entry_id, place FROM entry_by_id JOIN body_entry USING (place) "
                f"WHERE prefix IN ({marks})",
                prefixes,
            )
        }

    def _check_free(self, entries: Mapping[int, StoredEntry]) -> None:
        for marks, places in batches(sorted(entries)):
            for (place,) in self._database.rows(
                f"SELECT place FROM body_entry WHERE place IN ({marks})", places
            ):
                taken = entries[place].place
                raise Conflict(
                    "another entry is already stored at index {index} of era {era}",
                    index=taken.index,
                    era=taken.era,
                )

    def _put_entries(self, entries: Mapping[int, StoredEntry]) -> None:
        self._database.write_many(
            "INSERT INTO body_entry (place, entry_id, padding_seed) VALUES (?, ?, ?)",
            [
                (
                    base,
                    new_entry.entry_id,
                    new_entry.padding_seed and self._keys.masked(new_entry.entry_id, new_entry.padding_seed),
                )
                for base, new_entry in sorted(entries.items())
            ],
        )
        self._database.write_many(
            "INSERT INTO entry_by_id (prefix, place) VALUES (?, ?)",
            sorted((prefix_of(entry.entry_id), base) for base, entry in entries.items()),
        )

    def _put_records(
        self,
        records: Sequence[tuple[int, bytes]],
        bodies: Sequence[tuple[int, StoredBody]],
        data_keys: Iterator[DataKey],
    ) -> None:
        """Encrypt and insert records, with the rows that index them by hash and by pupil.

        The row of a lost body is filled again. Only `SLICE` bodies are processed at a time, so that they stay
        in the processor's cache until they are written.
        """
        names = dict(records)
        ordered = sorted(bodies, key=itemgetter(0))
        for start in range(0, len(ordered), SLICE):
            part = ordered[start : start + SLICE]
            sealed = _encrypt_each([(body.owner, body.shown) for _, body in part], data_keys)
            new_rows = list[tuple[object, ...]]()
            filled_rows = list[tuple[object, ...]]()
            for (place, body), pair in zip(part, sealed, strict=True):
                if names.pop(place, None):
                    new_rows.append((place, body.record_hash, *pair))
                else:
                    filled_rows.append((*pair, place))
            self._database.write_many(
                "INSERT INTO record (place, record_hash, data_key, sealed) VALUES (?, ?, ?, ?)", new_rows
            )
            self._database.write_many(
                "UPDATE record SET data_key = ?, sealed = ? WHERE place = ?", filled_rows
            )
        self._database.write_many(
            "INSERT INTO record (place, record_hash) VALUES (?, ?)", sorted(names.items())
        )
        self._database.write_many(
            "INSERT INTO portfolio (pseudonym, identity, place) VALUES (?, ?, ?) "
            "ON CONFLICT (pseudonym, identity, place) DO NOTHING",
            sorted(
                (tag, body.identity_tag, place)
                for place, body in bodies
                for tag in (body.pseudonym_tag, *body.key_tags)
            ),
        )
        self._database.write_many(
            "INSERT INTO used_key (tag) VALUES (?) ON CONFLICT (tag) DO NOTHING",
            sorted((body.used_key,) for _, body in bodies if body.used_key is not None),
        )
        self._database.write_many(
            "INSERT INTO record_by_hash (prefix, place) VALUES (?, ?)",
            sorted((prefix_of(record_hash), place) for place, record_hash in records),
        )

    def _put_scopes(self, scopes: Mapping[bytes, bytes], data_keys: Iterator[DataKey]) -> None:
        """Encrypt and store the clear text of granted rights, each under its hash."""
        sealed = _encrypt_each([(opening, b"") for opening in scopes.values()], data_keys)
        self._database.write_many(
            "INSERT INTO scope (commitment, data_key, sealed) VALUES (?, ?, ?) ON CONFLICT (commitment) "
            "DO UPDATE SET data_key = excluded.data_key, sealed = excluded.sealed",
            [(commitment, *pair) for commitment, pair in zip(scopes, sealed, strict=True)],
        )

    def _delete(self, places: Sequence[int], *, is_misfiled: bool) -> None:
        """Delete the records at these places, and the summaries that depend on them."""
        for marks, some in batches(places):
            for statement in (_KEEP_IDENTITIES, *_ERASE) if is_misfiled else _ERASE:
                self._database.write(statement.format(marks), some)

    def _find_entry(self, entry_id: bytes) -> int | None:
        row = self._database.row(
            "SELECT place FROM entry_by_id JOIN body_entry USING (place) WHERE prefix = ? AND entry_id = ?",
            (prefix_of(entry_id), entry_id),
        )
        return None if row is None else int(row[0])

    def _erased(self, record_hashes: Sequence[bytes]) -> set[bytes]:
        """Return the hashes in ``record_hashes`` that are marked as erased."""
        if self._database.row("SELECT 1 FROM mark WHERE state = 'erased' LIMIT 1") is None:
            return set()
        return {
            row[0]
            for marks, batch in batches(record_hashes)
            for row in self._database.rows(
                f"SELECT record_hash FROM mark WHERE state = 'erased' AND record_hash IN ({marks})", batch
            )
        }

    def _places(self, record_hash: bytes) -> list[int]:
        """Return the primary keys of all stored rows of the record with this hash, in ascending order."""
        rows = self._database.rows(
            "SELECT place FROM record_by_hash JOIN record USING (place) WHERE prefix = ? AND record_hash = ? "
            "ORDER BY place",
            (prefix_of(record_hash), record_hash),
        )
        return [row[0] for row in rows]

    def _open_body(self, place: int) -> Body | KeyAbsence:
        """Return the decrypted body at a place, or the reason why there is none."""
        row = self._database.row("SELECT data_key, sealed FROM record WHERE place = ?", (place,))
        return KeyAbsence.MISSING if row is None or row[0] is None else self._open(row[0], row[1])

    def _open(self, number: int, sealed: bytes) -> Body | KeyAbsence:
        key = self._keys.key(number)
        return key if isinstance(key, KeyAbsence) else self._unlock(key, sealed)

    def _unlock(self, key: bytes, sealed: bytes) -> Body:
        return split_body(unlock_stored(self._database, key, _ZERO_NONCE + sealed))

    def _open_scope(self, number: int, sealed: bytes) -> bytes | None:
        """Decrypt the stored text of a granted right; return None if its key is gone."""
        opened = self._open(number, sealed)
        return opened.owner if isinstance(opened, Body) else None


def read_scope_openings(database: Database, key_store: KeyStore, commitments: Set[bytes]) -> list[bytes]:
    """Decrypt these granted rights if their data keys exist. Unlike a `BodyStore`, this writes nothing."""
    return [
        split_body(unlock_stored(database, key, _ZERO_NONCE + sealed)).owner
        for marks, some in batches(sorted(commitments))
        for number, sealed in database.rows(
            f"SELECT data_key, sealed FROM scope WHERE commitment IN ({marks})", some
        )
        if isinstance(key := key_store.key(number), bytes)
    ]


def _encrypt_each(
    parts: Sequence[tuple[bytes, bytes]], data_keys: Iterator[DataKey]
) -> list[tuple[int, bytes]]:
    """Compress, pad and encrypt the two parts of each record, each record with its own data key.

    Return for each pair the number of the data key, and the ciphertext.
    """
    keys = [next(data_keys) for _ in parts]
    opened = shorten_each([(_LENGTHS.pack(len(owner), len(shown)) + owner, shown) for owner, shown in parts])
    filled = [plaintext + bytes(-len(plaintext) % PADDING_STEP_BYTES) for plaintext in opened]
    locked = crypto.lock_each([(key.key, plaintext) for key, plaintext in zip(keys, filled, strict=True)])
    return [(key.number, sealed) for key, sealed in zip(keys, locked, strict=True)]


_AT = "WHERE place IN ({})"
"""The places are parameters. With a table of them, PostgreSQL would guess their number and read all rows."""
_PUPILS = f"SELECT pseudonym FROM portfolio {_AT}"
_SUBJECTS = f"WHERE pseudonym IN ({_PUPILS})"
_KEYS_ERASED = (
    f"SELECT data_key FROM record {_AT} AND data_key IS NOT NULL",
    f"SELECT data_key FROM summaries {_SUBJECTS}",
)
_KEEP_IDENTITIES = (
    f"INSERT INTO misfiled (identity) SELECT DISTINCT identity FROM portfolio {_AT} "
    "ON CONFLICT (identity) DO NOTHING"
)
_ERASE = (
    f"DELETE FROM summaries {_SUBJECTS}",
    f"DELETE FROM portfolio {_AT}",
    f"UPDATE record SET data_key = NULL, sealed = NULL {_AT}",
)
_PAIRS = (
    "WITH RECURSIVE pair (at) AS "
    f"(SELECT 1 WHERE length(?1) > 0 UNION ALL SELECT at + {2 * TAG_BYTES} FROM pair "
    f"WHERE at + {2 * TAG_BYTES} < length(?1))"
)
"""All pairs are passed in a single parameter. A parameter or a statement for each pair takes several times as
long."""
_IS_PAIR = f"pseudonym = substr(?1, at, {TAG_BYTES}) AND identity = substr(?1, at + {TAG_BYTES}, {TAG_BYTES})"
_HELD = f"{_PAIRS} SELECT identity FROM pair CROSS JOIN portfolio WHERE {_IS_PAIR}"
_HELD_BODIES = (
    f"{_PAIRS} SELECT identity, data_key, sealed FROM pair CROSS JOIN portfolio CROSS JOIN record "
    f"WHERE {_IS_PAIR} AND record.place = portfolio.place"
)


def split_body(filled: bytes) -> Body:
    """Decompress a decrypted record, and split it into the pupil's identity and the content (`Body`)."""
    plaintext = lengthen(filled)
    owner_length, shown_length = _LENGTHS.unpack_from(plaintext)
    middle = _LENGTHS.size + owner_length
    return Body(plaintext[_LENGTHS.size : middle], plaintext[middle : middle + shown_length])
