"""Reads workbooks of Excel 2 to 2003 (XLS) with xlrd. Some school programs can write no other format.

xlrd does not tell which cells are formulas, so their stored results count as typed values. xlrd trusts the
input: only the limits of the child process (`pledger.sheets.reader`) bound the time and memory.
"""

from __future__ import annotations

import io
from collections.abc import Iterator
from functools import partial
from typing import Any

import xlrd

from pledger.sheets.limits import Tally
from pledger.sheets.sheet import BUILT_IN_FORMATS, FIRST_DAYS, Sheet, Shown, shown_number

_DEFAULT_ENCODING = "cp1251"
"""Encoding of a workbook before Excel 97 that names none."""
_EXCEL_97 = 80


def read_xls(data: bytes) -> Iterator[Sheet]:
    """Yield all sheets. Raises errors of any class if the workbook is damaged."""
    open_book = partial(
        xlrd.open_workbook,
        file_contents=data,
        formatting_info=True,
        ragged_rows=True,
        ignore_workbook_corruption=True,  # PHP's libraries write sectors that overlap, and Excel reads them
        logfile=io.StringIO(),
    )
    book = open_book()
    if book.codepage is None and book.biff_version < _EXCEL_97:
        book = open_book(encoding_override=_DEFAULT_ENCODING)
    tally = Tally()
    for source in book.sheets():
        tally.begin_sheet(source.name)
        for row in range(source.nrows):
            tally.add(source.row_len(row) - source.row_values(row).count(""))
    for source in book.sheets():
        sheet = Sheet(name=source.name, is_hidden=bool(source.visibility))
        for row in range(source.nrows):
            for column, cell in enumerate(source.row(row)):
                if cell.ctype not in (xlrd.XL_CELL_EMPTY, xlrd.XL_CELL_BLANK):
                    runs = source.rich_text_runlist_map.get((row, column), [])
                    sheet.put(row + 1, column + 1, *_shown(book, cell, runs))
        sheet.hidden_rows.update(row + 1 for row, about in source.rowinfo_map.items() if about.hidden)
        sheet.hidden_columns.update(at + 1 for at, about in source.colinfo_map.items() if about.hidden)
        sheet.merge([(top + 1, left + 1, bottom, right) for top, bottom, left, right in source.merged_cells])
        yield sheet


def _shown(book: Any, cell: Any, runs: list[tuple[int, int]]) -> Shown:
    """Return what a cell shows. ``runs`` has the start and the font of each part of a text."""
    style = book.xf_list[cell.xf_index] if cell.xf_index < len(book.xf_list) else None
    font, key = (style.font_index, style.format_key) if style else (0, 0)

    def is_struck(font: int) -> bool:
        return font < len(book.font_list) and bool(book.font_list[font].struck_out)

    if cell.ctype == xlrd.XL_CELL_TEXT:
        ends = [*(start for start, _ in runs), None]
        parts = zip([(0, font), *runs], ends, strict=True)
        kept = "".join(cell.value[start:end] for (start, font), end in parts if not is_struck(font))
        return (kept, "") if kept.strip() else (cell.value, "struck")
    if cell.ctype == xlrd.XL_CELL_ERROR:
        return xlrd.error_text_from_code.get(cell.value, "#N/A"), "error"
    if cell.ctype == xlrd.XL_CELL_BOOLEAN:
        return ("TRUE" if cell.value else "FALSE"), ""
    code = getattr(book.format_map.get(key), "format_str", None) or BUILT_IN_FORMATS.get(key, "")
    text, oddity = shown_number(cell.value, code, FIRST_DAYS[book.datemode])
    return text, "struck" if is_struck(font) else oddity
