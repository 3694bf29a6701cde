"""Fills in marksheets as a teacher does."""

from __future__ import annotations

import io
from collections.abc import Callable, Mapping

import openpyxl
from openpyxl.worksheet.worksheet import Worksheet


def filled_in(
    data: bytes, marks: Mapping[str, object], edit: Callable[[Worksheet], object] = lambda sheet: None
) -> bytes:
    """Return a marksheet with these marks by name, after a further ``edit``."""
    workbook, stream = openpyxl.load_workbook(io.BytesIO(data)), io.BytesIO()
    sheet = workbook.worksheets[0]
    rows = {name.value: name.row for name in sheet["A"]}
    for name, mark in marks.items():
        sheet[f"B{rows[name]}"] = mark
    edit(sheet)
    workbook.save(stream)
    return stream.getvalue()
