"""Divides a long table among the sheets of a workbook. XlsxWriter would drop further rows in silence."""

from collections.abc import Iterable, Iterator
from itertools import chain, islice

SHEET_ROWS_MAX = 1_048_576
"""Rows of a sheet, with the header. Excel and LibreOffice open no more."""


def continued[Row](title: str, rows: Iterable[Row]) -> Iterator[tuple[str, Iterator[Row]]]:
    """Yield the title of each sheet that a table needs, and the rows below its header.

    Use up the rows of a sheet before you ask for the next sheet. An empty table gets one sheet.
    """
    rest = iter(rows)
    yield title, islice(rest, SHEET_ROWS_MAX - 1)
    for number, first in enumerate(rest, start=2):
        yield f"{title} {number}", chain([first], islice(rest, SHEET_ROWS_MAX - 2))
