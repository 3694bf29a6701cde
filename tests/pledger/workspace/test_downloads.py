"""No cell of a download becomes a formula, and no text changes its type."""

from __future__ import annotations

import csv
import io

import openpyxl

from pledger.workspace.downloads import format_csv, format_xlsx

FORMULAS = ["=1+1", "+A1", "-A1", "@SUM(A1)", " =1+1", "\N{FULLWIDTH EQUALS SIGN}1+1"]
TEXTS = ["O'Neill, Ben", 'the "Cup"', "6+", "007", "7-01", "a;=1+1", "https://example.org"]


def test_no_cell_of_a_csv_file_is_a_formula() -> None:
    text = format_csv([[*FORMULAS, *TEXTS, 144]]).decode("utf-8-sig")
    assert list(csv.reader(io.StringIO(text))) == [[*(f"'{cell}" for cell in FORMULAS), *TEXTS, "144"]]
    assert '"a;=1+1"' in text


def test_a_workbook_has_texts_as_texts_and_numbers_as_numbers() -> None:
    cells = [*FORMULAS, *TEXTS]
    workbook = openpyxl.load_workbook(io.BytesIO(format_xlsx({"marks": [["value"], *zip(cells), [144]]})))
    found = [(cell.value, cell.data_type) for (cell,) in workbook["Marks"].iter_rows(min_row=2)]
    assert found == [*((cell, "s") for cell in cells), (144, "n")]
