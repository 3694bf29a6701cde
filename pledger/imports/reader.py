"""Reads the file of a list as rows of cells. The format is found by the content of the file, not by the name.

All sizes are limited before anything is read, and everything is read once.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from operator import itemgetter
from pathlib import Path
from typing import Protocol

from ledger.sentence import Sentence
from pledger.base.files import disk_errors
from pledger.drafts.cells import shown_value
from pledger.errors import CellProblem, ListMalformed, no_list
from pledger.imports.compound_file import MARK as OLD_MARK
from pledger.imports.csv_text import DELIMITERS, CsvLine, declared_delimiter, decode, split_text
from pledger.imports.sheet import Merge, Sheet
from pledger.imports.web_page import is_page, read_page
from pledger.imports.xlsx import Workbook

FILE_BYTES_MAX = 16 * 1024 * 1024
"""Largest size of a file. 20,000 rows take 2 MB, and no class list is eight times longer."""

_FIRST = 200
"""Number of rows that are used to find the delimiter of a text."""
_BROKEN_MAX = 20
"""Most rows that an error message lists, of the rows that cannot be split."""
WORKBOOK_MARK = b"PK\x03\x04"
_FOREIGN = (
    (b"%PDF", "a PDF"),
    (b"{\\rtf", Sentence("a text document (RTF)")),
    (b"\x1f\x8b", Sentence("a compressed archive")),
    (b"7z\xbc\xaf", Sentence("a compressed archive")),
    (b"Rar!", Sentence("a compressed archive")),
    (b"PK\x05\x06", Sentence("an empty ZIP archive")),
    (b"\x89PNG", Sentence("a picture")),
    (b"\xff\xd8\xff", Sentence("a picture")),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class FileRows:
    """The rows of a text file or a sheet; ``remarks`` must be shown to the user."""

    file: str
    digest: bytes
    """The SHA-256 of the file."""
    lines: Sequence[CsvLine]
    remarks: tuple[str, ...] = ()
    sheet: str = ""
    """The name of the sheet; "" for a text file."""
    merges: tuple[Merge, ...] = ()
    """The merged cells of the sheet."""


def _split_csv(text: str, start: int, delimiters: Sequence[str], file: str) -> list[CsvLine]:
    """Return the rows of a text, split by the delimiter that fits most of the first rows."""
    first = {delimiter: islice(split_text(text, delimiter, start), _FIRST) for delimiter in delimiters}
    best = max(delimiters, key=lambda delimiter: _delimiter_score(first[delimiter]))
    lines = list(split_text(text, best, start))
    if broken := [line for line in lines if line.fault]:
        problems = [
            CellProblem(file=file, row=line.number, value=shown_value(line.cells[0]), text=line.fault)
            for line in broken[:_BROKEN_MAX]
        ]
        if (more := len(broken) - _BROKEN_MAX) > 0:
            problems.append(CellProblem(file=file, text=Sentence("and {count} more", more)))
        raise ListMalformed(problems)
    return lines


def _delimiter_score(lines: Iterable[CsvLine]) -> tuple[float, int]:
    """Score how evenly a delimiter has split a CSV file's ``lines`` into cells. The highest score wins.

    The result is the share of rows with the usual number of cells, and this number. Rows with a single cell
    do not count.
    """
    sizes = Counter(len(line.cells) for line in lines if any(line.cells))
    size, count = max(
        ((size, count) for size, count in sizes.items() if size > 1), key=itemgetter(1), default=(0, 0)
    )
    return count / max(sizes.total(), 1), size


class Book(Protocol):
    """A workbook of any format."""

    @property
    def visible(self) -> Sequence[str]:
        """The names of the sheets that are not hidden."""
        ...

    def read(self, sheet: str) -> Sheet:
        """Return the sheet with this name."""
        ...


def read_bytes(path: Path) -> bytes:
    """Return the content of a file, at most one byte more than `parse_sheets` accepts."""
    with disk_errors(path), path.open("rb") as stream:
        return stream.read(FILE_BYTES_MAX + 1)


def parse_sheets(data: bytes, file: str, *, encoding: str = "", sheet: str = "") -> list[FileRows]:
    """Return the rows of each sheet in a file that is not empty, or only those of the sheet ``sheet``.

    A text file has a single list. Raises `ListMalformed` if the file cannot be read.
    """
    book = _open_workbook(data, file)
    if book is None:
        if sheet:
            problem = Sentence(
                "this is not a workbook, so it has no sheet {sheet}: leave --sheet out", repr(sheet)
            )
            raise no_list(file, problem)
        return [_text_source(data, file, encoding)]
    digest = hashlib.sha256(data).digest()
    if sheet:
        chosen = _sheet_source(book, sheet, file, digest)
        other_sheets = ", ".join(name for name in book.visible if name != sheet)
        remark = Sentence(
            "{file}: read the sheet {name}; not read: {others} (--sheet names another)",
            file,
            repr(sheet),
            other_sheets,
        )
        return [replace(chosen, remarks=(remark, *chosen.remarks)) if other_sheets else chosen]
    sources = [_sheet_source(book, name, file, digest) for name in book.visible]
    full = [source for source in sources if source.lines] or sources
    if len(full) == 1:
        return full
    return [replace(source, file=f"{file}, {source.sheet}") for source in full]


def _text_source(data: bytes, file: str, encoding: str) -> FileRows:
    """Decode a CSV file or a web page, and return its rows."""
    decoded, digest = decode(data, file, encoding), hashlib.sha256(data).digest()
    remarks = (decoded.remark,) if decoded.remark else ()
    if is_page(data):
        page = read_page(decoded.text, file)
        return FileRows(file=file, digest=digest, lines=page.lines, remarks=remarks, merges=page.merges)
    declared, start = declared_delimiter(decoded.text)
    if not decoded.text[start:].strip():
        raise no_list(file, Sentence("empty: the first row must contain the names of the columns"))
    lines = _split_csv(decoded.text, start, declared or DELIMITERS, file)
    return FileRows(file=file, digest=digest, lines=lines, remarks=remarks)


def _open_workbook(data: bytes, file: str) -> Book | None:
    """Return the workbook in ``data``; None for a text file."""
    _check_format(data, file)
    if data.startswith(WORKBOOK_MARK):
        return Workbook(data, file)
    if data.startswith(OLD_MARK):
        from pledger.imports.old_workbook import OldWorkbook  # only such a file needs xlrd

        return OldWorkbook(data, file)
    return None


def _sheet_source(book: Book, name: str, file: str, digest: bytes) -> FileRows:
    """Return the rows of a sheet, with a remark about hidden rows."""
    sheet = book.read(name)
    remarks = (
        (Sentence("{file}: {hidden_rows} hidden rows are part of the list too", file, sheet.hidden_rows),)
        if sheet.hidden_rows
        else ()
    )
    return FileRows(
        file=file,
        digest=digest,
        lines=sheet.lines,
        remarks=remarks,
        sheet=name,
        merges=sheet.merges,
    )


def _check_format(data: bytes, file: str) -> None:
    """Raise `ListMalformed` if the file is too large, or has a format that cannot be read."""
    if len(data) > FILE_BYTES_MAX:
        raise no_list(
            file,
            Sentence(
                "larger than {file_bytes_max} MiB: is it a list? Cut it into parts", FILE_BYTES_MAX // 2**20
            ),
        )
    other_kind = next((other_kind for mark, other_kind in _FOREIGN if data.startswith(mark)), "")
    if other_kind:
        raise no_list(file, Sentence("{what}, not a list: save it as XLSX or CSV UTF-8", other_kind))
