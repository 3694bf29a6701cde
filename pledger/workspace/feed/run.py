"""Brings the ledger up to date with a school's own system, without a person.

=====================================  ===========================================================
A row that                             is
=====================================  ===========================================================
is as in the last run                  left alone, without a question to the node
is new                                 signed
differs from the feed's own record     signed as a correction
is anything else, or has gone missing  a case for the office (`pledger.workspace.store.feed_cases`)
=====================================  ===========================================================

The node tells a family whenever a key learns of a record that another key has signed. So the feed remembers
the rows for which it got such an answer, and does not ask again.

An export can be wrong as a whole, such as after a change of the scale, and may turn wrong by a few marks a
day. So a run signs nothing until a person has confirmed its corrections, if they and the unconfirmed
corrections of the last 30 days are more than a tenth of the source's live records. New rows wait too if
their period is in doubt (`pledger.workspace.feed.periods`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ledger.records.record import Record
from ledger.records.state import Use
from ledger.schema.vocabulary import FEED
from ledger.sentence import pack
from pledger.base.labels import Label, parse_label
from pledger.column_mapping.row_outcomes import Account
from pledger.drafts.rows import Draft
from pledger.errors import CellProblem, UnreadableSource, Usage
from pledger.workspace.catch_up import catch_up_or_raise
from pledger.workspace.colleagues.exchange import exchange_with_colleagues
from pledger.workspace.feed.periods import NEW_PERIOD, approve_period, period_doubt
from pledger.workspace.feed.source import DECLINED, FeedSource, SourceRows, read_source
from pledger.workspace.recording.checks import DOUBTS, FACT_WITHDRAWN
from pledger.workspace.recording.corrections import (
    DEFAULT_REASON,
    Correction,
    Corrector,
    check_corrections,
    record_corrections,
)
from pledger.workspace.recording.plan import ListPlan, make_judged_plan, record_plan, with_excused
from pledger.workspace.recording.submit import SubmitResult
from pledger.workspace.store.encrypted import SealedTable
from pledger.workspace.store.feed_cases import (
    OWN_LISTS,
    CaseReason,
    FeedCase,
    FeedList,
    row_digest,
    without_erased,
)
from pledger.workspace.store.hidden import ERASURE_NEWS
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.session import Session

CORRECTED_ONE_IN = 10
"""Without a person's confirmation, a feed may correct one in this many live records within `COUNTED_MS`."""
COUNTED_MS = 30 * 24 * 3600 * 1000

_LAST_ROWS = SealedTable("feed_rows", str, dict[bytes, bool])
"""Name of a source to the `row_digest` of each row in the last run, with whether the ledger had the row
already by a record from elsewhere."""
_CORRECTED = SealedTable("feed_corrections", str, tuple[int, ...])
"""Name of a source to the time of each recent correction that no person has confirmed."""
_LASTING: tuple[CaseReason, ...] = ("conflict", "withdrawn", "doubt")
"""The kinds of cases that stay open until their row changes or a person decides."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FeedRun:
    """The result of a feed's run, with the numbers of unchanged, new and changed rows."""

    unchanged: int
    new: int
    changed: int
    """Number of rows that differ from the feed's own records."""
    unwanted: int
    """Number of rows that a family has declined, or has had erased."""
    live: int
    """Number of live records that the feed had signed for this source before the run."""
    recent: int
    """Number of corrections in the last 30 days that no person has confirmed."""
    is_held: bool
    """Whether nothing was signed, because rows wait for a person."""
    period_doubt: str
    """Why a person has to approve the rows' period, or an empty text."""
    cases: Sequence[FeedCase]
    """The cases that nobody has decided."""
    account: Account | None
    added: SubmitResult = field(default_factory=SubmitResult)
    corrected: SubmitResult = field(default_factory=SubmitResult)


def run_feed(
    session: Session, source: FeedSource, *, confirmed: int | None = None, dry_run: bool = False
) -> FeedRun:
    """Import an export of the school's system: sign new and changed rows, send doubtful ones to staff.

    ``confirmed`` is the number of corrections that a person has allowed. With ``dry_run`` nothing is signed
    or sent for a decision. Raises `Unreachable` without the node, `UnreadableSource`, and `Usage` for a key
    without the role "feed". Nothing is signed then.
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
    recent = [
        time_ms
        for time_ms in _CORRECTED.get(session.store, source.name) or ()
        if time_ms > now_ms - COUNTED_MS
    ]
    run, cases = comparison.outcome(confirmed, len(recent))
    if dry_run:
        return run
    _LAST_ROWS.put(session.store, {source.name: comparison.rows})
    if not run.is_held:
        if not run.period_doubt:
            approve_period(session, source, rows.drafts)
        corrections = comparison.corrections()
        check_corrections(session, corrections, needs_node=True)
        recent += [now_ms for case in comparison.unconfirmed(confirmed) if case.record]
        _CORRECTED.put(session.store, {source.name: tuple(recent)})
        added = record_plan(session, with_excused(session, comparison.plan, rows.excused), offline=False)
        run = replace(run, added=added, corrected=record_corrections(session, corrections, offline=False))
    _send_list(session, source.name, FeedList(read_ms=now_ms, tried_ms=now_ms, cases=cases))
    return run


def _send_list(session: Session, source: str, listed: FeedList) -> None:
    OWN_LISTS.write(session.store, OWN_LISTS.read(session.store) | {source: listed})
    exchange_with_colleagues(session)


def correction_to(builder: Corrector, old: Record, draft: Draft) -> Correction:
    """Build the correction after which a record has exactly the values of a row."""
    return builder.change(old, {**dict.fromkeys(old.fields), **draft.fields}, {}, DEFAULT_REASON, draft.label)


def problems_by_row(plan: ListPlan) -> dict[tuple[str, str], list[CellProblem]]:
    """Group the problems of an import by file and row (`Draft.where`)."""
    by_row = dict[tuple[str, str], list[CellProblem]]()
    for problem in plan.problems:
        by_row.setdefault(problem.where, []).append(problem)
    return by_row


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
        self._own, self._of_source = _own_records(session, export.name, entries, live)

        drafts = _drafts_by_digest(export.name, rows.drafts)
        last = _LAST_ROWS.get(session.store, export.name) or {}
        self._lasting = [case for case in before.cases if _is_lasting(case) and case.row in drafts]
        asked = self._rows_to_ask_about(drafts, last)
        self._unasked = len(drafts) - len(asked)

        self.plan = make_judged_plan(session, asked, skips_erased=True)
        self._declined = {problem.where for problem in self.plan.problems if problem.code == DECLINED}
        elsewhere = self._recorded_elsewhere()
        self.rows = {digest: digest in elsewhere or last.get(digest, False) for digest in drafts}
        self._doubt = period_doubt(session, export, rows.drafts, self._new_or_differing(asked), live)

        self._found = self._cases_with_problems(asked)
        self._changed = [(draft, case) for draft, case in self._found if case.reason == "held"]
        if self._doubt:
            self._found += [(draft, self._case_of(draft, ())) for draft in self.plan.drafts]
        self._held = [case for _, case in self._found if case.reason == "held"]

    def _rows_to_ask_about(self, drafts: Mapping[bytes, Draft], last: Mapping[bytes, bool]) -> list[Draft]:
        """Return the rows that the ``last`` run has not settled, and that are no lasting case."""
        signed = {row_digest(record.pseudonym, record.kind, record.fields) for record in self._own.values()}
        # A row that returns is asked about too: a person may have changed its record meanwhile.
        known = {digest for digest, is_elsewhere in last.items() if is_elsewhere or digest in signed}
        known |= {case.row for case in self._lasting}
        return [draft for digest, draft in drafts.items() if digest not in known]

    def _recorded_elsewhere(self) -> set[bytes]:
        """Return the digests of the rows that the ledger has in records other than the feed's own."""
        return {
            row_digest(record.pseudonym, record.kind, record.fields)
            for record in self.plan.recorded
            if record.hash not in self._own
        }

    def _new_or_differing(self, asked: Sequence[Draft]) -> list[Draft]:
        """Return the rows that would add a record, or correct a record."""
        differing = {problem.where for problem in self.plan.problems if problem.correction is not None}
        return [*self.plan.drafts, *(draft for draft in asked if draft.where in differing)]

    def _cases_with_problems(self, asked: Sequence[Draft]) -> list[tuple[Draft, FeedCase]]:
        """Return each row that has a problem, with its case."""
        problems = problems_by_row(self.plan)
        return [
            (draft, self._case_of(draft, problems[draft.where]))
            for draft in asked
            if draft.where in problems and draft.where not in self._declined
        ]

    def unconfirmed(self, confirmed: int | None) -> list[FeedCase]:
        """Return the held rows that nobody has confirmed, in the office or by their count ``confirmed``."""
        is_counted = confirmed == len(self._held) and not self._doubt  # a count may be left in a nightly line
        return [case for case in self._held if case.decision == "open" and not is_counted]

    def outcome(self, confirmed: int | None, recent: int) -> tuple[FeedRun, tuple[FeedCase, ...]]:
        """Return the run's result before signing, and all rows and records for people to decide on."""
        unconfirmed = self.unconfirmed(confirmed)
        is_approved = self._doubt == NEW_PERIOD and len(unconfirmed) < len(self._held)
        doubt = "" if is_approved else self._doubt
        corrections = sum(bool(case.record) for case in unconfirmed)
        is_many = corrections > 0 and (corrections + recent) * CORRECTED_ONE_IN > len(self._own)
        is_held = is_many or any(doubt or case.key in self._before for case in unconfirmed)
        erased = ERASURE_NEWS.read(self._session.store)
        unread = without_erased(self._rows.cases, erased, self._session.record_schema)
        cases = [
            *self._lasting,
            *(case for _, case in self._found if is_held or case.reason != "held"),
            *map(self._continued, (*unread, *self._missing())),
        ]
        distinct = tuple({case.key: case for case in cases}.values())
        run = FeedRun(
            unchanged=self._unasked - len(self._lasting) + self.plan.known,
            new=len(self.plan.drafts),
            changed=len(self._changed),
            unwanted=self._rows.declined + len(self._declined) + len(self.plan.skipped),
            live=len(self._own),
            recent=recent,
            is_held=is_held,
            period_doubt=self._doubt if is_held else doubt,
            cases=[case for case in distinct if case.decision == "open"],
            account=self._rows.account,
        )
        return run, distinct

    def corrections(self) -> list[Correction]:
        """Build the corrections of the feed's own records."""
        builder = Corrector(self._session)
        return [correction_to(builder, self._own[case.record], draft) for draft, case in self._changed]

    def _case_of(self, draft: Draft, problems: Sequence[CellProblem]) -> FeedCase:
        """Describe, for a person to decide, why a row cannot be signed as a new record.

        A plain correction of the feed's own record, or a row without problems, gets the reason ``held``.
        """
        existing = next(
            (one.existing for one in problems if one.existing and one.correction is not None), None
        )
        others = [problem for problem in problems if problem.correction is None]
        codes = {problem.code for problem in others}
        reason: CaseReason = "withdrawn" if FACT_WITHDRAWN in codes else "doubt"
        if not problems:
            reason = "held"
        elif not codes <= DOUBTS or not (existing or others):
            reason = "unclear"
        elif existing:
            reason = "held" if existing.hash in self._own and not others else "conflict"
        texts = [self._doubt] if self._doubt and reason == "held" else [problem.text for problem in others]
        case = FeedCase(
            reason=reason,
            pseudonym=draft.pseudonym,
            kind=draft.kind,
            fields=draft.fields,
            record=existing.hash if existing else b"",
            texts=tuple(map(pack, texts)),
        )
        return self._continued(case)

    def _continued(self, case: FeedCase) -> FeedCase:
        """Return a doubtful row with its time and decision from the last run; a new one starts now."""
        return self._before.get(case.key) or replace(case, since_ms=self._now_ms)

    def _missing(self) -> Iterator[FeedCase]:
        """Yield a `FeedCase` for each record from this source whose row has disappeared.

        A school's system drops past school years and pupils who have left, so their records are not reported.
        """
        drafts = self._rows.drafts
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


def _own_records(
    session: Session, source: str, entries: Sequence[OutboxEntry], live: Sequence[Record]
) -> tuple[dict[bytes, Record], list[Record]]:
    """Return the ``live`` records that a source may correct, by hash, and the records that came from it."""
    sources = {
        record.hash: parse_label(label).source
        for stored in entries
        for record, label in zip(stored.records, stored.labels, strict=True)
    }
    others = OWN_LISTS.read(session.store).keys() - {source}  # two sources must not undo each other
    own = {record.hash: record for record in live if sources[record.hash] not in others}
    of_source = [record for record in own.values() if sources[record.hash] == source]
    return own, of_source


def _drafts_by_digest(source: str, drafts: Sequence[Draft]) -> dict[bytes, Draft]:
    """Return the drafts by their `row_digest`, each labelled with its source and row."""
    by_digest = dict[bytes, Draft]()
    for draft in drafts:
        digest = row_digest(draft.pseudonym, draft.kind, draft.fields)
        by_digest[digest] = draft._replace(label=str(Label(source, draft.row)))
    return by_digest


def _is_lasting(case: FeedCase) -> bool:
    return case.reason in _LASTING or (case.reason == "held" and case.decision == "leave")
