"""Holds a sheet of any format as the texts that a person sees in it. Rows and columns count from 1."""

from __future__ import annotations

import datetime
import re
from bisect import bisect_left, bisect_right
from dataclasses import dataclass, field
from decimal import ROUND_HALF_UP, Decimal
from functools import cache, reduce
from typing import Literal, TypeAlias

from ledger.caches import erasable_cache
from pledger.drafts.cells import CELL_CHARS_MAX, clean

Oddity: TypeAlias = Literal[
    "", "struck", "formula", "no_result", "error", "time", "long_number", "rounded", "quote"
]
"""A property of a cell that its text does not show: struck out, a formula's stored result, a formula without
a stored result, an error such as ``#N/A``, a time, a number that has lost digits, a typed number that is
shown rounded, or an unclosed quotation mark."""
Shown: TypeAlias = tuple[str, Oddity]

FIRST_DAYS = (datetime.date(1899, 12, 30), datetime.date(1904, 1, 1))
"""The days from which workbooks count dates. The later day applies if the workbook says so."""
BUILT_IN_FORMATS = {
    **dict.fromkeys((1, 3, 5, 6, 37, 38, 41, 42), "0"),
    **dict.fromkeys((2, 4, 7, 8, 39, 40, 43, 44), "0.00"),
    **dict.fromkeys((*range(14, 23), *range(27, 37), *range(45, 48), *range(50, 59)), "d"),
    9: "0%",
    10: "0.00%",
}
"""Number formats that workbooks name only by a number (ECMA-376, part 1, 18.8.30), as far as they matter."""

_NUMBER_BELOW = 10**15
"""A spreadsheet keeps 15 digits and has replaced the last digits of longer numbers by zeros."""
_DAYS_BELOW = 10**6
"""A larger count of days is not a date: it would be after the year 4637."""
_NO_DAY = 60
"""The day 29 February 1900 did not exist, but spreadsheets count it."""
_LITERAL = re.compile(r'"([^"]*)"|\\(.)|[_*].|\[(?![hms]+\])[^\]]*\]', re.DOTALL)
"""Parts of a number format that do not change the number: texts, spaces and colours."""
_DIGITS = re.compile(r"([#0?][#0?, ]*)?(?:\.([#0?]+))?(%?)")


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

    def merge(self, areas: list[tuple[int, int, int, int]]) -> None:
        """Note merged areas, each as top, left, bottom and right. All cells must be stored before."""
        rows = sorted(self.rows)
        columns = self.columns
        for top, left, bottom, right in areas:
            text = self.rows.get(top, {}).get(left)
            covered = columns[bisect_left(columns, left) : bisect_right(columns, right)]
            for row in rows[bisect_left(rows, top) : bisect_right(rows, bottom)] if text else ():
                self.merged.setdefault(row, {}).update(dict.fromkeys(covered, text or ""))


@erasable_cache(maxsize=4096)  # thousands of cells repeat a few hundred texts
def in_line(text: str) -> str:
    """Return a cell's text cleaned, on a single line, and truncated if it is too long for any field."""
    return clean(" ".join(text.split())[: CELL_CHARS_MAX + 1])


@cache
def letters_of(column: int) -> str:
    """Return the letters of a column: "A" for 1, "AB" for 28."""
    before, last = divmod(column - 1, 26)
    return (letters_of(before) if before > 0 else "") + chr(ord("A") + last)


@cache
def column_of(letters: str) -> int:
    """Return the number of a column: 28 for "AB"."""
    return reduce(lambda number, letter: number * 26 + ord(letter) - ord("A") + 1, letters, 0)


def shown_number(number: float, code: str, first_day: datetime.date) -> Shown:
    """Format a number by the cell format ``code``: 81 for 80.5 in the format 0, and 007 for 7 in 000.

    A date becomes an ISO date in every format. Thousands are not separated.
    """
    general = f"{number:.15g}"
    if not abs(number) < _NUMBER_BELOW:
        return general, "long_number"
    sections = code.split(";")
    has_own_section = number == 0 and len(sections) > 2 and not re.search(r"\[[<>=]", code)
    section = sections[2 if has_own_section else 0]
    form = _LITERAL.sub("", section).strip()
    if re.search("[dmyhs]", form, re.IGNORECASE) and form.lower() != "standard":
        if not 1 <= number < _DAYS_BELOW:
            return general, "time"
        days = int(number) + (number < _NO_DAY and first_day == FIRST_DAYS[0])
        return (first_day + datetime.timedelta(days=days)).isoformat(), ""
    literal = "".join(match[1] or match[2] or "" for match in _LITERAL.finditer(section))
    if len(sections) > 1 and not form.strip("?-"):  # such a section hides the number, or shows a dash
        return literal + form.strip("?"), ""
    digits = _DIGITS.fullmatch(form)
    if not form or digits is None:
        return general, ""
    text, oddity = _with_digits(general, digits)
    return (literal + text if section.startswith(('"', "\\")) else text + literal), oddity


def _with_digits(general: str, digits: re.Match[str]) -> Shown:
    """Return a number with the digits that its format asks for."""
    whole = digits[1] or ""
    decimals = digits[2] or ""
    percent = digits[3]
    exact = Decimal(general) * (100 if percent else 1)
    rounded = exact.quantize(Decimal(10) ** -min(len(decimals), 10), ROUND_HALF_UP)
    before, _, after = f"{rounded:f}".partition(".")
    after = after.rstrip("0").ljust(decimals.count("0"), "0")
    text = f"{before.zfill(whole.count('0'))}.{after}".rstrip(".") + percent
    return text, "" if rounded == exact else "rounded"
