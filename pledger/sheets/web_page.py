"""Reads a web page as a sheet. Electronic school journals save web pages under the name of a workbook.

Each row of a table is a row, and so is each line of text around the tables, because titles stand there. A
text of fixed width (``<pre>``) is cut into columns at the gaps of the header. Scripts, styles, comments and
struck-out text are ignored. Excel's XML format of 2003 is read by the same rules.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from lxml import etree

from ledger.errors import Malformed
from pledger.sheets.limits import HTML_DEPTH_MAX, Tally
from pledger.sheets.sheet import Sheet

_UNSEEN = ("script", "style", "title", "head", "comment", "documentproperties", "worksheetoptions")
_STRUCK = ("s", "strike", "del")
_CELLS = ("td", "th", "cell")
_ROWS = ("tr", "row")
_TABLES = ("table", "worksheet")
_LINES = ("br", "p", "div", "h1", "h2", "h3", "h4", "h5", "h6", "li", "body", "caption")
"""Elements that begin a new line outside of tables."""
_ROW_START = re.compile(rb"<(?:tr|(?:ss:)?row)\b", re.IGNORECASE)
_VALUE = re.compile(rb"</(?<![>;\s]</)(?:\w+></){0,3}(?:td|th|cell)>", re.IGNORECASE)
"""Matches the end of a cell with a text."""
_SIZE = re.compile(r"\s*([0-9]{1,5})")
"""The number at the start of an attribute. Browsers ignore the rest."""


def read_page(text: str) -> Sheet | None:
    """Return the rows of a page, or None without a table. Raises if the page is not fully readable."""
    markup = text.replace("\0", "\N{REPLACEMENT CHARACTER}").encode(errors="replace")
    Tally().add_markup(markup, _ROW_START, _VALUE)
    reader = _PageReader()
    # Without `huge_tree`, libxml2 stops at a long picture in an attribute.
    parser = etree.HTMLParser(target=reader, encoding="utf-8", huge_tree=True)  # type: ignore[call-overload]
    etree.fromstring(markup, parser)
    for fatal in parser.error_log.filter_from_fatals():
        raise ValueError(fatal.message)
    return reader.sheet()


class _PageReader:
    """A parser target of lxml: receives the tags and texts of a page in order, and builds the sheet."""

    def __init__(self) -> None:
        self._sheet = Sheet()
        self._areas: list[tuple[int, int, int, int]] = []
        self._covered: dict[int, int] = {}
        """Column to the last row that a cell of an earlier row covers."""
        self._row = 0
        self._next_column = 1
        self._cell_column = 0
        """The column of the open cell; 0 outside of cells."""
        self._texts: dict[str, list[str]] = {"seen": [], "struck": []}
        self._looks = ["seen"]
        """For each open element, how its text looks: "seen", "struck" or "unseen"."""
        self._has_table = False

    def start(self, tag: str, attributes: Mapping[str, str]) -> None:
        """Begin a table, row, cell or line of text at an opening tag."""
        tag = tag.rpartition(":")[2]
        said = {name.rpartition(":")[2]: value for name, value in attributes.items()}
        style = said.get("style", "").replace(" ", "").lower()
        is_hidden = said.get("hidden", "0") != "0" or "display:none" in style
        look = self._looks[-1]
        if tag in _UNSEEN or (is_hidden and tag not in _ROWS):
            look = "unseen"
        elif look == "seen" and (tag in _STRUCK or "line-through" in style):
            look = "struck"
        self._open(look)
        sizes = {name: int(size[1]) for name, value in said.items() if (size := _SIZE.match(value))}
        if tag == "column":
            self._next_column = sizes.get("index", self._next_column) + 1 + sizes.get("span", 0)
            if is_hidden:
                first = self._next_column - 1 - sizes.get("span", 0)
                self._sheet.hidden_columns.update(range(first, self._next_column))
        elif look == "unseen":
            return
        elif tag in _CELLS:
            self._begin_cell(sizes, sizes.get("index", 0) if tag == "cell" else 0)
        elif tag in (*_TABLES, *_ROWS, "pre"):
            self._store_text()
            self._has_table = True
            self._next_column = 1
            if tag in _ROWS:
                self._row += 1
                if is_hidden:
                    self._sheet.hidden_rows.add(self._row)
            else:
                self._covered = {}
        elif tag in _LINES:
            self._break_line()

    def end(self, tag: str) -> None:
        """Finish the open cell or text at a closing tag."""
        tag = tag.rpartition(":")[2]
        if self._looks.pop() == "unseen":
            return
        if tag == "pre" and not self._cell_column:
            lines = "".join(self._texts["seen"]).splitlines()
            self._texts["seen"] = []
            for cells in _columns_of_fixed([line.rstrip() for line in lines]):
                self._row += 1
                for column, text in enumerate(cells, 1):
                    self._sheet.put(self._row, column, text)
        elif tag in (*_CELLS, *_ROWS, *_TABLES):
            self._store_text()
        elif tag in _LINES:
            self._break_line()

    def data(self, text: str) -> None:
        """Add text to the open cell, or to the line outside of tables."""
        if self._looks[-1] != "unseen":
            self._texts[self._looks[-1]].append(text)

    def close(self) -> None:
        """Do nothing. lxml calls this also after an error, which another error would hide."""

    def sheet(self) -> Sheet | None:
        """Return the sheet; None if the page had no table."""
        self._store_text()
        self._sheet.merge(self._areas)
        return self._sheet if self._has_table else None

    def _open(self, look: str) -> None:
        if len(self._looks) > HTML_DEPTH_MAX:
            raise Malformed(
                "the file's tags are nested more than {most} levels deep: save it again as XLSX",
                HTML_DEPTH_MAX,
            )
        self._looks.append(look)

    def _begin_cell(self, sizes: Mapping[str, int], column: int) -> None:
        """Open a cell at ``column``, or at the next column that no earlier cell covers."""
        self._store_text()
        column = max(column, self._next_column)
        while self._covered.get(column, 0) >= self._row > 0:
            column += 1
        right = column + max(sizes.get("colspan", 1) - 1, sizes.get("mergeacross", 0))
        bottom = self._row + max(sizes.get("rowspan", 1) - 1, sizes.get("mergedown", 0))
        if (bottom, right) != (self._row, column):
            self._areas.append((self._row, column, bottom, right))
            self._covered.update(dict.fromkeys(range(column, right + 1), bottom))
        self._cell_column = column
        self._next_column = right + 1

    def _break_line(self) -> None:
        if self._cell_column:
            self.data(" ")
        else:
            self._store_text()

    def _store_text(self) -> None:
        """Store the collected text in the open cell, or as a row of its own."""
        seen, struck = ("".join(self._texts[look]).strip() for look in ("seen", "struck"))
        if seen or struck:
            self._row += not (self._cell_column and self._row)
            self._sheet.put(self._row, self._cell_column or 1, seen or struck, "" if seen else "struck")
        self._cell_column = 0
        self._texts = {"seen": [], "struck": []}


_HEADER_WORD = re.compile(r"\S+?,\s\S+|\S+")
"""Matches a word of a header. ``Фамилия, имя`` is the header of one column."""


def _columns_of_fixed(lines: Sequence[str]) -> Iterator[list[str]]:
    """Yield the cells of lines with fixed width.

    The lines are cut below the gaps of the first line, at a place where no line has a character.
    """
    rows = [line for line in lines if line.strip()]
    if not rows:
        return
    head, *other_lines = rows
    words = list(_HEADER_WORD.finditer(head))
    used = {place for line in other_lines for place, sign in enumerate(line) if sign != " "}
    cuts = [0]
    for left, right in pairwise(words):
        free = [
            place for place in range(left.start() + 1, right.end()) if place not in used and place > cuts[-1]
        ]
        before = [place for place in free if place <= right.start()]
        if before:
            cuts.append(before[-1])
        elif free:
            cuts.append(free[0])
        else:
            cuts.append(right.start())
    yield [word[0] for word in words]
    for line in other_lines:
        yield [line[start:end] for start, end in zip(cuts, [*cuts[1:], None], strict=True)]
