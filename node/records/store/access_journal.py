"""Stores the access journal: who has seen which records, until the hourly entry writes this into the log.

A row is a complete `access` record with salts, encrypted with a separate data key, like a body. Nothing else
in the row tells which child the record is about. The row is safe on disk before the record leaves the node
(`AccessLog`). `set_logged` runs in the transaction that writes the hourly entry. So after a
crash each row is either still here or in the log, never both and never neither. After that, `clear` destroys
the row and the key. On PostgreSQL a row also has a blind tag of its pupil, by which readers find it. No other
table uses that tag.

After the agency has left the ledger no row enters the log, and the journal grows for years. So the access
records are *filed*: they get a blind tag of their pupil, leave the memory, and are read only for this pupil.

Repeated refusals are counted in a single row for each key, child, kind and hour. So nobody can fill a child's
history by asking again and again. If a refusal concerns no known child, the node only counts the refusals in
the hour.

Three more kinds of data are here, encrypted in the same way: requests of staff that a colleague must still
confirm, the hours in which each slip was used, and notes about pupils, such as the reasons for erasures.
They never enter the log.
"""

import datetime
import struct
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ledger import codec
from ledger.days import day_number
from ledger.records.paper import HASH_BYTES
from ledger.records.record import Record, parse_record
from ledger.records.requests import Envelope, parse_envelope
from node.records.store.checksums import Checksums
from node.records.store.datakeys import KeyAbsence, KeyStore
from node.records.store.outages import Outages
from node.records.store.sealed_table import SealedTable
from node.scheduler import Steps, finish
from node.store.database import Database, NeedsNode, Schema, step_slices

ACCESS = "access"
"""Kind of the records that tell a family who has looked."""
SCHEMA = Schema(
    part="journal",
    steps=(
        (
            "CREATE TABLE access_journal (number INTEGER PRIMARY KEY, repeated BLOB UNIQUE, "
            "times INTEGER NOT NULL, data_key INTEGER NOT NULL, sealed BLOB NOT NULL, "
            "is_settled INTEGER NOT NULL)",
            "CREATE TABLE unknown_refusals (hour INTEGER PRIMARY KEY, times INTEGER NOT NULL)",
            "CREATE TABLE hourly_entry (id INTEGER PRIMARY KEY CHECK (id = 1), made_ms INTEGER NOT NULL)",
            "CREATE TABLE erasure_asked (act BLOB PRIMARY KEY, due INTEGER NOT NULL) WITHOUT ROWID",
            "CREATE TABLE unconfirmed (request BLOB PRIMARY KEY, last_day INTEGER NOT NULL, "
            "data_key INTEGER NOT NULL, sealed BLOB NOT NULL, new_key BLOB) WITHOUT ROWID",
            "CREATE INDEX unconfirmed_by_new_key ON unconfirmed (new_key)",
            "CREATE TABLE visits (slip BLOB PRIMARY KEY, data_key INTEGER NOT NULL, sealed BLOB NOT NULL) "
            "WITHOUT ROWID",
            "CREATE TABLE erasure_reason (pupil BLOB NOT NULL, data_key INTEGER NOT NULL, "
            "sealed BLOB NOT NULL, PRIMARY KEY (pupil, data_key)) WITHOUT ROWID",
        ),
        (
            "ALTER TABLE access_journal ADD COLUMN pupil BLOB",
            "CREATE INDEX access_journal_by_pupil ON access_journal (pupil)",
        ),
        (
            "ALTER TABLE erasure_asked ADD COLUMN school BLOB",
            "CREATE INDEX erasure_asked_by_school ON erasure_asked (school)",
            "ALTER TABLE unconfirmed ADD COLUMN asker BLOB",
            "CREATE INDEX unconfirmed_by_asker ON unconfirmed (asker)",
            "CREATE INDEX access_journal_settled ON access_journal (number) WHERE is_settled = 1",
            "CREATE INDEX unconfirmed_by_last_day ON unconfirmed (last_day)",
        ),
        ("ALTER TABLE visits ADD COLUMN sealed_nonce BLOB",),
        (
            "ALTER TABLE access_journal ADD COLUMN about BLOB",
            "CREATE INDEX access_journal_about ON access_journal (about)",
        ),
        (
            "ALTER TABLE access_journal ADD COLUMN checksum INTEGER",
            "ALTER TABLE erasure_asked ADD COLUMN checksum INTEGER",
            "ALTER TABLE unconfirmed ADD COLUMN checksum INTEGER",
            "CREATE TABLE outage (began_ms INTEGER PRIMARY KEY, ended_ms INTEGER NOT NULL)",
        ),
        ("ALTER TABLE erasure_reason ADD COLUMN checksum INTEGER",),
    ),
)
NamesOf = Callable[[Record], Iterable[str | bytes]]
"""Returns the keys under which a record is indexed."""
PendingUnder = Callable[[NamesOf, str | bytes], Sequence[Record]]
"""`AccessJournal.pending_under`."""
_ERASING = "requests to erase"
VISITS_MAX = 10
_VISITS = struct.Struct(f">{VISITS_MAX}I4Q")
"""The hours of a slip's last visits, followed by zeros. Then era and size of the log at the last visit, and
at the last visit of an earlier day; release 0.1.0 did not store these."""


class Visits(NamedTuple):
    """When a slip was used."""

    hours: list[int]
    log_end: tuple[int, ...] = (0, 0)
    """Era and size of the log at the last visit."""
    earlier_log_end: tuple[int, ...] = (0, 0)
    """The same for the last visit of an earlier day."""


class JournalRow(NamedTuple):
    """An access record that is not in the log yet."""

    number: int
    record: Record | None
    """None if an older ``keys.db`` lacks the data key. The newer file may still be found."""


def _records_in(rows: Iterable[JournalRow]) -> list[Record]:
    return [row.record for row in rows if row.record is not None]


def pseudonyms_of(record: Record) -> tuple[bytes]:
    """Return a record's pseudonym as its index key, for `AccessJournal.pending_of`."""
    return (record.pseudonym,)


def hashes_of(record: Record) -> tuple[bytes]:
    """Return a record's hash as its index key."""
    return (record.hash,)


@dataclass(slots=True, kw_only=True)
class _WaitingRows:
    """The decrypted rows that wait for the log, by number, and indexes of their records."""

    undone: int
    """`Database.undone` when the first row was read."""
    is_complete: bool = False
    rows: dict[int, JournalRow] = field(default_factory=dict)
    indexes: dict[NamesOf, dict[str | bytes, dict[int, Record]]] = field(default_factory=dict)

    def add(self, row: JournalRow) -> None:
        self.rows[row.number] = row
        for names_of in self.indexes:
            self._add_to_index(names_of, row)

    def remove(self, number: int) -> None:
        row = self.rows.pop(number, None)
        if row is None or row.record is None:
            return
        for names_of, index in self.indexes.items():
            for name in set(names_of(row.record)):
                del index[name][number]
                if not index[name]:
                    del index[name]

    def under(self, names_of: NamesOf, name: str | bytes) -> dict[int, Record]:
        if names_of not in self.indexes:
            self.indexes[names_of] = {}
            for row in self.rows.values():
                self._add_to_index(names_of, row)
        return self.indexes[names_of].get(name, {})

    def _add_to_index(self, names_of: NamesOf, row: JournalRow) -> None:
        if row.record is not None:
            for name in names_of(row.record):
                self.indexes[names_of].setdefault(name, {})[row.number] = row.record


class AccessJournal:
    """Stores reads of pupils' records and families' requests until the hourly entry logs them.

    Days and hours count from 1970. A method writes inside the caller's transaction, unless it says "durably"
    or "destroy".
    """

    def __init__(self, database: Database, data_keys: KeyStore, *, is_shared: bool = False) -> None:
        """``is_shared`` says that readers may use the database."""
        self._is_shared = is_shared
        self._database = database
        self._keys = data_keys
        self._rows = SealedTable(database, data_keys, "access_journal")
        self._reasons = SealedTable(database, data_keys, "erasure_reason")
        self._unconfirmed = SealedTable(database, data_keys, "unconfirmed")
        self._visits = SealedTable(database, data_keys, "visits", is_rewritable=True)
        self._row_sums = Checksums(database, "access_journal")
        self._erasure_sums = Checksums(database, "erasure_asked")
        self._unconfirmed_sums = Checksums(database, "unconfirmed")
        self.outages = Outages(database)
        self._cache = _WaitingRows(undone=database.undone)
        if is_shared:  # here, because the node also runs if `tag_for_readers` fails
            with database.transaction():
                self._row_sums.update("about = ?", b"", about=None)

    def add(self, record: Record, repeated: bytes | None = None) -> None:
        """Store an access record. If a row already has the keyed hash ``repeated``, only raise its count."""
        count = "UPDATE access_journal SET times = times + 1 WHERE repeated = ?"
        if repeated is not None and self._database.write(count, (repeated,)):
            return
        number = self._database.value("SELECT coalesce(max(number), 0) + 1 FROM access_journal")
        parts = record.owner_part, record.shown_part
        about = self._tag(record.pseudonym, "waits") if self._is_shared else None
        sealed = self._rows.seal(parts)
        self._row_sums.insert(number=number, repeated=repeated, times=1, is_settled=0, about=about, **sealed)
        if self._cache.is_complete:  # otherwise `read_ahead` comes to the row
            self._cache.add(JournalRow(number, record))

    def tag_for_readers(self) -> None:
        """Add the pupil's tag durably to the rows from SQLite or an older version, which every visit reads.

        A row whose key is lost gets an empty tag until the next start, which may find the key again.
        """
        if not self._is_shared:
            return
        untagged = self._find("pupil IS NULL AND about IS NULL")
        if tags := [(self._tag(record.pseudonym, "waits") if record else b"", at) for at, record in untagged]:
            with self._database.transaction():
                for tag, number in tags:
                    self._row_sums.update("number = ?", number, about=tag)

    def count_unknown(self, hour: int) -> None:
        """Count a refused request that concerns no known child."""
        times = self._database.value("SELECT times FROM unknown_refusals WHERE hour = ?", (hour,)) or 0
        self._database.upsert("unknown_refusals", hour=hour, times=times + 1)

    def read_ahead(self) -> Steps[None]:
        """Decrypt the waiting rows that are not in memory: all after a start, and after a rollback."""
        while True:
            if self._cache.undone != self._database.undone:
                indexes = self._cache.indexes
                self._cache = _WaitingRows(undone=self._database.undone, indexes={key: {} for key in indexes})
            if self._cache.is_complete:
                return
            if not self._cache.rows:
                self._check_logged()
            rows = self._find_after("pupil IS NULL", next(reversed(self._cache.rows), 0))
            for row in rows:
                self._cache.add(row)
            self._cache.is_complete = not rows
            if rows:
                yield

    def _check_logged(self) -> None:
        """Raise `Damaged` if a flipped bit makes a row look logged, or leads to another row's data key."""
        self._row_sums.checked_keys("is_settled = 1")

    @property
    def _waiting(self) -> _WaitingRows:
        finish(self.read_ahead())
        return self._cache

    def waiting(self) -> list[JournalRow]:
        """Return the rows that wait for the next hourly entry, oldest first.

        The list stays true between steps: requests only add rows, and upkeep does one thing at a time.
        """
        return list(self._waiting.rows.values())

    def filed_after(self, number: int) -> list[JournalRow]:
        """Return the next rows after ``number`` that `file_by_pupil` indexed because the agency has left."""
        return self._find_after("pupil IS NOT NULL", number)

    def _filed(self, pseudonym: bytes) -> list[JournalRow]:
        """Return the rows that `file_by_pupil` indexed under a pupil's keyed hash. Pupils may share one."""
        return self._find("pupil = ? ORDER BY number", self._tag(pseudonym, "filed"))

    def _find_after(self, where: str, after: int) -> list[JournalRow]:
        where = f"{where} AND number > ?"
        query = f"SELECT number FROM access_journal WHERE is_settled <> 1 AND {where} ORDER BY number"
        numbers = self._database.step_rows(query, (after,))
        return self._find(f"{where} AND number <= ? ORDER BY number", after, *numbers[-1]) if numbers else []

    def _find(self, where: str, *values: object) -> list[JournalRow]:
        where = f"is_settled <> 1 AND {where}"  # also a damaged value
        numbers = self._row_sums.checked_keys(where, *values)
        found = self._rows.find(where, *values, columns="number") if numbers else []
        opened = {number: parts for parts, number in found}
        return [
            JournalRow(number, parse_record(*opened[number]) if number in opened else None)
            for number in numbers
        ]

    def file_by_pupil(self, kind: str) -> Steps[None]:
        """Index the waiting records of a kind by pupil on disk, and drop them from memory.

        From then on only `pending_of` finds them.
        """
        for rows in step_slices(self.waiting()):
            tags = [
                (self._tag(record.pseudonym, "filed"), number)
                for number, record in rows
                if record is not None and record.kind == kind
            ]
            with self._database.transaction():
                for tag, number in tags:
                    self._row_sums.update("number = ?", number, pupil=tag)
            for _, number in tags:
                self._cache.remove(number)
            yield

    def destroy(self, records: Collection[Record]) -> None:
        """Destroy the rows that have any of these records."""
        hashes = {record.hash for record in records}
        pupils = {record.pseudonym for record in records}
        filed = (row for pupil in pupils for row in self._filed(pupil))
        numbers = [number for number, record in filed if record is not None and record.hash in hashes]
        waiting = [number for name in hashes for number in self._waiting.under(hashes_of, name)]
        self.destroy_rows(numbers + waiting)

    def destroy_rows(self, numbers: Sequence[int]) -> None:
        """Destroy the rows with these numbers, although they have not been written to the log."""
        if numbers:
            with self._database.transaction():
                self.set_logged(numbers)
            finish(self.clear())

    def lost_keys(self) -> list[int]:
        """Return the numbers of the data keys that waiting rows need, and that ``keys.db`` no longer has."""
        numbers = self._rows.data_keys("is_settled = 0 ORDER BY number")
        return [number for number in numbers if isinstance(self._keys.key(number), KeyAbsence)]

    def pending(self) -> list[Record]:
        """Return the records that wait for the log, except those that `file_by_pupil` moved to disk."""
        return _records_in(self.waiting())

    def pending_under(self, names_of: NamesOf, name: str | bytes) -> Sequence[Record]:
        """Return the `pending` records for which ``names_of`` returns the key ``name``, oldest first.

        The journal keeps an index for each function, so pass the same function each time.
        """
        return tuple(self._waiting.under(names_of, name).values())

    def pending_with_hash(self, name: bytes) -> Record | None:
        return next(iter(self.pending_under(hashes_of, name)), None)

    def pending_of(self, pseudonym: bytes) -> Sequence[Record]:
        """Return a pupil's records that are not in the log: those indexed on disk, then those in memory.

        Each group is ordered oldest first.
        """
        filed = (record for record in _records_in(self._filed(pseudonym)) if record.pseudonym == pseudonym)
        return (*filed, *self.pending_under(pseudonyms_of, pseudonym))

    def set_logged(self, numbers: Sequence[int]) -> None:
        """Mark rows so that `clear` destroys them. For logged rows, call this in the same transaction."""
        self._row_sums.update_each(numbers, is_settled=1, repeated=None)
        for number in numbers:
            self._cache.remove(number)

    def clear(self) -> Steps[None]:
        """Destroy the rows that are in the log now. After an error, call again."""
        self._check_logged()
        yield from self._rows.destroy_in_steps("is_settled = 1", primary_key="number")

    def entry_made_ms(self) -> int | None:
        """Return the time of the last hourly entry; None before the first start."""
        made_ms: int | None = self._database.value("SELECT made_ms FROM hourly_entry")
        return made_ms

    def set_entry_made(self, made_ms: int) -> None:
        self._database.upsert("hourly_entry", id=1, made_ms=made_ms)

    def add_family_record(self, record: Record) -> None:
        """Queue a family's record for the next hourly entry, and note the deadline of an erasure."""
        self.add(record)
        if record.fields.get("type") == "erase":
            due = day_number(datetime.date.fromisoformat(record.fields["deadline"]))
            school = self._keys.school_tag(record.pseudonym, _ERASING)
            self._erasure_sums.insert(act=record.hash, due=due, school=school)

    def has_erasures(self) -> bool:
        """Return whether a request to erase was not carried out yet."""
        return self._database.row("SELECT 1 FROM erasure_asked LIMIT 1") is not None

    def erasures_asked(self) -> list[bytes]:
        """Return the hashes of all requests to erase that were not carried out yet."""
        return self._database.column("SELECT act FROM erasure_asked")

    def erasures_at(self, prefix: bytes) -> list[bytes]:
        """Return the hashes of the requests to erase that were not carried out yet at a school."""
        query = "SELECT act FROM erasure_asked WHERE school = ? ORDER BY act"
        return self._database.column(query, (self._keys.school_tag(prefix, _ERASING),))

    def tag_erasures(self, find: Callable[[bytes], Record | None]) -> None:
        """Add the school durably to the requests to erase that release 0.1.0 has stored without it."""
        untagged = self._database.column("SELECT act FROM erasure_asked WHERE school IS NULL")
        acts = filter(None, map(find, untagged))
        if rows := [(self._keys.school_tag(act.pseudonym, _ERASING), act.hash) for act in acts]:
            with self._database.transaction():
                for school, act in rows:
                    self._erasure_sums.update("act = ?", act, school=school)

    def erasures_due(self, day: int) -> Iterator[bytes]:
        """Yield the requests to erase whose deadline is ``day`` or earlier."""
        query = "SELECT act FROM erasure_asked WHERE due <= ? AND act > ? ORDER BY act"
        return (act for rows in self._database.rows_after(query, day, after=b"") for (act,) in rows)

    def erasure_due(self, act: bytes) -> int:
        """Return the day from which `erasures_due` yields a request to erase; 0 if it is not stored."""
        return int(self._database.value("SELECT due FROM erasure_asked WHERE act = ?", (act,)) or 0)

    def postpone_erasures(self, day: int) -> None:
        """Postpone to ``day`` all erasures that are due earlier, and commit the change."""
        if any(self.erasures_due(day - 1)):
            with self._database.transaction():
                self._erasure_sums.update("due < ?", day, due=day)

    def forget_erasure(self, act: bytes) -> None:
        """Delete a request to erase durably, because it was carried out or taken back."""
        with self._database.transaction():
            self._database.write("DELETE FROM erasure_asked WHERE act = ?", (act,))

    def add_erasure_reason(self, pseudonym: bytes, reason: bytes) -> None:
        """Store durably why records of a pupil are destroyed. A reason that is already stored is skipped."""
        if reason not in self.erasure_reasons(pseudonym):
            with self._database.transaction():
                self.add_note(pseudonym, "erasures", reason)

    def erasure_reasons(self, pseudonym: bytes) -> list[bytes]:
        return self.notes(pseudonym, "erasures")

    def add_note(self, pseudonym: bytes, topic: str, note: bytes) -> None:
        """Store a note about a pupil. The notes of all topics share the table of the reasons for erasures."""
        sealed = self._reasons.seal((pseudonym, note))
        Checksums(self._database, "erasure_reason").insert(pupil=self._tag(pseudonym, topic), **sealed)

    def notes(self, pseudonym: bytes, topic: str) -> list[bytes]:
        rows = self._reasons.find("pupil = ? ORDER BY data_key", self._tag(pseudonym, topic))
        return [note for (pupil, note), _ in rows if pupil == pseudonym]

    def add_unconfirmed(self, request: Envelope, last_day: int) -> None:
        """Store a request that a colleague must confirm by ``last_day``."""
        key = request.arguments.get("key")
        tag = self._tag(key, "unconfirmed") if isinstance(key, bytes) else None
        sealed = self._unconfirmed.seal((request.raw, request.signature))
        asker = self._tag(request.key, "asker")
        self._unconfirmed_sums.insert(
            request=request.id, last_day=last_day, new_key=tag, asker=asker, **sealed
        )

    def unconfirmed(self, prefix: bytes, day: int) -> list[tuple[Envelope, int]]:
        """Return each request with this id prefix that awaits confirmation on ``day``, and its deadline."""
        ids = prefix, prefix.ljust(HASH_BYTES, b"\xff")
        return self._find_unconfirmed("request >= ? AND request <= ? AND last_day >= ?", *ids, day)

    def count_unconfirmed(self, key: bytes, day: int) -> int:
        """Return how many of a staff member's requests are awaiting confirmation on ``day``."""
        return len(self._unconfirmed.data_keys("asker = ? AND last_day >= ?", self._tag(key, "asker"), day))

    def unconfirmed_of(self, key: bytes, day: int) -> list[tuple[Envelope, int]]:
        """Return the `unconfirmed` requests that a member of staff has entered."""
        return self._find_unconfirmed("asker = ? AND last_day >= ?", self._tag(key, "asker"), day)

    def unconfirmed_for(self, key: bytes, day: int) -> list[tuple[Envelope, int]]:
        """Return the `unconfirmed` requests that register a slip with this key. No other row is read."""
        return self._find_unconfirmed("new_key = ? AND last_day >= ?", self._tag(key, "unconfirmed"), day)

    def _find_unconfirmed(self, where: str, *values: object) -> list[tuple[Envelope, int]]:
        rows = self._unconfirmed.find(f"{where} ORDER BY request", *values, columns="last_day")
        return [(parse_envelope(*parts), last_day) for parts, last_day in rows]

    def expire_unconfirmed(self, request: bytes) -> None:
        self._unconfirmed_sums.update("request = ?", request, last_day=-1)

    def clear_unconfirmed(self, day: int) -> Steps[None]:
        """Destroy the requests that were confirmed or have waited too long."""
        self._unconfirmed_sums.checked_keys("last_day < ?", day)
        yield from self._unconfirmed.destroy_in_steps("last_day < ?", day, primary_key="request")

    def _stored_visits(self, tag: bytes) -> tuple[Visits, tuple[int, bytes] | None]:
        """Return a slip's visits and, if there are any, the number of their data key and their ciphertext."""
        rows = self._visits.find("slip = ?", tag, columns="data_key, sealed")
        for (_, packed), data_key, sealed in rows:
            numbers = _VISITS.unpack(packed.ljust(_VISITS.size, b"\0"))
            hours = [hour for hour in numbers[:VISITS_MAX] if hour]
            return Visits(hours, numbers[-4:-2], numbers[-2:]), (data_key, sealed)
        return Visits([]), None

    def visits(self, pseudonym: bytes, slip: str, hour: int) -> Visits:
        """Return a slip's visits as they are in ``hour``, without adding one."""
        stored, _ = self._stored_visits(self._tag(pseudonym, "slip", slip))
        is_used_today = any(visit // 24 == hour // 24 for visit in stored.hours)
        return stored if is_used_today else stored._replace(earlier_log_end=stored.log_end)

    def note_visit(self, pseudonym: bytes, slip: str, hour: int, log_end: tuple[int, int]) -> Visits:
        """Store durably when a family used its slip, and return the last `VISITS_MAX` visits.

        The last visit before today stays, however often the slip is used today.
        """
        tag = self._tag(pseudonym, "slip", slip)
        stored, row = self._stored_visits(tag)
        if hour in stored.hours and log_end == stored.log_end:
            return stored
        others = [visit for visit in stored.hours if visit != hour]
        before = [visit for visit in others if visit // 24 < hour // 24][-1:]
        hours = sorted({*before, *others[1 - VISITS_MAX + len(before) :], hour})
        is_first_today = before == stored.hours[-1:]
        visits = Visits(hours, log_end, stored.log_end if is_first_today else stored.earlier_log_end)
        packed = _VISITS.pack(*hours, *[0] * (VISITS_MAX - len(hours)), *log_end, *visits.earlier_log_end)
        if row is not None:
            if self._visits.rewrite((pseudonym, packed), *row, "slip = ?", tag):
                return visits
            return self.note_visit(pseudonym, slip, hour, log_end)  # a reader has noted another visit
        with self._database.transaction(is_visit=True):
            self._database.write("DELETE FROM visits WHERE slip = ?", (tag,))
            self._visits.add((pseudonym, packed), slip=tag)
        return visits

    def forget_visits(self, pseudonym: bytes, slips: Iterable[str]) -> None:
        """Destroy the hours in which these slips were used."""
        for slip in slips:
            self._visits.destroy("slip = ?", self._tag(pseudonym, "slip", slip), is_urgent=False)

    def _tag(self, subject: bytes, *words: str) -> bytes:
        return self._keys.identity_tag(subject, codec.encode(words))


class ReaderJournal(AccessJournal):
    """The journal for a reader, which keeps no row in memory, and can only search by pupil."""

    def pending_of(self, pseudonym: bytes) -> Sequence[Record]:
        """Return what `AccessJournal.pending_of` does. Rows from SQLite or an older version have no tag."""
        where = "(about = ? OR about IS NULL) ORDER BY pupil IS NULL, number"
        rows = self._find(where, self._tag(pseudonym, "waits"))
        return [record for record in _records_in(rows) if record.pseudonym == pseudonym]

    def read_ahead(self) -> Steps[None]:
        """Raise `NeedsNode`, so that any other search is left to the node."""
        raise NeedsNode
