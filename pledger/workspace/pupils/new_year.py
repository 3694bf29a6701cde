"""Keeps the draft of a new school year: who leaves, who goes into which class, and who is new.

A ledger accepts no record about the future. So the draft stays on this computer, and each step is signed on
or after its day. The class register decides which steps remain: a step that anybody has signed leaves the
draft, and a pupil without a step gets a proposed step. So nobody is forgotten, and nobody moves twice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from typing import NamedTuple

from ledger.schema.record_types import RecordSchema
from ledger.sentence import Sentence
from pledger.drafts.names import is_named, level_in, loose
from pledger.drafts.rows import LOCAL_ID, SECOND_NUMBER, Row
from pledger.errors import Usage
from pledger.workspace.model.local_ids import is_id_in_class
from pledger.workspace.model.pupil import Pupil, class_fault
from pledger.workspace.pupils.class_moves import level_to_type, next_class
from pledger.workspace.store.encrypted import SealedStore, SealedValue
from pledger.workspace.store.register import Register

PREPARED_FROM_MONTH = 6
"""From June on, "the new school year" is the year that begins in September."""
_FINAL_LEVELS = (4, 6, 9, 11, 12, 13)
"""Levels after which schools end. A school that has begun with its seventh classes has no leavers."""


class Step(NamedTuple):
    """The planned change for a pupil in the new school year: the next class, or the way of leaving."""

    class_name: str = ""
    exit_type: str = ""
    day: str = ""
    """The pupil's own first or last day (ISO); empty for the day of the whole school."""
    typed_level: str = ""
    """The year of study, unless the name of the class states it."""

    @property
    def level(self) -> str:
        """The year of study in the new class; "" for a leaver, and while a person still has to say it."""
        return self.typed_level or level_in(self.class_name)

    @property
    def fault(self) -> str:
        """Why this planned move to the next class cannot be signed, or ""."""
        if self.exit_type:
            return ""
        if not self.class_name:
            return Sentence(
                "for each class, enter its next class or mark it as leaving: fill in the empty rows"
            )
        return class_fault(self.class_name, self.level)


def step_into(class_name: str, level: str, day: str = "") -> Step:
    """Return the plan to move a pupil into a class with this year of study."""
    return Step(class_name, day=day, typed_level=level_to_type(class_name, level))


def step_up(pupil: Pupil) -> Step:
    """Propose next year's class for a pupil who moves up.

    The step is empty if a person has to choose the class.
    """
    class_name = next_class(pupil)
    return step_into(class_name, str(pupil.level_number + 1)) if class_name else Step()


class ExpectedChild(NamedTuple):
    """A child in the new class list whom the class register lacks. Unknown values are empty."""

    name: str
    class_name: str
    local_id: str
    entry_type: str
    day: str
    level: str = ""
    second_number: str = ""

    def row(self, number: int, first_day: str, entry_type: str) -> Row:
        """Return the child as a row of a class list. A person's answers stand for what the list lacked."""
        cells = {
            "name": self.name,
            "class": self.class_name,
            "class_level": self.level,
            SECOND_NUMBER: self.second_number,
            "date": self.day or first_day,
            "entry_type": self.entry_type or entry_type,
        }
        return Row(0, cells | ({LOCAL_ID: self.local_id} if self.local_id else {}), cell=str(number))


@dataclass(frozen=True, slots=True, kw_only=True)
class YearDraft:
    """The unsigned plan for a new school year: who moves up, leaves or joins.

    Pupils are identified by pseudonym, and days are ISO dates.
    """

    year: int = 0
    """The calendar year in which the school year begins."""
    last_day: str = ""
    """The day on which the leavers leave."""
    first_day: str = ""
    is_saved: bool = False
    """Whether a person has looked through the proposed steps. Nothing is signed before."""
    steps: Mapping[bytes, Step] = field(default_factory=dict)
    enrolments: Mapping[bytes, bytes] = field(default_factory=dict)
    """For each pupil, the hash of the enrolment that was current when the step was planned."""
    newcomers: tuple[ExpectedChild, ...] = ()
    unlisted: tuple[bytes, ...] = ()
    """Pupils whom the list of their new class lacks."""
    overtaken: tuple[bytes, ...] = ()
    """Pupils whose step was replaced or dropped, because their class changed after the step was made."""

    def day_of(self, pupil: Pupil) -> str:
        """Return the day on which a pupil is planned to leave, or to start in the new class."""
        step = self.steps[pupil.pseudonym]
        return step.day or (self.last_day if step.exit_type else self.first_day)

    def order_fault(self, pupil: Pupil) -> str:
        """Return why a pupil's step needs a later day, or "". A pupil has at most one enrolment on a day."""
        since = _enrolled_on(pupil)
        day = self.day_of(pupil)
        if since < day or (since == day and self.steps[pupil.pseudonym].exit_type):
            return ""
        return Sentence(
            "this pupil joined the current class on {day}: enter a later date in the pupil's row of the "
            "draft for the new school year",
            since,
        )

    def is_repeating(self, pupil: Pupil) -> bool:
        """Return whether the draft has a pupil repeat the year of study."""
        level = self.steps.get(pupil.pseudonym, Step()).level
        is_same = level == pupil.level and pupil.level_number > 0  # pre-school lasts several years
        return is_same and not (self.has_begun(pupil) or self.is_admitted_for(pupil))

    def has_begun(self, pupil: Pupil) -> bool:
        """Return whether a pupil is already enrolled in a class of the new school year."""
        return _enrolled_on(pupil) >= f"{self.year}-08-01"

    def is_admitted_for(self, pupil: Pupil) -> bool:
        """Return whether a pupil came to the school in this summer or later."""
        return all(movement.day >= f"{self.year}-06-01" for movement in pupil.movements if movement.day)

    def day_fault(self, day: str, *, is_last: bool) -> str:
        """Return why ``day`` cannot be a leaver's last day (``is_last``) or a first day in class, or ""."""
        earliest = f"{self.year}-05-01" if is_last else f"{self.year}-09-01"
        try:
            is_fitting = earliest <= day == date.fromisoformat(day).isoformat() <= f"{self.year}-12-31"
        except ValueError:
            is_fitting = False
        if is_fitting:
            return ""
        if is_last:
            return Sentence(
                "the last day must be between May and December {year}, not {day}", year=self.year, day=day
            )
        return Sentence(
            "the first day must be between September and December {year}, not {day}", year=self.year, day=day
        )


_DRAFT = SealedValue("new_year", YearDraft)


def read_draft(store: SealedStore, register: Register, record_schema: RecordSchema, today: date) -> YearDraft:
    """Return the plan for the school year that is next or has just begun, updated by `refresh_draft`."""
    year = today.year - (today.month < PREPARED_FROM_MONTH)
    draft = _DRAFT.read(store)
    if draft.year != year:
        has_quarters = "q1" in record_schema.kinds["subject_result"].schema["properties"]["term"]["enum"]
        last_day = f"{year}-06-30" if has_quarters else f"{year}-07-20"
        draft = YearDraft(year=year, last_day=last_day, first_day=f"{year}-09-01")
    return refresh_draft(draft, [*register.pupils.values()])


def write_draft(store: SealedStore, draft: YearDraft) -> None:
    """Store the draft in place of the earlier draft, durable on return."""
    _DRAFT.write(store, draft)


def refresh_draft(draft: YearDraft, pupils: Sequence[Pupil]) -> YearDraft:
    """Update the new year's plan: drop finished changes, and propose one for each pupil who has none."""
    here = [pupil for pupil in pupils if pupil.is_here]
    steps = {pupil.pseudonym: draft.steps[pupil.pseudonym] for pupil in here if _has_open_step(draft, pupil)}
    by_class = _steps_by_class(draft, here, steps)
    top = _top_level(draft, pupils)
    for pupil in here:
        if pupil.pseudonym not in steps and not draft.has_begun(pupil):
            of_classmates = by_class.get((pupil.class_name, pupil.level), [])
            steps[pupil.pseudonym] = _proposed_step(draft, pupil, of_classmates, top)
    overtaken = [pupil.pseudonym for pupil in here if _is_overtaken(draft, pupil, steps.get(pupil.pseudonym))]
    return replace(
        draft,
        steps=steps,
        enrolments={pupil.pseudonym: _enrolment_of(pupil) for pupil in here},
        newcomers=_still_expected(draft.newcomers, [pupil for pupil in here if draft.is_admitted_for(pupil)]),
        overtaken=tuple(dict.fromkeys([*draft.overtaken, *overtaken])),
    )


def _steps_by_class(
    draft: YearDraft, here: Sequence[Pupil], steps: Mapping[bytes, Step]
) -> dict[tuple[str, str], list[Step]]:
    """Group the ``steps`` of the pupils who are still in the old year by class and level."""
    by_class = dict[tuple[str, str], list[Step]]()
    for pupil in here:
        if pupil.pseudonym in steps and not (draft.has_begun(pupil) or draft.is_admitted_for(pupil)):
            by_class.setdefault((pupil.class_name, pupil.level), []).append(steps[pupil.pseudonym])
    return by_class


def _top_level(draft: YearDraft, pupils: Sequence[Pupil]) -> int:
    """Return the school's highest level, counting the pupils who left at the end of the old year."""
    of_old_year = (pupil for pupil in pupils if pupil.is_here or pupil.left_on >= f"{draft.year}-05-01")
    return max((pupil.level_number for pupil in of_old_year), default=0)


def _proposed_step(draft: YearDraft, pupil: Pupil, of_classmates: Sequence[Step], top: int) -> Step:
    """Return the likely step for a pupil who has none. ``top`` is the school's highest level."""
    if draft.is_admitted_for(pupil):
        return step_into(pupil.class_name, pupil.level)
    if of_classmates:
        return usual_step(of_classmates)
    if pupil.level_number == top and top in _FINAL_LEVELS:
        return Step(exit_type="completed")
    return step_up(pupil)


def _has_open_step(draft: YearDraft, pupil: Pupil) -> bool:
    """Return whether a pupil's planned move or leaving is not done yet, and still fits her enrolment."""
    step = draft.steps.get(pupil.pseudonym)
    if step is None or (draft.has_begun(pupil) and loose(step.class_name) == loose(pupil.class_name)):
        return False
    if step.exit_type and not draft.has_begun(pupil):
        return True
    return draft.enrolments.get(pupil.pseudonym) == _enrolment_of(pupil)


def _is_overtaken(draft: YearDraft, pupil: Pupil, step_now: Step | None) -> bool:
    """Return whether a pupil's stored step was replaced or dropped without having been carried out."""
    stored = draft.steps.get(pupil.pseudonym)
    if stored is None or stored == step_now:
        return False
    return step_now is not None or loose(stored.class_name) != loose(pupil.class_name)


def _still_expected(
    newcomers: Iterable[ExpectedChild], admitted: Sequence[Pupil]
) -> tuple[ExpectedChild, ...]:
    """Return the newcomers who are not among the ``admitted`` pupils. A pupil stands for one child."""
    unmatched = list(admitted)
    expected = list[ExpectedChild]()
    for child in newcomers:
        if pupil := next((pupil for pupil in unmatched if _is_enrolled_as(child, pupil)), None):
            unmatched.remove(pupil)
        else:
            expected.append(child)
    return tuple(expected)


def _is_enrolled_as(child: ExpectedChild, pupil: Pupil) -> bool:
    """Return whether an enrolled pupil is the expected newcomer ``child``.

    A pupil who was added by hand has a generated local id, so name and class are compared instead.
    """
    if child.local_id and not is_id_in_class(pupil.local_id, pupil.class_name):
        return child.local_id == pupil.local_id and is_named(pupil.name, child.name)
    return loose(pupil.class_name) == loose(child.class_name) and is_named(pupil.name, child.name)


def _enrolled_on(pupil: Pupil) -> str:
    return pupil.enrolment.day if pupil.enrolment else ""


def _enrolment_of(pupil: Pupil) -> bytes:
    return pupil.enrolment.record if pupil.enrolment else b""


def usual_step(steps: Iterable[Step]) -> Step:
    """Return the most common of the changes that are planned for a class's pupils in the new year."""
    return Counter(steps).most_common(1)[0][0]


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """How many pupils' changes of one kind can be signed today, and how many must wait for a later day."""

    due: int
    later: int
    next_day: str
    """The first of the later days (ISO); empty if nobody waits."""


def progress_of(register: Register, draft: YearDraft, today: date) -> dict[str, Progress]:
    """Return the numbers of due and of later changes for each step: ``leave``, ``move`` and ``enrol``."""
    days: dict[str, list[str]] = {"leave": [], "move": []}
    for pupil in register.pupils.values():
        if step := draft.steps.get(pupil.pseudonym):
            days["leave" if step.exit_type else "move"].append(draft.day_of(pupil))
    days["enrol"] = [child.day or draft.first_day for child in draft.newcomers]
    return {
        name: Progress(due=len(all_days) - len(later), later=len(later), next_day=min(later, default=""))
        for name, all_days in days.items()
        for later in [[day for day in all_days if day > today.isoformat()]]
    }


def check_draft(draft: YearDraft) -> None:
    """Raise `Usage` unless the new year's plan has dates in summer or autumn, and a level for each class."""
    faults = [draft.day_fault(draft.last_day, is_last=True), draft.day_fault(draft.first_day, is_last=False)]
    if draft.last_day >= draft.first_day:
        faults.append(Sentence("the last day of the leavers must be before the first day of the new year"))
    for step in set(draft.steps.values()):
        faults.append(step.fault)
        faults.append(step.day and draft.day_fault(step.day, is_last=bool(step.exit_type)))
    if fault := next(filter(None, faults), ""):
        raise Usage(fault)
