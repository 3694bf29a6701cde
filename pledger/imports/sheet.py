"""Holds a sheet of a workbook as texts, within size limits, for every format of workbooks.

A date becomes an ISO date in every number format, 5.0 becomes 5, and 7 in the format 000 becomes the 007 that
people see. Cells without a clear text get a fault: formulas, errors, times, logical values, percentages.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.errors import ListMalformed, no_list
from pledger.imports.csv_text import COLUMNS_MAX, CsvLine

SHEET_ROWS_MAX = 60_000
"""Most rows of a sheet. A large school has fewer marks in a year."""
CELL_CHARS_MAX = 32 * 1024 * 1024
"""Most characters in all cells together. A repeated text counts each time."""
NUMBER_BELOW = 10**15
"""A spreadsheet keeps 15 digits and has replaced the last digits of longer numbers by zeros."""
DAYS_BELOW = 10**6
"""A larger count of days is not a date: it would be after the year 4637."""
FIRST_DAYS = (datetime.date(1899, 12, 30), datetime.date(1904, 1, 1))
"""The days from which workbooks count dates. The later day applies if the workbook says so."""

_TIME = Sentence("the cell is formatted as a time: type the text, or format the column as text")
_NO_FORMAT = re.compile(r'"[^"]*"|\\.|[_*].|\[(?![hms]+\])[^\]]*\]|;.*', re.DOTALL)
"""Parts of a number format that do not change the number: texts, spaces, colours, and formats for other signs
of the number."""
_DATE_LETTERS = re.compile("[dmyhs]", re.IGNORECASE)
_DATE_FORMATS = {str(code) for code in (*range(14, 23), *range(27, 37), *range(45, 48), *range(50, 59))}
"""Numbers of built-in date formats, which every program knows."""
_PERCENT_FORMATS = {"9", "10"}
_NO_DAY = 60
"""The day 29 February 1900 did not exist, but spreadsheets count it."""


class Merge(NamedTuple):
    """A merged area: the first and last row from 1, the first and last column from 0."""

    top: int
    left: int
    bottom: int
    right: int


class Value(NamedTuple):
    """The text of a cell, and the fault of the cell ("" if there is none)."""

    text: str
    fault: str = ""

    def of_formula(self) -> Value:
        """Return a copy of the value with an error message that asks for the value instead of a formula."""
        return Value(self.text, Sentence("a formula: write the value itself (copy it, paste it as a value)"))


@dataclass(frozen=True, slots=True, kw_only=True)
class Sheet:
    """The rows of a sheet that are not empty, all with the same number of cells."""

    lines: Sequence[CsvLine]
    hidden_rows: int
    merges: tuple[Merge, ...] = ()


class SheetCells:
    """Collects the cells of a sheet in any order. Empty cells take no memory."""

    def __init__(self, file: str) -> None:
        """Start an empty sheet. ``file`` is the workbook's name in errors."""
        self._file, self._chars = file, 0
        self._rows: dict[int, tuple[list[str], dict[int, Value]]] = {}
        """For each row: its texts, and its values with a fault."""
        self.hidden_rows: set[int] = set()
        self.merges: list[Merge] = []

    def put(self, row: int, place: int, value: Value) -> None:
        """Put a value into a row (from 1) and a column (from 0).

        Raises `ListMalformed` if the cell is outside the size of a list, or if the sheet has too many
        characters.
        """
        if row > SHEET_ROWS_MAX or place >= COLUMNS_MAX:
            outside = Sentence(
                "a value in column {column} of this row, beyond the largest size of a list: delete it, or "
                "cut the list into parts of {columns} columns and {rows} rows at most",
                place + 1,
                COLUMNS_MAX,
                SHEET_ROWS_MAX,
            )
            raise no_list(self._file, outside, row=row)
        cells, special = self._rows.setdefault(row, ([], {}))
        cells += [""] * (place + 1 - len(cells))
        cells[place] = value.text
        special.pop(place, None)  # some programs write a cell twice, and the last value counts
        if value.fault:
            special[place] = value
        self._chars += len(value.text)
        if self._chars > CELL_CHARS_MAX:
            text = Sentence(
                "its cells hold over {cell_chars_max} million characters: is it a list?",
                CELL_CHARS_MAX // 2**20,
            )
            raise no_list(self._file, text)

    def sheet(self) -> Sheet:
        """Return the sheet with all cells that were put here."""
        width = max((len(cells) for cells, _ in self._rows.values()), default=0)
        lines = []
        for row, (cells, special) in sorted(self._rows.items()):
            cells += [""] * (width - len(cells))
            lines.append(CsvLine(row, cells, "", {place: value.fault for place, value in special.items()}))
        hidden = len(self.hidden_rows & self._rows.keys())
        return Sheet(lines=lines, hidden_rows=hidden, merges=tuple(self.merges))


@contextmanager
def reporting_damage(file: str) -> Iterator[None]:
    """Turn the exceptions of workbook readers into `ListMalformed`."""
    try:
        yield
    except ListMalformed:
        raise
    except Exception as error:  # xlrd raises errors of any class, even AssertionError
        raise no_list(
            file, Sentence("a damaged or protected workbook ({problem}): save it again as XLSX", error)
        ) from None


def no_sheet_error(file: str, name: str, names: Iterable[str]) -> ListMalformed:
    """Return the error that a workbook has no sheet with this name."""
    text = Sentence("has no sheet {sheet}; its sheets are {sheets}", repr(name), ", ".join(names))
    return no_list(file, text)


def shown_format(code: str) -> str:
    """Return the part of a number format that decides between number, date and percentage."""
    return _NO_FORMAT.sub("", code)


def boolean_value(is_yes: bool) -> Value:
    """Return a spreadsheet's TRUE or FALSE as a cell value, with an error, because no field accepts it."""
    text = Sentence("the cell contains TRUE or FALSE: type the word or number that you mean")
    return Value("TRUE" if is_yes else "FALSE", text)


def error_value(text: str) -> Value:
    """Return a spreadsheet's error such as ``#N/A`` as a cell value, with a request for the real value."""
    return Value(text, Sentence("a spreadsheet error, {text}: write the value itself", text))


def date_value(text: str) -> Value:
    """Return the date of an ISO 8601 text, without the time."""
    return Value(text.partition("T")[0])


def number_value(number: float, form: str, first_day: datetime.date) -> Value:
    """Return a number in the form that people see in the sheet.

    ``form`` is the code of the number's format (`shown_format`), or the number of a built-in format.
    """
    text = f"{number:.15g}"
    if not abs(number) < NUMBER_BELOW:
        return Value(
            text,
            Sentence(
                "the number is too large for a spreadsheet: format the column as text, and type it again"
            ),
        )
    if form in _DATE_FORMATS or _DATE_LETTERS.search(form):
        if not 1 <= number < DAYS_BELOW:
            return Value(text, _TIME)
        days = int(number) + (number < _NO_DAY and first_day == FIRST_DAYS[0])
        day = first_day + datetime.timedelta(days=days)
        return Value(day.isoformat())
    if form in _PERCENT_FORMATS or "%" in form:
        return Value(
            f"{number * 100:.15g}%", Sentence("the cell is formatted as a percentage: type only the number")
        )
    return Value(text.zfill(len(form)) if set(form) == {"0"} else text)
