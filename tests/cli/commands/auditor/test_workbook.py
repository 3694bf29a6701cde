"""The workbook: cells keep their types, long tables go on, and a failure leaves no file."""

import datetime
import errno
from collections.abc import Iterable, Iterator
from pathlib import Path

import openpyxl
import pytest
from openpyxl.utils.escape import unescape

from cli.commands.auditor.audit_tables import Cell, Row, Table
from cli.commands.auditor.workbook import write_workbook
from ledger.errors import MissingData, StoreError
from pledger.base import sheet_parts

pytestmark = pytest.mark.slow


def written(path: Path, cells: Iterable[Cell]) -> openpyxl.Workbook:
    rows = (Row([cell], is_marked=False) for cell in cells)
    write_workbook(path, [Table(title="Entries", fields=["statement"], rows=lambda: rows)])
    return openpyxl.load_workbook(path)


def test_text_stays_text(tmp_path: Path) -> None:
    texts = [
        "=1+1",
        "{=A1}",
        "+1",
        "@x",
        "12345e67",
        "007",
        "https://example.org",
        "a\0\x1b\n",
        "_x0041_",
        " <&",
    ]
    sheet = written(tmp_path / "a.xlsx", [*texts, bytes.fromhex("12345e67"), "<r><b></r>", "\udcff"])[
        "Entries"
    ]
    cells = [cell for [cell] in sheet.iter_rows(min_row=2)]
    assert [unescape(cell.value) for cell in cells] == [*texts, "12345e67", "<r><b></r> ", "\\udcff"]
    assert {(cell.data_type, cell.number_format, cell.hyperlink) for cell in cells} == {("s", "@", None)}


def test_a_text_that_no_cell_can_hold_says_what_is_missing(tmp_path: Path) -> None:
    text = written(tmp_path / "a.xlsx", ["😀" * 40_000])["Entries"]["A2"].value
    assert text == "😀" * 16_000 + "… Not shown: 24000 more."


def test_dates_and_numbers_are_real(tmp_path: Path) -> None:
    time = datetime.datetime(2026, 11, 3, 2, tzinfo=datetime.UTC)
    sheet = written(tmp_path / "a.xlsx", [time, datetime.date.max, 0])["Entries"]
    assert [cell.data_type for cell in sheet["A"][1:]] == ["d", "d", "n"]
    assert (sheet["A2"].value, sheet["A3"].value.date()) == (time.replace(tzinfo=None), datetime.date.max)


@pytest.mark.parametrize(("count", "sizes"), [(0, [0]), (3, [3]), (4, [3, 1]), (9, [3, 3, 3])])
def test_a_long_table_goes_on_in_further_sheets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, count: int, sizes: list[int]
) -> None:
    monkeypatch.setattr(sheet_parts, "SHEET_ROWS_MAX", 4)
    book = written(tmp_path / "a.xlsx", range(count))
    assert book.sheetnames == ["Entries", "Entries 2", "Entries 3"][: len(sizes)]
    assert [cell.value for sheet in book for cell in sheet["A"][1:]] == list(range(count))
    for sheet, size in zip(book, sizes, strict=True):
        assert (sheet["A1"].value, sheet.freeze_panes) == ("Statement", "A2")
        assert sheet.auto_filter.ref.endswith(f"A{size + 1}")


@pytest.mark.parametrize("error", [KeyboardInterrupt, MissingData])
def test_an_interruption_leaves_nothing(tmp_path: Path, error: type[BaseException]) -> None:
    def cells() -> Iterator[int]:
        yield from range(5)
        assert not (tmp_path / "a.xlsx").exists()
        raise error("stopped")

    with pytest.raises(error):
        written(tmp_path / "a.xlsx", cells())
    assert not list(tmp_path.iterdir())


def test_a_full_disk_is_named_and_leaves_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("zipfile.ZipFile.write", fail)
    with pytest.raises(StoreError, match=r"a\.xlsx: .*the disk is full"):
        written(tmp_path / "a.xlsx", [1])
    assert not list(tmp_path.iterdir())
