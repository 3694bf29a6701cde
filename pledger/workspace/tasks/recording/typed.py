"""Checks records that a person has typed for several pupils at once."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ledger.records.record import Record
from pledger.drafts.rows import Draft
from pledger.errors import NEW_SUBJECT, CellProblem, ListRefused
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.checks import DOUBTS
from pledger.workspace.tasks.recording.plan import make_plan
from pledger.workspace.tasks.recording.submit import (
    current_writer,
    typed_draft,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class TypedList:
    """The result of checking records that were typed by hand: new, known, problems and warnings, by pupil."""

    new: Sequence[tuple[Pupil, Record]]
    known: Sequence[Pupil]
    """Pupils for whom the same record is in the ledger already, or waits in the outbox."""
    problems: Sequence[tuple[Pupil, CellProblem]]
    doubts: Sequence[tuple[Pupil, CellProblem]]
    """The warnings to confirm. A new subject is not among them, because it is confirmed before the marks are
    typed."""
    is_checked: bool
    """Whether the node has judged the records."""


def check_typed(
    session: Session, kind: str, typed: Sequence[tuple[Pupil, Mapping[str, str]]], title: str
) -> TypedList:
    """Check the typed fields of a record for each pupil, here and at the node. Nothing is signed."""
    pupils = {pupil.pseudonym: pupil for pupil, _ in typed}
    by_row = dict(enumerate(pupils.values(), start=1))
    drafts = list[Draft]()
    problems = list[tuple[Pupil, CellProblem]]()
    writer = current_writer(session)
    for row, (pupil, cells) in enumerate(typed, start=1):
        try:
            drafts.append(typed_draft(writer, kind, pupil.local_id, cells, title)._replace(row=row))
        except ListRefused as error:
            problems += [(pupil, problem) for problem in error.problems]
    plan = make_plan(session, drafts, again=True, confirmed=DOUBTS)
    return TypedList(
        new=[(pupils[record.pseudonym], record) for record in plan.records],
        known=[pupils[record.pseudonym] for record in (*plan.recorded, *plan.unsent)],
        problems=[*problems, *((by_row[problem.row or 1], problem) for problem in plan.problems)],
        doubts=[(by_row[doubt.row or 1], doubt) for doubt in plan.doubts if doubt.code != NEW_SUBJECT],
        is_checked=plan.is_checked or not drafts,
    )
