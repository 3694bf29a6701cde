"""Reads workbooks of Excel 5 to 2003 (XLS). Some school programs can write no other format.

A workbook is a sequence of records ([MS-XLS], 2.4): first texts and formats for all sheets, then the cells of
each sheet. Cells have the same meaning as in a new workbook (`cli.imports.sheet`).

The records are in one stream of a compound file ([MS-CFB]). The stream is divided into sectors, and a table
names the next sector of each sector.

Memory and time depend only on the length of the file, not on sizes that the file states: each record is read
once, and an empty cell takes no memory. Rejected libraries: python-calamine allocates every cell up to the
last cell, so a file of 5 kB took 2.7 GB; xlrd evaluates formulas.
"""

from __future__ import annotations

import struct
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import accumulate, pairwise

from cli.imports.cells import clean
from cli.imports.sheet import (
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

_STREAMS = ("WORKBOOK", "BOOK")
_EXCEL_97 = 0x0600
_IS_HIDDEN = 0x20
_NO_NUMBER = b"\xff\xff"
_ERRORS = {0: "#NULL!", 7: "#DIV/0!", 15: "#VALUE!", 23: "#REF!", 29: "#NAME?", 36: "#NUM!", 42: "#N/A"}
_MAC_ENCODINGS = {10000: "mac-roman", 10007: "mac-cyrillic", 32768: "mac-roman"}


class _BiffType:
    """Types of records that are read."""

    BOF, EOF, CONTINUE = 0x0809, 0x000A, 0x003C
    FILEPASS, CODEPAGE, DATEMODE, FORMAT, XF, BOUNDSHEET, SST = 0x2F, 0x42, 0x22, 0x041E, 0xE0, 0x85, 0xFC
    ROW, MERGEDCELLS, STRING = 0x0208, 0xE5, 0x0207
    CELLS = 0x06, 0xBD, 0xD6, 0xFD, 0x0203, 0x0204, 0x0205, 0x027E
    """Records that begin with a row, a column and a style."""
    FORMULA, MULRK, RSTRING, LABELSST, NUMBER, LABEL, BOOLERR, RK = CELLS


class OldWorkbook:
    """A workbook in the old format. Sheets are read on request."""

    def __init__(self, data: bytes, file: str) -> None:
        """Open an XLS file and read its texts, formats and sheet names; raise `ListMalformed` if invalid."""
        self._file = file
        self._encoding = ""
        """Encoding of all texts before Excel 97. Since Excel 97 each text states its own encoding."""
        self._first_day = FIRST_DAYS[0]
        self._texts: list[Value] = []
        self._formats: list[str] = []
        """The number format of each cell style."""
        with reporting_damage(file):
            self._stream = read_stream(data, _STREAMS)
            self._read_shared()

    def _read_shared(self) -> None:
        """Read the records before the sheets: texts, formats, and the names of the sheets."""
        codes, styles = dict[int, str](), list[int]()
        sheets: list[tuple[int, str, bool]] = []
        for kind, parts in _records(self._stream, 0, len(self._stream)):
            data = parts[0]
            match kind:
                case _BiffType.BOF if _u16(data) != _EXCEL_97:
                    self._encoding = "cp1251"
                case _BiffType.CODEPAGE if self._encoding:
                    self._encoding = _MAC_ENCODINGS.get(_u16(data), f"cp{_u16(data)}")
                case _BiffType.FILEPASS:
                    raise ValueError("password")
                case _BiffType.DATEMODE:
                    self._first_day = FIRST_DAYS[_u16(data) == 1]
                case _BiffType.FORMAT:
                    text = _Texts(parts, 2, self._encoding).read(1 if self._encoding else 2)
                    codes[_u16(data)] = shown_format(text)
                case _BiffType.XF:
                    styles.append(_u16(data, 2))
                case _BiffType.BOUNDSHEET:
                    name = clean(_Texts(parts, 6, self._encoding).read(1))
                    sheets.append((int.from_bytes(data[:4], "little"), name, not any(data[4:6])))
                case _BiffType.SST:
                    texts = _Texts(parts, 8)
                    while texts.are_left():
                        self._texts.append(Value(clean(texts.read(2))))
                case _BiffType.EOF:
                    break
        self._formats = [codes.get(style, str(style)) for style in styles]
        self.visible = [name for _, name, is_visible in sheets if is_visible]
        starts = sorted({start for start, _, _ in sheets})
        if len(starts) < len(sheets):
            raise ValueError("BOUNDSHEET")
        ends = dict(pairwise([*starts, len(self._stream)]))
        self._places = {name: (start, ends[start]) for start, name, _ in sheets}

    def read(self, sheet: str) -> Sheet:
        """Return the sheet with this name. Raises `ListMalformed` if the sheet is missing or damaged."""
        if sheet not in self._places:
            raise no_sheet_error(self._file, sheet, self._places)
        cells = SheetCells(self._file)
        with reporting_damage(self._file):
            self._fill(cells, _records(self._stream, *self._places[sheet]))
        return cells.sheet()

    def _fill(self, cells: SheetCells, records: Iterable[tuple[int, Sequence[bytes]]]) -> None:
        """Decode the binary records of a sheet, and put its values, hidden rows and merges into ``cells``."""
        depth = row = column = style = 0
        for kind, parts in records:
            depth += (kind == _BiffType.BOF) - (kind == _BiffType.EOF)
            if depth == 0:
                break
            if depth > 1:  # numbers of a chart in the sheet
                continue
            data = parts[0]
            if kind in _BiffType.CELLS:
                row, column, style = struct.unpack_from("<HHH", data)
            match kind:
                case _BiffType.LABELSST:
                    cells.put(row + 1, column, self._texts[int.from_bytes(data[6:10], "little")])
                case _BiffType.LABEL | _BiffType.RSTRING:
                    cells.put(row + 1, column, Value(clean(_Texts(parts, 6, self._encoding).read(2))))
                case _BiffType.NUMBER:
                    cells.put(row + 1, column, self._number_value(style, _f64(data, 6)))
                case _BiffType.RK | _BiffType.MULRK:
                    for place, at in enumerate(range(4, len(data) - 5, 6), column):
                        number = _short_number(data[at + 2 : at + 6])
                        cells.put(row + 1, place, self._number_value(_u16(data, at), number))
                case _BiffType.BOOLERR:
                    cells.put(row + 1, column, _logical(data[6], data[7]))
                case _BiffType.FORMULA:
                    cells.put(row + 1, column, self._formula_result(style, data[6:14]).of_formula())
                case _BiffType.STRING:  # the text result of the formula in the record before
                    text = _Texts(parts, 0, self._encoding).read(2)
                    cells.put(row + 1, column, Value(clean(text)).of_formula())
                case _BiffType.ROW if data[12] & _IS_HIDDEN:
                    cells.hidden_rows.add(_u16(data) + 1)
                case _BiffType.MERGEDCELLS:
                    for top, bottom, left, right in struct.iter_unpack("<HHHH", data[2:]):
                        cells.merges.append(Merge(top + 1, left, bottom + 1, right))

    def _number_value(self, style: int, number: float) -> Value:
        """Return a number as the text that its cell style shows, such as a date."""
        form = self._formats[style] if style < len(self._formats) else "0"
        return number_value(number, form, self._first_day)

    def _formula_result(self, style: int, result: bytes) -> Value:
        """Return the last result of a formula. A text result is in a separate record."""
        if result[6:] != _NO_NUMBER:
            return self._number_value(style, _f64(result))
        return _logical(result[2], is_error=result[0] == 2) if result[0] in (1, 2) else Value("")


class _Texts:
    """Reads the texts of a record. A text may continue in the following records."""

    def __init__(self, parts: Sequence[bytes], at: int, encoding: str = "") -> None:
        """Start reading ``parts`` at the byte ``at``. ``encoding`` is "" for Excel 97 and later."""
        self._data, self._at, self._encoding = b"".join(parts), at, encoding
        self._ends = list(accumulate(map(len, parts)))[::-1]

    def are_left(self) -> bool:
        """Return whether the current binary record of the XLS file still has unread bytes."""
        return self._at < len(self._data)

    def read(self, length_bytes: int) -> str:
        """Return the next text. The length of the text is stored first, in ``length_bytes`` bytes."""
        length = self._read_number(length_bytes)
        if self._encoding:
            return self._data[self._at : self._at + length].decode(self._encoding, "replace")
        flags = self._read_number(1)
        is_wide = flags & 1
        skipped_bytes = (4 * self._read_number(2) if flags & 8 else 0) + (
            self._read_number(4) if flags & 4 else 0
        )
        pieces = []
        while length:
            while self._ends[-1] < self._at:
                self._ends.pop()
            if self._ends[-1] == self._at:  # each continued part states again whether it is wide
                is_wide = self._read_number(1) & 1
                continue
            end = min(self._ends[-1], self._at + (length << is_wide))
            piece, self._at = self._data[self._at : end], end
            pieces.append(piece if is_wide else piece.decode("latin-1").encode("utf-16-le"))
            length -= len(piece) >> is_wide
        self._at += skipped_bytes
        return b"".join(pieces).decode("utf-16-le", "replace")

    def _read_number(self, size: int) -> int:
        """Return the next ``size`` bytes as a number."""
        self._at += size
        return int.from_bytes(self._data[self._at - size : self._at], "little")


def _records(stream: bytes, at: int, end: int) -> Iterator[tuple[int, list[bytes]]]:
    """Yield type and data of each binary record in an XLS stream, with the CONTINUE records that follow."""
    kind, parts = 0, list[bytes]()
    while at + 4 <= end:
        next_kind, size = struct.unpack_from("<HH", stream, at)
        if next_kind != _BiffType.CONTINUE:
            if parts:
                yield kind, parts
            kind, parts = next_kind, []
        parts.append(stream[at + 4 : at + 4 + size])
        at += 4 + size
    if parts:
        yield kind, parts


def _u16(data: bytes, at: int = 0) -> int:
    """Return the little-endian unsigned 16-bit number at the byte ``at``."""
    (number,) = struct.unpack_from("<H", data, at)
    return int(number)


def _f64(data: bytes, at: int = 0) -> float:
    """Return the little-endian 64-bit float at the byte ``at``."""
    (number,) = struct.unpack_from("<d", data, at)
    return float(number)


def _short_number(data: bytes) -> float:
    """Return a number that is stored in 30 bits ([MS-XLS], 2.5.217)."""
    bits = int.from_bytes(data, "little", signed=True)
    number = bits >> 2 if bits & 2 else _f64(struct.pack("<ii", 0, bits & ~3))
    return number / 100 if bits & 1 else number


def _logical(value: int, is_error: int) -> Value:
    """Return the logical value or the error that a cell contains."""
    return error_value(_ERRORS.get(value, "#N/A")) if is_error else boolean_value(value == 1)


_HEADER = struct.Struct("<30xH16xI4xII4xI4x436s")
"""Fields of the file header: size of a sector as a power of two; first sector of the directory; least length
of a stream in normal sectors; first sector of the table of small sectors; first sector with more table
numbers; the first table numbers."""
_SECTOR_SHIFTS = (9, 12)
_SMALL_SECTOR_BYTES = 64
_ENTRY_BYTES = 128
_PLACE = struct.Struct("<116xII")
"""First sector and length of a stream, in its directory entry."""


def read_stream(data: bytes, names: Collection[str]) -> bytes:
    """Return the first stream with a name from ``names`` (capitals) in the OLE container of an XLS file.

    Raises `ValueError`, `LookupError` or `struct.error` if the file is damaged or has no stream with such a
    name.
    """
    shift, directory, length_min, small_table, more_tables, tables = _HEADER.unpack_from(data)
    if shift not in _SECTOR_SHIFTS:
        raise ValueError(f"sector_shift={shift}")
    _, *sectors = _chunks(data, 1 << shift)
    places = [*_numbers(tables)]
    while more_tables < len(sectors) and len(places) <= len(sectors):
        *more, more_tables = _numbers(sectors[more_tables])
        places += more
    table = _numbers(b"".join(sectors[place] for place in places[: len(sectors)] if place < len(sectors)))
    root, *entries = _chunks(_chain(sectors, table, directory), _ENTRY_BYTES)
    for entry in entries:
        if entry[:64].decode("utf-16-le", "replace").partition("\0")[0].upper() in names:
            start, length = _PLACE.unpack_from(entry)
            if length < length_min:
                small_sectors = _chunks(
                    _chain(sectors, table, _PLACE.unpack_from(root)[0]), _SMALL_SECTOR_BYTES
                )
                sectors, table = small_sectors, _numbers(_chain(sectors, table, small_table))
            return _chain(sectors, table, start)[:length]
    raise LookupError(*names)


def _chunks(data: bytes, size: int) -> list[bytes]:
    """Split bytes into pieces of ``size`` bytes."""
    return [data[at : at + size] for at in range(0, len(data), size)]


def _numbers(data: bytes) -> tuple[int, ...]:
    """Return the 32-bit numbers in a part of the file."""
    return struct.unpack_from(f"<{len(data) // 4}I", data)


def _chain(sectors: Sequence[bytes], table: Sequence[int], start: int) -> bytes:
    """Return the data of a chain of sectors that begins with the sector ``start``."""
    chain = []
    while start < len(sectors):  # a number larger than every sector marks the end
        chain.append(sectors[start])
        if len(chain) > len(sectors):
            raise ValueError(f"sector={start}")
        start = table[start]
    return b"".join(chain)
