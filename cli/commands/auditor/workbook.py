"""Writes tables into a workbook, row by row, so that memory does not grow with their length.

Every text is stored as a text: a title such as ``=1+1`` is no formula, and an id such as ``12345e67`` no
number. The file gets its name only when it is complete.
"""

import datetime
import math
import shutil
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from textwrap import wrap
from typing import Any

import xlsxwriter
from xlsxwriter.exceptions import FileCreateError

from cli.commands.auditor.audit_tables import Cell, Table
from pledger.base.files import PUBLIC_MODE, create_stream, disk_errors
from pledger.base.sheet_parts import continued
from pledger.i18n import current, say, translated

CELL_CHARS_MAX = 16_000
"""A cell holds 32,767 UTF-16 units, and a character can take two. The library would cut in silence."""
_DAY_FORMATS = {"en": "yyyy-mm-dd", "ru": "dd.mm.yyyy"}
_CELL = {"align": "left", "valign": "top", "indent": 1}
_PAGE_CHARS = 180
"""The width of the columns on a printed page, at which the type is still about 7 points."""
_LINE_POINTS = 15
_LINES_MAX = 27
"""A row is at most 409 points high."""


def write_workbook(path: Path, tables: Iterable[Table]) -> None:
    """Write a new workbook with a sheet for each table, and further sheets for a table that needs them.

    The parts wait in a folder beside ``path``, because the usual one for temporary files may be in memory.
    """
    with disk_errors(path), ExitStack() as stack:
        scratch = Path(stack.enter_context(TemporaryDirectory(dir=path.parent, prefix=".", suffix=".new")))
        options = {"constant_memory": True, "tmpdir": scratch, "use_zip64": True, "remove_timezone": True}
        book = xlsxwriter.Workbook(scratch / "whole", options)
        sheets = _Sheets(book, stack)
        for table in tables:
            sheets.add(table)
        try:
            book.close()
        except FileCreateError as error:
            raise error.args[0] from None  # the OSError, which says what is wrong with the disk
        with (scratch / "whole").open("rb") as whole, create_stream(path, mode=PUBLIC_MODE) as stream:
            shutil.copyfileobj(whole, stream)


class _Sheets:
    """The sheets of a workbook, and the formats of their cells."""

    def __init__(self, book: Any, stack: ExitStack) -> None:
        self._book = book
        self._stack = stack
        self._header = book.add_format({**_CELL, "bold": True, "text_wrap": True, "bg_color": "#DDE3EA"})
        self._formats = {False: self._add_formats({}), True: self._add_formats({"bg_color": "#FCE4D6"})}

    def _add_formats(self, shade: Mapping[str, str]) -> dict[type, Any]:
        day = _DAY_FORMATS[current()]
        forms: dict[type, dict[str, object]] = {
            str: {"num_format": "@", "text_wrap": True},
            bytes: {"num_format": "@", "font_name": "Courier New", "font_size": 10},
            int: {"num_format": "#,##0", "align": "right"},
            datetime.date: {"num_format": day},
            datetime.datetime: {"num_format": f"{day} hh:mm"},
        }
        return {kind: self._book.add_format({**_CELL, **form, **shade}) for kind, form in forms.items()}

    def add(self, table: Table) -> None:
        """Write a table, into as many sheets as it needs."""
        prose = [(place, column.width) for place, column in enumerate(table.columns) if column.is_prose]
        for title, rows in continued(translated(table.title), table.rows()):
            sheet = self._sheet(table, title)
            number = 0
            for number, row in enumerate(rows, start=1):
                if prose:  # LibreOffice does not always fit a row to its text
                    lines = max(len(wrap(str(row.cells[place]), width * 5 // 6)) for place, width in prose)
                    sheet.set_row(number, _LINE_POINTS * min(max(lines, 1), _LINES_MAX))
                self._write(sheet, number, row.cells, self._formats[row.is_marked])
            sheet.autofilter(0, 0, number, len(table.columns) - 1)

    def _sheet(self, table: Table, title: str) -> Any:
        sheet = self._book.add_worksheet(title)
        self._stack.callback(sheet.row_data_fh.close)  # after a failure, Windows deletes no open file
        sheet.freeze_panes(1, 0)
        sheet.repeat_rows(0)
        sheet.set_landscape()
        pages = math.ceil(sum(column.width for column in table.columns) / _PAGE_CHARS)
        sheet.fit_to_pages(pages, 0)
        if pages > 1:
            sheet.repeat_columns(0, 1)
        lines = max(len(wrap(translated(column.title), column.width - 4)) for column in table.columns)
        sheet.set_row(0, _LINE_POINTS * lines)
        for place, column in enumerate(table.columns):
            sheet.set_column(place, place, column.width)
            sheet.write_string(0, place, translated(column.title), self._header)
        return sheet

    def _write(self, sheet: Any, row: int, cells: Sequence[Cell], formats: dict[type, Any]) -> None:
        for column, cell in enumerate(cells):
            if isinstance(cell, str):
                sheet.write_string(row, column, _storable(cell), formats[str])
            elif isinstance(cell, bytes):
                sheet.write_string(row, column, cell.hex(), formats[bytes])
            elif isinstance(cell, int):
                sheet.write_number(row, column, cell, formats[int])
            elif cell is None:
                sheet.write_blank(row, column, None, formats[int])
            else:
                sheet.write_datetime(row, column, cell, formats[type(cell)])


def _storable(text: str) -> str:
    """Return a text as a cell can hold it. The library itself escapes control characters."""
    if len(text) > CELL_CHARS_MAX:
        text = f"{text[:CELL_CHARS_MAX]}… {say('Not shown: {number} more.', len(text) - CELL_CHARS_MAX)}"
    if text.startswith("<r>") and text.endswith("</r>"):  # the library 3.2 would write it unescaped
        text += " "
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()  # as in a file's name
