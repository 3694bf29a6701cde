"""Destroys records after their last day, as the record schema requires.

The last day follows from the kind of a record, and from the day on which the log took the record
(`ledger.records.retention`, which also delays a shorter retention). The
databases do not store the kind, so the node has to decrypt a record to find its kind. To decrypt few records,
the node stores a place in the log for each length of time: all records before this place were checked.

If the clock jumps ahead, the node must not destroy everything. Therefore the schedule advances by a day at
most in each hour.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from hashlib import sha256

from ledger import codec
from ledger.days import day_number, day_of
from ledger.records.record import Record
from ledger.records.retention import SeenSchema, last_day, schemas_in_force
from ledger.schema.record_types import RecordSchema, kept_until
from node.records.read import RecordAccess

AT_ONCE_MAX = 10_000
"""Most entries and records that are checked in an hour for each length of time. They take some seconds."""
FILED_AT_ONCE_MAX = 1_000
"""Most filed access records that are checked in an hour. They expire in the order of their filing."""
_SCHEDULE = "schedule"
"""Name under which the node stores the day that the schedule has reached."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Retention:
    """Destroys the expired records of a node."""

    access: RecordAccess

    def note_rosters(self, day: int) -> None:
        """Record ``day``, confirmed by another clock, as the day by which the roster versions were seen.

        An estimate will not do: after a long stop the estimate is weeks behind, and the delay would be over
        at once.
        """
        self.access.bodies.note_rosters_seen(self.access.sequencer.state.authority.rosters, day)

    def versions(self, day: int) -> list[SeenSchema]:
        """Return the record schemas of all roster versions. A version without a day counts from ``day``."""
        rosters, seen = self.access.sequencer.state.authority.rosters, self.access.bodies.rosters_seen()
        return [
            SeenSchema(record_schema=roster.record_schema, first_seen_day=seen.get(roster.hash, day))
            for roster in sorted(rosters.values(), key=lambda roster: roster.version)
        ]

    def destroy_due(self, day: int) -> int:
        """Destroy the records whose last day is before ``day`` (days since 1970); return their number."""
        _, done = self.access.bodies.retention(_SCHEDULE) or (0, day)
        until = min(day, done + 1)
        versions = self.versions(day)
        doomed = dict[bytes, Record]()
        progress = [(_SCHEDULE, 0, until)]
        for months, name in sorted(_search_names(schemas_in_force(versions, until)).items()):
            place, _ = self.access.bodies.retention(name) or (0, until)
            place, expired = self._find_expired(versions, months, place, until)
            doomed |= {record.hash: record for record in expired}
            progress.append((name, place, until))
        if doomed:
            self.destroy(doomed.values())
        unlogged = self._expired_in_journal(versions, until) if self.access.has_left() else []
        self.access.journal.destroy(unlogged)
        self.access.bodies.note_retention(progress)
        return len(doomed) + len(unlogged)

    def _expired_in_journal(self, versions: Sequence[SeenSchema], day: int) -> list[Record]:
        """Return the records that have expired before ``day``, and that a closed log never took.

        They count from the next day, because the hourly entry might have come after midnight.
        """
        journal = self.access.journal
        return [
            record
            for record in (*journal.pending(), *journal.oldest_filed(FILED_AT_ONCE_MAX))
            if (last := last_day(versions, record, self.access.unlogged_day(record) + 1)) and last < day
        ]

    def destroy(self, records: Collection[Record]) -> None:
        """Destroy records, and store again those summaries of their pupils that do not depend on them.

        In an old school some marks of every pupil expire in each term. Without the summaries, the next import
        would decrypt all portfolios. A crash in between loses only that time.
        """
        summaries = self.access.admission().summaries_without(records, self.access.contents.record_schema)
        self.access.erase(record.hash for record in records)
        self.access.bodies.put_summaries(summaries)

    def _find_expired(
        self, versions: Sequence[SeenSchema], months: int, place: int, day: int
    ) -> tuple[int, list[Record]]:
        """Find the records that have expired before ``day``, in the entries older than ``months`` months.

        The search begins at ``place``. Returns the place for the next search, and the records.
        """
        doomed, looked_at = list[Record](), 0
        for position, entry_id in self.access.bodies.entries_from(place):
            leaf = self.access.sequencer.leaf_of(entry_id)
            if leaf is not None:  # without a leaf the entry is on a branch that the log does not have
                if day_number(kept_until(months, day_of(leaf.day))) >= day:
                    return position, doomed
                records = self.access.bodies.records_of(entry_id)
                for record in filter(None, (self.access.held(record_hash) for _, record_hash in records)):
                    last = last_day(versions, record, leaf.day)
                    if last is not None and last < day:
                        doomed.append(record)
                looked_at += len(records)
            looked_at, place = looked_at + 1, position + 1
            if looked_at >= AT_ONCE_MAX:
                break
        return place, doomed


def _search_names(record_schemas: Iterable[RecordSchema]) -> dict[int, str]:
    """Return a name for the search of each number of months for which a schema keeps some records.

    The name changes with the retention of any kind that the search is for, so all records are checked again.
    The name is a hash, because the disk must not show which kinds are kept.
    """
    terms = dict[str, set[bytes]]()
    kinds_by_months = dict[int, set[str]]()
    for kind in (kind for record_schema in record_schemas for kind in record_schema.kinds.values()):
        lengths, selector = [kind.retention_months], list[str]()
        if kind.variant is not None:
            lengths.append(kind.variant.kind.retention_months)
            selector = [kind.variant.field, *kind.variant.values]
        terms.setdefault(kind.name, set()).add(codec.encode([kind.name, lengths, selector]))
        for months in lengths:
            kinds_by_months.setdefault(months, set()).add(kind.name)
    return {
        months: sha256(codec.encode([months, [sorted(terms[name]) for name in sorted(names)]])).hexdigest()
        for months, names in kinds_by_months.items()
    }
