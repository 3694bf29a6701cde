"""A marksheet survives another spreadsheet program.

The files in ``tests/vectors/marksheets`` were written by `format_marksheet`, filled in, and saved by
LibreOffice 7.4. Never make them anew: teachers hold marksheets of earlier versions.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from pledger.imports.marksheet import Heading, has_marksheet, is_list_of_marks, read_marksheet
from pledger.sheets.reader import read_sheets

FOLDER = Path(__file__).parents[2] / "vectors" / "marksheets"
HEADING = Heading(
    school="007", class_name="7-1", subject='Музыка "Д\'Арк"', year="2026/2027", term="q1", scale="ru5"
)


@pytest.mark.parametrize("ending", ["xlsx", "ods", "xls"])
def test_libreoffice_keeps_the_heading_and_the_marks(ending: str) -> None:
    file = read_sheets((FOLDER / f"libreoffice.{ending}").read_bytes(), "marks")
    sheet, scale = file.sheets
    marksheet = read_marksheet(sheet, "marks", "our school")
    assert marksheet.heading == HEADING and not marksheet.other_texts and is_list_of_marks(scale)
    rows = [(row.name, row.mark, row.fault) for row in marksheet.rows]
    assert rows == [("O'Neill Ada", "5", ""), ("Сказкина Алёна · 007", "4", ""), ("Небывалов Тихон", "", "")]
    assert not has_marksheet(file, "another school")
