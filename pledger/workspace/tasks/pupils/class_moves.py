"""Drafts the enrolments that move pupils to another class, and finds moves that are unusual."""

import datetime
import os
from collections.abc import Mapping, Sequence

from ledger.records.school_terms import closing_day, terms_in
from ledger.schema.record_types import school_year
from pledger.drafts.names import level_in, sort_key, usual_spelling
from pledger.drafts.rows import Draft, WriterContext, make_records
from pledger.errors import CellProblem, ListRefused
from pledger.i18n import say
from pledger.workspace.model.gradebook import given_mark
from pledger.workspace.model.pupil import LEVEL, VOCATIONAL, Pupil, class_fault, some_of, stage_of
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.plan import ListPlan, fetch_verdicts, flush_outbox, make_plan
from pledger.workspace.tasks.recording.submit import typed_draft
from pledger.workspace.view.workspace_view import WorkspaceView

UNUSUAL_MOVE = "pupil.unusual_move"
"""Code of the doubt about a move for which `is_unusual` is true."""


def next_class(pupil: Pupil) -> str:
    """Propose the name of a pupil's class a year later: ``Year 7 Oak`` becomes ``Year 8 Oak``.

    Return "" unless the name has the pupil's year of study: only a person knows what follows "SS1A".
    """
    number = LEVEL.search(pupil.class_name)
    if number is None or int(number[0]) != pupil.level_number:
        return ""
    return LEVEL.sub(str(pupil.level_number + 1), pupil.class_name, count=1)


def level_to_type(class_name: str, level: str) -> str:
    """Return the year of study to fill in beside a class name; "" if the name already states it."""
    return "" if level == level_in(class_name) else level


def check_enrolments_unchanged(session: Session, moves: Sequence[Draft]) -> None:
    """Raise `ListRefused` if a colleague has withdrawn or corrected the present enrolment of a pupil.

    The class register on this computer does not know the colleague's change, so the pupil would move up from
    a wrong class.
    """
    pupils = [session.register.pupils[move.local_id] for move in moves]
    enrolled = [(pupil, enrolment) for pupil in pupils if (enrolment := pupil.enrolment) is not None]
    drafts = list[Draft]()
    writer = session.writer()
    for pupil, enrolment in enrolled:
        given = {"class_level": enrolment.facts["level"], "date": enrolment.day, "entry_type": "other"}
        drafts.append(_draft_enrolment(writer, pupil, given))
    verdicts = fetch_verdicts(session, drafts, make_records(drafts, os.urandom)) if drafts else None
    if verdicts is None:
        return
    changed = [
        pupil.local_id
        for (pupil, enrolment), verdict in zip(enrolled, verdicts.in_order, strict=True)
        if verdict.word in ("new", "withdrawn") or verdict.existing not in (None, enrolment.record)
    ]
    if changed:
        text = say(
            "a colleague has changed the enrolment of these pupils in the meantime: {names}. Get that "
            "colleague's lists (Settings, Colleagues), then move the pupils up again",
            some_of(changed),
        )
        raise ListRefused([CellProblem(file=say("Move up"), text=text)])


def plan_move(session: Session, move: Draft) -> ListPlan:
    """Check the enrolment of a move here and at the node. Nothing is signed."""
    if flush_outbox(session) and not session.outbox.waiting():
        check_enrolments_unchanged(session, [move])
    return make_plan(session, [move], again=True)


def is_unusual(pupil: Pupil, move: Draft) -> bool:
    """Return whether a pupil would skip a year, go down, or go up for the second time in a school year."""
    steps = move.fields["class_level"] - int(pupil.level) if pupil.level.isdecimal() else 1
    if steps == 1 and pupil.since:
        return school_year(datetime.date.fromisoformat(pupil.since)) == move.period
    return steps not in (0, 1)


def warnings_about_move(pupil: Pupil, move: Draft) -> list[str]:
    """Return a warning if a pupil's move to another class is unusual (`is_unusual`)."""
    warning = say(
        "{name} would go from year {old} to year {new}. Pupils normally move up by one year, once in a "
        "school year ({year}). Is that what you want?",
        name=pupil.name,
        old=pupil.level,
        new=move.fields["class_level"],
        year=move.period,
    )
    return [warning] if is_unusual(pupil, move) else []


def marks_going_along(session: Session, pupil: Pupil, move: Draft) -> dict[str, list[str]]:
    """Return the subjects of the marks that a move takes to the new class, by term (`Gradebook.stay_in`)."""
    view = WorkspaceView(session.workspace, session.store)
    terms = terms_in(session.record_schema)
    day = move.fields["date"]
    next_move = min((later.day for later in pupil.enrolments if later.day > day), default="9")
    subjects = {
        term: list[str]() for term in terms if day <= str(closing_day(move.period, term, terms)) < next_move
    }
    for held in view.in_year([pupil], move.period)[pupil.pseudonym]:
        if (mark := given_mark(held.record)) and mark.term in subjects:
            subjects[mark.term].append(mark.subject)
    return {term: sorted(names, key=sort_key) for term, names in subjects.items() if names}


def move_pupil(session: Session, pupil: Pupil, to_class: str, day: str, level: str = "") -> tuple[Draft, str]:
    """Return the enrolment that moves a pupil, and the name of the new class; raise as `draft_move`.

    ``to_class`` can be a level alone. Then the pupil keeps the letter of the class.
    """
    [to_class] = session.register.spellings([usual_spelling(to_class)]).values()
    move = draft_move(session.writer(), pupil, to_class, level or level_in(to_class), day)
    is_level_alone = to_class.isdecimal() and level in ("", to_class)
    keeps_letter = is_level_alone and level_in(pupil.class_name) == pupil.level
    return move, pupil.class_at(to_class) if keeps_letter else to_class


def draft_move(writer: WriterContext, pupil: Pupil, class_name: str, level: str, day: str) -> Draft:
    """Draft a pupil's enrolment in a class at a year of study. Raises `ListRefused` if a value is invalid."""
    if fault := class_fault(class_name, level):
        raise ListRefused([CellProblem(file=say("Move up"), text=fault)])
    entry_type = "next_year" if int(level) > pupil.level_number else "other"
    return _draft_enrolment(writer, pupil, {"class_level": level, "entry_type": entry_type, "date": day})


def _draft_enrolment(writer: WriterContext, pupil: Pupil, cells: Mapping[str, str]) -> Draft:
    """Draft an enrolment with ``cells``, and with the stage that follows from the class level."""
    stage = VOCATIONAL if pupil.stage == VOCATIONAL else stage_of(cells["class_level"])
    stage = stage if pupil.stage else ""  # England's enrolments have no stage
    return typed_draft(writer, "enrolment", pupil.local_id, {**cells, "stage": stage}, say("Move up"))
