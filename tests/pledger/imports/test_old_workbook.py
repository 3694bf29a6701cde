"""pledger.imports.old_workbook: XLS files of other programs, damaged files, and files with false sizes."""

from __future__ import annotations

import datetime
import importlib
import io
import struct
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

import pytest
import xlwt
from hypothesis import given
from hypothesis import strategies as st

from pledger.drafts.cells import clean
from pledger.errors import ListMalformed
from pledger.imports.compound_file import MARK
from pledger.imports.reader import FileRows, parse_sheets
from tests.support.damaged_bytes import truncated
from tests.support.list_files import book
from tests.support.work import peak_of

importlib.import_module("pledger.imports.old_workbook")  # so that loading xlrd counts as no file's memory

ROWS = [
    ["Имя", "Код", "Оценка", "Дата"],
    ["Сказкина Алёна", 7, 4.5, datetime.date(2026, 11, 6)],
    ["Müller", 12, 1e9 + 0.25, datetime.datetime(2026, 11, 6, 9, 30)],
    ["Ы" * 600, -100, 0.01, True],
]
MEMORY_MAX = 2_000_000
"""For files of 6 kB, whatever they say of themselves."""


def old_book(rows: Sequence[Sequence[Any]], more: Callable[[Any], None] = lambda _: None) -> bytes:
    """Return a workbook of Excel 97 whose first sheet has these rows; ``more`` changes the workbook."""
    made = xlwt.Workbook()
    sheet = made.add_sheet("Sheet")
    for row, cells in enumerate(rows):
        for column, cell in enumerate(cells):
            form = "DD.MM.YYYY" if isinstance(cell, datetime.date) else "General"
            sheet.write(row, column, cell, xlwt.easyxf(num_format_str=form))
    more(made)
    stream = io.BytesIO()
    made.save(stream)
    return stream.getvalue()


def in_file(records: bytes) -> bytes:
    """Return a compound file with these records."""
    made = io.BytesIO()
    xlwt.CompoundDoc.XlsDoc().save(made, records)
    return made.getvalue()


def record(kind: int, data: bytes = b"") -> bytes:
    return struct.pack("<HH", kind, len(data)) + data


def said(sources: Sequence[FileRows]) -> list[object]:
    """Return lines, merged cells and remarks of each sheet."""
    return [(source.lines, source.merges, source.remarks) for source in sources]


def cells(data: bytes) -> list[list[str]]:
    """Return the cells of the first sheet."""
    return [line.cells for line in parse_sheets(data, "list.xls")[0].lines]


def refusal(data: bytes) -> str:
    """Return the reason for which a file is refused."""
    with pytest.raises(ListMalformed) as error:
        parse_sheets(data, "list.xls")
    return str(error.value.problems[0].text)


def far_cells(made: Any) -> None:
    for name in "abc":
        made.add_sheet(name).write(65535, 255, "x")
    made.get_sheet(0).write(65535, 255, "x")


def test_a_word_in_the_last_cell_takes_no_memory() -> None:
    """Four such sheets took 2.7 GB and 150 seconds."""
    data, found = old_book([], far_cells), list[str]()
    assert len(data) < 6_000
    assert peak_of(lambda: found.append(refusal(data))) < MEMORY_MAX
    assert "beyond the largest size of a list" in found[0]


def test_a_long_text_in_many_cells_is_refused() -> None:
    """The file holds the text once; 720 kB took 1.7 GB."""
    assert "million characters" in refusal(old_book([["x" * 30_000]] * 2_000))


def test_an_old_workbook_says_the_same_as_a_new_one() -> None:

    def more_old(made: Any) -> None:
        sheet = made.get_sheet(0)
        sheet.write(4, 0, 7, xlwt.easyxf(num_format_str="000"))
        sheet.write(4, 1, 0.85, xlwt.easyxf(num_format_str="0%"))
        sheet.write_merge(5, 6, 0, 2, "Итого")
        sheet.row(1).hidden = True

    def more_new(made: Any) -> None:
        sheet = made.active
        sheet["A5"], sheet["B5"], sheet["A6"] = 7, 0.85, "Итого"
        sheet["A5"].number_format, sheet["B5"].number_format = "000", "0%"
        sheet.merge_cells("A6:C7")
        sheet.row_dimensions[2].hidden = True

    old = parse_sheets(old_book(ROWS, more_old), "list")
    assert said(old) == said(parse_sheets(book(ROWS, more_new), "list"))


def test_a_formula_and_an_error_are_refused_in_their_cells() -> None:

    def more(made: Any) -> None:
        made.get_sheet(0).write(0, 0, xlwt.Formula("2+3"))
        made.get_sheet(0).row(0).set_cell_error(1, 42)

    (line,) = parse_sheets(old_book([], more), "list.xls")[0].lines
    assert "a formula" in line.faults[0] and "#N/A" in line.faults[1]


WORDS = st.text(st.characters(max_codepoint=0xFFFF, exclude_categories=["Cs"]), min_size=1, max_size=20)


@given(st.lists(st.tuples(WORDS, st.integers(1, 900)), max_size=9))
def test_texts_that_go_on_in_the_next_record_are_read_whole(words: list[tuple[str, int]]) -> None:
    """A record has at most 8 kB, and a text may be cut anywhere."""
    texts = [word * times for word, times in words]
    assert cells(old_book([[text] for text in texts])) == [[clean(text)] for text in texts]


def test_a_workbook_of_excel_95_is_read() -> None:
    """Its texts are bytes in the encoding that it names."""
    name, text = "Лист".encode("cp1251"), "Сказкина".encode("cp1251")
    version = struct.pack("<HHHH", 0x0500, 5, 0, 0)
    start = record(0x0809, version) + record(0x0042, struct.pack("<H", 1251))
    place = len(start) + 4 + 7 + len(name) + 4
    sheet = record(0x0085, struct.pack("<IHB", place, 0, len(name)) + name) + record(0x000A)
    label = record(0x0204, struct.pack("<HHHH", 0, 0, 0, len(text)) + text)
    data = in_file(start + sheet + record(0x0809, version) + label + record(0x000A))
    assert cells(data) == [["Сказкина"]]


def test_a_workbook_in_small_sectors_is_read() -> None:
    """Excel keeps a stream below 4 kB within the root stream, with a table of its own."""
    data = bytearray(old_book([["x"]]))
    (table_place,) = struct.unpack_from("<I", data, 76)
    (directory,) = struct.unpack_from("<I", data, 48)
    last, root = len(data) // 512 - 1, 512 * (directory + 1)
    struct.pack_into("<I", data, 512 * (table_place + 1) + 4 * last, 0xFFFFFFFE)
    struct.pack_into("<II", data, 56, 1_000_000, last)  # every stream is small; their table is a new sector
    struct.pack_into("<I", data, root + 116, 0)
    count = struct.unpack_from("<I", data, root + 128 + 120)[0] // 64
    data += struct.pack("<128I", *range(1, count), 0xFFFFFFFE, *[0xFFFFFFFF] * (128 - count))
    assert cells(bytes(data)) == [["x"]]


# Files that lie.

GOOD = old_book(ROWS)
DIMENSIONS = record(0x0200, struct.pack("<IIHHH", 0, 4, 0, 4, 0))


@pytest.mark.parametrize("rows", [0, 1, 2**32 - 1])
def test_the_declared_size_of_a_sheet_is_ignored(rows: int) -> None:
    assert DIMENSIONS in GOOD
    lying = GOOD.replace(DIMENSIONS, record(0x0200, struct.pack("<IIHHH", 0, rows, 0, 2**16 - 1, 0)))
    found = list[object]()
    assert peak_of(lambda: found.append(cells(lying))) < MEMORY_MAX
    assert found == [cells(GOOD)]


def test_many_sheets_in_one_place_are_refused() -> None:
    """A thousand names for the same large sheet would make a thousand copies."""
    name = record(0x0085, struct.pack("<IHBB", len(BOF + EOF) + 2 * 13, 0, 1, 0) + b"a")
    assert "BOUNDSHEET" in refusal(in_file(BOF + name * 2 + EOF + BOF + WORD + EOF))


BOF, EOF = record(0x0809, struct.pack("<HH", 0x0600, 5)), record(0x000A)
WORD = record(0x0204, struct.pack("<HHHHB", 0, 0, 0, 1, 0) + b"x")


def of_records(shared: bytes, *sheets: bytes) -> bytes:
    """Return a workbook with these records before the sheets, and these records in each sheet."""
    start, names = len(BOF + shared + EOF) + 13 * len(sheets), b""
    for number, sheet in enumerate(sheets):
        names += record(0x0085, struct.pack("<IHBBB", start, 0, 1, 0, ord("a") + number))
        start += len(BOF + sheet)
    return in_file(BOF + shared + names + EOF + b"".join(BOF + sheet for sheet in sheets))


def test_a_sheet_does_not_run_on_into_the_next_sheet() -> None:
    """Each of a thousand sheets without an end would be read to the end of the file."""
    assert cells(of_records(b"", WORD + EOF, WORD + EOF)) == [["x"]]
    assert "damaged" in refusal(of_records(b"", WORD, WORD + EOF + EOF))


def test_a_far_merged_or_blank_cell_takes_no_memory() -> None:
    merge = record(0x00E5, struct.pack("<5H", 1, 65534, 65535, 254, 255))
    blank = record(0x0201, struct.pack("<3H", 65535, 255, 0))
    data, found = of_records(b"", *[WORD + merge + blank + EOF] * 20), list[object]()
    assert peak_of(lambda: found.append(cells(data))) < MEMORY_MAX
    assert found == [[["x"]]]


def test_a_text_that_leads_back_to_itself_is_refused() -> None:
    """The length of its phonetic part is negative. xlrd reads the text as often as the file says."""
    text = struct.pack("<HBi", 4000, 4, -4007) + b"x" * 4000
    data, found = of_records(record(0x00FC, struct.pack("<II", 1, 5000) + text), WORD + EOF), list[str]()
    assert peak_of(lambda: found.append(refusal(data))) < MEMORY_MAX
    assert "damaged" in found[0]


def test_defined_names_are_not_evaluated() -> None:
    """Each name joins the name before it to itself, so the last would have 16 million characters."""

    def name(formula: bytes) -> bytes:
        return record(0x0018, struct.pack("<HBBHHH4x", 0, 0, 1, len(formula), 0, 0) + b"\0n" + formula)

    doubled = (name(struct.pack("<BHxx", 0x43, number) * 2 + b"\x08") for number in range(1, 25))
    data, found = of_records(name(b"\x17\x01\0x") + b"".join(doubled), WORD + EOF), list[object]()
    assert peak_of(lambda: found.append(cells(data))) < MEMORY_MAX
    assert found == [[["x"]]]


def test_sectors_in_a_circle_are_refused() -> None:
    data = bytearray(GOOD)
    (table_place,) = struct.unpack_from("<I", data, 76)
    (directory,) = struct.unpack_from("<I", data, 48)
    struct.pack_into("<I", data, 512 * (table_place + 1) + 4 * directory, directory)
    assert f"sector={directory}" in refusal(bytes(data))


def read_or_refuse(data: bytes) -> list[object] | None:
    """Return all that a workbook says, or None if it is refused; any other exception fails the test."""
    with suppress(ListMalformed):
        return said(parse_sheets(data, "list.xls"))
    return None


@given(st.lists(st.tuples(st.integers(0, len(GOOD) - 1), st.binary(min_size=1, max_size=4)), min_size=1))
def test_no_damage_gives_a_traceback_or_takes_memory(changes: list[tuple[int, bytes]]) -> None:
    data = bytearray(GOOD)
    for at, new in changes:
        data[at : at + len(new)] = new
    assert peak_of(lambda: read_or_refuse(bytes(data))) < MEMORY_MAX


@pytest.mark.slow
def test_a_file_cut_short_is_refused_or_read_whole() -> None:
    """A list must not lose its last pupils silently."""
    whole = read_or_refuse(GOOD)
    assert whole and read_or_refuse(GOOD[:1000]) is None
    for data in truncated(GOOD):
        if data.startswith(MARK):  # shorter, it is a text
            assert read_or_refuse(data) in (None, whole)
