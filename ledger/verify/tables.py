"""Makes an auditor's tables from a verified copy: logs, keys, entries, repairs, thefts and witnesses.

Only a log without a problem gives rows; it may still lack cosignatures. The leaves are read again and
compared with those that were judged, so the files must still be open. Entries are never held in memory.
"""

import datetime
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

from ledger.days import start_of_hour
from ledger.governance.authorization import Authority
from ledger.log.layout import Progress
from ledger.log.leaf import Leaf
from ledger.origin import Place
from ledger.schema.vocabulary import KeyRole, Scope
from ledger.tlog.tiles import TILE_WIDTH
from ledger.verify.delays import CopiedLog, Delays
from ledger.verify.key_rights import KeyRights, KeyRow, Right
from ledger.verify.ledger import Audit, cards_of, quiet
from ledger.verify.report import NO_RECORD, Theft
from ledger.verify.thefts import theft_behind
from ledger.verify.timeline import Novelty, Timeline

_NO_DOUBT = frozenset({"log.level", "log.unwitnessed", NO_RECORD})
"""Problems that cast no doubt on any leaf."""


class LogRow(NamedTuple):
    """An agency's log. ``entries`` counts all eras, without the histories that repairs have closed."""

    agency: str
    title: str
    entries: int
    new_entries: int
    uncertified: int
    waited_hours_max: int | None
    """The longest time for which any certified entry may have waited."""
    first_entry: datetime.datetime
    last_entry: datetime.datetime
    era: int
    root: bytes
    novelty: Novelty


class EntryRow(NamedTuple):
    """An entry of a log. ``received`` is the first time, also if a repair has moved the entry since."""

    agency: str
    place: str
    received: datetime.datetime
    hour_of_day: int
    key: bytes
    key_role: KeyRole
    leaf: Leaf
    records_max: int
    is_suspect: bool
    is_certified: bool
    certified_by: datetime.datetime | None
    waited_hours: int | None
    """How long the entry is known to have been uncertified; None if the copies do not show that."""
    waited_hours_max: int | None
    old_place: str | None
    entry_id: bytes
    novelty: Novelty
    authority: Authority
    """The log's keys, which say what the leaf means. This is no column."""


class TheftRow(NamedTuple):
    """A stolen key. ``since`` is the hour of the log's first entry, by any key, from ``suspect_from`` on."""

    agency: str
    key: bytes
    stolen: Literal["staff", "registrar"]
    since: datetime.datetime
    reported: datetime.datetime
    suspect_entries: int
    suspect_from: str
    reported_in: str
    novelty: Novelty


def tables_of(audit: Audit, earlier: Audit | None, progress: Progress = quiet) -> list[LogTables]:
    """Return the tables of each log that was verified. Without an ``earlier`` copy, all rows are new.

    ``audit`` must continue ``earlier``. Raise `MissingData` if a file has changed since it was verified.
    """
    logs = _valid_logs(audit)
    old_logs = _valid_logs(earlier) if earlier else {}
    old_verifiers = {agency.agency: agency for agency in earlier.agencies} if earlier else {}
    total = sum(size for log in logs.values() for _, size in log.verifier.counted())
    tables: list[LogTables] = []
    done = 0

    def step() -> None:
        nonlocal done
        done += 1
        if done % TILE_WIDTH == 0:
            progress("", done, total)

    for name, log in logs.items():
        timeline = Timeline(log.verifier, old_verifiers.get(name))
        thefts = [theft for theft in audit.report.thefts if theft.agency == name]
        tables.append(LogTables(log, timeline, Delays(timeline, log, old_logs.get(name)), thefts, step))
    return tables


def _valid_logs(audit: Audit) -> dict[str, CopiedLog]:
    report = audit.report
    doubted = {problem.agency for problem in report.problems if problem.code not in _NO_DOUBT}
    if report.coverage is None or "" in doubted:
        return {}
    cards = cards_of(audit.agencies)
    end = max([report.coverage.last_hour, *report.coverage.cosigned.values()])
    is_intact = not doubted and not report.false_cosignatures
    return {
        agency.agency: CopiedLog(verifier=agency, cards=cards, end=end, is_intact=is_intact)
        for agency in audit.agencies
        if agency.is_whole and agency.log is not None and agency.agency not in doubted
    }


class LogTables:
    """The rows about one agency's log. ``timeline`` has those of repairs, and ``delays`` of witnesses."""

    def __init__(
        self,
        log: CopiedLog,
        timeline: Timeline,
        delays: Delays,
        thefts: Sequence[Theft],
        step: Callable[[], None],
    ) -> None:
        """Read the log once for the totals, and call ``step`` after each entry."""
        state = log.verifier.fork_choice.state
        assert state is not None
        self.timeline = timeline
        self.delays = delays
        self.longest_wait: EntryRow | None = None
        self.longest_possible_wait: EntryRow | None = None
        self._log = log
        self.authority = state.authority
        self._thefts = thefts
        self._rights = KeyRights(state.authority, timeline)
        self._new_entries = 0
        self._uncertified = 0
        longest = possible = 0
        for place, right, row in self._walk():
            right.entries += 1
            right.new_entries += row.novelty == "new"
            right.suspect_entries += row.is_suspect
            right.hours.add(timeline.received(place))
            self._new_entries += row.novelty == "new"
            self._uncertified += not row.is_certified
            if row.waited_hours is not None and row.waited_hours > longest:
                longest = row.waited_hours
                self.longest_wait = row
            if row.waited_hours_max is not None and row.waited_hours_max >= possible:
                possible = row.waited_hours_max
                self.longest_possible_wait = row
            step()

    def entries(self) -> Iterator[EntryRow]:
        """Read the log again, and yield its entries."""
        return (row for _, _, row in self._walk())

    def totals(self) -> LogRow:
        """Return the row of the log itself."""
        timeline = self.timeline
        entries = sum(timeline.sizes.values())
        novelty: Novelty = "changed" if self._new_entries else "old"
        titles = (roster.titles.get(timeline.agency) for roster in reversed(self._log.verifier.tree.rosters))
        return LogRow(
            agency=timeline.agency,
            title=next(filter(None, titles)),
            entries=entries,
            new_entries=self._new_entries,
            uncertified=self._uncertified,
            waited_hours_max=self.longest_possible_wait and self.longest_possible_wait.waited_hours_max,
            first_entry=start_of_hour(timeline.hours[0][1]),
            last_entry=start_of_hour(timeline.hours[-1][1]),
            era=self.authority.origin.era,
            root=self._log.verifier.fork_choice.end.root,
            novelty="new" if self._new_entries == entries else novelty,
        )

    def keys(self, scopes: Mapping[bytes, Scope]) -> Iterator[KeyRow]:
        """Yield the rights to write, as they stand when the copy ends. ``scopes`` are the opened grants."""
        is_closed = self._log.verifier.fork_choice.is_at_final_head
        return self._rights.rows(self._log.end // 24, scopes, is_closed=is_closed)

    def thefts(self) -> Iterator[TheftRow]:
        """Yield the thefts in the order of their reports."""
        timeline = self.timeline
        for theft in self._thefts:
            yield TheftRow(
                agency=theft.agency,
                key=theft.key,
                stolen=theft.key_role,
                since=start_of_hour(timeline.received(timeline.at_or_after(theft.since))),
                reported=start_of_hour(timeline.received(theft.reported)),
                suspect_entries=theft.entries,
                suspect_from=timeline.name(theft.since),
                reported_in=timeline.name(theft.reported),
                novelty=timeline.novelty(theft.reported),
            )

    def _walk(self) -> Iterator[tuple[Place, Right, EntryRow]]:
        for place, leaf in self.timeline.leaves():
            right = self._rights.right_behind(place, leaf)
            yield place, right, self._entry_row(place, leaf, right.key_role)

    def _entry_row(self, place: Place, leaf: Leaf, key_role: KeyRole) -> EntryRow:
        timeline = self.timeline
        source = timeline.moved.get(place)
        hour = source.hour if source else leaf.received_hour
        certified_by, waited_until = self.delays.certification(place)
        return EntryRow(
            agency=timeline.agency,
            place=timeline.name(place),
            received=start_of_hour(hour),
            hour_of_day=hour % 24,
            key=leaf.header.author,
            key_role=key_role,
            leaf=leaf,
            authority=self.authority,
            records_max=leaf.header.records_count,
            is_suspect=bool(self._thefts and theft_behind(self.authority, place, leaf)),
            is_certified=place < self.delays.uncertified_from,
            certified_by=None if certified_by is None else start_of_hour(certified_by),
            waited_hours=None if waited_until is None else max(0, waited_until - leaf.received_hour),
            waited_hours_max=None if certified_by is None else max(0, certified_by - leaf.received_hour),
            old_place=timeline.name(source.place) if source else None,
            entry_id=leaf.header.entry_id,
            novelty=timeline.novelty(place),
        )
