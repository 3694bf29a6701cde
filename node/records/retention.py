"""Destroys records after their last day, as the record schema requires.

The last day follows from the kind of a record, and from the day on which the log took the record. The
databases do not store the kind, so the node has to decrypt a record to find its kind. To decrypt few records,
the node stores a place in the log for each length of time: all records before this place were checked.

If the clock jumps ahead, the node must not destroy everything. Therefore the schedule advances by a day at
most in each hour.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from hashlib import sha256

from ledger.days import day_number, day_of
from ledger.records.record_types import Kind, RecordSchema, applied_kind, kept_until
from node.records.read import RecordAccess

AT_ONCE_MAX = 10_000
"""Most entries and records that are checked in an hour for each length of time. They take some seconds."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Retention:
    """Destroys the expired records of a node."""

    access: RecordAccess

    def destroy_due(self, day: int) -> int:
        """Destroy the records whose last day is before ``day`` (days since 1970); return their number."""
        doomed = list[bytes]()
        progress = list[tuple[str, int, int]]()
        for months, kinds in sorted(_kinds_by_months(self.access.sequencer.record_schema).items()):
            # the disk must not show which kinds are kept, so the name is a hash
            name = sha256(f"{months} {' '.join(kinds)}".encode()).hexdigest()
            place, done = self.access.bodies.retention(name) or (0, day)
            until = min(day, done + 1)
            place, expired, is_done = self._find_expired(months, place, until)
            doomed += expired
            progress.append((name, place, until if is_done else done))
        if doomed:
            self.access.bodies.erase(doomed)
        self.access.bodies.note_retention(progress)
        return len(doomed)

    def _find_expired(self, months: int, place: int, day: int) -> tuple[int, list[bytes], bool]:
        """Find the records that are kept for ``months`` months and have expired before ``day``.

        The search begins at ``place``. Returns the place for the next search, the hashes of the records, and
        whether the search has reached the end.
        """
        doomed, looked_at = list[bytes](), 0
        for position, entry_id in self.access.bodies.entries_from(place):
            leaf = self.access.sequencer.leaf_of(entry_id)
            if leaf is not None:  # without a leaf the entry is on a branch that the log does not have
                if day_number(kept_until(months, day_of(leaf.day))) >= day:
                    return position, doomed, True
                records = self.access.bodies.records_of(entry_id)
                doomed += [
                    record_hash for _, record_hash in records if self._retention_months(record_hash) == months
                ]
                looked_at += len(records)
            looked_at, place = looked_at + 1, position + 1
            if looked_at >= AT_ONCE_MAX:
                return place, doomed, False
        return place, doomed, True

    def _retention_months(self, record_hash: bytes) -> int:
        """Return for how many months a record is kept; 0 for a destroyed record or an unknown kind."""
        record = self.access.held(record_hash)
        kind = None if record is None else self.access.sequencer.record_schema.kinds.get(record.kind)
        return 0 if record is None or kind is None else applied_kind(kind, record.fields).retention_months


def _kinds_by_months(record_schema: RecordSchema) -> dict[int, list[str]]:
    """Group the kinds of records by the number of months for which they are kept.

    If a kind joins a group, the name of the group changes, and all records are checked again.
    """
    names: dict[int, list[str]] = {}
    for kind in record_schema.kinds.values():
        for months in sorted({variant.retention_months for variant in _variants(kind)}):
            names.setdefault(months, []).append(kind.name)
    return names


def _variants(kind: Kind) -> Iterator[Kind]:
    """Yield a kind of record, and its variant with other rules if it has one."""
    yield kind
    if kind.variant is not None:
        yield kind.variant.kind
