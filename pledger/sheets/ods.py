"""Reads the sheets of an OpenDocument spreadsheet (ODS), which stores each cell's text as displayed.

Rejected library: odfpy leaves repeated rows, styles and hidden columns to the caller, and they are most of
the work.
"""

from __future__ import annotations

from collections.abc import Iterator, Set
from itertools import product

from lxml import etree

from pledger.sheets.sheet import Sheet, Shown
from pledger.sheets.xlsx import Element

_OFFICE, _STYLE, _TABLE, _TEXT = (
    f"{{urn:oasis:names:tc:opendocument:xmlns:{name}:1.0}}" for name in ("office", "style", "table", "text")
)
_CELLS = (f"{_TABLE}table-cell", f"{_TABLE}covered-table-cell")
_SPACES = (f"{_TEXT}s", f"{_TEXT}tab", f"{_TEXT}line-break")


def read_ods(content: bytes) -> Iterator[Sheet]:
    """Yield the sheets in the part ``content.xml``. Raises errors of any class if it is damaged."""
    root = etree.fromstring(content, etree.XMLParser(resolve_entities=False))
    struck = set[str]()
    hidden = set[str]()
    for style in root.iter(f"{_STYLE}style"):
        name = style.get(f"{_STYLE}name", "")
        if any(part.get(f"{_STYLE}text-line-through-style", "none") != "none" for part in style):
            struck.add(name)
        if any(part.get(f"{_TABLE}display") == "false" for part in style):
            hidden.add(name)
    for table in root.iter(f"{_TABLE}table"):
        sheet = Sheet(name=table.get(f"{_TABLE}name", ""), is_hidden=_style_of(table) in hidden)
        _read_cells(table, sheet, struck)
        yield sheet


def _read_cells(table: Element, sheet: Sheet, struck: Set[str]) -> None:
    """Store the cells of a table. ``struck`` has the names of the styles that strike text out."""
    areas = list[tuple[int, int, int, int]]()
    struck_columns = set[int]()
    for columns, element in _repeated(table.iter(f"{_TABLE}table-column"), "columns"):
        if _is_hidden(element):
            sheet.hidden_columns.update(columns)
        if element.get(f"{_TABLE}default-cell-style-name") in struck:
            struck_columns.update(columns)
    for rows, element in _repeated(table.iter(f"{_TABLE}table-row"), "rows"):
        for columns, cell in _repeated(element.iterchildren(*_CELLS), "columns"):
            text, oddity = _shown(cell, struck)
            if not text or cell.tag != _CELLS[0]:
                continue
            style = _style_of(cell)
            for row, column in product(rows, columns):
                is_struck = style in struck if style else column in struck_columns
                sheet.put(row, column, text, "struck" if is_struck else oddity)
            if _is_hidden(element):
                sheet.hidden_rows.update(rows)
            height, width = (int(cell.get(f"{_TABLE}number-{way}-spanned", 1)) for way in ("rows", "columns"))
            if height * width > 1:
                areas.append((rows[0], columns[0], rows[0] + height - 1, columns[0] + width - 1))
    sheet.merge(areas)


def _repeated(elements: Iterator[Element], way: str) -> Iterator[tuple[range, Element]]:
    """Yield each element with the numbers of the rows or columns that it stands for."""
    start = 1
    for element in elements:
        end = start + int(element.get(f"{_TABLE}number-{way}-repeated", 1))
        yield range(start, end), element
        start = end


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
