"""Reads the sheets of an OpenDocument spreadsheet (ODS), which stores each cell's text as displayed.

Rejected library: odfpy leaves repeated rows, styles and hidden columns to the caller, and they are most of
the work.
"""

from __future__ import annotations

import io
import re
from collections.abc import Iterable, Iterator, Set
from itertools import groupby, product

from pledger.sheets.limits import Tally
from pledger.sheets.sheet import Sheet, Shown
from pledger.sheets.xml_stream import Element, read_elements

_OFFICE, _STYLE, _TABLE, _TEXT = (
    f"{{urn:oasis:names:tc:opendocument:xmlns:{name}:1.0}}" for name in ("office", "style", "table", "text")
)
_CELLS = (f"{_TABLE}table-cell", f"{_TABLE}covered-table-cell")
_COLUMN = f"{_TABLE}table-column"
_ROW = f"{_TABLE}table-row"
_ROW_START = re.compile(rb"<table:table-row[ />]")
_VALUE = re.compile(rb"</text:p>(?<!></text:p>)</table:table-cell>")
_TABLE_START = re.compile(rb'<table:table table:name="([^"]*)"')
_SPACES = (f"{_TEXT}s", f"{_TEXT}tab", f"{_TEXT}line-break")


def read_ods(content: bytes) -> Iterator[Sheet]:
    """Yield the sheets in the part ``content.xml``. Raises errors of any class if it is damaged."""
    _check_outline(content)
    struck = set[str]()
    hidden = set[str]()
    tally = Tally()
    found = read_elements(io.BytesIO(content), f"{_STYLE}style", _COLUMN, _ROW)
    for table, elements in groupby(found, _table_of):
        if table is not None:
            sheet = Sheet(name=table.get(f"{_TABLE}name", ""), is_hidden=_style_of(table) in hidden)
            tally.begin_sheet(sheet.name)
            _read_cells(elements, sheet, struck, tally)
            yield sheet
            continue
        for style in elements:
            name = style.get(f"{_STYLE}name", "")
            if any(part.get(f"{_STYLE}text-line-through-style", "none") != "none" for part in style):
                struck.add(name)
            if any(part.get(f"{_TABLE}display") == "false" for part in style):
                hidden.add(name)


def _check_outline(content: bytes) -> None:
    """Raise `Malformed` if the file exceeds a limit even without its repeated rows and cells."""
    tally = Tally()
    for table in _TABLE_START.finditer(content):
        tally.begin_sheet(table[1].decode(errors="replace"))
        end = content.find(b"</table:table>", table.end())
        tally.add_markup(memoryview(content)[table.end() : end], _ROW_START, _VALUE)


def _table_of(element: Element) -> Element | None:
    """Return the sheet that an element belongs to, also through a table in a drawing; None for a style."""
    return [None, *element.iterancestors(f"{_TABLE}table")][-1]


def _read_cells(elements: Iterator[Element], sheet: Sheet, struck: Set[str], tally: Tally) -> None:
    """Store the columns and rows of a table. ``struck`` has the names of the styles that strike text out."""
    areas = list[tuple[int, int, int, int]]()
    struck_columns = set[int]()
    for numbers, element in _repeated(elements):
        if element.tag == _COLUMN:
            if _is_hidden(element):
                sheet.hidden_columns.update(numbers)
            if element.get(f"{_TABLE}default-cell-style-name") in struck:
                struck_columns.update(numbers)
            continue
        cells = list(_filled_cells(element, struck))
        tally.add(sum(len(columns) for columns, _, _ in cells), len(numbers))
        for columns, cell, (text, oddity) in cells:
            style = _style_of(cell)
            for row, column in product(numbers, columns):
                is_struck = style in struck if style else column in struck_columns
                sheet.put(row, column, text, "struck" if is_struck else oddity)
            height, width = (int(cell.get(f"{_TABLE}number-{way}-spanned", 1)) for way in ("rows", "columns"))
            if height * width > 1:
                areas.append((numbers[0], columns[0], numbers[0] + height - 1, columns[0] + width - 1))
        if cells and _is_hidden(element):
            sheet.hidden_rows.update(numbers)
    sheet.merge(areas)


def _filled_cells(row: Element, struck: Set[str]) -> Iterator[tuple[range, Element, Shown]]:
    """Yield each cell that shows a text, with the columns that it stands for."""
    for columns, cell in _repeated(row.iterchildren(*_CELLS)):
        if cell.tag == _CELLS[0] and (shown := _shown(cell, struck))[0]:
            yield columns, cell, shown


def _repeated(elements: Iterable[Element]) -> Iterator[tuple[range, Element]]:
    """Yield each column, row or cell with the numbers of the rows or columns that it stands for."""
    starts = {"rows": 1, "columns": 1}
    for element in elements:
        way = "rows" if element.tag == _ROW else "columns"
        start = starts[way]
        starts[way] += int(element.get(f"{_TABLE}number-{way}-repeated", 1))
        yield range(start, starts[way]), element


def _shown(cell: Element, struck: Set[str]) -> Shown:
    """Return a cell's text without struck-out parts and comments, and a flag such as "formula"."""
    lines = cell.findall(f"{_TEXT}p")
    text = " ".join(_text_of(line, struck) for line in lines).strip()
    if not text and (whole := " ".join(_text_of(line, set()) for line in lines).strip()):
        return whole, "struck"
    text = cell.get(f"{_OFFICE}date-value", "").partition("T")[0] or text or cell.get(f"{_OFFICE}value", "")
    if cell.get(f"{_TABLE}formula") is None:
        return text, "rounded" if _is_rounded(text, cell.get(f"{_OFFICE}value", "")) else ""
    return text, "error" if text.startswith(("#", "Err:")) else "formula"


def _is_rounded(text: str, stored: str) -> bool:
    """Return whether a cell shows another number than it stores."""
    try:
        return f"{float(text.replace(',', '.')):.15g}" != f"{float(stored):.15g}"
    except ValueError:
        return False


def _text_of(element: Element, struck: Set[str]) -> str:
    if element.get(f"{_TEXT}style-name") in struck:
        return ""
    inner = "".join(_text_of(part, struck) + (part.tail or "") for part in element)
    return " " if element.tag in _SPACES else (element.text or "") + inner


def _style_of(element: Element) -> str:
    return element.get(f"{_TABLE}style-name", "")


def _is_hidden(element: Element) -> bool:
    return element.get(f"{_TABLE}visibility", "visible") != "visible"
