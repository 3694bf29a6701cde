"""Cuts the sheets of a file into tables, and transposes the tables that have a column for each pupil."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

from ledger.sentence import Sentence
from pledger.imports.grid import Grid, numbers_of
from pledger.imports.lines import LineFinder
from pledger.imports.questions import NAME_FIELDS, YES, Dialogue, SchoolData
from pledger.imports.reader import FileSheets
from pledger.imports.subjects import NOTHING
from pledger.imports.words import field_called

_ALL = range(1, 2**31)
_TOP_ROWS = 40
_PUPILS_MIN = 3
"""Least number of known pupils that show a second column of names, or a row of names."""
_TABLES_MAX = 200
"""Most tables that are guessed in a sheet."""


def tables_of(file: FileSheets, school: SchoolData, dialogue: Dialogue) -> Iterator[Grid]:
    """Yield the tables of a file. Every cell with a value is in exactly one of them."""
    for number, sheet in enumerate(file.sheets, 1):
        whole = Grid(key=str(number), file=file.label_of(sheet), sheet=sheet)
        parts = [part for part in _parts_of(whole, school, dialogue) if part.rows] if sheet.rows else []
        for count, part in enumerate(parts, 1):
            table = replace(part, key=f"{number}.{count}") if count > 1 else part
            for column in table.columns:
                if dialogue.answer("repeat", table.about_column(column)) == YES:
                    table = table.filled_down(column)
            yield table


def _parts_of(grid: Grid, school: SchoolData, dialogue: Dialogue) -> list[Grid]:
    known = [
        (row, place)
        for row in grid.rows[:_TOP_ROWS]
        for place, text in grid.sheet.rows[row].items()
        if school.pupils.called(text)
    ]
    [(names_row, in_row)] = Counter(row for row, _ in known).most_common(1) or [(0, 0)]
    in_column = max(Counter(place for _, place in known).values(), default=0)
    turned = dialogue.answer("turned", *grid.about)
    if turned == YES or (not turned and in_row >= _PUPILS_MIN and in_row > 2 * in_column):
        return [replace(grid.turned(), titles=_titles(grid, range(1, names_row)))]
    answer = dialogue.answer("split", *grid.about)
    if answer == NOTHING:
        return [grid]
    if answer and not numbers_of(answer):
        dialogue.refuse("split", grid.about, Sentence("this table has no values there"))
    if answer and answer.strip()[0].isdecimal():
        return _cut_rows(grid, sorted(numbers_of(answer)))
    if starts := sorted(numbers_of(answer)) or _side_by_side(grid, known):
        return _cut_columns(grid, starts)
    rest, rows = grid, list[int]()
    while len(rows) < _TABLES_MAX and (start := LineFinder(rest, school, Dialogue({})).next_table()):
        rest = rest.part(range(start, _ALL.stop), _ALL)
        rows.append(start)
    return _cut_rows(grid, rows)


def _side_by_side(grid: Grid, known: Sequence[tuple[int, int]]) -> list[int]:
    """Return the columns where further tables begin: the header for names, or other pupils, come again."""
    names = list[int]()
    for row in grid.rows[:_TOP_ROWS]:
        cells = sorted(grid.sheet.rows[row].items())
        if first := next((text for _, text in cells if field_called(text) in NAME_FIELDS), ""):
            names = [place for place, text in cells if text == first]
            break
    if not names:
        counts = Counter(place for _, place in known)
        names = sorted(place for place, count in counts.items() if count >= _PUPILS_MIN)
    texts = [grid.text(row, place) for row, place in known if place in names]
    if len(set(texts)) < 0.7 * len(texts):  # the same pupils twice
        return []
    return [grid.columns[0] + place - names[0] for place in names[1:]]


def _cut_columns(grid: Grid, starts: Sequence[int]) -> list[Grid]:
    """Return tables side by side. Titles that only the first table has hold for all."""
    first, *others = (grid.part(_ALL, range(start, end)) for start, end in pairwise([1, *starts, _ALL.stop]))
    return [
        first,
        *(replace(part, titles=_titles(first, range(1, min(part.rows, default=1)))) for part in others),
    ]


def _cut_rows(grid: Grid, starts: Sequence[int]) -> list[Grid]:
    """Return tables below each other. The titles at the top of the sheet hold for all."""
    if not starts:
        return [grid]
    top = next((row for row in grid.rows if len(grid.sheet.rows[row]) > 2), 0)
    titles = _titles(grid, range(1, min(top, starts[0])))
    first, *others = (grid.part(range(start, end), _ALL) for start, end in pairwise([1, *starts, _ALL.stop]))
    return [first, *(replace(part, titles=titles) for part in others)]


def _titles(grid: Grid, rows: range) -> tuple[str, ...]:
    return tuple(" | ".join(grid.texts(row)) for row in grid.rows if row in rows)
