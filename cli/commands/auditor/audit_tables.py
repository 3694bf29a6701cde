"""Puts the rows of a verified ledger into words. The workbook and the printed report both show these tables.

Cells keep their types. The verdict comes first, and then the exceptions: what an auditor should ask about.
"""

import datetime
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

from cli.commands.auditor import audit_columns
from cli.commands.auditor.audit_columns import COLUMNS, Column
from cli.commands.auditor.chain_text import content_text
from cli.commands.auditor.findings_text import (
    SELF_SIGNED,
    cause_of,
    check_lines,
    events_of,
    ledger_limits,
    ledger_meaning,
    meaning_of,
)
from cli.commands.auditor.ledger_verdict import AuditOutcome
from cli.commands.auditor.scope import scope_facts
from ledger.forks.reasons import REASON_TEXTS, ROOT_CHANGED
from ledger.log.layout import Progress
from ledger.origin import parse_origin
from ledger.records.endings import is_alone_in, sort_in
from ledger.rules import RULES
from ledger.sentence import Sentence
from ledger.tlog.tiles import TILE_WIDTH
from ledger.verify.delays import LATE_HOURS, WitnessRow
from ledger.verify.findings import findings_of
from ledger.verify.key_rights import KeyRow
from ledger.verify.report import Repair
from ledger.verify.tables import EntryRow, LogRow, LogTables, TheftRow, tables_of
from ledger.verify.timeline import Novelty, RepairRow
from pledger.base.version import VERSION
from pledger.i18n import current, say, say_word, translated, translated_under
from pledger.spoken import date_text

type Cell = str | bytes | int | datetime.date | None
"""Bytes are a key or a hash. A time is in UTC."""


class Row(NamedTuple):
    """The cells of a row, and whether it shows an exception."""

    cells: Sequence[Cell]
    is_marked: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    """A table whose rows are made when they are asked for."""

    title: str
    fields: Sequence[str]
    rows: Callable[[], Iterator[Row]]
    note: str = ""

    @property
    def columns(self) -> list[Column]:
        """The heading and the width of each field."""
        return [COLUMNS[name] for name in self.fields]


class ScopeRow(NamedTuple):
    """A statement about the whole audit."""

    item: str
    statement: Cell


class ExceptionRow(NamedTuple):
    """A problem, or an event that an auditor should ask about."""

    agency: str | None
    finding: str
    novelty: Novelty | None = None


class AuditTables:
    """All tables of an audit. The files of the ``outcome`` must stay open while rows are read."""

    def __init__(
        self, outcome: AuditOutcome, limits: Sequence[str], now: datetime.datetime, progress: Progress
    ) -> None:
        """Read the verified logs once. ``limits`` are the caveats of the user's trust anchor."""
        report = outcome.audit.report
        self.outcome = outcome
        self.now = now
        self.findings = findings_of(report)
        self._progress = progress
        self._earlier = outcome.earlier
        self.logs = tables_of(
            outcome.audit,
            self._earlier,
            lambda _, done, total: progress(say("Counting entries"), done, total),
        )
        listed = {log.timeline.agency for log in self.logs}
        self.left_out = [one.agency for one in outcome.audit.agencies if one.agency not in listed]
        self.meaning = [
            *meaning_of(report, self.findings),
            *ledger_meaning(report),
            *ledger_limits(report),
            *self._caveats(),
        ]
        if self.findings.headline == "self-signed":
            self.meaning.insert(0, f"{translated(SELF_SIGNED).capitalize()}.")
        since = outcome.scope.earlier.place if outcome.scope.earlier else None
        self.checks = dict(check_lines(report, self.findings, since))
        self.checks["not_run"] = [
            *(f"{translated(text).capitalize()}." for text in report.unchecked),
            say("What the pupils' records say, and whether it is true."),
            *self.checks["not_run"],
            *limits,
        ]
        self.tables = {
            "scope": self._table(Sentence("Scope"), ScopeRow, self._scope),
            "exceptions": self._table(Sentence("Exceptions"), ExceptionRow, self._exceptions),
            "logs": self._table(Sentence("Logs"), LogRow, lambda: (log.totals() for log in self.logs)),
            "keys": self._table(
                Sentence("Keys"),
                KeyRow,
                self._all(lambda log: log.keys(outcome.scopes or {})),
                audit_columns.KEYS_NOTE,
            ),
            "entries": self._table(Sentence("Entries"), EntryRow, self._entries, audit_columns.ENTRIES_NOTE),
            "repairs": self._table(
                Sentence("Repairs"),
                RepairRow,
                self._all(lambda log: log.timeline.repairs),
                audit_columns.REPAIRS_NOTE,
            ),
            "thefts": self._table(
                Sentence("Thefts"), TheftRow, self._all(LogTables.thefts), audit_columns.THEFTS_NOTE
            ),
            "witnesses": self._table(
                Sentence("Witnesses"),
                WitnessRow,
                self._all(lambda log: log.delays.rows()),
                audit_columns.WITNESSES_NOTE,
            ),
        }

    def facts(self) -> Iterator[ScopeRow]:
        """Yield what was verified, and against what."""
        scope = self.outcome.scope
        yield ScopeRow(say("What was verified"), scope.copy.place)
        yield ScopeRow(say("Id of the ledger"), self.outcome.audit.report.ledger_id)
        for label, text in scope_facts(scope, self.now.date()):
            yield ScopeRow(label.capitalize(), text)

    def _caveats(self) -> Iterator[str]:
        if not self.logs:
            yield say("No log could be verified, so the tables are empty.")
        elif self.left_out:
            yield say(
                "The tables leave out the logs that could not be verified: {names}.", ", ".join(self.left_out)
            )
        if self.outcome.scope.earlier and self._earlier is None:
            yield say("The comparison with the earlier dossier failed, so nothing is marked as new.")

    def _scope(self) -> Iterator[ScopeRow]:
        verdict = say_word("verdict", self.findings.headline).upper()
        yield ScopeRow(say("Verdict"), f"{verdict}. {' '.join(self.meaning)}")
        yield ScopeRow(say("Exceptions"), str(sum(1 for _ in self._exceptions())))
        for entry in (log.longest_possible_wait for log in self.logs):
            if entry and entry.waited_hours is None and (entry.waited_hours_max or 0) >= LATE_HOURS:
                yield ScopeRow(say("Longest possible wait"), _wait_text(entry))
        yield from self.facts()
        yield ScopeRow(say("Written (UTC)"), self.now.replace(second=0, microsecond=0))
        yield ScopeRow(say("Program"), f"pledger {VERSION}")
        yield from (ScopeRow(say("Checks that failed"), text) for text in self.checks["failed"])
        yield from (ScopeRow(say("Checks that passed"), text) for text in self.checks["passed"])
        yield from (ScopeRow(say("What was not checked"), text) for text in self.checks["not_run"])
        yield from (
            ScopeRow(say("Added since the earlier dossier"), translated(one.text))
            for one in self.outcome.added or ()
        )
        yield from (ScopeRow(say("Note"), text) for text in self.notes())
        for table in self.tables.values():
            if table.note:
                yield ScopeRow(translated(table.title), translated(table.note))

    def notes(self) -> list[str]:
        """Return the verifier's warnings, apart from those that are exceptions."""
        report = self.outcome.audit.report
        events = set(events_of(report))
        return [translated(text) for text in dict.fromkeys(report.warnings) if text not in events]

    def _exceptions(self) -> Iterator[ExceptionRow]:
        report = self.outcome.audit.report
        problems = [(one, say("Cause: {cause}.", cause_of(one))) for one in self.findings.causes]
        problems += [
            (one, say("This may be a result of the problems above.")) for one in self.findings.consequences
        ]
        for problem, cause in problems:
            text = f"{problem.place} {problem.code}: {translated_under(problem.code, problem.text)}."
            yield ExceptionRow(problem.agency or None, f"{text.strip()} {cause}")
        for state in report.voted_away:
            yield ExceptionRow(parse_origin(state.origin).agency, f"{translated(state.text)}.")
        events = [(theft.agency, theft.text) for theft in report.thefts]
        events += [(parse_origin(repair.origin).agency, repair.text) for repair in report.repairs]
        for agency, text in events:
            if agency in self.left_out:
                yield ExceptionRow(agency, say("In a log that could not be verified: {text}.", text))
        for log in self.logs:
            yield from _events(log, report.repairs)

    def _all(self, rows: Callable[[LogTables], Iterable[Any]]) -> Callable[[], Iterator[Any]]:
        return lambda: (row for log in self.logs for row in rows(log))

    def _entries(self) -> Iterator[EntryRow]:
        total = sum(log.totals().entries for log in self.logs)
        for done, row in enumerate(self._all(LogTables.entries)(), 1):
            if done % TILE_WIDTH == 0:
                self._progress(say("Writing the workbook"), done, total)
            yield row

    def _table(self, title: str, form: Any, rows: Callable[[], Iterable[Any]], note: str = "") -> Table:
        """Return a table of rows of the type ``form``. Without an earlier dossier, nothing is new."""
        unknown = [] if self._earlier else ["novelty", "new_entries"]
        unknown += ["school", "role"] if self.outcome.scopes is None else []
        fields = [name for name in form._fields if name not in (*unknown, "authority")]
        return Table(title=title, fields=fields, rows=lambda: _worded(rows(), fields), note=note)


def _events(log: LogTables, repairs: Sequence[Repair]) -> Iterator[ExceptionRow]:
    """Yield the thefts, repairs and long waits of a verified log.

    No witness is named: the log's own node may have been off, or may have held the entry back.
    """
    agency = log.timeline.agency
    for theft in log.thefts():
        text = say(
            "The key {key} was reported stolen on {day}. Suspect entries: {number}.",
            key=theft.key.hex()[:16],
            day=_day(theft.reported),
            number=theft.suspect_entries,
        )
        yield ExceptionRow(agency, text, theft.novelty)
    stated = {
        parse_origin(one.origin).era: one for one in repairs if parse_origin(one.origin).agency == agency
    }
    for era, (opened, *listed) in groupby(log.timeline.repairs, key=lambda row: row.era):
        text = f"{_day(opened.repaired)}: {translated(stated[era].text)}. {_loss_text(log, stated[era])}"
        if len(listed) < stated[era].moved + stated[era].rejected:
            text = f"{text} {say('These files do not confirm which entries they were.')}"
        yield ExceptionRow(agency, text, opened.novelty)
    if (entry := log.longest_wait) and (entry.waited_hours or 0) >= LATE_HOURS:
        text = say(
            "Entry {place} of {day} was left uncertified for {count} day or longer.",
            place=entry.place,
            day=_day(entry.received),
            count=(entry.waited_hours or 0) // 24,
            plural="Entry {place} of {day} was left uncertified for {count} days or longer.",
        )
        yield ExceptionRow(agency, text, entry.novelty)
    if missing := [row for row in log.delays.rows() if row.timing == "missing"]:
        text = say(
            "Entry {place} of {day} still lacks some cosignatures after {count} day. These files cannot show "
            "whose node was at fault.",
            place=missing[0].place,
            day=_day(missing[0].received),
            count=missing[0].delay_hours // 24,
            plural="Entry {place} of {day} still lacks some cosignatures after {count} days. These files "
            "cannot show whose node was at fault.",
        )
        yield ExceptionRow(agency, text, missing[0].novelty)


def _loss_text(log: LogTables, repair: Repair) -> str:
    """Say whether a repair has lost anything, as far as the log tells."""
    era = parse_origin(repair.origin).era
    if repair.rejected:
        return say("The rejected entries are no longer part of the log.")
    if is_alone_in(log.authority, era):
        return say("No other agency had a copy, so the log cannot show whether later entries were lost.")
    if repair.reason == ROOT_CHANGED:
        return say("Entries after the end that the vote has set are no longer part of the log.")
    if not repair.is_settled:
        return say("Too few agencies have cosigned the repair to show that it has lost no entry.")
    return say(
        "It has lost no certified entry. The log cannot show whether uncertified entries, the contents of "
        "records, or families' decisions were lost."
    )


def _wait_text(entry: EntryRow) -> str:
    hours = entry.waited_hours_max or 0
    return say(
        "{agency}: entry {place} of {day} may have been uncertified for up to {count} day. The dossiers "
        "keep too few cosignatures to tell.",
        agency=entry.agency,
        place=entry.place,
        day=_day(entry.received),
        count=-(-hours // 24),
        plural="{agency}: entry {place} of {day} may have been uncertified for up to {count} days. The "
        "dossiers keep too few cosignatures to tell.",
    )


def _day(time: datetime.datetime) -> str:
    return date_text(time.date(), current())


def _is_marked(row: object) -> bool:
    match row:
        case EntryRow():
            return row.is_suspect or (row.waited_hours or 0) >= LATE_HOURS
        case KeyRow():
            return row.key_state in ("stolen", "void")
        case RepairRow():
            return row.outcome == "rejected"
    return False


def _worded(rows: Iterable[Any], fields: Sequence[str]) -> Iterator[Row]:
    readers = list(map(_reader, fields))
    return (Row([read(row) for read in readers], _is_marked(row)) for row in rows)


def _reader(field: str) -> Callable[[Any], Cell]:
    """Return the function that makes a row's cell for a field."""
    value: Callable[[Any], Cell] = attrgetter(field)
    if (codes := COLUMNS[field].words) is not None:
        words = {code: translated(text) for code, text in codes.items()}
        return lambda row: words.get(value(row))
    return _WORDED.get(field, value)


def _reason(row: RepairRow) -> str:
    if row.outcome == "rejected":
        return f"{row.reason}: {translated(RULES[row.reason].text)}"
    return translated(REASON_TEXTS[row.reason])


def _hours(row: KeyRow) -> str | None:
    """Return the hours of the day in runs, such as "2, 8–15"."""
    runs = groupby(enumerate(sorted(row.hours_of_day)), key=lambda item: item[1] - item[0])
    hours = ([hour for _, hour in run] for _, run in runs)
    return ", ".join(f"{run[0]}–{run[-1]}" if run[1:] else str(run[0]) for run in hours) or None


def _content(row: Any) -> str:
    sort = sort_in(row.authority, row.leaf.header) if isinstance(row, EntryRow) else None
    return content_text(row.leaf, sort)


_WORDED: Mapping[str, Callable[[Any], Cell]] = {
    "key_role": lambda row: say_word("key_role", row.key_role),
    "leaf": _content,
    "reason": _reason,
    "hours_of_day": _hours,
}
