"""Stores the draft of a new school year: who leaves, who goes into which class, and who is new.

`pledger.workspace.tasks.pupils.new_year` keeps the draft in step with the class register.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import date
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.drafts.names import level_in
from pledger.drafts.rows import LOCAL_ID, SECOND_NUMBER, Row
from pledger.workspace.model.pupil import Pupil, class_fault
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue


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


YEAR_DRAFT = SealedValue("new_year", YearDraft, Backup.WITH_RECORDS)


def write_draft(store: SealedStore, draft: YearDraft) -> None:
    """Store the draft in place of the earlier draft, durable on return."""
    YEAR_DRAFT.write(store, draft)


def _enrolled_on(pupil: Pupil) -> str:
    return pupil.enrolment.day if pupil.enrolment else ""
