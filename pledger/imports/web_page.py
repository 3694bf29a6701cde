"""Reads a web page as the rows of a sheet. Electronic school journals save web pages under the name of a
workbook.

Each row of a table is a row, and so is each line of text around the tables, because titles stand there. A
text of fixed width (``<pre>``) is cut into columns at the gaps of the header. Scripts, styles and comments
are ignored. Excel's XML format of 2003 is read by the same rules.
"""

from __future__ import annotations

import io
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import NoReturn

from ledger.sentence import Sentence
from pledger.drafts.cells import clean
from pledger.errors import ListMalformed, no_list
from pledger.imports.csv_text import COLUMNS_MAX, CsvLine
from pledger.imports.sheet import SHEET_ROWS_MAX, Merge, Sheet

_PAGE = re.compile(rb"\s*<(?:!doctype html|html|head|body|meta|div|table|style|\?xml)\b", re.IGNORECASE)
_HIDDEN = ("script", "style", "title", "head", "s", "strike", "del")
"""Elements whose text is not shown or is struck out: ``<s>7</s>8`` means 8."""
_CELLS, _ROWS, _TABLES = ("td", "th", "cell"), ("tr", "row"), ("table", "worksheet")
_LINES = ("br", "p", "div", "h1", "h2", "h3", "h4", "h5", "h6", "li", "body")
"""Elements that begin a new line outside of tables."""
_SIZE = re.compile(r"\s*([0-9]{1,5})")
"""The number at the start of an attribute. Browsers ignore the rest."""
_SEARCH_STEPS_MAX = 200_000_000
"""Largest product of all tags and the tags that are open at once, which libxml2 searches for each tag. That
takes about a second. A class list may leave a tag open in every cell."""


def is_page(data: bytes) -> bool:
    """Return whether the bytes are a web page or XML. The name of the file does not matter."""
    return _PAGE.match(data.removeprefix(b"\xef\xbb\xbf")[:200]) is not None


def read_page(text: str, file: str) -> Sheet:
    """Return the rows of a page. Raises `ListMalformed` if the page has no table, or cannot be read whole."""
    from lxml import etree  # only a web page needs lxml

    reader = _PageReader(file, depth_max=_SEARCH_STEPS_MAX // (text.count("<") + 1))
    # Without `huge_tree`, libxml2 stops at a long picture in an attribute. The size of the file is limited.
    parser = etree.HTMLParser(target=reader, encoding="utf-8", huge_tree=True)  # type: ignore[call-overload]
    try:
        etree.parse(_PageSource(text, reader), parser)
    except etree.LxmlError as error:
        raise _damage_error(file, str(error)) from None
    for fatal in parser.error_log.filter_from_fatals():
        raise _damage_error(file, fatal.message)
    return reader.sheet()


def _damage_error(file: str, problem: str) -> ListMalformed:
    return no_list(
        file, Sentence("a damaged web page ({problem}): save the list as XLSX or CSV UTF-8", problem)
    )


class _PageSource:
    """The bytes of a page. They end when the page is refused, because libxml2 goes on after an error."""

    def __init__(self, text: str, reader: _PageReader) -> None:
        self._stream = io.BytesIO(text.replace("\0", "\N{REPLACEMENT CHARACTER}").encode(errors="replace"))
        self._reader = reader

    def read(self, size: int = -1, /) -> bytes:
        """Return the next bytes."""
        return b"" if self._reader.has_failed else self._stream.read(size)


class _PageReader:
    """A parser target of lxml: receives the tags and texts of a page in order, and builds the sheet."""

    def __init__(self, file: str, depth_max: int) -> None:
        """Start an empty sheet. ``file`` is the page's name in errors; ``depth_max`` limits the open tags."""
        self.has_failed = False
        self._depth_max = depth_max
        self._file = file
        self._lines: list[CsvLine] = []
        self._merges: list[Merge] = []
        self._number = 0
        self._depth = 0
        self._taken: dict[int, int] = {}
        """Places that a cell of an earlier row covers, with the number of rows that are still covered."""
        self._row: list[str] | None = None
        self._cell: list[str] | None = None
        self._span = (1, 1)
        self._pieces: list[str] = []
        self._hidden = ""
        self._has_table = False

    def start(self, tag: str, attributes: Mapping[str, str]) -> None:
        """Begin a table, row, cell or line of text at an opening HTML tag."""
        self._depth += 1
        if self._depth > self._depth_max:
            self._refuse(Sentence("too many tags are not closed: save the list as XLSX or CSV UTF-8"))
        tag = tag.rpartition(":")[2]
        if tag in _HIDDEN:
            self._hidden = self._hidden or tag
        elif tag in _TABLES or tag in _ROWS:
            self._end_row()
            self._end_text()
            self._has_table = True
            if tag in _ROWS:
                self._row = []
            else:
                self._taken = {}
        elif tag in _CELLS and self._row is not None:
            self._end_cell()
            sizes = {
                name.rpartition(":")[2]: int(size[1])
                for name, value in attributes.items()
                if (size := _SIZE.match(value))
            }
            width = sizes.get("colspan", sizes.get("mergeacross", 0) + 1)
            height = sizes.get("rowspan", sizes.get("mergedown", 0) + 1)
            self._skip_to(sizes.get("index", 0) if tag == "cell" else 0)  # only Excel's XML skips columns
            self._cell, self._span = [], (max(width, 1), max(height, 1))
        elif tag == "pre":
            self._end_text()
            self._has_table = True
        elif tag in _LINES:
            if self._cell is None:
                self._end_text()
            else:
                self.data(" ")

    def end(self, tag: str) -> None:
        """Finish the current cell, row or text at a closing HTML tag."""
        self._depth -= 1
        tag = tag.rpartition(":")[2]
        if tag == self._hidden:
            self._hidden = ""
        elif tag in _CELLS:
            self._end_cell()
        elif tag in _ROWS or tag in _TABLES:
            self._end_row()
        elif tag == "pre":
            self._end_fixed()
        elif tag in _LINES and self._cell is None:
            self._end_text()

    def data(self, words: str) -> None:
        """Add text to the open cell, or to the line outside of tables. Hidden text is dropped."""
        if not self._hidden and words:
            (self._pieces if self._cell is None else self._cell).append(words)

    def close(self) -> None:
        """Do nothing. lxml calls this also after an error, which another error would hide."""

    def sheet(self) -> Sheet:
        """Return the sheet. Raises `ListMalformed` if the page had no table."""
        self._end_row()
        self._end_text()
        if not self._has_table:
            raise no_list(
                self._file, Sentence("a web page without a table: save the list as XLSX or CSV UTF-8")
            )
        width = max((len(line.cells) for line in self._lines), default=0)
        for line in self._lines:
            line.cells.extend([""] * (width - len(line.cells)))
        return Sheet(lines=self._lines, hidden_rows=0, merges=tuple(self._merges))

    def _refuse(self, problem: str, row: int | None = None) -> NoReturn:
        """Raise `ListMalformed`, and note that the rest of the page is not needed."""
        self.has_failed = True
        raise no_list(self._file, problem, row=row)

    def _skip_to(self, number: int) -> None:
        """Continue at the column ``number`` (from 1), or at the next column that no earlier cell covers."""
        assert self._row is not None
        self._row += [""] * (min(number, COLUMNS_MAX) - 1 - len(self._row))
        while self._taken.get(len(self._row), 0):
            self._row.append("")

    def _end_cell(self) -> None:
        """Add the open cell to the row, and remember the places that it covers in later rows."""
        if self._cell is None or self._row is None:
            return
        place, (width, height) = len(self._row), self._span
        if place + width > COLUMNS_MAX:
            self._refuse(Sentence("more than {count} cells", COLUMNS_MAX), row=self._number + 1)
        self._row += [_cell_text("".join(self._cell)), *[""] * (width - 1)]
        if width > 1 or height > 1:
            top = self._number + 1
            self._merges.append(Merge(top, place, top + height - 1, place + width - 1))
        for covered in range(place, place + width) if height > 1 else ():
            self._taken[covered] = height
        self._cell = None

    def _end_row(self) -> None:
        self._end_cell()
        if self._row is not None:
            self._add_row(self._row)
            self._taken = {place: rows_left - 1 for place, rows_left in self._taken.items() if rows_left > 1}
            self._row = None

    def _end_text(self) -> None:
        """Add the text outside of tables as a row."""
        if text := _cell_text("".join(self._pieces)):
            self._add_row([text])
        self._pieces = []

    def _end_fixed(self) -> None:
        """Split the text of a ``pre`` element into columns of fixed width, and add the rows to the sheet."""
        lines = "".join(self._pieces).splitlines()
        self._pieces = []
        for cells in _columns_of_fixed([line.rstrip() for line in lines]):
            self._add_row(cells)

    def _add_row(self, cells: list[str]) -> None:
        """Add a row. Raises `ListMalformed` if the page has too many rows."""
        self._number += 1
        if self._number > SHEET_ROWS_MAX:
            self._refuse(Sentence("more than {count} rows: cut the list into parts", SHEET_ROWS_MAX))
        if any(cells):
            self._lines.append(CsvLine(self._number, cells))


def _cell_text(text: str) -> str:
    """Return a text as the text of a cell, with single spaces."""
    return clean(" ".join(text.split()))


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
    words = list(_HEADER_WORD.finditer(head))[:COLUMNS_MAX]
    used = {place for line in other_lines for place, sign in enumerate(line) if sign != " "}
    cuts = [0]
    for left, right in pairwise(words):
        free = [
            place for place in range(left.start() + 1, right.end()) if place not in used and place > cuts[-1]
        ]
        before = [place for place in free if place <= right.start()]
        cuts.append(before[-1] if before else free[0] if free else right.start())
    yield [_cell_text(word[0]) for word in words]
    for line in other_lines:
        yield [_cell_text(line[start:end]) for start, end in zip(cuts, [*cuts[1:], None], strict=True)]
