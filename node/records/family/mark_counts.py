"""Counts a pupil's marks of a school year, so that the reader of a link learns if some are left out."""

from __future__ import annotations

from collections.abc import Iterable, Sequence, Set
from typing import Any

from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import envelope_of
from ledger.records.school_terms import class_of_mark, is_later_term, term_days, terms_in
from ledger.schema.record_types import ends_in, starts_in

MARK_KIND = "subject_result"


def years_of_marks(records: Iterable[Record]) -> list[str]:
    """Return the school years of the marks among ``records``, the newest first."""
    return sorted({record.period for record in records if record.kind == MARK_KIND}, reverse=True)


def of_later_terms(marks: Iterable[Record], earlier: Iterable[Record]) -> list[Record]:
    """Return those ``marks`` whose term comes after the term of every ``earlier`` mark."""
    covered = set(map(_term_of, earlier))
    return [mark for mark in marks if all(is_later_term(*_term_of(mark), *term) for term in covered)]


def _term_of(mark: Record) -> tuple[str, str]:
    return mark.period, mark.fields.get("term", "")


def year_value(
    portfolio: Portfolio, year: str, marks: Sequence[Record], later: Sequence[Record], erased: Set[str]
) -> dict[str, Any]:
    """Describe a school year for the reader of a link. ``marks`` are all marks that the school holds.

    ``held`` is their number in this year, and ``later`` how many of those are of terms after the link.
    ``has_gaps`` is 1 if the family forbade or erased marks of this year, so that the school may have given
    more than it holds.
    """
    return {
        "period": year,
        "held": sum(mark.period == year for mark in marks),
        "later": sum(mark.period == year for mark in later),
        "has_gaps": int(has_gaps(portfolio, year, erased)),
    }


def levels_of(portfolio: Portfolio, records: Iterable[Record]) -> dict[str, dict[str, int]]:
    """Return the years of study in which marks were given, by school year and term; 0 if no record tells."""
    marks = (record for record in records if record.kind == MARK_KIND and "term" in record.fields)
    levels = dict[str, dict[str, int]]()
    for year, term in {(mark.period, mark.fields["term"]) for mark in marks}:
        days = term_days(year, term, terms_in(portfolio.record_schema))
        levels.setdefault(year, {})[term] = class_of_mark(_levels_entered(portfolio, year), *days) or 0
    return levels


def _levels_entered(portfolio: Portfolio, year: str) -> list[tuple[str, int]]:
    """Return the day of each enrolment, with the level that it states for a school year, or else 0.

    An enrolment in summer may state the class of the next school year. The class before a return is unknown.
    """
    moves = [move.fields for move in portfolio.enrolments]
    entered = [("", 0)] if moves and moves[0].get("entry_type") == "re_entry" else []
    for move in moves:
        is_of_year = f"{starts_in(year)}-09-01" <= move["date"] < f"{ends_in(year)}-06-01"
        entered.append((move["date"], move.get("class_level", 0) if is_of_year else 0))
    return entered


def has_gaps(portfolio: Portfolio, year: str, erased: Set[str]) -> bool:
    """Return whether the family forbade recording at some time of a school year, or erased its marks.

    ``erased`` are the `ErasureProofs.erased_years` of marks. They count whatever date an undo has.
    """
    if not erased.isdisjoint({year, ""}):
        return True
    wishes = (wish for wish in portfolio_records(portfolio).known.values() if wish.request is not None)
    return any(_leaves_gaps(wish, _undone_on(portfolio, wish), year) for wish in wishes)


def _leaves_gaps(wish: Record, undone_on: str, year: str) -> bool:
    """Return whether a family's request, in force until ``undone_on``, may have blocked a year's marks.

    The node refuses marks while an erasure request is in force. That counts if it outlasted its deadline.
    """
    fields = wish.fields
    if wish.kind == "restriction" and fields.get("scope") == "recording":
        return bool(fields["from"] <= f"{ends_in(year)}-08-31" and undone_on >= f"{starts_in(year)}-09-01")
    if wish.kind == "request" and MARK_KIND in fields.get("kinds", ()):
        return bool(fields.get("period", year) == year and undone_on > fields["deadline"])
    return False


def _undone_on(portfolio: Portfolio, wish: Record) -> str:
    """Return the date (ISO) on which a family's request was undone; a far future date if it was not."""
    _, after = portfolio.ended.get(wish.hash, (None, None))
    return "9999-12-31" if after is None or after.request is None else envelope_of(after).day.isoformat()
