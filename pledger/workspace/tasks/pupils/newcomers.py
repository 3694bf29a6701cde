"""Enrols children whose values are given exactly, by a program or on the command line.

They are checked like the rows of a class list (`pledger.workspace.tasks.pupils.enrolment`). Where the reading
of a list would tidy a value or ask a person, a newcomer has a problem.
"""

import datetime
import re
import unicodedata
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import Literal

from ledger.sentence import Sentence
from pledger.drafts.cells import cell_fault, clean
from pledger.drafts.facts import NO_TEXT, SOURCE
from pledger.drafts.names import level_in
from pledger.drafts.rows import LOCAL_ID, SECOND_NUMBER, Row
from pledger.errors import CellProblem
from pledger.workspace.model.pupil import level_of_class
from pledger.workspace.store.register import Register
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.pupils.enrolment import (
    ChildState,
    Enrolment,
    ListedChild,
    ShownNotice,
    read_enrolment,
)

_ATTRIBUTES = {
    LOCAL_ID: "pupil",
    "name": "name",
    "class": "class_name",
    "stage": "class_level",
    "date": "since",
    "entry_type": "how",
}
"""Each cell of a class list to the attribute of `Newcomer` from which the cell is filled."""
NAMESAKE = "pupil.namesake"
_DOUBTS: Mapping[ChildState, str] = {
    "namesake": NAMESAKE,
    "back": "pupil.returning",
    "here": "pupil.other_class",
}
"""The code of the question that a child in each state can raise."""
CHILD_DOUBTS = (NAMESAKE, _DOUBTS["back"])
"""The questions whose answer yes leads to an enrolment."""

EntryType = Literal["new", "transfer", "re_entry", "next_year", "other"]


@dataclass(frozen=True, slots=True)
class Newcomer:
    """A child to enrol. ``since`` and ``how`` are signed, so they are never guessed.

    In a ledger without classes, leave out ``class_name`` and ``class_level``; ``how`` is optional there.

    Example::

        Newcomer("p1", "Ada Byron", "10A", since=date(2026, 9, 1), how="transfer")
    """

    pupil: str
    """The school's own id of the pupil. It stays in the workspace, like the name and the class."""
    name: str = field(repr=False)
    class_name: str = ""
    """The name of the class, such as ``10A`` or "Sunflowers". Only its year of study is recorded.
    ``10a`` and ``10 A`` mean the same class, which keeps its spelling."""
    since: datetime.date = field(kw_only=True)
    """The first day in this class, and not at the school: certificates show the class for that day's year."""
    how: EntryType | None = field(default=None, kw_only=True)
    class_level: int | None = field(default=None, kw_only=True)
    """The year of study; 0 for pre-school. By default it is the year of the pupils in this class. For a new
    class it is the year that the name states, as ``10A`` and ``Year 7 Oak`` do, and ``Room 3`` does not."""
    second_number: str = field(default="", kw_only=True, repr=False)
    """A further number, such as the state's, by which files can name the pupil. It stays in the workspace. A
    pupil who is enrolled already gets it too."""
    same_as: str = field(default="", kw_only=True)
    """The earlier id of a former pupil who comes back under a new one. Her two enrolments are linked, so that
    no record is signed in both."""
    confirmed: Collection[str] = field(default=(), kw_only=True)
    """Codes of the doubts that a person has answered with "it is right", such as ``pupil.namesake``."""


def read_newcomers(
    session: Session,
    newcomers: Sequence[Newcomer],
    notice: ShownNotice,
    source: str = SOURCE,
    *,
    any_year: bool = False,
) -> Enrolment:
    """Compare children with the class register; return the drafts for the new children, and all problems.

    The first child is row 1, and a problem names an attribute of `Newcomer`. ``source`` stands in labels
    where the name of a file would be. ``any_year`` is as in `read_enrolment`.
    """
    given = list[tuple[Newcomer, Row]]()
    problems = list[CellProblem]()
    usual_level = cache(partial(default_level, session.register))
    for number, newcomer in enumerate(newcomers, start=1):
        values = _values_of(newcomer, usual_level)
        row = Row(number, {name: str(value) for name, value in values.items()}, file=source, cell=str(number))
        faults = [row.problem(name, fault) for name, value in values.items() if (fault := _fault_of(value))]
        problems += faults
        given += [] if faults else [(newcomer, row)]
    said = {row.address: newcomer.same_as or True for newcomer, row in given}
    enrolment = read_enrolment(
        session,
        [row for _, row in given],
        notice,
        said,
        any_year=any_year,
        gives_numbers=False,
    )
    problems += enrolment.problems
    for (newcomer, row), child in zip(given, enrolment.children, strict=True):
        problems += _objections(newcomer, row, child)
    named = (replace(problem, column=_ATTRIBUTES.get(problem.column, problem.column)) for problem in problems)
    return replace(enrolment, problems=list(named))


def default_level(register: Register, class_name: str) -> str:
    """Return the year of study of a newcomer without `Newcomer.class_level`; "" if it has to be given."""
    if pupils := register.in_class(class_name):
        return level_of_class(pupils, class_name)
    spelled_out = re.match(r"(?:year|grade) 0?([0-9]+)", class_name, re.IGNORECASE)
    return spelled_out[1] if spelled_out else level_in(class_name)


def _values_of(newcomer: Newcomer, usual_level: Callable[[str], str]) -> dict[str, object]:
    since = newcomer.since
    level = newcomer.class_level
    level_text = usual_level(str(newcomer.class_name)) if level is None else str(level)
    optional = {
        "class": newcomer.class_name,
        "class_level": level_text,
        "entry_type": newcomer.how or "",
        SECOND_NUMBER: newcomer.second_number,
    }
    return {
        LOCAL_ID: newcomer.pupil,
        "name": newcomer.name,
        "date": since.isoformat() if isinstance(since, datetime.date) else since,
    } | {name: value for name, value in optional.items() if value != ""}


def _fault_of(value: object) -> str:
    """Return why a value cannot be stored unchanged in the class register, or ""."""
    if not isinstance(value, str):
        return Sentence(NO_TEXT, type(value).__name__)
    if not value.strip():
        return Sentence("must not be empty")
    return cell_fault(value) or (_as_changed(value, clean(value)) if clean(value) != value else "")


def _objections(newcomer: Newcomer, row: Row, child: ListedChild) -> Iterator[CellProblem]:
    """Yield any unconfirmed warning about a child, and a problem for each value that would be altered."""
    code = _DOUBTS.get(child.state)
    is_in_class = child.state == "here" and child.pupil.class_name == child.row.cells["class"]
    if code and child.text and not (child.same_as or is_in_class) and code not in newcomer.confirmed:
        yield row.problem(LOCAL_ID, child.text, code)
    for name, text in row.cells.items() if child.is_chosen else ():
        is_redated = child.admitted_on and name in ("date", "entry_type")
        if name != "class" and child.row.cells[name] != text and not is_redated:
            yield row.problem(name, _as_changed(text, child.row.cells[name]))


def _as_changed(given: str, text: str) -> str:
    if given != text == unicodedata.normalize("NFC", given):  # the two look alike
        return Sentence("the text has accents as separate characters: convert it to Unicode form NFC")
    return Sentence("this value can be recorded only as {text}: use that spelling", repr(text))
