"""Keeps the draft of a new school year: who leaves, who goes into which class, and who is new.

A ledger accepts no record about the future. So the draft stays on this computer, and each step is signed on
or after its day. A signed step leaves the draft. A pupil who has no step and no enrolment for the new year
gets a proposed step, so nobody is forgotten.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from typing import NamedTuple

from ledger.records.record_types import RecordSchema
from ledger.sentence import Sentence
from pledger.drafts.names import is_named, loose
from pledger.drafts.rows import LOCAL_ID, Row
from pledger.errors import CellProblem, ListRefused, Usage
from pledger.workspace.class_moves import next_class
from pledger.workspace.enrolment import class_in_row
from pledger.workspace.pupil import LEVEL, Namesakes, Pupil
from pledger.workspace.register import Register
from pledger.workspace.sealed import SealedStore, SealedValue

PREPARED_FROM_MONTH = 6
"""From June on, "the new school year" is the year that begins in September."""
CLASS_CHARS_MAX = 20
_FINAL_LEVELS = (4, 6, 9, 11, 12, 13)
"""Levels after which schools end. A school that has begun with its seventh classes has no leavers."""


class Step(NamedTuple):
    """What becomes of a pupil: a class in the new year, or else the way of leaving."""

    class_name: str = ""
    exit_type: str = ""


class ExpectedChild(NamedTuple):
    """A child in the new class list whom the class register lacks. Unknown values are empty."""

    name: str
    class_name: str
    local_id: str
    entry_type: str

    def row(self, number: int, first_day: str) -> Row:
        """Return the child as a row of a class list."""
        is_beginner = level_of(self.class_name) <= 1
        cells = {
            "name": self.name,
            "class": self.class_name,
            "date": first_day,
            "entry_type": self.entry_type or ("new" if is_beginner else "transfer"),
        }
        return Row(0, cells | ({LOCAL_ID: self.local_id} if self.local_id else {}), cell=str(number))


@dataclass(frozen=True, slots=True, kw_only=True)
class YearDraft:
    """The steps into a new school year that are not signed yet."""

    year: int = 0
    """The calendar year in which the school year begins."""
    last_day: str = ""
    """The day (ISO) on which the leavers leave."""
    first_day: str = ""
    is_saved: bool = False
    """Whether a person has looked through the proposed steps. Nothing is signed before."""
    steps: Mapping[bytes, Step] = field(default_factory=dict)
    """By pseudonym."""
    newcomers: tuple[ExpectedChild, ...] = ()
    unlisted: tuple[bytes, ...] = ()
    """Pseudonyms of the pupils whom the list of their new class lacks."""

    def without(self, pseudonyms: Collection[bytes]) -> YearDraft:
        """Return the draft without the steps of some pupils."""
        return replace(self, steps={key: step for key, step in self.steps.items() if key not in pseudonyms})

    def day_of_move(self, pupil: Pupil, today: date) -> str:
        """Return a pupil's first day (ISO) in the new class. A pupil has at most one enrolment on a day."""
        if _enrolled_on(pupil) < self.first_day:
            return self.first_day
        return max(today, date.fromisoformat(_enrolled_on(pupil)) + timedelta(days=1)).isoformat()


_DRAFT = SealedValue("new_year", YearDraft)


def level_of(class_name: str) -> int:
    """Return the level in the name of a class; 0 if the name has no number."""
    level = LEVEL.search(class_name)
    return int(level[0]) if level else 0


def read_draft(store: SealedStore, register: Register, record_schema: RecordSchema, today: date) -> YearDraft:
    """Return the draft of the school year that is next or has just begun, with a step for each open pupil."""
    year = today.year - (today.month < PREPARED_FROM_MONTH)
    draft = _DRAFT.read(store)
    if draft.year != year:
        has_quarters = "q1" in record_schema.kinds["subject_result"].schema["properties"]["term"]["enum"]
        last_day = f"{year}-06-30" if has_quarters else f"{year}-07-20"
        draft = YearDraft(year=year, last_day=last_day, first_day=f"{year}-09-01")
    return with_proposed_steps(draft, [pupil for pupil in register.pupils.values() if pupil.is_here])


def write_draft(store: SealedStore, draft: YearDraft) -> None:
    """Store the draft in place of the earlier draft, durable on return."""
    _DRAFT.write(store, draft)


def with_proposed_steps(draft: YearDraft, pupils: Sequence[Pupil]) -> YearDraft:
    """Return the draft with a step for exactly those of ``pupils`` who still need one."""
    top = max((level_of(pupil.class_name) for pupil in pupils), default=0)
    steps = dict[bytes, Step]()
    for pupil in pupils:
        step, is_in_new_year = draft.steps.get(pupil.pseudonym), _enrolled_on(pupil) >= f"{draft.year}-08-01"
        if is_in_new_year and step in (None, Step(pupil.class_name)):
            continue
        if step is not None:
            steps[pupil.pseudonym] = step
        elif all(movement.day >= f"{draft.year}-06-01" for movement in pupil.movements if movement.day):
            steps[pupil.pseudonym] = Step(pupil.class_name)  # enrolled in summer, for the new year
        elif not draft.is_saved and level_of(pupil.class_name) == top and top in _FINAL_LEVELS:
            steps[pupil.pseudonym] = Step(exit_type="completed")
        else:
            steps[pupil.pseudonym] = Step(next_class(pupil.class_name))
    return replace(draft, steps=steps)


def _enrolled_on(pupil: Pupil) -> str:
    return pupil.enrolment.day if pupil.enrolment else ""


def usual_step(steps: Iterable[Step]) -> Step:
    """Return the step that most pupils of a class take."""
    return Counter(steps).most_common(1)[0][0]


def check_draft(draft: YearDraft) -> None:
    """Raise `Usage` unless the days lie in the summer and autumn of the year, and each class has a level."""
    try:
        last, first = date.fromisoformat(draft.last_day), date.fromisoformat(draft.first_day)
    except ValueError:
        raise Usage("type both days like {example}", f"{draft.year}-09-01") from None
    is_iso = (last.isoformat(), first.isoformat()) == (draft.last_day, draft.first_day)
    if not (is_iso and date(draft.year, 5, 1) <= last < first):
        raise Usage(
            "the leavers' last day must be in May {year} or later, and before the first day", draft.year
        )
    if not date(draft.year, 8, 1) <= first <= date(draft.year, 12, 31):
        raise Usage("the first day must be between August and December {year}", draft.year)
    for step in draft.steps.values():
        if not step.exit_type and not _is_class_name(step.class_name):
            raise Usage("«{name}» is no name of a class: write it with its year, such as 8A", step.class_name)


def _is_class_name(name: str) -> bool:
    return LEVEL.search(name) is not None and len(name) <= CLASS_CHARS_MAX and name.isprintable()


def with_class_list(draft: YearDraft, register: Register, rows: Sequence[Row]) -> YearDraft:
    """Return the draft in which listed pupils go into their listed classes, and other children are new.

    A later list of a class replaces its newcomers. Raises `ListRefused` if a row is faulty or ambiguous.
    """
    here = {pupil.local_id: pupil for pupil in register.pupils.values() if pupil.is_here}
    namesakes, listed = Namesakes(here.values()), dict[bytes, Step]()
    newcomers, problems = list[ExpectedChild](), list[CellProblem]()
    for row in rows:
        if row.faults:
            problems += [row.problem(name, text) for name, text in row.faults.items()]
            continue
        name, local_id = row.cells.get("name", ""), row.cells.get(LOCAL_ID, "")
        class_name, _ = class_in_row(row.cells)
        pupils = [here[local_id]] if local_id in here else _meant(namesakes, name, class_name, draft)
        if fault := _fault_of(pupils, name, local_id, class_name, listed):
            problems.append(row.problem("name", fault))
        elif pupils:
            listed[pupils[0].pseudonym] = Step(class_name)
        else:
            newcomers.append(ExpectedChild(name, class_name, local_id, row.cells.get("entry_type", "")))
    if problems:
        raise ListRefused(problems)
    classes = {loose(step.class_name) for step in listed.values()}
    classes |= {loose(child.class_name) for child in newcomers}
    steps = {**draft.steps, **listed}
    expected = [key for key, step in steps.items() if loose(step.class_name) in classes]
    expected += [
        pupil.pseudonym
        for pupil in here.values()
        if pupil.pseudonym not in steps and loose(pupil.class_name) in classes
    ]
    return replace(
        draft,
        steps=steps,
        newcomers=(
            *(child for child in draft.newcomers if loose(child.class_name) not in classes),
            *newcomers,
        ),
        unlisted=tuple(key for key in dict.fromkeys([*draft.unlisted, *expected]) if key not in listed),
    )


def _meant(namesakes: Namesakes, name: str, class_name: str, draft: YearDraft) -> list[Pupil]:
    """Return the pupils whom a name in a class of the new year may mean.

    A beginner with the name of a leaver is another child: nobody goes back, or skips two levels.
    """
    fitting = [
        pupil
        for pupil in namesakes.called(name)
        if is_named(pupil.name, name) and 0 <= level_of(class_name) - level_of(pupil.class_name) <= 2
    ]
    planned = [
        pupil
        for pupil in fitting
        if loose(draft.steps.get(pupil.pseudonym, Step(pupil.class_name)).class_name) == loose(class_name)
    ]
    return planned or fitting


def _fault_of(
    pupils: Sequence[Pupil], name: str, local_id: str, class_name: str, listed: Collection[bytes]
) -> str:
    """Return why a row cannot be taken as it is; "" if it can. ``pupils`` are those whom it may mean."""
    if not _is_class_name(class_name):
        return Sentence("«{name}» is no name of a class: write it with its year, such as 8A", class_name)
    if len(pupils) > 1 or (pupils and pupils[0].pseudonym in listed):
        return Sentence("{name} may be more than one child: add a column with the pupil numbers", name)
    if pupils and pupils[0].local_id == local_id and not is_named(pupils[0].name, name):
        return Sentence(
            "{local_id} is {name} in the class register: another child needs another number",
            local_id,
            pupils[0].name,
        )
    return ""
