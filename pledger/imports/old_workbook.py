"""Reads workbooks of Excel 5 to 2003 (XLS) with xlrd. A formula counts by its last result."""

from __future__ import annotations

import io

import xlrd

from pledger.imports.cells import clean
from pledger.imports.sheet import (
    FIRST_DAYS,
    Merge,
    Sheet,
    SheetCells,
    Value,
    boolean_value,
    error_value,
    no_sheet_error,
    number_value,
    reporting_damage,
    shown_format,
)

MARK = b"\xd0\xcf\x11\xe0"
"""First bytes of old documents of all office programs, and of new documents with a password."""


class OldWorkbook:
    """A workbook in the old format."""

    def __init__(self, data: bytes, file: str) -> None:
        """Open an XLS file; raise `ListMalformed` if invalid."""
        self._file = file
        with reporting_damage(file):
            self._book = xlrd.open_workbook(
                file_contents=data, formatting_info=True, ragged_rows=True, logfile=io.StringIO()
            )
        self._sheets = {clean(sheet.name): sheet for sheet in self._book.sheets()}
        self.visible = [name for name, sheet in self._sheets.items() if not sheet.visibility]

    def read(self, sheet: str) -> Sheet:
        """Return the sheet with this name. Raises `ListMalformed` if the sheet is missing or damaged."""
        if sheet not in self._sheets:
            raise no_sheet_error(self._file, sheet, self._sheets)
        source, cells = self._sheets[sheet], SheetCells(self._file)
        with reporting_damage(self._file):
            for number, row in enumerate(source.get_rows(), 1):
                for place, cell in enumerate(row):
                    if cell.ctype not in (xlrd.XL_CELL_EMPTY, xlrd.XL_CELL_BLANK):
                        cells.put(number, place, self._value(cell))
        cells.hidden_rows = {row + 1 for row, about in source.rowinfo_map.items() if about.hidden}
        cells.merges = [Merge(top + 1, left, end, right - 1) for top, end, left, right in source.merged_cells]
        return cells.sheet()

    def _value(self, cell: xlrd.sheet.Cell) -> Value:
        """Return the value of a cell as people see it."""
        match cell.ctype:
            case xlrd.XL_CELL_TEXT:
                return Value(clean(cell.value))
            case xlrd.XL_CELL_BOOLEAN:
                return boolean_value(bool(cell.value))
            case xlrd.XL_CELL_ERROR:
                return error_value(xlrd.error_text_from_code[cell.value])
        key = self._book.xf_list[cell.xf_index].format_key
        code = self._book.format_map[key].format_str or str(key)
        return number_value(
            cell.value,
            "0" if code.lower() == "general" else shown_format(code),
            FIRST_DAYS[self._book.datemode],
        )
