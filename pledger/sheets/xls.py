"""Reads workbooks of Excel 2 to 2003 (XLS) with xlrd. Some school programs can write no other format.

xlrd does not tell which cells are formulas, so their stored results count as typed values. xlrd trusts the
input: only the limits of the child process (`pledger.sheets.reader`) bound the time and memory.
"""

import io
import struct
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import xlrd

from pledger.sheets.csv_text import DecodedText, LegacyText
from pledger.sheets.limits import Tally
from pledger.sheets.number_formats import BUILT_IN_FORMATS, FIRST_DAYS, shown_number, shown_text
from pledger.sheets.sheet import Area, Sheet, Shown, without_struck

type Decode = Callable[[bytes], DecodedText]
_EXCEL_97 = 80
_BOF = 0x0809
_EOF = 0x000A
_AREAS_AT = {0x01B0: 14, 0x0879: 26}
"""The records CondFmt and CondFmt12 of [MS-XLS], each with the offset of its areas."""
_STYLE_AT = {0x01B1: 6, 0x087A: 22}
"""The records CF and CF12, which follow them, each with the offset of its style (DXFN)."""
_HAS_NUMBER_FORMAT = 1 << 25
_HAS_FONT = 1 << 26
_STRUCK = 1 << 7


def _open(data: bytes, decode: Decode) -> tuple[Any, LegacyText | None]:
    """Open a workbook. One from before Excel 97 may not name its encoding."""
    open_book = partial(
        xlrd.open_workbook,
        file_contents=data,
        formatting_info=True,
        ragged_rows=True,
        on_demand=True,  # keeps the records, in which xlrd skips conditional formatting
        ignore_workbook_corruption=True,  # PHP's libraries write sectors that overlap, and Excel reads them
        logfile=io.StringIO(),
    )
    book = open_book()
    if book.codepage is None and book.biff_version < _EXCEL_97:
        cells = (cell for source in book.sheets() for row in source.get_rows() for cell in row)
        texts = "\n".join(cell.value for cell in cells if cell.ctype == xlrd.XL_CELL_TEXT)
        legacy = decode(texts.encode(book.encoding)).legacy
        return open_book(encoding_override=legacy.encoding if legacy else "utf-8"), legacy
    return book, None


def read_xls(data: bytes, decode: Decode) -> tuple[list[Sheet], LegacyText | None]:
    """Return all sheets, and how the texts were decoded if the workbook does not name its encoding.

    Raises errors of any class if the workbook is damaged.
    """
    book, legacy = _open(data, decode)
    return list(_sheets_of(book)), legacy


def _sheets_of(book: Any) -> Iterator[Sheet]:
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
        sheet.hidden_columns.update(
            at + 1 for at, about in source.colinfo_map.items() if about.hidden or not about.width
        )
        if book.biff_version >= _EXCEL_97:
            sheet.doubt(_conditional_areas(book.mem, book._sh_abs_posn[source.number]))
        sheet.merge([(top + 1, left + 1, bottom, right) for top, bottom, left, right in source.merged_cells])
        yield sheet


def _shown(book: Any, cell: Any, runs: list[tuple[int, int]]) -> Shown:
    """Return what a cell shows. ``runs`` has the start and the font of each part of a text."""
    style = book.xf_list[cell.xf_index] if cell.xf_index < len(book.xf_list) else None
    font, key = (style.font_index, style.format_key) if style else (0, 0)

    def is_struck(font: int) -> bool:
        return font < len(book.font_list) and bool(book.font_list[font].struck_out)

    code = getattr(book.format_map.get(key), "format_str", None) or BUILT_IN_FORMATS.get(key, "")
    if cell.ctype == xlrd.XL_CELL_TEXT:
        ends = [*(start for start, _ in runs), None]
        parts = zip([(0, font), *runs], ends, strict=True)
        text, oddity = without_struck(
            (cell.value[start:end], is_struck(font)) for (start, font), end in parts
        )
        return (text, oddity) if oddity else shown_text(text, code)
    if cell.ctype == xlrd.XL_CELL_ERROR:
        text = xlrd.error_text_from_code.get(cell.value, "#N/A")
        oddity = "error"
    elif cell.ctype == xlrd.XL_CELL_BOOLEAN:
        text = "TRUE" if cell.value else "FALSE"
        oddity = ""
    else:
        text, oddity = shown_number(cell.value, code, FIRST_DAYS[book.datemode])
    return text, "struck" if is_struck(font) else oddity


def _conditional_areas(stream: bytes, at: int) -> Iterator[Area]:
    """Yield the areas of the sheet at ``at`` whose conditional formatting strikes out or formats numbers."""
    areas = list[Area]()
    depth = 0  # a chart has its own beginning and end
    while True:
        kind, size = struct.unpack_from("<HH", stream, at)
        at += 4 + size
        depth += (kind == _BOF) - (kind == _EOF)
        if depth <= 0:
            return
        if kind in _AREAS_AT:
            corners = struct.iter_unpack("<4H", stream[at - size + _AREAS_AT[kind] : at])
            areas = [(top + 1, left + 1, bottom + 1, right + 1) for top, bottom, left, right in corners]
        elif kind in _STYLE_AT:
            style = stream[at - size + _STYLE_AT[kind] : at].ljust(98, b"\0")
            parts, effects, unchanged = struct.unpack_from("<I70xI16xI", style)
            if parts & _HAS_NUMBER_FORMAT or (parts & _HAS_FONT and effects & ~unchanged & _STRUCK):
                yield from areas
