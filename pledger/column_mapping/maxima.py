"""Holds back the points that a file gives out of another maximum than their scale has, such as 38 of 40.

The maximum may stand in the header, in another column, in a row or in a title. It never changes a mark: a
person says whether the marks fit the scale. A cell such as "38/40" is no mark, and has its own question.
"""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.column_mapping.layout import Column, Layout
from pledger.column_mapping.marks import Scales, mark_of
from pledger.column_mapping.questions import OUT_OF, SUBJECT, VALUE, Form, Question
from pledger.column_mapping.records import RowOutcomes
from pledger.column_mapping.scopes import word_scope
from pledger.column_mapping.suggestions import meanings_called
from pledger.column_mapping.words import is_name, plain
from pledger.drafts.rows import YES, Row

_NAMED = re.compile(
    r"\b(?:max|макс|out ?of\b|possible|obtainable|available|denominator|full marks|возможн|из\b|sur\b)"
)
_AMOUNT = r"([1-9]\d{0,2})(?:[.,]0+)?(?![.,/]?\d)"
_IN_WORDS = re.compile(rf"{_NAMED.pattern}\D{{0,25}}{_AMOUNT}")
_IN_SIGNS = re.compile(
    rf"(?:(?<!\d)/ ?|\b0 ?[-–] ?|\bof ){_AMOUNT}|[(\[]{_AMOUNT}[)\]]|\b{_AMOUNT} ?(?:marks|points|pts|балл)"
)
_BARE = re.compile(_AMOUNT)
_PER_CENT = re.compile(r"%|per ?cent|процент")


class _Maximum(NamedTuple):
    """A place in a table that may give the maximum of a column's marks."""

    source: str
    """The text that a person finds there."""
    amounts: Mapping[int, int]
    """The maximum for each row."""
    is_named: bool
    """Whether words or signs call it a maximum. A bare number is one only if no mark exceeds it."""


def ask_about_maxima(layout: Layout, made: RowOutcomes, scales: Scales, form: Form) -> None:
    """Hold back or leave out each mark whose maximum in the file is not that of its scale."""
    if not any(scales.top(one.cells.get("scale", "")) for row in made.records.values() for one in row):
        return
    in_columns = list(_in_columns(layout, made))
    for column in layout.mapping.having(VALUE):
        records = _points_in(layout, column, made, scales)
        if not records:
            continue
        points = {row: float(record.cells[VALUE]) for row, record in records.items()}
        found = (*_in_header(column, made), *_in_rows(layout, column, made), *in_columns)
        maxima = [maximum for maximum in found if _fits(maximum, points)]
        of_one = list(_in_fractions(points))
        for row, record in records.items():
            top = scales.top(record.cells["scale"])
            if top == 100 and "%" in layout.grid.text(row, column.place):
                continue
            possible = of_one if top == 100 and _PER_CENT.search(plain(column.title)) else maxima + of_one
            if other := next((one for one in possible if one.amounts.get(row, top) != top), None):
                amount = str(other.amounts[row])
                about = word_scope(column.about, amount)
                answer = form.ask(Question(OUT_OF, about, column.title, (amount, str(top)), other.source))
                if answer != YES:
                    why = answer and Sentence("points out of {amount}", amount)
                    made.drop(row, record, why)
                    made.notes.update({(row, column.place): why} if why else {})


def _points_in(layout: Layout, column: Column, made: RowOutcomes, scales: Scales) -> dict[int, Row]:
    """Return each row's record from a column, if its scale counts points."""
    return {
        row: record
        for row, records in made.records.items()
        for record in records
        if scales.top(record.cells.get("scale", "")) and not record.faults
        if record.cell == layout.grid.place_of(row, column.place)[1]
        if (mark := mark_of(record.cells[VALUE])) and mark.value == record.cells[VALUE] and not mark.scale
    }


def _fits(maximum: _Maximum, points: Mapping[int, float]) -> bool:
    """Return whether marks may be out of a maximum. Some may exceed a named one, by a slip or a bonus."""
    within = [points[row] <= maximum.amounts[row] for row in points if row in maximum.amounts]
    return 2 * sum(within) >= len(within) if maximum.is_named else all(within)


def names_maximum(header: str) -> bool:
    """Return whether a header has a word such as "max" or "out of"."""
    return bool(_NAMED.search(plain(header)))


def _amount(text: str, *patterns: re.Pattern[str]) -> int:
    """Return the maximum that the first of the ``patterns`` finds in a text, or 0."""
    found = (
        pattern.fullmatch(text) if pattern is _BARE else pattern.search(plain(text)) for pattern in patterns
    )
    return next((int(match[match.lastindex or 0]) for match in found if match), 0)


def _in_fractions(points: Mapping[int, float]) -> Iterator[_Maximum]:
    """Yield the maximum 1 if no mark exceeds it, and some have a fraction: 0.85 may be 85 per cent."""
    fraction = next((amount for amount in points.values() if 0 < amount < 1), None)
    if fraction and max(points.values()) <= 1:
        yield _Maximum(str(fraction), dict.fromkeys(points, 1), is_named=False)


def _in_header(column: Column, made: RowOutcomes) -> Iterator[_Maximum]:
    for line, text in enumerate(column.header):
        named = _amount(text, _IN_WORDS, _IN_SIGNS)
        if amount := named or (line and _amount(text, _BARE)):
            yield _Maximum(text, dict.fromkeys(made.records, amount), bool(named))


def _in_rows(layout: Layout, column: Column, made: RowOutcomes) -> Iterator[_Maximum]:
    """Yield the maxima in the titles, and in the other rows that are no pupil's."""
    grid = layout.grid
    top = min(layout.header, default=0)
    first = min(made.pupils, default=0)
    for row in (row for row in grid.rows if row not in made.pupils and row not in layout.header):
        text = " ".join(grid.texts(row))
        is_named = names_maximum(text)
        cell = grid.text(row, column.place)
        is_under_header = top < row < first and not is_name(layout.mapping.name_in(grid, row))
        amount = _amount(cell, _BARE, _IN_WORDS, _IN_SIGNS) if is_named or is_under_header else 0
        if amount := amount or (row < top and _amount(text, _IN_WORDS)):
            yield _Maximum(text, dict.fromkeys(made.records, amount), is_named)


def _in_columns(layout: Layout, made: RowOutcomes) -> Iterator[_Maximum]:
    """Yield the columns that are called a maximum, or repeat a few numbers as a column of maxima does."""
    for column in (*layout.ignored, *layout.mapping.having(SUBJECT)):
        texts = {row: layout.grid.text(row, column.place) for row in made.records}
        different = set(texts.values())
        in_words = {text: amount for text in different if (amount := _amount(text, _IN_WORDS, _IN_SIGNS))}
        bare = {text: amount for text in different if (amount := _amount(text, _BARE))}
        is_named = bool(in_words) or names_maximum(column.title)
        is_label = any(amount > 100 and amount % 5 for amount in bare.values())  # such as room 101
        is_known = column.is_ambiguous or meanings_called(column.title) or column.place in layout.personal
        if is_named or (len(bare) == len(different) <= len(texts) / 2 and not (is_known or is_label)):
            known = bare | in_words
            amounts = dict[int, int]()
            last = 0
            for row, text in texts.items():  # a maximum may be written only where it changes
                if last := known.get(text, 0 if text else last):
                    amounts[row] = last
            yield _Maximum(column.title or layout.grid.column_name(column.place), amounts, is_named)
