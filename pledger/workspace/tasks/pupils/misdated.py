"""Finds enrolments that put a pupil's class into a school year before the one in which it was stated.

Releases up to 0.3.0 signed today's class with the day on which the pupil had first come to the school.
"""

from collections.abc import Iterable, Iterator
from datetime import date

from ledger.records.record import Record
from ledger.schema.record_types import ends_in, school_year, starts_in
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.history import History

STAY_YEARS_MAX = 20
"""Nobody has been moved up from year to year for longer than this."""


def misdated_enrolments(
    pupils: Iterable[Pupil], history: History, today: date
) -> Iterator[tuple[Pupil, Record, dict[str, str]]]:
    """Yield each pupil with such an enrolment, its record, and the values that correct it."""
    for pupil in pupils:
        first = pupil.first_enrolment
        if first is None or first.level == 0 or first.year >= school_year(today):
            continue
        next_year = school_year(date(int(ends_in(first.year)), 9, 1))
        if _has_moved_on(pupil, next_year):  # spares reading the records of nearly all pupils
            continue
        if (held := history.find(pupil.pseudonym, first.record)) is None:
            continue
        stated = held
        while earlier := history.find(pupil.pseudonym, stated.record.supersedes or b""):
            stated = earlier
        year = school_year(date.fromtimestamp(stated.signed_ms / 1000))
        if first.day[5:7] == "08":  # a class list of August is for the coming year
            year = max(year, next_year)
        is_restated = held.record.fields["class_level"] != stated.record.fields["class_level"]
        is_restated &= held.record.period != stated.record.period
        if first.year < year and not (is_restated or _has_moved_on(pupil, year)):
            yield pupil, held.record, values_for_year(first.day, year)


def values_for_year(admitted_on: str, year: str) -> dict[str, str]:
    """Return the fields that enrol a pupil in her class of a school year, if she came before that year.

    A pupil who was admitted during the summer holidays keeps her way of entry.
    """
    first_day = {"date": f"{starts_in(year)}-09-01"}
    if admitted_on >= f"{starts_in(year)}-06-01":
        return first_day
    has_stayed = int(starts_in(year)) - int(admitted_on[:4]) <= STAY_YEARS_MAX
    return first_day | {"entry_type": "next_year" if has_stayed else "other"}


def _has_moved_on(pupil: Pupil, year: str) -> bool:
    """Return whether other records say that the pupil's first class was over when a school year began."""
    first, *later = pupil.enrolments
    first_day = f"{starts_in(year)}-09-01"
    return "" < pupil.left_on < first_day or any(
        move.day == first_day or (move.day < f"{ends_in(year)}-06-01" and move.level > first.level)
        for move in later
    )
