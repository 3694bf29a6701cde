"""Carries out a clerk's decisions about the rows that a feed could not sign by itself (its *cases*).

The clerk signs with her own key, and through the same checks as for a typed record. Only new rows that
a feed has held back are signed by the feed, in its next run.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from ledger.schema.vocabulary import FEED
from pledger.drafts.facts import Fact, draft_facts
from pledger.drafts.rows import Draft
from pledger.errors import ListRefused, Usage
from pledger.workspace.importing.feed.run import problems_by_row
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.local.feed_cases import (
    Decision,
    FeedCase,
    decide_rows,
    received_lists,
)
from pledger.workspace.sync.catch_up import catch_up_or_raise
from pledger.workspace.sync.colleagues.exchange import exchange_with_colleagues
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.checks import DOUBTS
from pledger.workspace.tasks.recording.corrections import (
    DEFAULT_REASON,
    Correction,
    Corrector,
    check_corrections,
    record_corrections,
)
from pledger.workspace.tasks.recording.plan import ListPlan, make_judged_plan, record_plan

SIGNED_AS_ROWS = ("conflict", "withdrawn", "doubt")
FOLLOWABLE = ("held", "missing", *SIGNED_AS_ROWS)
"""The kinds of cases that a clerk can resolve by accepting the source's data. The others must be fixed
elsewhere."""


class OpenCase(NamedTuple):
    """A row or record of an automatic import that awaits a person's decision, with the name of its source."""

    source: str
    case: FeedCase


def open_cases(store: SealedStore) -> list[OpenCase]:
    """Return the rows and records of all automatic imports (feeds) that await a person's decision."""
    return [
        OpenCase(source, case)
        for lists in received_lists(store).values()
        for source, listed in lists.items()
        for case in listed.cases
        if case.decision == "open"
    ]


def decide_cases(session: Session, names: Collection[str], decision: Decision) -> None:
    """Apply a person's decision to some open rows of automatic imports, store it, and tell the feeds.

    ``names`` are `FeedCase.name`. Only the decision "follow" signs records. Raises `Usage` if a row is no
    longer open or has changed, `ListRefused` if a record cannot be signed, and `Unreachable` if the node is
    needed and does not answer. The rows then stay open.
    """
    wanted = set(names)
    cases = [case for _, case in open_cases(session.store) if case.name in wanted]
    if len({case.name for case in cases}) != len(wanted):
        raise Usage("the list of rows from the electronic journal has changed in the meantime: open it again")
    if decision == "follow":
        if not all(case.reason in FOLLOWABLE for case in cases):
            raise Usage(
                "the list of rows from the electronic journal has changed in the meantime: open it again"
            )
        catch_up_or_raise(session)
        _follow(session, cases)
    decide_rows(session.store, wanted, decision, session.editor())
    exchange_with_colleagues(session)


def _follow(session: Session, cases: Sequence[FeedCase]) -> None:
    """Make the ledger agree with a feed's source: record these rows, and withdraw records whose row is gone.

    Everything is checked before anything is signed.
    """
    missing = [case.record for case in cases if case.reason == "missing"]
    _check_signed_by_feeds(session, set(missing))
    rows = [case for case in cases if case.reason in SIGNED_AS_ROWS]
    drafts, problems = draft_facts([_fact_of(session, case) for case in rows], session.writer(), "journal")
    if problems:
        raise ListRefused(problems)
    plan = make_judged_plan(session, drafts, confirmed=DOUBTS)
    _check_only_shown_conflicts(plan, rows)

    corrections = _corrections(session, plan, drafts, missing)
    for correction in corrections:
        _check_kind(session, correction.old.kind)
    check_corrections(session, corrections, confirmed=DOUBTS, needs_node=True)

    results = (
        record_plan(session, plan),
        record_corrections(session, corrections),
    )
    if refusals := [refusal for result in results for refusal in result.refusals]:
        raise ListRefused(refusals)


def _check_only_shown_conflicts(plan: ListPlan, rows: Sequence[FeedCase]) -> None:
    """Raise `ListRefused` for any problem other than a conflict that the person has seen in ``rows``."""
    shown = {(row, case.record) for row, case in enumerate(rows, start=1) if case.reason == "conflict"}
    wrong = [
        problem
        for problem in plan.problems
        if problem.correction is None
        or problem.existing is None
        or (problem.row, problem.existing.hash) not in shown
    ]
    if wrong:
        raise ListRefused(wrong)


def _corrections(
    session: Session, plan: ListPlan, drafts: Sequence[Draft], missing: Sequence[bytes]
) -> list[Correction]:
    """Build a correction for each draft in conflict, and a withdrawal of each ``missing`` record."""
    builder = Corrector(session)
    conflicts = problems_by_row(plan)
    existing = builder.find_all(problem.existing.hash.hex() for problem in plan.problems if problem.existing)
    corrections = list[Correction]()
    for draft in drafts:
        for problem in conflicts.get(draft.where, ()):
            if problem.existing:
                old = existing[problem.existing.hash.hex()]
                fields = {**dict.fromkeys(old.fields), **draft.fields}
                corrections.append(builder.change(old, fields, {}, DEFAULT_REASON, draft.label))
    for old in builder.find_all(map(bytes.hex, missing)).values():
        corrections.append(builder.take_back(old, DEFAULT_REASON, "journal"))
    return corrections


def _check_signed_by_feeds(session: Session, missing: set[bytes]) -> None:
    """Raise `Usage` unless feeds have signed these records.

    A feed must not report a person's record as missing.
    """
    feeds = received_lists(session.store)
    signed = {
        record.hash
        for stored in session.shared.about([name.hex() for name in missing])
        if stored.submission.entry.header.author in feeds
        for record in stored.records
    }
    if not missing <= signed:
        raise Usage(
            "the automatic import reports a record as missing from the journal, but it never signed that "
            "record: tell the person who manages the import"
        )


def _fact_of(session: Session, case: FeedCase) -> Fact:
    _check_kind(session, case.kind)
    pupil = session.register.with_pupil(case.pseudonym)
    return Fact(pupil.local_id if pupil else "", case.kind, case.fields)


def _check_kind(session: Session, name: str) -> None:
    """Raise `Usage` for a kind that no feed writes. A feed must not get a clerk to sign a transfer."""
    kind = session.record_schema.kinds.get(name)
    if kind is None or FEED not in kind.writing_roles:
        raise Usage("an automatic import may not write records of the kind {kind}", repr(name))
