"""A hundred ugly files with the outcome of each, and hypothesis with more: no input gives a traceback.

Each case is what a school's computer, a person or an attacker makes of the same small list; it is either read
as what it means, or refused with the row, the column and what would be right.
"""

import datetime
import io
import re
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pledger.drafts.cells import FILE_BYTES_MAX
from pledger.errors import CellProblem, ListMalformed
from pledger.sheets.reader import read_sheets
from tests.support.list_files import (
    SHEET_END,
    SHEET_START,
    JudgedList,
    answers,
    archive,
    book,
    book_of_sheet,
    book_with,
    judge,
)

HEAD = "local_id;school_year;term;subject_title;scale;value;result_type"
RU_HEAD = "Личный номер;Учебный год;Период;Предмет;Шкала;Оценка;Вид"
ONE, TWO = "7a-01;2026/2027;q1;Алгебра;ru5;5;term", "7a-02;2026/2027;q1;Алгебра;ru5;4;term"
LIST = f"{HEAD}\n{ONE}\n{TWO}\n"
RUSSIAN = LIST.replace(HEAD, RU_HEAD).replace("Алгебра", "АЛГЕБРА")
TERM = "{};2026/2027;q1;Алгебра;{};{};term"
CERTIFICATE = "local_id;kind;title;date;document_no\n7a-01;certificate;Аттестат;{};ПР-41\n"
GRID: list[list[Any]] = [line.split(";") for line in LIST.splitlines()]


@dataclass(frozen=True, kw_only=True)
class Ugly:
    """A file and its expected outcome: a number of records, a problem in a row and column, or a question."""

    data: str | bytes | Callable[[], bytes]
    encoding: str = ""
    records: int = 0
    row: int | None = None
    column: str = ""
    says: str = ""
    asks: str = ""
    """The field that a person is asked about."""
    read_as: str = ""
    """The encoding of a file that is not Unicode, whose words a person is shown."""
    form: str = "kind=subject_result columns=exact"
    """A person's answers."""


def with_value(scale: str, value: str) -> str:
    """Return a list with this mark above three ordinary marks."""
    others = [TERM.format(local_id, scale, 4) for local_id in ("7a-02", "7a-03", "7a-04")]
    return "\n".join([HEAD, TERM.format("7a-01", scale, value), *others])


def book_with_value(value: Any, more: Callable[[Any], None] = lambda _: None) -> bytes:
    """Return a workbook with this mark above three ordinary marks."""
    rows = [line.split(";") for line in with_value("ru5", "").splitlines()]
    return book([rows[0], [*rows[1][:5], value, "term"], *rows[2:]], more)


def certificate(date: str) -> str:
    return CERTIFICATE.format(date)


def certificate_book(date: Any) -> bytes:
    return book(
        [
            ["local_id", "kind", "title", "date", "document_no"],
            ["7a-01", "certificate", "Аттестат", date, "ПР-41"],
        ]
    )


def formatted(cell: str, number_format: str) -> Callable[[Any], None]:
    """Return a change of a workbook that gives a cell this format."""
    return lambda made: setattr(made.active[cell], "number_format", number_format)


def second_sheet(made: Any) -> None:
    made.create_sheet("7б").append(["another"])


def hidden_first(made: Any) -> None:
    sheet = made.create_sheet("Лист2", 0)
    sheet.append(["secret"])
    sheet.sheet_state = "hidden"


def hidden_row(made: Any) -> None:
    made.active.row_dimensions[3].hidden = True


def merged_header(made: Any) -> None:
    made.active.merge_cells("F1:G1")


def title_above(made: Any) -> None:
    made.active.insert_rows(1)
    made.active["A1"] = "Ведомость 7а"


def in_the_middle(made: Any) -> None:
    made.active.insert_rows(1, 2)
    made.active.insert_cols(1)


UGLY: dict[str, Ugly] = {
    # How it was saved.
    "plain": Ugly(data=LIST, records=2),
    "byte order mark": Ugly(data="\ufeff" + LIST, records=2),
    "commas": Ugly(data=LIST.replace(";", ","), records=2),
    "tabs": Ugly(data=LIST.replace(";", "\t"), records=2),
    "declared delimiter": Ugly(data="sep=,\r\n" + LIST.replace(";", ","), records=2),
    "everything quoted": Ugly(
        data="\n".join('"' + line.replace(";", '";"') + '"' for line in LIST.splitlines()), records=2
    ),
    "windows line ends": Ugly(data=LIST.replace("\n", "\r\n"), records=2),
    "old mac line ends": Ugly(data=LIST.replace("\n", "\r"), records=2),
    "mixed line ends": Ugly(data=f"{HEAD}\r\n{ONE}\r{TWO}\n", records=2),
    "no line end at the end": Ugly(data=LIST.rstrip(), records=2),
    "blank lines at the end": Ugly(data=LIST + "\n\n;;;;;;\n\n", records=2),
    "blank lines within and above": Ugly(data="\n" + LIST.replace(TWO, "\n" + TWO), records=2),
    "an empty column at the end": Ugly(data=LIST.replace("\n", ";\n"), records=2),
    "spaces around everything": Ugly(data=LIST.replace(";", " ; ").replace("q1", "\u00a0q1 "), records=2),
    # Encodings.
    "windows-1251": Ugly(data=RUSSIAN.encode("cp1251"), records=2, read_as="windows-1251"),
    "windows-1251 with one Russian word": Ugly(data=LIST.encode("cp1251"), records=2, read_as="windows-1251"),
    **{
        f"{name}, said": Ugly(data=RUSSIAN.encode(name), encoding=name, records=2, read_as=name)
        for name in ("windows-1251", "koi8-r", "cp866", "mac-cyrillic")
    },
    "latin-1, said": Ugly(
        data=LIST.replace("Алгебра", "Müller").encode("latin-1"),
        encoding="windows-1252",
        records=2,
        read_as="windows-1252",
    ),
    "utf-16": Ugly(data=RUSSIAN.encode("utf-16"), records=2),
    "utf-16, the other way round": Ugly(data=b"\xfe\xff" + RUSSIAN.encode("utf-16-be"), records=2),
    "utf-16 without a mark": Ugly(data=LIST.encode("utf-16-le"), records=2),
    "half a letter at the end": Ugly(data=RUSSIAN.encode()[:-20] + b"\xd0", says="not utf-8", row=3),
    "another encoding than was said": Ugly(data="\ufeff" + LIST, encoding="windows-1251", records=2),
    # Headers.
    "russian headers": Ugly(data=RUSSIAN, records=2),
    "shouted and underlined headers": Ugly(
        data=RUSSIAN.replace(RU_HEAD, RU_HEAD.upper().replace(" ", "_")), records=2
    ),
    "a line end within a header": Ugly(data=RUSSIAN.replace("Учебный год", '"Учебный\nгод"'), records=2),
    "a title above": Ugly(data="Ведомость 7а;;;;;;\n\n" + LIST, records=2),
    "no headers": Ugly(data=f"{ONE}\n{TWO}\n", form="", asks="kind"),
    "a header misspelt": Ugly(data=LIST.replace("scale", "scael"), asks="scale"),
    "unknown columns": Ugly(data=LIST.replace("\n", ";x\n", 1), records=2),
    "a column missing": Ugly(data=LIST.replace(";scale", "").replace(";ru5", ""), asks="scale"),
    "a value under no name": Ugly(data=LIST.replace("\n", ";\n", 1).replace("term\n", "term;!\n"), records=2),
    "headers in the middle": Ugly(data=f"{LIST}{HEAD}\n", records=2),
    # Rows.
    "a total below": Ugly(data=LIST + "Итого;;;;;9;\n", asks="pupil"),
    "a total by class": Ugly(data=LIST + ";Всего по классу:;;;;2;\n", asks="repeat"),
    "a row too long": Ugly(
        data=LIST.replace(";5;", ";5;5;"), row=2, says="8 cells, but the other rows have 7"
    ),
    "a row too short": Ugly(data=LIST.replace("ru5;5", "ru5"), asks="short"),
    "a decimal comma not quoted among commas": Ugly(
        data=with_value("pt20", "14,5").replace(";", ","), row=2, says="8 cells, but the other rows have 7"
    ),
    "a line end within a cell": Ugly(
        data=LIST.replace("Алгебра", '"AL\nG"', 1), form="words=-", asks="subject_title"
    ),
    "a quote never closed": Ugly(
        data=LIST.replace("Алгебра", '"Алгебра', 1), row=2, says="quotation mark is not closed"
    ),
    "a quote within a cell": Ugly(
        data=LIST.replace("Алгебра", 'A"L', 1), form="words=-", asks="subject_title"
    ),
    "a formula": Ugly(data=with_value("ru5", "=2+3"), row=2, column="value", says="a formula"),
    "a formula in disguise": Ugly(data=with_value("ru5", "'=2+3"), row=2, column="value", says="a formula"),
    "a zero byte": Ugly(
        data=LIST.replace("Алгебра", "А\x07Г"), row=2, column="subject_title", says="invisible"
    ),
    "nobody enrolled": Ugly(data=LIST.replace("7a-02", "7a-99"), asks="pupil"),
    "a local id on the other keyboard": Ugly(data=LIST.replace("7a-02", "7а-02"), asks="pupil"),
    "no local id": Ugly(data=LIST.replace("7a-02", ""), asks="repeat"),
    "a row twice": Ugly(data=LIST + ONE + "\n", records=2),
    "two marks of one fact": Ugly(data=LIST + ONE.replace(";5;", ";4;"), asks="mark"),
    # Values.
    "a decimal comma": Ugly(data=with_value("pt20", "14,5"), records=4),
    "a decimal comma, quoted": Ugly(data=with_value("pt20", '"14,5"').replace(";", ","), records=4),
    "a mark with a minus": Ugly(data=with_value("ru5", "5-"), asks="value"),
    "a mark in words": Ugly(data=with_value("ru5", "отл"), records=4),
    "a thousands space": Ugly(data=with_value("pt100", "1 00"), asks="value"),
    "a point mark with zeros": Ugly(data=with_value("pt20", "14,50"), records=4),
    "a date in Russian": Ugly(form="", data=certificate("6.11.2026"), records=1),
    "a date in ISO": Ugly(form="", data=certificate("2026-11-06"), records=1),
    "an American date, or not": Ugly(form="", data=certificate("01/02/2026"), asks="order"),
    "the year has only two digits": Ugly(form="", data=certificate("06.11.26"), records=1),
    "a day of no month": Ugly(
        form="", data=certificate("31.02.2026"), row=2, column="date", says="no such date"
    ),
    "a date in nothing": Ugly(form="", data=certificate("00.01.1900"), asks="date"),
    "a date in a number": Ugly(form="", data=certificate("05.01.1900"), asks="date"),
    "a count of days": Ugly(form="", data=certificate("46332"), asks="date"),
    "a time beside the date": Ugly(form="", data=certificate("06.11.2026 0:00"), records=1),
    "a code made a date": Ugly(
        form="",
        data=certificate("06.11.2026").replace("ПР-41", "01.фев"),
        row=2,
        column="document_no",
        says="turned this into a date",
    ),
    # What is no list.
    "an empty file": Ugly(data=b"", says="empty"),
    "only a mark": Ugly(data=b"\xef\xbb\xbf", says="empty"),
    "only blank lines": Ugly(data="\n\n\n", says="empty"),
    "too large": Ugly(data=b"x" * (FILE_BYTES_MAX + 1), says="larger than"),
    "a ZIP named .csv": Ugly(data=archive({"results.csv": LIST}), says="a ZIP archive, not a list"),
    "an empty ZIP": Ugly(data=archive({}), says="an empty ZIP"),
    "a ZIP cut off": Ugly(data=archive({"a": LIST})[:60], says="damaged"),
    "an XLS named .xlsx": Ugly(
        data=b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + bytes(600), says="damaged, or protected"
    ),
    "a binary workbook": Ugly(data=archive({"xl/workbook.bin": b"\0"}), says="XLSB"),
    "a web page named .xls": Ugly(
        data="<html><style>td {}</style><!-- <td>x --><table>"
        + "".join(f"<tr><td>{'</td><td>'.join(row)}</td></tr>" for row in GRID)
        + "</table></html>",
        records=2,
    ),
    "XML of Excel 2003 named .xls": Ugly(
        data='<?xml version="1.0"?><Workbook><Styles><Style ss:ID="a"/></Styles><Worksheet><Table>'
        + "".join(
            f'<Row><Cell ss:Index="1"><Data>{"</Data></Cell><Cell><Data>".join(row)}</Data></Cell></Row>'
            for row in GRID
        )
        + "</Table></Worksheet></Workbook>",
        records=2,
    ),
    "a mark that is struck out": Ugly(
        data="<table>"
        + "".join(f"<tr><td>{'</td><td>'.join(row)}</td></tr>" for row in GRID).replace(">5<", "><s>7</s>5<")
        + "</table>",
        records=2,
    ),
    "titles in two cells above few rows": Ugly(
        data="Класс:;7a\nУчебный год:;2026/2027\n\nФИО;Предмет;1 семестр;2 семестр\n"
        "Небывалов Тихон;Алгебра;4;5\n",
        asks="scale school_year",
    ),
    "a web page without a list": Ugly(data="<html><p>Log in</p></html>", says="a web page without a table"),
    "a PDF": Ugly(data=b"%PDF-1.7\n", says="PDF"),
    "a picture": Ugly(data=b"\x89PNG\r\n\x1a\n", says="a picture"),
    # Workbooks.
    "a workbook": Ugly(data=book(GRID), records=2),
    "a workbook with Russian headers": Ugly(data=book([RU_HEAD.split(";"), *GRID[1:]]), records=2),
    "numbers of a workbook": Ugly(
        data=book([*GRID[:2], ["7a-02", "2026/2027", "q1", "Алгебра", "pt20", 14.5, "term"]]), records=2
    ),
    "whole numbers of a workbook": Ugly(
        data=book([*GRID[:2], [*TWO.split(";")[:5], 4.0, "term"]]), records=2
    ),
    "a date in a workbook": Ugly(form="", data=certificate_book(datetime.date(2026, 11, 6)), records=1),
    "a date and a time of a workbook": Ugly(
        form="", data=certificate_book(datetime.datetime(2026, 11, 6, 9, 30)), records=1
    ),
    "a date in 1900 of a workbook": Ugly(
        form="", data=certificate_book(datetime.date(1900, 1, 5)), asks="date"
    ),
    "a workbook's date as text": Ugly(form="", data=certificate_book("06.11.2026"), records=1),
    "a workbook's code made a date": Ugly(
        data=book([GRID[0], [*ONE.split(";")[:3], datetime.date(2026, 2, 1), "ru5", "5", "term"]]),
        asks="subject_title",
    ),
    "a workbook's number shown with zeros": Ugly(
        data=book([*GRID[:2], ["7a-02", "2026/2027", "q1", 7, "ru5", 4, "term"]], formatted("D3", "000")),
        asks="subject_title",
    ),
    "a percentage of a workbook": Ugly(data=book_with_value(0.85, formatted("F2", "0%")), asks="value"),
    "yes and no of a workbook": Ugly(data=book_with_value(value=True), asks="value"),
    "a workbook's formula": Ugly(
        data=book_with_value("=2+3"), row=2, column="value", says="without a stored result"
    ),
    "a workbook's error": Ugly(
        data=book_with_value("#N/A"), row=2, column="value", says="a spreadsheet error"
    ),
    "a workbook with a title": Ugly(data=book(GRID, title_above), records=2),
    "merged headers": Ugly(data=book(GRID, merged_header), form="column:1!G=-", records=2),
    "a list away from the corner": Ugly(data=book(GRID, in_the_middle), records=2),
    "formats far below": Ugly(data=book(GRID, formatted("A59000", "0.00")), records=2),
    "a second sheet": Ugly(data=book(GRID, second_sheet), records=2),
    "a hidden sheet first": Ugly(data=book(GRID, hidden_first), records=2),
    "a hidden row": Ugly(data=book(GRID, hidden_row), records=1),
    # Workbooks that attack.
    "a cell beyond every sheet": Ugly(
        data=book_of_sheet('<row r="99999999999"><c r="A1"><v>1</v></c></row>'), says="damaged"
    ),
    "cells in the wrong row": Ugly(
        data=book_of_sheet('<row r="1"><c r="A9"><v>1</v></c></row>'), says="damaged"
    ),
    "a place of a text written oddly": Ugly(
        data=book_with(
            {
                "xl/sharedStrings.xml": "<sst><si><t>x</t></si></sst>",
                "xl/worksheets/sheet1.xml": SHEET_START
                + '<row r="1"><c r="A1" t="s"><v>+0</v></c></row>'
                + SHEET_END,
            }
        ),
        says="damaged",
    ),
    "a workbook without its sheet": Ugly(data=book_with({"xl/worksheets/sheet1.xml": None}), says="damaged"),
    "a workbook that is no XML": Ugly(
        data=book_with({"xl/worksheets/sheet1.xml": b"\xff\xfe\x00junk"}), says="damaged"
    ),
    "a text that is not there": Ugly(
        data=book_of_sheet('<row r="1"><c r="A1" t="s"><v>7</v></c></row>'), says="damaged"
    ),
}


def outcome(case: Ugly) -> JudgedList | list[CellProblem]:
    """Return the judged list, or the problems for which the file is no list."""
    data = case.data() if callable(case.data) else case.data
    data = data.encode() if isinstance(data, str) else data
    try:
        return judge(read_sheets(data, "list.csv", case.encoding), answers(case.form))
    except ListMalformed as error:
        return list(error.problems)


def check_told(found: JudgedList | list[CellProblem]) -> None:
    """Check that each problem has a text, and that no cell with a problem gives a record."""
    problems = found.problems if isinstance(found, JudgedList) else found
    assert all(problem.text for problem in problems)
    if isinstance(found, JudgedList):
        assert {draft.where for draft in found.records}.isdisjoint({problem.where for problem in problems})
    else:
        assert problems


@pytest.mark.parametrize("case", UGLY.values(), ids=UGLY)
def test_an_ugly_file_is_read_as_what_it_means_or_told_where_it_is_wrong(case: Ugly) -> None:
    found = outcome(case)
    problems = found.problems if isinstance(found, JudgedList) else found
    if case.says:
        problem = next(problem for problem in problems if case.says in problem.text)
        assert case.row in (None, problem.row)
        assert case.column in ("", problem.column)
        assert problem.file == "list.csv"
        return
    assert isinstance(found, JudgedList) and problems == []
    asked = {question.key[0] for question in (*found.reading.questions, *found.reading.unsure)}
    assert asked == set(case.asks.split())
    assert case.asks or len(found.records) == case.records
    assert found.encoding == case.read_as


def records_of(name: str) -> list[tuple[str, Mapping[str, Any]]]:
    """Return local id and fields of each record of a case."""
    found = outcome(UGLY[name])
    assert isinstance(found, JudgedList)
    return [(draft.local_id, draft.fields) for draft in found.records]


def test_every_form_of_the_list_gives_the_same_records() -> None:
    same = (
        "commas",
        "utf-16",
        "mixed line ends",
        "a workbook",
        "a list away from the corner",
    )
    for name in same:
        assert records_of(name) == records_of("plain"), name


OTHER_WORKBOOKS: dict[str, Callable[[str, str], tuple[str, str]]] = {
    "parts in capitals": lambda name, xml: (name.upper(), xml),
    "relations in capitals": lambda name, xml: (
        name,
        xml.replace("worksheets/sheet1.xml", "Worksheets/SHEET1.xml"),
    ),
    "backslashes": lambda name, xml: (name.replace("/", "\\"), xml),
    "a workbook called otherwise": lambda name, xml: (
        name.replace("workbook", "book"),
        xml.replace("workbook.xml", "book.xml"),
    ),
    "tags with a prefix": lambda name, xml: (
        name,
        re.sub("<(/?)(?=[a-z])", r"<\1x:", xml).replace(" xmlns=", " xmlns:x="),
    ),
    "the strict form": lambda name, xml: (
        name,
        xml.replace("schemas.openxmlformats.org/officeDocument/2006", "purl.oclc.org/ooxml/officeDocument"),
    ),
    "a style without a fill": lambda name, xml: (name, re.sub("<fill>.*?</fill>", "<fill/>", xml)),
    "no styles": lambda name, xml: (name.replace("styles.xml", "nothing.xml"), xml),
}
"""A part's name and XML as other programs write them; Excel opens each."""


@pytest.mark.parametrize("write", OTHER_WORKBOOKS.values(), ids=OTHER_WORKBOOKS)
def test_workbooks_of_other_programs_are_read(write: Callable[[str, str], tuple[str, str]]) -> None:
    """Parts are found by their relations, and names are compared as the format says."""
    with zipfile.ZipFile(io.BytesIO(book(GRID))) as made:
        parts = dict(write(name, made.read(name).decode()) for name in made.namelist())
    found = outcome(Ugly(data=archive(parts)))
    assert isinstance(found, JudgedList) and found.problems == []
    assert len(found.records) == 2


def test_a_decimal_comma_becomes_a_point_and_a_date_an_iso_date() -> None:
    assert records_of("a decimal comma")[0][1]["value"] == "14.5"
    assert records_of("a date in Russian")[0][1]["date"] == "2026-11-06"


# More, by hypothesis.

ANY_TEXT = st.text(max_size=40)
CELL = st.one_of(
    ANY_TEXT, st.sampled_from(["5", "=1", "14,5", "01/02/2026", "Итого", '"', "\n", "7a-01", "\x00"])
)


@given(
    data=st.binary(max_size=400),
    start=st.sampled_from([b"", HEAD.encode() + b"\n", b"PK\x03\x04", b"\xff\xfe", b"sep=;\n"]),
)
def test_no_bytes_give_a_traceback(data: bytes, start: bytes) -> None:
    check_told(outcome(Ugly(data=start + data)))


@pytest.mark.slow
@given(
    rows=st.lists(st.lists(CELL, max_size=9), max_size=6),
    delimiter=st.sampled_from(";,\t"),
    end=st.sampled_from(["\n", "\r\n", "\r"]),
    encoding=st.sampled_from(["utf-8", "utf-8-sig", "utf-16", "cp1251", "koi8-r"]),
)
def test_no_rows_below_good_headers_give_a_traceback(
    rows: list[list[str]], delimiter: str, end: str, encoding: str
) -> None:
    """Every problem names a row."""
    lines = [HEAD.replace(";", delimiter), *(delimiter.join(row) for row in rows)]
    found = outcome(Ugly(data=end.join(lines).encode(encoding, errors="replace")))
    check_told(found)
    assert not isinstance(found, JudgedList) or all(problem.row for problem in found.problems)


WHOLE = book(GRID)
"""Made once: a workbook says when it was made, and hypothesis replays."""
SHEET_VALUE = st.one_of(
    st.none(),
    st.integers(-(10**18), 10**18),
    st.floats(allow_nan=False, allow_infinity=False),
    st.booleans(),
    st.dates(min_value=datetime.date(1900, 1, 1)),
    st.datetimes(min_value=datetime.datetime(1900, 1, 1)),
    st.text(st.characters(exclude_categories=("Cs", "Cc"), max_codepoint=0xFFFD), max_size=20),
)


@settings(suppress_health_check=[HealthCheck.too_slow], deadline=None)
@given(rows=st.lists(st.lists(SHEET_VALUE, max_size=8), max_size=5))
@pytest.mark.slow
def test_no_values_of_a_sheet_give_a_traceback(rows: list[list[Any]]) -> None:
    check_told(outcome(Ugly(data=book([GRID[0], *rows]))))


@settings(suppress_health_check=[HealthCheck.too_slow], deadline=None)
@given(data=st.data())
@pytest.mark.slow
def test_no_damage_to_a_workbook_gives_a_traceback(data: st.DataObject) -> None:
    whole = bytearray(WHOLE)
    for _ in range(data.draw(st.integers(1, 4))):
        whole[data.draw(st.integers(0, len(whole) - 1))] = data.draw(st.integers(0, 255))
    check_told(outcome(Ugly(data=bytes(whole[: data.draw(st.integers(4, len(whole)))]))))
    with zipfile.ZipFile(io.BytesIO(WHOLE)) as made:
        name = data.draw(st.sampled_from(made.namelist()))
        part = bytearray(made.read(name))
    for _ in range(data.draw(st.integers(1, 4))):
        at = data.draw(st.integers(0, len(part) - 1))
        part[at : at + data.draw(st.integers(0, 30))] = data.draw(st.binary(max_size=10))
    check_told(outcome(Ugly(data=book_with({name: bytes(part)}, GRID))))
