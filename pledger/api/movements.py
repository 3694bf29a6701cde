"""Drafts the class moves and leavings that a program asks for. The first pupil of a call is row 1.

A pupil whose record is in the class register already gets no draft, so a call can be repeated.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.drafts.facts import SOURCE
from pledger.drafts.names import loose
from pledger.drafts.rows import LOCAL_ID, Draft, Row
from pledger.errors import CellProblem
from pledger.workspace.model.pupil import Departure, Pupil
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.pupils.class_moves import UNUSUAL_MOVE, draft_move, is_unusual
from pledger.workspace.tasks.pupils.enrolment import draft_leaving
from pledger.workspace.tasks.recording.checks import PUPIL_LEFT
from pledger.workspace.tasks.recording.submit import current_writer


class Drafted(NamedTuple):
    """The unsigned records of pupils' moves or leavings, and the problems of the pupils who got none."""

    drafts: list[Draft]
    problems: list[CellProblem]


def draft_moves(
    session: Session,
    local_ids: Sequence[str],
    class_name: str,
    level: str,
    day: str,
    *,
    confirmed: Collection[str],
) -> Drafted:
    """Draft each pupil's enrolment in a class from ``day`` (ISO) on; raise as `draft_move`."""
    drafted = Drafted([], [])
    writer = current_writer(session)
    for row, pupil in _known_pupils(session, local_ids, drafted.problems):
        since = pupil.enrolment.day if pupil.enrolment else ""
        if (loose(pupil.class_name), pupil.level, since) == (loose(class_name), level, day):
            continue
        draft = _numbered(draft_move(writer, pupil, class_name, level, day), row)
        if pupil.left:
            drafted.problems.append(_has_left(row, pupil))
        elif day <= since:
            text = Sentence("the pupil joined the present class on {day}, so the move must be later", since)
            drafted.problems.append(row.problem("since", text))
        elif is_unusual(pupil, draft) and UNUSUAL_MOVE not in confirmed:
            text = Sentence(
                "the pupil would go from year {old} to year {new}, but pupils normally move up by one year, "
                "once in a school year",
                old=pupil.level,
                new=level,
            )
            drafted.problems.append(row.problem(LOCAL_ID, text, UNUSUAL_MOVE))
        else:
            drafted.drafts.append(draft)
    return drafted


def draft_leavings(session: Session, local_ids: Sequence[str], exit_type: str, day: str) -> Drafted:
    """Draft each pupil's leaving on ``day`` (ISO). Raises `ListRefused` for an invalid value."""
    drafted = Drafted([], [])
    writer = current_writer(session)
    for row, pupil in _known_pupils(session, local_ids, drafted.problems):
        if not pupil.left:
            draft = draft_leaving(writer, pupil, {"exit_type": exit_type, "date": day})
            drafted.drafts.append(_numbered(draft, row))
        elif pupil.departure != Departure(day, exit_type):
            drafted.problems.append(_has_left(row, pupil))
    return drafted


def _known_pupils(
    session: Session, local_ids: Sequence[str], problems: list[CellProblem]
) -> Iterator[tuple[Row, Pupil]]:
    """Yield each pupil once, and add a problem to ``problems`` for each unknown local id."""
    seen = set[str]()
    for number, local_id in enumerate(local_ids, start=1):
        row = Row(number, {LOCAL_ID: local_id}, file=SOURCE)
        pupil = session.register.pupils.get(local_id)
        if pupil is None:
            problems.append(row.problem(LOCAL_ID, session.writer().why_unknown(local_id), "pupil.unknown"))
        elif local_id not in seen:
            seen.add(local_id)
            yield row, pupil


def _numbered(draft: Draft, row: Row) -> Draft:
    return draft._replace(row=row.number, file=row.file)


def _has_left(row: Row, pupil: Pupil) -> CellProblem:
    text = Sentence("pupil {local_id} has left the school ({left})", local_id=pupil.local_id, left=pupil.left)
    return row.problem(LOCAL_ID, text, PUPIL_LEFT)
