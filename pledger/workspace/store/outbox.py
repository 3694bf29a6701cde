"""Keeps every signed entry on disk: before the entry is sent, and afterwards with the receipt.

Each entry is an encrypted row in the workspace's database (`pledger.workspace.store.encrypted`), so a thief
of the disk sees neither marks nor pupils. An entry has one of three states::

    waiting    signed, and not (or not provably) taken by the node yet; sending twice is harmless
    accepted   the node's receipt was checked and stored
    refused    the node refused the entry and recorded nothing; ``reason`` says why

When the receipt is *certified*, the node is not asked about the entry again, unless the agency opens a new
era of the log. So a command opens only unfinished entries, and entries that it finds by their search tags. If
a new receipt contradicts an older receipt, the entry keeps both as evidence (``earlier``).

Each change is a single transaction, so a process killed at any moment loses nothing. When a record is erased,
its content is deleted here too; the hash stays. Hidden records (`pledger.workspace.store.from_node.hidden`)
are left out for readers. An entry also contains the changes that it makes in the class register. The register
is written after the node has taken the entry.
"""

import hashlib
import json
from collections import Counter
from collections.abc import Callable, Collection, Container, Iterable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain, repeat
from pathlib import Path
from typing import Annotated, Literal, NamedTuple, get_args

from ledger.codec import Hash, ListForm, Natural, bounded
from ledger.entry import RECORDS_MAX, Entry, check_signature_length, parse_header
from ledger.errors import Conflict, Malformed
from ledger.records.private_entry import PrivateBodies
from ledger.records.record import Record, parse_record
from ledger.schema.record_types import RecordSchema
from ledger.sentence import pack, unpack
from ledger.tlog.proof import parse_proof
from pledger.base.refusals import parse_reason
from pledger.errors import DamagedWorkspace, Usage
from pledger.protocol.submission import Submission
from pledger.workspace.model.pupil import Change, Pupil
from pledger.workspace.store.database import (
    AMONG,
    Database,
    read_note,
    reading,
    write_note,
)
from pledger.workspace.store.download_notes import flag_downloads
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedTable, SealedValue
from pledger.workspace.store.from_node.hidden import HIDDEN
from pledger.workspace.store.index import RecordIndex, summarize
from pledger.workspace.store.scans import Scans, delete_unnamed_scans
from pledger.workspace.store.tags import Tags, tag_number

PREFIX_MIN = 6
"""Fewest hex digits that name a record or entry. Six can be typed by hand, and are unique among thousands."""
EARLIER_MAX = 8
"""Largest number of earlier receipts in an entry. Two that contradict each other are enough as evidence, and
a node that sends more must not fill the disk."""

LAST_SHARED = "last_shared"
"""The name of a note that changes whenever a colleague's entry is stored."""

State = Literal["waiting", "accepted", "refused"]
type Box = Literal["own", "shared"]
BOXES: tuple[Box, ...] = ("own", "shared")


@dataclass(frozen=True, kw_only=True)
class OutboxEntry:
    """A signed entry with the state that the outbox keeps."""

    submission: Submission
    created_ms: int
    labels: tuple[str, ...] = ()
    """Source of each private record, such as file and row, in the order of ``submission.private.records``."""
    changes: tuple[Change, ...] = ()
    """Changes that the entry makes in the class register."""
    state: State = "waiting"
    receipt: bytes | None = None
    reason: str = ""
    number: int = field(default=0, compare=False)
    """Position among the entries that are not accepted; 0 before `Outbox.put`. Timestamps give no order,
    because clocks can be set back and several entries can have the same millisecond."""
    gone: tuple[bytes, ...] = ()
    """Hashes of records whose content was deleted here and at the node."""
    cosigned: tuple[str, ...] = ()
    """Agencies whose cosignatures certify the receipt; empty while the receipt is not certified."""
    earlier: tuple[bytes, ...] = ()
    """Receipts that show another place or history than ``receipt``, the oldest first."""
    taken_back: frozenset[bytes] = frozenset()
    """Tags (`Tags.fact`) of the facts that the entry withdraws. An import warns before a list restores such a
    fact."""

    @property
    def is_certified(self) -> bool:
        """Whether a quorum of the agencies has cosigned the receipt's checkpoint."""
        return bool(self.cosigned)

    @property
    def rule(self) -> str:
        """The name of the rule under which the entry was refused, or ""."""
        return parse_reason(self.reason).rule

    @property
    def word(self) -> str:
        """The state as shown to people: the value of ``state``, or ``certified``."""
        return "certified" if self.is_certified else self.state

    @property
    def entry_id(self) -> bytes:
        """The id of the entry."""
        return self.submission.entry.header.entry_id

    @property
    def records(self) -> Sequence[Record]:
        """The private records of the entry, without padding."""
        return self.submission.private.records if self.submission.private else ()

    def hashes(self) -> list[bytes]:
        """Return all record hashes of the entry, with padding, in ascending order.

        A proof of a record needs them all.
        """
        private = self.submission.private
        return [] if private is None else list(replace(private, gone=self.gone).hashes)

    def without(self, record_hashes: Container[bytes]) -> OutboxEntry:
        """Return the entry without the content of the records in ``record_hashes``."""
        private = self.submission.private
        if private is None:
            return self
        kept = [record for record in private.records if record.hash not in record_hashes]
        lost = [record.hash for record in private.records if record.hash in record_hashes]
        remaining = replace(private, records=tuple(kept))
        return replace(
            self,
            submission=replace(self.submission, private=remaining),
            labels=tuple(self.label_of(record.hash) for record in kept),
            changes=tuple(change for change in self.changes if change.record not in record_hashes),
            gone=(*self.gone, *lost),
        )

    def with_records(self, records: Iterable[Record]) -> OutboxEntry:
        """Return the entry with the content of those ``records`` that it has only as hashes."""
        private = self.submission.private
        gone = set(self.gone)
        assert private is not None  # a public entry lacks no content
        added = {record.hash: record for record in records if record.hash in gone}
        completed = replace(private, records=(*private.records, *added.values()))
        return replace(
            self,
            submission=replace(self.submission, private=completed),
            gone=tuple(name for name in self.gone if name not in added),
        )

    def with_renamed_pupils(self, pupils: Mapping[bytes, Pupil]) -> OutboxEntry:
        """Return the entry with ``pupils`` replaced in its pending changes to the class register."""
        changes = (
            replace(change, pupil=pupils.get(change.pupil.pseudonym, change.pupil)) for change in self.changes
        )
        return replace(self, changes=tuple(changes))

    def label_of(self, record_hash: bytes) -> str:
        """Return the file and row from which a record of this entry came; "" for an unknown hash."""
        return self._labels_by_hash.get(record_hash, "")

    @cached_property
    def _labels_by_hash(self) -> Mapping[bytes, str]:
        return {record.hash: label for record, label in zip(self.records, self.labels, strict=False)}


class ConfirmedEntries(ListForm, frozen=True, kw_only=True):
    """The entries known to be in the log up to ``leaf``.

    Any log that contains this leaf contains them all.
    """

    leaf: bytes = b""
    ids: frozenset[bytes] = frozenset()


class CutOffEntries(ListForm, frozen=True, kw_only=True):
    """The entries after the cut-off of an agency that has left.

    They are cached together with the count of ``accepted`` entries.
    """

    accepted: int = 0
    ids: frozenset[bytes] = frozenset()


class RecordFault(NamedTuple):
    """Why a record has made its entry fail."""

    record: bytes
    code: str
    detail: str
    existing: bytes | None = None
    """Hash of the record that states the same fact with other values."""


_FAULTS = SealedTable(
    "refused_records", bytes, list[tuple[bytes, str, str, bytes | None]], Backup.WITH_RECORDS
)
"""The id of a refused entry to the fields of each `RecordFault`."""
_CUT_OFF = SealedValue("cut_off_entries", CutOffEntries, Backup.WITH_RECORDS)
_CONFIRMED = SealedValue("confirmed_entries", ConfirmedEntries, Backup.WITH_RECORDS)
_ACCEPTED = "stage IN ('accepted', 'certified')"
_UNACCEPTED = f"NOT {_ACCEPTED}"
"""Waiting or refused. A row with a damaged stage meets this condition too, so the damage is noticed.
An index has these rows, and SQLite uses it only for this very condition."""
_NAMED = (
    "id IN (SELECT entries.id FROM json_each(?) CROSS JOIN entries "
    "ON box IN ('own', 'shared') AND entries.id BETWEEN value AND value || 'g' "
    f"UNION SELECT id FROM search_tags CROSS JOIN entries ON entry = key WHERE tag {AMONG})"
)
"""Takes the beginnings of entry ids, and search tags. Both are found by an index."""
_INSERT = (
    "INSERT INTO entries (box, id, stage, number, records, erased, sealed) "
    "VALUES (:box, :id, :stage, :number, :records, :erased, :sealed)"
)
_UPDATE = (
    "UPDATE entries SET (stage, number, records, erased, sealed) = "
    "(:stage, :number, :records, :erased, :sealed) WHERE key = :key"
)


class Outbox:
    """The own entries of a workspace, or its copies of the colleagues' entries."""

    def __init__(
        self,
        store: SealedStore,
        record_schema: RecordSchema | None = None,
        *,
        box: Box = "own",
    ) -> None:
        """Open the own entries, or with ``box="shared"`` the colleagues'.

        ``record_schema`` says which records state the same fact.
        """
        self._cache: dict[str, tuple[bytes, OutboxEntry]] = {}
        """Entry id in hex to the SHA-256 of the row, and the entry. A command reads its entries many
        times."""
        self._sealed = store
        self._box = box
        self.tags = Tags(store.key_for("search_tags"), record_schema)
        self.index = RecordIndex(store, self.tags)
        self.scans = Scans(store, self.tags)

    def put(self, *entries: OutboxEntry) -> None:
        """Store new entries behind all others; raise `Conflict` for an entry that exists already.

        The entries are on disk when the method returns. An entry with a number keeps the number, because the
        entry replaces another entry at that position.
        """
        if not entries:
            return
        with self._sealed.writing() as database:
            (last,) = database.execute(f"SELECT max(number) FROM entries WHERE {_UNACCEPTED}").fetchone()
            for number, stored in enumerate(entries, start=(last or 0) + 1):
                if self._has_entry(database, stored.entry_id):
                    raise Conflict("entry {entry} is in the outbox already", stored.entry_id.hex())
                self._store(database, replace(stored, number=stored.number or number))

    def update(self, *entries: OutboxEntry) -> None:
        """Store the new state of all entries, or of none; add entries that are missing. Durable on return."""
        if not entries:
            return
        with self._sealed.writing() as database:
            for stored in entries:
                self._store(database, stored)

    def uncertified_ids(self) -> list[bytes]:
        """Return the ids of the accepted entries whose receipts are not certified."""
        return self._ids_where("stage = 'accepted'")

    def confirmed(self) -> ConfirmedEntries:
        """Return the entries that were last seen in the node's log, as stored by `note_confirmed`."""
        return _CONFIRMED.read(self._sealed)

    def note_confirmed(self, confirmed: ConfirmedEntries) -> None:
        """Store which entries the node has shown in a single history of its log."""
        _CONFIRMED.refresh(self._sealed, confirmed)

    def cut_off(self, is_behind_end: Callable[[OutboxEntry], bool]) -> list[OutboxEntry]:
        """Return the accepted entries that come after the cut-off of a closed log. The result is cached."""
        accepted_ids = self.accepted_ids()
        known = _CUT_OFF.read(self._sealed)
        if known.accepted != len(accepted_ids):
            ids = frozenset(stored.entry_id for stored in self.among(accepted_ids) if is_behind_end(stored))
            known = CutOffEntries(accepted=len(accepted_ids), ids=ids)
            _CUT_OFF.refresh(self._sealed, known)
        return self.among(known.ids)

    def among(self, entry_ids: Iterable[bytes]) -> list[OutboxEntry]:
        """Return the entries with the given ids, in any state. Unknown ids are skipped."""
        return self._entries_where(f"entries.id {AMONG}", _id_list(entry_ids))

    def accepted_among(self, entry_ids: Iterable[bytes]) -> list[OutboxEntry]:
        """Return the accepted entries with the given ids, certified or not. Unknown ids are skipped."""
        return self._entries_where(f"{_ACCEPTED} AND id {AMONG}", _id_list(entry_ids))

    def count_gone(self, entry_ids: Iterable[bytes]) -> dict[bytes, int]:
        """Count the erased and hidden records of accepted entries. An entry that has none stays closed."""
        wanted = f"{_ACCEPTED} AND id {AMONG}"
        ids = _id_list(entry_ids)
        with self._sealed.reading() as database:
            hidden = self._search_tags(map(bytes.hex, HIDDEN.read(self._sealed).hashes()))
            found = _ids_where(database, self._sealed.path, f"box = ? AND {wanted}", self._box, ids)
            has_gaps = f"erased > 0 OR key IN (SELECT entry FROM search_tags WHERE tag {AMONG})"
            entries = without_hidden(
                self._sealed, self._entries_where(f"{wanted} AND ({has_gaps})", ids, hidden)
            )
        return dict.fromkeys(found, 0) | {stored.entry_id: len(stored.gone) for stored in entries}

    def follow(self, era: int) -> None:
        """Mark all accepted entries as uncertified if the log's era has changed, to get new receipts.

        A repair may have moved the entries. After a theft, its era can be lower than the thief's.
        """
        with self._sealed.reading() as database:
            if era == int(read_note(database, f"era.{self._box}") or 1):
                return
        with self._sealed.writing() as database:
            database.execute(
                "UPDATE entries SET stage = 'accepted' WHERE box = ? AND stage = 'certified'", [self._box]
            )
            write_note(database, f"era.{self._box}", str(era))

    def has(self, entry_id: bytes) -> bool:
        """Return whether an entry is in the outbox."""
        with self._sealed.reading() as database:
            return self._has_entry(database, entry_id)

    def knows(self, entry_id: bytes) -> bool:
        """Return whether an entry was signed in this workspace, or was noted with `note_other`."""
        with self._sealed.reading() as database:
            return self._has_entry(database, entry_id) or read_note(database, "other") == entry_id.hex()

    def holds_any(self, records: Collection[bytes]) -> bool:
        """Return whether the outbox contains a record with one of the hashes in ``records``."""
        entries = self.about(record.hex() for record in records)
        return any(record.hash in records for stored in entries for record in stored.records)

    def note_other(self, entry_id: bytes) -> None:
        """Note an entry that this key signed in another workspace.

        A person has taken over the class register of that workspace, so the entry is no reason for a warning
        any more.
        """
        with self._sealed.writing() as database:
            write_note(database, "other", entry_id.hex())

    def refuse(self, stored: OutboxEntry, reason: str, faults: Iterable[RecordFault]) -> OutboxEntry:
        """Store an entry as refused, with the records that are at fault; return the stored entry."""
        kept = refused(stored, reason)
        rows = [(fault.record, fault.code, pack(fault.detail), fault.existing) for fault in faults]
        with self._sealed.writing():
            self.update(kept)
            _FAULTS.put(self._sealed, {kept.entry_id: rows})
        return kept

    def faults_in(self, stored: OutboxEntry) -> dict[bytes, RecordFault]:
        """Return the first fault of each record for which an entry was refused, by the record's hash."""
        faults = _FAULTS.get(self._sealed, stored.entry_id) if stored.state == "refused" else None
        return {
            record: RecordFault(record, code, unpack(detail), existing)
            for record, code, detail, existing in reversed(faults or ())
        }

    def requeue(self, entries: Iterable[OutboxEntry]) -> None:
        """Queue entries that the node has refused for sending again."""
        again = [replace(entry, state="waiting", reason="") for entry in entries if entry.state == "refused"]
        _FAULTS.remove(self._sealed, (entry.entry_id for entry in again))
        self.update(*again)

    def drop(self, stored: OutboxEntry) -> None:
        """Delete an entry whose records are all recorded already, or were signed again in another entry."""
        name = stored.entry_id.hex()
        condition = _UNACCEPTED if self._box == "own" else "TRUE"  # a copy was accepted, and then lost
        with self._sealed.writing() as database:
            database.execute(
                f"DELETE FROM entries WHERE box = ? AND id = ? AND {condition}", [self._box, name]
            )
            _FAULTS.remove(self._sealed, [stored.entry_id])
            delete_unnamed_scans(database)
        self._cache.pop(name, None)

    def ids(self) -> list[bytes]:
        """Return the ids of all entries, in ascending order."""
        return self._ids_where("TRUE")

    def accepted_ids(self) -> list[bytes]:
        """Return the ids of the accepted entries, in ascending order."""
        return self._ids_where(_ACCEPTED)

    def whole_ids(self) -> list[bytes]:
        """Return the ids of the accepted entries that have the content of all their records."""
        return self._ids_where(f"{_ACCEPTED} AND erased = 0")

    def ids_with_records(self) -> list[bytes]:
        """Return the ids of the accepted entries, except entries whose records are all erased.

        The node has no more news about a fully erased entry, and would repeat the erased hashes in each
        answer.
        """
        return self._ids_where(f"{_ACCEPTED} AND (records > 0 OR erased = 0)")

    def forget(self, wrong: Sequence[bytes]) -> int:
        """Delete the content of records and of their earlier versions; return the number of deleted records.

        ``wrong`` are hashes of records that were entered for the wrong pupil, or whose destruction is proven
        or decided.
        """
        doomed = set[bytes]()
        names = set(wrong)
        found = dict[bytes, OutboxEntry]()
        while names:
            doomed |= names
            entries = self.about((name.hex() for name in names), with_hidden=True)
            held = [
                (stored, record)
                for stored in entries
                for record in stored.records
                if stored.state == "accepted" and record.hash in names
            ]
            found |= {stored.entry_id: stored for stored, _ in held}
            names = {record.supersedes for _, record in held if record.supersedes} - doomed
        flag_downloads(self._sealed, doomed)
        if found:
            self.update(*(stored.without(doomed) for stored in found.values()))
            self._sealed.compact()
        return sum(record.hash in doomed for stored in found.values() for record in stored.records)

    def entries(self, *, with_hidden: bool = False) -> list[OutboxEntry]:
        """Return all entries in the outbox, the oldest first; by default `without_hidden` records."""
        entries = _oldest_first(self._entries_where("TRUE"))
        return entries if with_hidden else without_hidden(self._sealed, entries)

    def about(self, names: Iterable[str], *, with_hidden: bool = False) -> list[OutboxEntry]:
        """Return the entries that contain or replace some records, the oldest first.

        Unrelated entries may be included.

        ``names`` are hex prefixes of record hashes or entry ids.
        """
        names = tuple(names)
        entries = _oldest_first(self._entries_where(_NAMED, json.dumps(names), self._search_tags(names)))
        return entries if with_hidden else without_hidden(self._sealed, entries)

    def which_taken_back(self, facts: Set[bytes]) -> set[bytes]:
        """Return which ``facts`` (pupil, kind, key fields) were withdrawn here, even if recorded again later.

        ``facts`` are tags (`Tags.fact`).
        """
        with self._sealed.reading() as database:
            rows = database.execute(
                "SELECT tag FROM withdrawn_facts JOIN entries ON entry = key WHERE stage != 'refused'"
            )
            return {tag for (tag,) in rows if tag in facts}

    def waiting(self, *, with_refused: bool = False) -> list[OutboxEntry]:
        """Return the entries that have to be sent, in the order in which they were stored."""
        return self._entries_where(_UNACCEPTED if with_refused else f"{_UNACCEPTED} AND stage != 'refused'")

    def find(
        self, prefix: str, among: Sequence[OutboxEntry] | None = None
    ) -> tuple[OutboxEntry, Record | None]:
        """Return the entry and record whose hash starts with the hex digits ``prefix``.

        If the digits name an entry by id, the record is None. Raises `Usage` unless the match is unique.
        ``among`` limits the search to some entries.
        """
        _check_prefix(prefix)
        matches: list[tuple[OutboxEntry, Record | None]] = []
        for stored in self.about([prefix]) if among is None else among:
            if stored.entry_id.hex().startswith(prefix):
                matches.append((stored, None))
            matches += [(stored, record) for record in stored.records if record.hash.hex().startswith(prefix)]
        if len(matches) != 1:
            raise _prefix_error(prefix, len(matches))
        return matches[0]

    def _search_tags(self, names: Iterable[str]) -> str:
        """Return the tags of record hashes in hex, as the parameter of `AMONG`."""
        return json.dumps([tag_number(self.tags.name(name)) for name in names])

    def _store(self, database: Database, stored: OutboxEntry) -> None:
        """Insert or replace the row of an entry, with its tags.

        Once an entry is accepted, only the class register keeps second numbers. Deleting a number there then
        leaves no copy.
        """
        if stored.state == "accepted":
            stored = replace(
                stored, changes=tuple(change.without_second_number() for change in stored.changes)
            )
        name = stored.entry_id.hex()
        sealed = self._sealed.seal("entries", format_stored(stored))
        row = {
            "stage": stored.word,
            "number": stored.number,
            "records": len(stored.records),
            "erased": len(stored.gone),
            "sealed": sealed,
        }
        query = "SELECT key, records FROM entries WHERE box = ? AND id = ?"
        before = database.execute(query, [self._box, name]).fetchone()
        if before is None:
            key = database.execute(_INSERT, {"box": self._box, "id": name, **row}).lastrowid
            records_before = None
        else:
            key, records_before = before
            database.execute(_UPDATE, {"key": key, **row})
        assert key is not None
        if records_before != len(stored.records):  # a new entry, or an erasure
            self._store_index_rows(database, key, stored)
            if records_before is not None:
                delete_unnamed_scans(database)
        if self._box == "shared":
            write_note(database, LAST_SHARED, hashlib.sha256(sealed).hexdigest())
        facts = [(key, fact) for fact in stored.taken_back]
        database.conn.executemany("INSERT OR IGNORE INTO withdrawn_facts (entry, tag) VALUES (?, ?)", facts)
        # An import reads its entries back at once.
        self._cache[name] = hashlib.sha256(sealed).digest(), stored

    def _store_index_rows(self, database: Database, key: int, stored: OutboxEntry) -> None:
        """Replace the entry's rows in the index. An erased record can still be found by its hash."""
        names = (name for record in stored.records for name in (record.hash, record.supersedes) if name)
        tags = sorted({tag_number(self.tags.name(name.hex())) for name in (*names, *stored.gone)})
        database.execute("DELETE FROM search_tags WHERE entry = ?", [key])
        database.conn.executemany("INSERT INTO search_tags VALUES (?, ?)", [(tag, key) for tag in tags])
        author = stored.submission.entry.header.author
        records = stored.records
        summary = summarize(author, stored.created_ms, records, stored.labels, self.tags)
        labelled = list(zip(records, chain(stored.labels, repeat("")), strict=False))
        self.index.write(database, key, stored.entry_id, summary, labelled)

    def _entries_where(self, condition: str, *values: str) -> list[OutboxEntry]:
        """Return the entries that meet an SQL condition, in the order in which they were stored."""
        query = f"SELECT id, stage, number, key, sealed FROM entries WHERE box = ? AND ({condition})"
        with self._sealed.reading() as database:
            found = {
                (number, key): self._read(name, stage, sealed)
                for name, stage, number, key, sealed in database.execute(query, [self._box, *values])
            }
        return [found[place] for place in sorted(found)]  # ORDER BY would copy all rows into memory

    def _read(self, name: str, stage: str, sealed: object) -> OutboxEntry:
        """Return the entry in a row.

        Raises `DamagedWorkspace` if the row is damaged, or belongs to another entry.
        """
        if not isinstance(sealed, bytes):  # SQLite stores the type with each value
            raise self._sealed.damage_error(name)
        digest = hashlib.sha256(sealed).digest()
        cached = self._cache.get(name)
        stored = cached[1] if cached and cached[0] == digest else self._decrypt(name, sealed)
        is_reopened = stored.is_certified and stage == "accepted"  # by `follow`
        if name != stored.entry_id.hex() or not (stage == stored.word or is_reopened):
            raise self._sealed.damage_error(name)
        self._cache[name] = digest, stored
        return replace(stored, cosigned=()) if is_reopened else stored

    def _decrypt(self, name: str, sealed: bytes) -> OutboxEntry:
        try:
            return parse_stored(self._sealed.unseal("entries", PackedEntry, sealed))
        except Malformed, DamagedWorkspace:
            raise self._sealed.damage_error(name) from None

    def _ids_where(self, condition: str) -> list[bytes]:
        with self._sealed.reading() as database:
            return _ids_where(database, self._sealed.path, f"box = ? AND {condition}", self._box)

    def _has_entry(self, database: Database, entry_id: bytes) -> bool:
        query = "SELECT 1 FROM entries WHERE box = ? AND id = ?"
        return database.execute(query, [self._box, entry_id.hex()]).fetchone() is not None


def without_hidden(store: SealedStore, entries: Iterable[OutboxEntry]) -> list[OutboxEntry]:
    """Return copies of entries without their hidden records.

    Never store the copies: that would destroy the records.
    """
    hidden = HIDDEN.read(store).hashes()
    return [
        stored.without(hidden)
        if hidden and stored.state == "accepted" and any(record.hash in hidden for record in stored.records)
        else stored
        for stored in entries
    ]


def _oldest_first(entries: Iterable[OutboxEntry]) -> list[OutboxEntry]:
    return sorted(entries, key=lambda stored: (stored.created_ms, stored.number))


def _id_list(entry_ids: Iterable[bytes]) -> str:
    """Return entry ids as the parameter of `AMONG`."""
    return json.dumps([entry_id.hex() for entry_id in entry_ids])


def _ids_where(database: Database, path: Path, condition: str, *values: str) -> list[bytes]:
    """Return the ids of the entries that meet an SQL condition, in ascending order."""
    rows = database.execute(f"SELECT id FROM entries WHERE {condition} ORDER BY id", values)
    try:
        return [bytes.fromhex(name) for (name,) in rows]
    except TypeError, ValueError:
        raise DamagedWorkspace(path, "entries") from None


def newest_accepted(path: Path) -> bytes | None:
    """Return the id of the newest own entry that the node has accepted, or None. Needs no key."""
    last = f"key = (SELECT key FROM entries WHERE box = 'own' AND {_ACCEPTED} ORDER BY key DESC LIMIT 1)"
    with reading(path) as database:
        return next(iter(_ids_where(database, path, last)), None)


def count_unsent(path: Path) -> int | None:
    """Return how many entries in a database the node has not accepted; None if it is damaged.

    Needs no key.
    """
    with suppress(DamagedWorkspace), reading(path) as database:
        return len(_ids_where(database, path, _UNACCEPTED))
    return None


def count_stages(path: Path) -> Counter[str]:
    """Count the own entries in a database by state: waiting, accepted, certified, refused. Needs no key."""
    query = "SELECT stage, count(*) FROM entries WHERE box = 'own' GROUP BY stage"
    with reading(path) as database:
        stages = Counter(dict(database.execute(query).fetchall()))
    if not stages.keys() <= {*get_args(State), "certified"}:
        raise DamagedWorkspace(path, "entries")
    return stages


def entry_named(path: Path, prefix: str) -> bytes:
    """Return the id of the only own entry in the database whose id starts with ``prefix``. Needs no key."""
    _check_prefix(prefix)
    with reading(path) as database:
        ids = _ids_where(database, path, "box = 'own' AND id LIKE ?", f"{prefix}%")
    if len(ids) != 1:
        raise _prefix_error(prefix, len(ids))
    return ids[0]


def _check_prefix(prefix: str) -> None:
    if len(prefix) < PREFIX_MIN or set(prefix) - set("0123456789abcdef"):
        raise Usage(
            "{prefix} must be the first {count} or more hex digits of a record or entry",
            prefix=repr(prefix),
            count=PREFIX_MIN,
        )


def _prefix_error(prefix: str, count: int) -> Usage:
    if count:
        error = Usage(
            "more than one record or entry in the outbox starts with {prefix}: type more digits", prefix
        )
    else:
        error = Usage("no record or entry in the outbox starts with {prefix}", prefix)
    return error.with_advice("outbox.prefix")


def accepted(
    stored: OutboxEntry, receipt: bytes, *, cosigned: tuple[str, ...] = (), contradicts: bool = False
) -> OutboxEntry:
    """Return the entry as accepted, with ``receipt``; as certified if agencies have ``cosigned``.

    An earlier receipt is kept too if the receipts name different places, or if the new receipt
    ``contradicts`` the earlier.
    """
    earlier = stored.earlier
    old = stored.receipt
    if old and old not in earlier and (contradicts or not is_same_place(old, receipt)):
        earlier = (*earlier, old)[:EARLIER_MAX]
    return replace(stored, state="accepted", receipt=receipt, reason="", cosigned=cosigned, earlier=earlier)


def is_same_place(one: bytes, other: bytes) -> bool:
    """Return whether two receipts have the same leaf at the same index.

    If so, they also have the same history before that leaf.
    """
    first = parse_proof(one)
    second = parse_proof(other)
    return (first.index, first.extra) == (second.index, second.extra)


def refused(stored: OutboxEntry, reason: str) -> OutboxEntry:
    """Return the entry as refused, with the node's reason. An existing receipt is kept."""
    return replace(stored, state="refused", reason=reason, cosigned=())


class PackedEntry(ListForm, frozen=True, kw_only=True):
    """An `OutboxEntry` in the database or in a colleague's file, with the submission as its bytes."""

    header: bytes
    signature: bytes
    bodies: tuple[bytes, ...]
    padding_seed: bytes | None
    """None for an entry without private records."""
    records: Annotated[list[tuple[bytes, bytes]], bounded(0, RECORDS_MAX)]
    """Owner part and shown part of each record."""
    scopes: tuple[bytes, ...]
    created_ms: Natural
    labels: Annotated[tuple[str, ...], bounded(0, RECORDS_MAX)]
    changes: tuple[Change, ...]
    state: State
    receipt: bytes | None
    reason: str
    number: Natural
    gone: Annotated[tuple[Hash, ...], bounded(0, RECORDS_MAX)]
    cosigned: tuple[str, ...]
    earlier: Annotated[tuple[bytes, ...], bounded(0, EARLIER_MAX)]
    taken_back: frozenset[bytes]


def format_stored(stored: OutboxEntry) -> PackedEntry:
    """Return an entry in the form that `codec.dump` can encode."""
    entry = stored.submission.entry
    private = stored.submission.private
    return PackedEntry(
        header=entry.header.raw,
        signature=entry.signature,
        bodies=tuple(entry.bodies),
        padding_seed=private.padding_seed if private else None,
        records=[(record.owner_part, record.shown_part) for record in stored.records],
        scopes=stored.submission.scopes,
        created_ms=stored.created_ms,
        labels=stored.labels,
        changes=stored.changes,
        state=stored.state,
        receipt=stored.receipt,
        reason=pack(stored.reason),
        number=stored.number,
        gone=stored.gone,
        cosigned=stored.cosigned,
        earlier=stored.earlier,
        taken_back=stored.taken_back,
    )


def parse_stored(stored: PackedEntry) -> OutboxEntry:
    """Return the entry of `format_stored`; raise `Malformed` for an invalid header or record.

    Signature and receipt are not checked here.
    """
    check_signature_length(stored.signature)
    entry = Entry(header=parse_header(stored.header), signature=stored.signature, bodies=stored.bodies)
    private = None
    if stored.padding_seed is not None:
        records = tuple(parse_record(*parts) for parts in stored.records)
        private = PrivateBodies(padding_seed=stored.padding_seed, records=records)
    return OutboxEntry(
        submission=Submission(entry=entry, private=private, scopes=stored.scopes),
        created_ms=stored.created_ms,
        labels=stored.labels,
        changes=stored.changes,
        state=stored.state,
        receipt=stored.receipt,
        reason=unpack(stored.reason),
        number=stored.number,
        gone=stored.gone,
        cosigned=stored.cosigned,
        earlier=stored.earlier,
        taken_back=stored.taken_back,
    )
