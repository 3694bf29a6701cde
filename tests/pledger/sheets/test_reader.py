"""pledger.sheets.reader: the child process with its limits, and what a person sees in a workbook."""

import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from pledger.sheets import reader
from tests.conftest import RUN_CHILD
from tests.support.list_files import book_of_sheet, book_with, cells_of, refusal, spreadsheet

LISTS = Path(__file__).parents[2] / "vectors" / "lists"
MEBIBYTE = 2**20


@pytest.fixture
def child(monkeypatch: pytest.MonkeyPatch) -> None:
    """Read files in a real child process."""
    monkeypatch.setattr(reader, "run_child", RUN_CHILD)


@pytest.mark.slow
@pytest.mark.usefixtures("child")
@pytest.mark.parametrize(
    "name",
    ["b02-struck-part.xlsx", "04-avers-svodnaya-8b.xls", "f18-libreoffice.ods", "f21-windows-1251.csv"],
)
def test_the_child_gives_what_the_readers_give(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    data = (LISTS / name).read_bytes()
    from_child = reader.read_sheets(data, name)
    monkeypatch.undo()
    assert from_child == reader.read_sheets(data, name)


BOMBS: dict[str, Callable[[], bytes]] = {
    "tags within tags": lambda: book_with(
        {"xl/worksheets/sheet1.xml": b"<a>" + b"<b/>" * 8_000_000 + b"</a>"}
    ),
    "hidden columns": lambda: spreadsheet(
        '<table:table-column table:visibility="collapse" table:number-columns-repeated="1000000000"/>'
    ),
    "many small texts": lambda: b"".join(b"%x," % n + b"\n" * (n % 20 == 0) for n in range(1_800_000)),
}


@pytest.mark.slow
@pytest.mark.usefixtures("child")
@pytest.mark.parametrize("bomb", BOMBS.values(), ids=BOMBS)
def test_a_small_file_cannot_take_the_memory(
    bomb: Callable[[], bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reader, "MEMORY_BYTES_MAX", 150 * MEBIBYTE)
    assert "not be read within 150 MiB" in refusal(bomb())


@pytest.mark.usefixtures("child")
def test_a_child_that_takes_too_long_is_ended(monkeypatch: pytest.MonkeyPatch) -> None:
    """No computer starts Python in a millisecond."""
    monkeypatch.setattr(reader, "_WAIT_FACTOR", 0.001 / reader.TIME_S_MAX)
    assert "seconds" in refusal(b"name;value\na;5\n")


@pytest.mark.slow
@pytest.mark.usefixtures("child")
@pytest.mark.parametrize(("work", "is_read"), [("time.sleep(2.5)", True), ("while True: pass", False)])
def test_the_limit_counts_processor_time_and_not_a_busy_computer_s_clock(
    monkeypatch: pytest.MonkeyPatch, work: str, is_read: bool
) -> None:
    script = (
        "import time\nfrom pledger.sheets import formats\nread = formats.outcome_of\n"
        f"def slowly(*given):\n    {work}\n    return read(*given)\n"
        "formats.outcome_of = slowly\nformats.main()"
    )
    monkeypatch.setattr(reader, "TIME_S_MAX", 2)
    monkeypatch.setattr(reader, "_WAIT_FACTOR", 100)
    monkeypatch.setattr(
        reader, "python_child", lambda _, limits, __: ([sys.executable, "-c", script, *limits], None)
    )
    if is_read:
        assert reader.read_sheets(b"name;value\n", "list").sheets[0].rows == {1: {1: "name", 2: "value"}}
    else:
        assert "within 2 seconds" in refusal(b"name;value\n")


def test_a_far_cell_is_read_like_any_other() -> None:
    data = book_of_sheet('<row r="1048576"><c r="XFD1048576"><v>1</v></c></row>')
    assert reader.read_sheets(data, "list").sheets[0].rows == {1048576: {16384: "1"}}


def test_entities_are_not_expanded() -> None:
    sheet = (
        '<!DOCTYPE x [<!ENTITY a SYSTEM "file:///etc/passwd">]><w><row><c t="str"><v>x&a;</v></c></row></w>'
    )
    assert cells_of(book_with({"xl/worksheets/sheet1.xml": sheet})) == [["x"]]


def test_a_spreadsheet_of_libreoffice_is_read_as_it_is_shown() -> None:
    struck = '<style:text-properties style:text-line-through-style="solid"/>'
    styles = f'<style:style style:name="s">{struck}</style:style>'
    cells = (
        '<table:table-cell table:number-columns-repeated="2"><text:p>a<text:s/>b</text:p></table:table-cell>'
        "<table:table-cell><office:annotation><text:p>why</text:p></office:annotation>"
        '<text:p><text:span text:style-name="s">7</text:span>8</text:p></table:table-cell>'
        '<table:table-cell table:formula="of:=1" office:value="80.5"><text:p>81</text:p></table:table-cell>'
        '<table:table-cell table:style-name="s"><text:p>2</text:p></table:table-cell>'
    )
    rows = (
        '<table:table-column/><table:table-column table:visibility="collapse"/>'
        '<table:table-row table:number-rows-repeated="1000000"><table:table-cell/></table:table-row>'
        f'<table:table-row table:visibility="filter">{cells}</table:table-row>'
    )
    [sheet] = reader.read_sheets(spreadsheet(rows, styles), "list").sheets
    assert sheet.rows == {1000001: {1: "a b", 2: "a b", 3: "8", 4: "81", 5: "2"}}
    assert sheet.oddities == {1000001: {4: "formula", 5: "struck"}}
    assert (sheet.hidden_rows, sheet.hidden_columns) == ({1000001}, {2})
