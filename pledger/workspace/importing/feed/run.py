"""Adds the new rows of a school's own system to the ledger, without a person. A feed changes no record.

=====================================  ===========================================================
A row that                             is
=====================================  ===========================================================
is as in the last run                  left alone, without a question to the node
is new                                 signed, unless it has no name or is a running total
differs, is unclear, or has gone       a case for the office (`pledger.workspace.store.local.feed_cases`)
=====================================  ===========================================================

The node tells a family whenever a key learns of a record that another key has signed. So the feed remembers
the rows for which it got such an answer, and does not ask again.

An export can be wrong as a whole, such as after a change of the scale or the term. So new rows wait for a
person too while more than a tenth of the rows differ from the ledger, and if their period is in doubt
(`pledger.workspace.importing.feed.periods`).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import compress

from ledger.records.record import Record
from ledger.records.state import Use
from ledger.schema.vocabulary import FEED
from ledger.sentence import Sentence, pack
from pledger.base.labels import Label, parse_label
from pledger.column_mapping.row_outcomes import Account
from pledger.drafts.rows import Draft
from pledger.errors import CellProblem, UnreadableSource, Usage
from pledger.workspace.importing.feed.periods import NEW_PERIOD, approve_period, period_doubt
from pledger.workspace.importing.feed.source import DECLINED, FeedSource, SourceRows, read_source
from pledger.workspace.store.from_node.hidden import ERASURE_NEWS
from pledger.workspace.store.local.feed_cases import (
    LAST_ROWS,
    OWN_LISTS,
    CaseReason,
    Decision,
    FeedCase,
    FeedList,
    note_approval,
    row_digest,
    without_erased,
)
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.catch_up import catch_up_or_raise
from pledger.workspace.sync.colleagues.exchange import exchange_with_colleagues
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.checks import DOUBTS, FACT_WITHDRAWN
from pledger.workspace.tasks.recording.plan import ListPlan, make_judged_plan, record_plan, with_excused
from pledger.workspace.tasks.recording.submit import SubmitResult

DIFFERING_ONE_IN = 10
MANY_DIFFER = Sentence(
    "Many other rows differ from the ledger. Check that the journal has the right period, scale and numbers."
)

NO_NAME = Sentence("The row has no name. Check that the journal has not given this number to another pupil.")

_LASTING: tuple[CaseReason, ...] = ("conflict", "withdrawn", "doubt")
"""The kinds of cases that stay open until their row changes or a person decides."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FeedRun:
    """The result of a feed's run, with the numbers of unchanged, new and changed rows."""

    unchanged: int
    new: int
    changed: int
    """Number of rows that differ from a record, and wait for a person."""
    unwanted: int
    """Number of rows that a family has declined, or has had erased."""
    is_held: bool
    """Whether new rows wait for a person."""
    doubt: str
    """Why a person has to approve this export, or an empty text."""
    running: int
    """Number of totals that are left out until their period has ended."""
    due: date | None
    """The first day on which one of these can be signed."""
    cases: Sequence[FeedCase]
    """The cases that nobody has decided."""
    account: Account | None
    added: SubmitResult = field(default_factory=SubmitResult)


def run_feed(session: Session, source: FeedSource, *, dry_run: bool = False) -> FeedRun:
    """Import an export of the school's system: sign the new rows, and send all others to staff.

    With ``dry_run`` nothing is signed or sent for a decision. Raises `Unreachable` without the node,
    `UnreadableSource`, and `Usage` for a key without the role "feed". Nothing is signed then.
    """
    catch_up_or_raise(session, "receipts")
    if not any(one.key == session.signer.public_key and one.role == FEED for one in session.colleagues()):
        raise Usage(
            'this key has no rights for automatic imports: ask the registrar to grant it the role "feed"'
        )
    now_ms = session.now_ms()
    before = OWN_LISTS.read(session.store).get(source.name, FeedList())
    try:
        rows = read_source(session, source)
    except UnreadableSource:
        if not dry_run:
            _send_list(session, source.name, replace(before, tried_ms=now_ms))
        raise
    comparison = _Comparison(session, source, rows, before, now_ms)
    run, cases = comparison.outcome()
    if dry_run:
        return run
    LAST_ROWS.put(session.store, {source.name: comparison.rows})
    if not (run.doubt or run.is_held):
        approve_period(session, source, rows.drafts)
    plan = with_excused(session, comparison.plan_to_sign(), () if run.is_held else rows.excused)
    run = replace(run, added=record_plan(session, plan))
    note_approval(session.store, comparison.approved, [stored.entry_id for stored in run.added.entries])
    _send_list(session, source.name, FeedList(read_ms=now_ms, tried_ms=now_ms, cases=cases))
    return run


def _send_list(session: Session, source: str, listed: FeedList) -> None:
    OWN_LISTS.write(session.store, OWN_LISTS.read(session.store) | {source: listed})
    exchange_with_colleagues(session)


def problems_by_row(plan: ListPlan) -> dict[tuple[str, str], list[CellProblem]]:
    """Group the problems of an import by file and row (`Draft.where`)."""
    by_row = dict[tuple[str, str], list[CellProblem]]()
    for problem in plan.problems:
        by_row.setdefault(problem.where, []).append(problem)
    return by_row


def _decided_as(decision: Decision, cases: Iterable[FeedCase]) -> Iterator[FeedCase]:
    return (case for case in cases if case.decision == decision)


class _Comparison:
    """Compares the rows of a source with the feed's records, and asks the node about the differences."""

    def __init__(
        self, session: Session, export: FeedSource, rows: SourceRows, before: FeedList, now_ms: int
    ) -> None:
        self._session = session
        self._rows = rows
        self._now_ms = now_ms
        self._before = {case.key: case for case in before.cases}

        entries = session.outbox.entries()
        live = session.history().allowing(Use.READ, entries)
        self._own = {record.hash: record for record in live}
        self._of_source = _records_from(export.name, entries, live)

        drafts = _drafts_by_digest(export.name, rows.drafts)
        last = LAST_ROWS.get(session.store, export.name) or {}
        self._lasting = [case for case in before.cases if _is_lasting(case) and case.row in drafts]
        asked = self._rows_to_ask_about(drafts, last)
        self._unasked = len(drafts) - len(asked)

        self.plan = make_judged_plan(session, asked, skips_erased=True)
        self._declined = {problem.where for problem in self.plan.problems if problem.code == DECLINED}
        elsewhere = self._recorded_elsewhere()
        self.rows = {digest: digest in elsewhere or last.get(digest, False) for digest in drafts}
        unnamed = self._take_unnamed()
        self._doubt = period_doubt(session, export, rows.drafts, self._new_or_differing(asked), live)

        self._found = [*self._cases_with_problems(asked), *unnamed]
        self._changed = sum(
            case.reason == "conflict" for case in _decided_as("open", [*self._lasting, *self._found])
        )
        if not self._doubt and self.plan.drafts and self._changed * DIFFERING_ONE_IN > len(drafts):
            self._doubt = MANY_DIFFER
        held = list(self._held_rows())
        self.approved = list(_decided_as("follow", held))
        self._is_approved = self._doubt == NEW_PERIOD and bool(self.approved)
        self._waiting = [
            case for case in _decided_as("open", held) if not self._is_approved or case.key in self._before
        ]

    def _rows_to_ask_about(self, drafts: Mapping[bytes, Draft], last: Mapping[bytes, bool]) -> list[Draft]:
        """Return the rows that the ``last`` run has not settled, and that are no lasting case."""
        signed = {row_digest(record.pseudonym, record.kind, record.fields) for record in self._own.values()}
        # A row that returns is asked about too: a person may have changed its record meanwhile.
        known = {digest for digest, is_elsewhere in last.items() if is_elsewhere or digest in signed}
        known |= {case.row for case in self._lasting}
        return [draft for digest, draft in drafts.items() if digest not in known]

    def _take_unnamed(self) -> list[FeedCase]:
        """Take the new rows without a name out of the plan, and return them as cases."""
        unnamed = [draft for draft in self.plan.drafts if draft.where in self._rows.unnamed]
        self.plan = _part_of(self.plan, lambda draft: draft.where not in self._rows.unnamed)
        return [self._continued(_case_about(draft, "doubt", [NO_NAME])) for draft in unnamed]

    def _recorded_elsewhere(self) -> set[bytes]:
        """Return the digests of the rows that the ledger has in records other than the feed's own."""
        return {
            row_digest(record.pseudonym, record.kind, record.fields)
            for record in self.plan.recorded
            if record.hash not in self._own
        }

    def _new_or_differing(self, asked: Sequence[Draft]) -> list[Draft]:
        """Return the rows that would add a record, or differ from a record."""
        differing = {problem.where for problem in self.plan.problems if problem.correction is not None}
        return [*self.plan.drafts, *(draft for draft in asked if draft.where in differing)]

    def _cases_with_problems(self, asked: Sequence[Draft]) -> list[FeedCase]:
        """Return the case of each row that has a problem."""
        problems = problems_by_row(self.plan)
        return [
            self._case_of(draft, problems[draft.where])
            for draft in asked
            if draft.where in problems and draft.where not in self._declined
        ]

    def _held_rows(self) -> Iterator[FeedCase]:
        """Yield the new rows that need a person's approval. A row that has waited needs it in any case."""
        waited = {case.row: case for case in self._before.values() if case.reason == "held"}
        for draft in self.plan.drafts:
            case = replace(_case_about(draft, "held", [self._doubt]), since_ms=self._now_ms)
            if self._doubt or case.row in waited:
                yield waited.get(case.row, case)

    def plan_to_sign(self) -> ListPlan:
        """Return the plan without the rows that wait."""
        waiting = {case.row for case in self._waiting}
        return _part_of(self.plan, lambda one: row_digest(one.pseudonym, one.kind, one.fields) not in waiting)

    def outcome(self) -> tuple[FeedRun, tuple[FeedCase, ...]]:
        """Return the run's result before signing, and all rows and records for people to decide on."""
        erased = ERASURE_NEWS.read(self._session.store)
        unread = without_erased(self._rows.cases, erased, self._session.record_schema)
        cases = [
            *self._lasting,
            *self._found,
            *self._waiting,
            *map(self._continued, (*unread, *self._missing())),
        ]
        distinct = tuple({case.key: case for case in cases}.values())
        run = FeedRun(
            unchanged=self._unasked - len(self._lasting) + self.plan.known,
            new=len(self.plan.drafts),
            changed=self._changed,
            unwanted=self._rows.declined + len(self._declined) + len(self.plan.skipped),
            is_held=bool(self._waiting),
            doubt="" if self._is_approved and not self._waiting else self._doubt,
            running=len(self._rows.running),
            due=self._rows.due,
            cases=[case for case in distinct if case.decision == "open"],
            account=self._rows.account,
        )
        return run, distinct

    def _case_of(self, draft: Draft, problems: Sequence[CellProblem]) -> FeedCase:
        """Describe, for a person to decide, why a row cannot be signed as a new record."""
        existing = next(
            (one.existing for one in problems if one.existing and one.correction is not None), None
        )
        others = [problem for problem in problems if problem.correction is None]
        codes = {problem.code for problem in others}
        reason: CaseReason = "withdrawn" if FACT_WITHDRAWN in codes else "doubt"
        texts = [problem.text for problem in others]
        if not codes <= DOUBTS or not (existing or others):
            reason = "unclear"
        elif existing:
            reason = "conflict"
            texts += [self._doubt] if self._doubt else []
        case = _case_about(draft, reason, [*texts, NO_NAME] if draft.where in self._rows.unnamed else texts)
        return self._continued(replace(case, record=existing.hash if existing else b""))

    def _continued(self, case: FeedCase) -> FeedCase:
        """Return a doubtful row with its time and decision from the last run; a new one starts now."""
        return self._before.get(case.key) or replace(case, since_ms=self._now_ms)

    def _missing(self) -> Iterator[FeedCase]:
        """Yield a `FeedCase` for each record from this source whose row has disappeared.

        A school's system drops past school years and pupils who have left, so their records are not reported.
        """
        drafts = [*self._rows.drafts, *self._rows.running]
        tags = self._session.outbox.tags
        facts = {tags.fact(draft.pseudonym, draft.identity) for draft in drafts}
        first_year = min((draft.period for draft in drafts), default="")
        pupils: Mapping[bytes, str] = {
            pupil.pseudonym: pupil.local_id
            for pupil in self._session.register.pupils.values()
            if not pupil.left
        }
        expected = {pseudonym for pseudonym, local_id in pupils.items() if local_id not in self._rows.unsure}
        for record in self._of_source:
            if (
                record.period >= first_year
                and record.pseudonym in expected
                and tags.fact_of(record) not in facts
            ):
                yield FeedCase(reason="missing", pseudonym=record.pseudonym, record=record.hash)


def _part_of(plan: ListPlan, is_kept: Callable[[Draft], bool]) -> ListPlan:
    kept = list(map(is_kept, plan.drafts))
    return replace(plan, drafts=list(compress(plan.drafts, kept)), records=list(compress(plan.records, kept)))


def _case_about(draft: Draft, reason: CaseReason, texts: Sequence[str]) -> FeedCase:
    return FeedCase(
        reason=reason,
        pseudonym=draft.pseudonym,
        kind=draft.kind,
        fields=draft.fields,
        texts=tuple(map(pack, texts)),
    )


def _records_from(source: str, entries: Sequence[OutboxEntry], live: Sequence[Record]) -> list[Record]:
    """Return the ``live`` records that came from a source."""
    of_source = {
        record.hash
        for stored in entries
        for record, label in zip(stored.records, stored.labels, strict=True)
        if parse_label(label).source == source
    }
    return [record for record in live if record.hash in of_source]


def _drafts_by_digest(source: str, drafts: Sequence[Draft]) -> dict[bytes, Draft]:
    """Return the drafts by their `row_digest`, each labelled with its source and row."""
    by_digest = dict[bytes, Draft]()
    for draft in drafts:
        digest = row_digest(draft.pseudonym, draft.kind, draft.fields)
        by_digest[digest] = draft._replace(label=str(Label(source, draft.row)))
    return by_digest


def _is_lasting(case: FeedCase) -> bool:
    if case.decision == "open" and case.texts == (pack(NO_NAME),):
        return False  # the row is signed as soon as the source has its name
    return case.reason in _LASTING or (case.reason == "held" and case.decision == "leave")
