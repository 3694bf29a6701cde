"""Makes draft records from a school system's export: a table with a saved mapping, or JSON Lines.

The import runs unattended, so each question becomes a case for the office. If a source may be truncated, or
has a different layout, nothing is imported.

A school year, term or date that is given as a setting would stay in use after its period, and the next
period's marks would then overwrite this period's. So such a setting is accepted only together with a last
day, and a school year or date only within that school year.

Attendance is a running total until its term is over, and a feed only adds. So it is left out until then.
"""

import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, timedelta

from ledger.records.school_terms import HOLIDAYS, term_days, terms_in
from ledger.schema.record_types import school_year
from ledger.sentence import Sentence, pack
from pledger.column_mapping.downloads import check_encoding_named, read_list
from pledger.column_mapping.questions import ROWS, Answers, Question
from pledger.column_mapping.reading import Reading, read_file
from pledger.column_mapping.row_outcomes import Account, account_of
from pledger.column_mapping.saved import PERIOD, SavedMapping, find_saved
from pledger.column_mapping.scopes import parse_scope
from pledger.column_mapping.subjects import NOTHING
from pledger.drafts.facts import OTHER_NAME, draft_facts
from pledger.drafts.kinds import ATTENDANCE, CLASS_LIST
from pledger.drafts.rows import LOCAL_ID, Draft, draft_rows
from pledger.errors import CellProblem, ListMalformed, UnreadableSource, Usage
from pledger.workspace.importing.preview import school_of
from pledger.workspace.importing.questions import key_text, worded
from pledger.workspace.store.local.feed_cases import FeedCase
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.json_lines import NO_ROWS, parse_lines

DAYS_AHEAD_MAX = 366
"""How far a last day may lie ahead. No period lasts longer than a year."""
DECLINED = "record.declined"


@dataclass(frozen=True, slots=True, kw_only=True)
class FeedSource:
    """An export of the school's system."""

    name: str
    """The name under which a feed compares this export with earlier exports. It has no space."""
    data: bytes = field(repr=False)
    mapping: SavedMapping | None = None
    """The mapping of a table; None for JSON Lines."""
    form: Answers = field(default_factory=dict)
    """Values that a person has specified for all runs, such as the subject or the term."""
    last_day: date | None = None
    """The day after which the source is not read any more."""
    encoding: str = ""

    @property
    def fixed(self) -> Answers:
        """The settings that give a school year, term or date."""
        old = self.mapping.answers if self.mapping and self.mapping.is_old else {}
        return {key: value for key, value in {**old, **self.form}.items() if key[0] in PERIOD}


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceRows:
    """The rows of an automatic import: drafts of records, and ``cases``, which a person must decide."""

    drafts: Sequence[Draft]
    cases: Sequence[FeedCase]
    declined: int
    """Number of rows that a family does not want recorded. No clerk can decide otherwise."""
    unsure: frozenset[str] = frozenset()
    """Local ids of the pupils whom the rows of a case may mean."""
    unnamed: frozenset[tuple[str, str]] = frozenset()
    """The rows (`Draft.where`) that have no name beside the pupil's number."""
    running: Sequence[Draft] = ()
    """The totals whose period has not ended. They are not among the ``drafts``."""
    due: date | None = None
    """The first day on which one of these can be signed."""
    account: Account | None = None
    """What happened to each row of a table."""
    excused: Sequence[Mapping[str, str]] = ()


def read_source(session: Session, source: FeedSource) -> SourceRows:
    """Return the rows of a source. Raises `UnreadableSource` if it is empty, or cannot be read as a whole."""
    _check_last_day(source, session.now().date())
    try:
        rows = (
            _read_table(session, source, source.mapping) if source.mapping else _read_lines(session, source)
        )
    except ListMalformed as error:
        problem = error.problems[0]
        advice = "feed.not_json" if problem.row and not source.mapping else error.advice_code
        raise UnreadableSource(source.name, problem.text).with_advice(advice) from None
    if not (rows.drafts or rows.cases or rows.declined):
        raise UnreadableSource(source.name, NO_ROWS)
    year = school_year(session.now().astimezone().date())
    others = {draft.period for draft in rows.drafts} - {year}
    if others and any(name != "term" for name, _ in source.fixed):
        why = Sentence(
            "the import is set to the school year {other}, but it is now {year}", other=min(others), year=year
        )
        raise UnreadableSource(source.name, why).with_advice("feed.period")
    return _without_running_totals(session, rows)


def _without_running_totals(session: Session, rows: SourceRows) -> SourceRows:
    """Set aside the attendance of terms that may still go on. No record has a school's own term dates."""
    today = session.now().astimezone().date()
    terms = terms_in(session.record_schema)
    totals = [draft for draft in rows.drafts if draft.kind == ATTENDANCE]
    periods = {(draft.period, draft.fields["term"]) for draft in totals}
    due = {period: day for period in periods if (day := term_days(*period, terms)[1] + HOLIDAYS) > today}
    running = {draft.where: draft for draft in totals if (draft.period, draft.fields["term"]) in due}
    drafts = [draft for draft in rows.drafts if draft.where not in running] if running else rows.drafts
    return replace(rows, drafts=drafts, running=[*running.values()], due=min(due.values(), default=None))


def _check_last_day(source: FeedSource, today: date) -> None:
    """Raise `UnreadableSource` if an import's end date is past, too far ahead, or needed but missing."""
    if source.last_day and source.last_day < today:
        why = Sentence("the import was set to end on {day}", str(source.last_day))
        raise UnreadableSource(source.name, why).with_advice("feed.period")
    fixed = ", ".join(f"{key_text(key)}={value}" for key, value in source.fixed.items())
    if source.last_day is None and fixed:
        why = Sentence(
            "the import has a fixed period ({period}), so it also needs the last day on which the source "
            "contains that period's marks",
            fixed,
        )
    elif source.last_day and source.last_day > today + timedelta(days=DAYS_AHEAD_MAX):
        why = Sentence(
            "the import is set to end more than a year from now: specify the last day of the period"
        )
    else:
        return
    raise UnreadableSource(source.name, why).with_advice("feed.last_day")


def _read_table(session: Session, source: FeedSource, mapping: SavedMapping) -> SourceRows:
    school = school_of(session)
    encoding = source.encoding or mapping.encoding
    sheets = read_list(source.data, source.name, encoding, school.language)
    check_encoding_named(sheets, encoding)
    if (saved := find_saved([mapping], sheets, school)) is None:
        why = Sentence("the column headers do not match the saved import settings")
        raise UnreadableSource(source.name, why).with_advice("feed.headers")
    reading = read_file(sheets, school, {**saved.answers, **source.form})
    if reading.refused:
        raise UnreadableSource(source.name, next(iter(reading.refused.values())))
    if reading.kind in ("", CLASS_LIST):
        raise Usage(
            "an automatic import cannot enrol pupils: use import settings that were saved for a list of "
            "marks, attendance or achievements"
        )
    columns = {column.own for table in reading.tables for column in table.layout.columns}
    for key, value in source.form.items():
        if parse_scope(key[1]).is_row_or_cell and key[1] not in columns and value != NOTHING:
            why = Sentence(
                "the setting {name} is about one row, which may be another pupil's in the next export: "
                "leave it out",
                key_text(key),
            )
            raise UnreadableSource(source.name, why)
    if reading.questions and not reading.rows:
        raise UnreadableSource(source.name, _unanswered_text(reading.questions)).with_advice("feed.values")
    questions = [worded(question, reading, school, session.now().date()) for question in reading.questions]
    kind = session.record_schema.kinds[reading.kind]
    drafts, problems = draft_rows(reading.rows, kind, session.writer())
    account = account_of(reading.tables, problems)
    account.check()
    local_ids = {row.where: row.cells.get(LOCAL_ID, "") for row in reading.rows}
    cases = [
        *(FeedCase(reason="unclear", texts=_stored(asked.text)) for asked in questions),
        *(
            FeedCase(reason="pupil", written=_storable(rows.name), texts=_stored(rows.why))
            for rows in reading.unsure
        ),
        *_cases_of(session, problems, local_ids),
    ]
    unsure = frozenset(pupil.local_id for rows in reading.unsure for pupil in rows.pupils)
    return SourceRows(
        drafts=drafts,
        cases=cases,
        declined=_count_declined(problems),
        unsure=unsure,
        unnamed=frozenset(_unnamed_rows(reading)),
        account=account,
        excused=reading.excused,
    )


def _unnamed_rows(reading: Reading) -> Iterator[tuple[str, str]]:
    for table in reading.tables:
        for row, records in table.records.items():
            if not table.layout.mapping.name_in(table.layout.grid, row):
                yield from (record.where for record in records)


def _unanswered_text(questions: Sequence[Question]) -> Sentence:
    """Return which settings a table needs before any of its rows can be read."""
    names = ", ".join(key_text(question.key) for question in questions[:5])
    if all(question.field == ROWS for question in questions):
        return Sentence(
            "the import settings do not say whether to record these groups of rows: {names}. The value yes "
            "records a group, and a dash (-) leaves it out",
            names,
        )
    return Sentence("neither the source nor the saved import settings specify these values: {names}", names)


def _read_lines(session: Session, source: FeedSource) -> SourceRows:
    facts = parse_lines(source.data, source.name)
    drafts, problems = draft_facts(list(facts.values()), session.writer(), source.name, list(facts))
    local_ids = {(source.name, str(number)): fact.pupil for number, fact in facts.items()}
    cases = list(_cases_of(session, problems, local_ids))
    return SourceRows(
        drafts=drafts,
        cases=cases,
        declined=_count_declined(problems),
        unsure=frozenset(local_ids[problem.where] for problem in problems if problem.code == OTHER_NAME),
        unnamed=frozenset(
            (source.name, str(number)) for number, fact in facts.items() if not fact.name.strip()
        ),
    )


def _cases_of(
    session: Session, problems: Sequence[CellProblem], local_ids: Mapping[tuple[str, str], str]
) -> Iterator[FeedCase]:
    """Turn each row's problems into cases for a person to decide. ``local_ids`` has each row's pupil."""
    pseudonyms = session.register.pseudonyms()
    for problem in problems:
        local_id = local_ids.get(problem.where, "")
        texts = _stored(problem.text)
        if problem.code == "pupil.unknown":
            yield FeedCase(reason="pupil", written=_storable(local_id), texts=texts)
        elif problem.code == OTHER_NAME:
            yield FeedCase(reason="pupil", written=_storable(problem.value), texts=texts)
        elif problem.code != DECLINED:
            written = _storable(": ".join(filter(None, (problem.column, problem.value))))
            yield FeedCase(
                reason="unclear", pseudonym=pseudonyms.get(local_id, b""), written=written, texts=texts
            )


def _count_declined(problems: Sequence[CellProblem]) -> int:
    return sum(problem.code == DECLINED for problem in problems)


def _stored(text: str) -> tuple[str]:
    return (_storable(pack(text)),)


def _storable(text: str) -> str:
    """Return a foreign text as the workspace can store it: in form NFC, and without lone surrogates."""
    return unicodedata.normalize("NFC", text.encode(errors="replace").decode())
