"""Holds a sheet of any format as the texts that a person sees in it. Rows and columns count from 1."""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cache, reduce
from typing import Literal

from ledger.caches import erasable_cache
from pledger.drafts.cells import CELL_CHARS_MAX, clean

type Oddity = Literal[
    "",
    "struck",
    "formula",
    "no_result",
    "error",
    "time",
    "long_number",
    "rounded",
    "quote",
    "format",
    "unsure",
]
"""A property of a cell that its text does not show: struck out, a formula's stored result, a formula without
a stored result, an error such as ``#N/A``, a time, a number that has lost digits, a typed number that is
shown rounded, an unclosed quotation mark, a number format that is not understood, or a style that may strike
out or change the cell, such as conditional formatting."""
type Shown = tuple[str, Oddity]
type Area = tuple[int, int, int, int]
"""The top row, left column, bottom row and right column of a block of cells."""

_AREA = re.compile(r"(?=[A-Z0-9])([A-Z]{0,3})([0-9]{0,7})(?::([A-Z]{0,3})([0-9]{0,7}))?")
LAST = 2**31
"""A number beyond all rows and columns."""


@dataclass(slots=True, kw_only=True)
class Sheet:
    """The cells of a sheet that are not empty, by row and column."""

    name: str = ""
    """The name on the tab; "" for a text file."""
    rows: dict[int, dict[int, str]] = field(default_factory=dict)
    merged: dict[int, dict[int, str]] = field(default_factory=dict)
    """The text of a merged area, for each of its other cells."""
    oddities: dict[int, dict[int, Oddity]] = field(default_factory=dict)
    sizes: dict[int, int] = field(default_factory=dict)
    """Number of cells in each row of a CSV file that has a value, with the empty cells."""
    hidden_rows: set[int] = field(default_factory=set)
    hidden_columns: set[int] = field(default_factory=set)
    is_hidden: bool = False

    @property
    def columns(self) -> list[int]:
        """The columns that have a cell."""
        return sorted(set[int]().union(*self.rows.values()))

    def put(self, row: int, column: int, text: str, oddity: Oddity = "") -> None:
        """Store a cell's text as a single line. A text that is too long for any field is truncated."""
        if text := in_line(text):
            self.rows.setdefault(row, {})[column] = text
            if oddity:
                self.oddities.setdefault(row, {})[column] = oddity

    def merge(self, areas: Iterable[Area]) -> None:
        """Give the text and oddity of each area's first cell to its others, and drop what they hide.

        All cells must be stored before.
        """
        for (top, left, _, _), row, columns in self._parts_of(areas):
            text = self.rows.get(top, {}).get(left)
            oddity = self.oddities.get(top, {}).get(left)
            for column in columns:
                if (row, column) != (top, left):
                    self.rows[row].pop(column, None)
                    self.oddities.get(row, {}).pop(column, None)
                if text:
                    self.merged.setdefault(row, {})[column] = text
                if oddity:
                    self.oddities.setdefault(row, {})[column] = oddity
        self.rows = {row: cells for row, cells in self.rows.items() if cells}

    def doubt(self, areas: Iterable[Area]) -> None:
        """Give the oddity "unsure" to the cells in these areas, unless they are struck out anyway."""
        for _, row, columns in self._parts_of(areas):
            for column in self.rows[row].keys() & columns:
                if self.oddities.setdefault(row, {}).get(column) != "struck":
                    self.oddities[row][column] = "unsure"

    def _parts_of(self, areas: Iterable[Area]) -> Iterator[tuple[Area, int, list[int]]]:
        """Yield each area with each of its rows that has cells, and with its columns that have cells."""
        rows = sorted(self.rows)
        columns = self.columns
        for area in areas:
            top, left, bottom, right = area
            inside = columns[bisect_left(columns, left) : bisect_right(columns, right)]
            for row in rows[bisect_left(rows, top) : bisect_right(rows, bottom)]:
                yield area, row, inside


@erasable_cache(maxsize=4096)  # thousands of cells repeat a few hundred texts
def in_line(text: str) -> str:
    """Return a cell's text cleaned, on a single line, and truncated if it is too long for any field."""
    cleaned = clean(" ".join(text.split())[: CELL_CHARS_MAX + 1])
    return " ".join(cleaned.split())  # cleaning may have joined two spaces


@cache
def letters_of(column: int) -> str:
    """Return the letters of a column: "A" for 1, "AB" for 28."""
    before, last = divmod(column - 1, 26)
    return (letters_of(before) if before > 0 else "") + chr(ord("A") + last)


@cache
def column_of(letters: str) -> int:
    """Return the number of a column: 28 for "AB"."""
    return reduce(lambda number, letter: number * 26 + ord(letter) - ord("A") + 1, letters, 0)


def areas_of(names: str) -> Iterator[Area]:
    """Yield the areas in a text such as ``A1:B7 D4 F:F``."""
    for name in _AREA.finditer(names.replace("$", "")):
        left, top, right, bottom = name.groups() if ":" in name[0] else name.group(1, 2, 1, 2)
        yield int(top or 1), column_of(left) or 1, int(bottom or LAST), column_of(right) or LAST


def without_struck(runs: Iterable[tuple[str, bool]]) -> Shown:
    """Join the parts of a text that are not struck out. If there are none, return all as "struck"."""
    runs = list(runs)
    kept = "".join(text for text, is_struck in runs if not is_struck)
    return (kept, "") if kept.strip() else ("".join(text for text, _ in runs), "struck")
