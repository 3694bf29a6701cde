"""Reads workbooks of Excel 5 to 2003 (XLS) with xlrd. Some school programs can write no other format.

A workbook is a sequence of records ([MS-XLS], 2.4): first texts and formats for all sheets, then the cells of
each sheet. Cells have the same meaning as in a new workbook (`pledger.imports.sheet`).

xlrd trusts its input, but memory and time must depend only on the length of the file. Therefore:

- xlrd gets only the records that a list needs. It would evaluate the formulas of defined names.
- No record belongs to two sheets, and no shared text is read twice.
- An empty cell takes no memory. xlrd would allocate all rows and cells before a far cell.
"""

from __future__ import annotations

import io
import struct
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from itertools import pairwise
from typing import Any, NamedTuple

import xlrd
from xlrd import biffh

from pledger.drafts.cells import clean
from pledger.imports.compound_file import read_stream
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

_STREAMS = ("WORKBOOK", "BOOK")
_VERSIONS = (b"\x00\x05", b"\x00\x06")
"""First bytes of the BOF record in Excel 5 and 95, and in Excel 97 to 2003."""
_DEFAULT_ENCODING = "cp1251"
"""Encoding of a workbook before Excel 97 that names none."""
_RECORD_HEAD = struct.Struct("<HH")
"""Type and length of a record."""
_SHEET_PLACE = struct.Struct("<IBB")
"""Start, visibility and type of a sheet in its BOUNDSHEET record. 0 means visible, and a sheet with cells."""
_SHARED_RECORDS = {
    *(biffh.XL_BOF, biffh.XL_EOF, biffh.XL_FILEPASS, biffh.XL_CODEPAGE, biffh.XL_XF),
    *(biffh.XL_DATEMODE, biffh.XL_FORMAT, biffh.XL_BOUNDSHEET, biffh.XL_SST),
}
_SHEET_RECORDS = {
    *(biffh.XL_LABEL, biffh.XL_LABELSST, biffh.XL_RSTRING, biffh.XL_NUMBER, biffh.XL_RK, biffh.XL_MULRK),
    *(biffh.XL_BOOLERR, biffh.XL_FORMULA, biffh.XL_STRING, biffh.XL_ROW, biffh.XL_MERGEDCELLS, biffh.XL_EOF),
}


class _Record(NamedTuple):
    """A record's type and data, followed by the data of its CONTINUE records."""

    kind: int
    parts: list[bytes]

    def __bytes__(self) -> bytes:
        kinds = [self.kind, *[biffh.XL_CONTINUE] * (len(self.parts) - 1)]
        return b"".join(
            _RECORD_HEAD.pack(kind, len(part)) + part for kind, part in zip(kinds, self.parts, strict=True)
        )


class _SheetPlace(NamedTuple):
    """The number of a sheet, the start of its records for xlrd, and its cells with a formula (from 0)."""

    number: int
    start: int
    formulas: set[tuple[int, ...]]


class OldWorkbook:
    """A workbook in the old format. Sheets are read on request."""

    def __init__(self, data: bytes, file: str) -> None:
        """Open an XLS file and read its texts, formats and sheet names; raise `ListMalformed` if invalid."""
        self._file = file
        self._clean = cache(clean)  # many cells may share a long text
        self._sheets: dict[str, _SheetPlace] = {}
        self.visible: list[str] = []
        with reporting_damage(file):
            self._open(read_stream(data, _STREAMS))

    def _open(self, stream: bytes) -> None:
        """Let xlrd open a copy of the stream that has only the needed records."""
        shared = [record for record in _records(stream, 0, len(stream)) if record.kind in _SHARED_RECORDS]
        _check_shared(shared)
        listed = map(_SHEET_PLACE.unpack_from, _data_of(shared, biffh.XL_BOUNDSHEET))
        places = [(start, is_hidden) for start, is_hidden, sheet_type in listed if not sheet_type]
        starts = sorted({start for start, _ in places})
        if len(starts) < len(places):
            raise ValueError("BOUNDSHEET")
        ends = dict(pairwise([*starts, len(stream)]))
        # Of a style (XF) only the number format counts, and xlrd would make five objects of each style.
        needed = bytearray().join(bytes(record) for record in shared if record.kind != biffh.XL_XF)
        sheets = []
        for number, (start, _) in enumerate(places):
            sheets.append(_SheetPlace(number, len(needed), set()))
            for record in _records(stream, start, ends[start]):
                if record.kind in _SHEET_RECORDS:
                    needed += bytes(record)
                if record.kind == biffh.XL_FORMULA:
                    sheets[-1].formulas.add(struct.unpack_from("<HH", record.parts[0]))
        self._book = xlrd.open_workbook(
            file_contents=bytes(needed),
            encoding_override=None if _data_of(shared, biffh.XL_CODEPAGE) else _DEFAULT_ENCODING,
            formatting_info=True,
            on_demand=True,
            ragged_rows=True,
            logfile=io.StringIO(),
        )
        names = [clean(name) for name in self._book.sheet_names()]
        self._sheets = dict(zip(names, sheets, strict=True))
        self.visible = [name for name, (_, is_hidden) in zip(names, places, strict=True) if not is_hidden]
        codes = {key: shown_format(form.format_str) for key, form in self._book.format_map.items()}
        keys = (int.from_bytes(data[2:4], "little") for data in _data_of(shared, biffh.XL_XF))
        self._formats = [codes.get(key, str(key)) for key in keys]

    def read(self, sheet: str) -> Sheet:
        """Return the sheet with this name. Raises `ListMalformed` if the sheet is missing or damaged."""
        if sheet not in self._sheets:
            raise no_sheet_error(self._file, sheet, self._sheets)
        place, cells = self._sheets[sheet], SheetCells(self._file)

        def put(row: int, column: int, cell_type: int | None, content: Any, style: int) -> None:
            """Put a cell that xlrd has decoded into ``cells``."""
            if cell_type != xlrd.XL_CELL_EMPTY:
                value = self._value(cell_type, content, style)
                cells.put(row + 1, column, value.of_formula() if (row, column) in place.formulas else value)

        with reporting_damage(self._file):
            source = _StreamedSheet(self._book, place, put)
            source.read(self._book)
        cells.hidden_rows.update(row + 1 for row, about in source.rowinfo_map.items() if about.hidden)
        cells.merges.extend(
            Merge(top + 1, left, bottom, right - 1) for top, bottom, left, right in source.merged_cells
        )
        return cells.sheet()

    def _value(self, cell_type: int | None, content: Any, style: int) -> Value:
        """Return the value of a cell as people see it."""
        match cell_type:
            case xlrd.XL_CELL_TEXT:
                return Value(self._clean(content))
            case xlrd.XL_CELL_BOOLEAN:
                return boolean_value(bool(content))
            case xlrd.XL_CELL_ERROR:
                return error_value(xlrd.error_text_from_code.get(content, "#N/A"))
        form = self._formats[style] if style < len(self._formats) else "0"
        return number_value(content, form, FIRST_DAYS[self._book.datemode])


class _StreamedSheet(xlrd.sheet.Sheet):  # type: ignore[misc]
    """A sheet of xlrd that passes each cell to a function, and stores none."""

    def __init__(self, book: xlrd.Book, place: _SheetPlace, put: Callable[..., None]) -> None:
        super().__init__(book, place.start, "", place.number)
        self.put_cell = put


class _ForwardBytes(bytes):
    """Bytes that raise `ValueError` if a slice begins before the slice that was taken last."""

    _start = 0

    def __getitem__(self, key: Any) -> Any:
        if isinstance(key, slice):
            if key.start < self._start:
                raise ValueError("SST")
            self._start = key.start
        return super().__getitem__(key)


def _check_shared(records: Sequence[_Record]) -> None:
    """Raise `ValueError` unless xlrd can read the records before the sheets in a single pass."""
    if not records[0].parts[0].startswith(_VERSIONS):
        raise ValueError("BOF")
    for kind, parts in records:
        if kind == biffh.XL_FILEPASS:
            raise ValueError("password")
        if kind == biffh.XL_SST:  # a negative length would send xlrd back to the same text, 2**31 times
            count = int.from_bytes(parts[0][4:8], "little", signed=True)
            xlrd.book.unpack_SST_table([_ForwardBytes(part) for part in parts], count)


def _data_of(records: Sequence[_Record], kind: int) -> list[bytes]:
    return [record.parts[0] for record in records if record.kind == kind]


def _records(stream: bytes, at: int, end: int) -> Iterator[_Record]:
    """Yield the records from the BOF record at the byte ``at`` to its EOF record, without embedded charts.

    Raises `ValueError` if either record is missing before the byte ``end``.
    """
    depth = 0
    for record in _split_records(stream, at, end):
        depth += record.kind == biffh.XL_BOF
        if depth == 0:
            raise ValueError("BOF")
        if depth == 1:
            yield record
        depth -= record.kind == biffh.XL_EOF
        if depth == 0:
            return
    raise ValueError("EOF")


def _split_records(stream: bytes, at: int, end: int) -> Iterator[_Record]:
    """Yield all records that lie wholly between the bytes ``at`` and ``end``."""
    record = None
    while at + _RECORD_HEAD.size <= end:
        kind, size = _RECORD_HEAD.unpack_from(stream, at)
        at += _RECORD_HEAD.size + size
        if at > min(end, len(stream)):
            break
        if record and kind == biffh.XL_CONTINUE:
            record.parts.append(stream[at - size : at])
            continue
        if record:
            yield record
        record = _Record(kind, [stream[at - size : at]])
    if record:
        yield record
