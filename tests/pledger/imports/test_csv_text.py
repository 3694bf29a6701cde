"""`pledger.imports.csv_text`: CSV as people and spreadsheets make it."""

from __future__ import annotations

import csv
import io
import unicodedata
from typing import Literal

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pledger.drafts.cells import CELL_CHARS_MAX, clean, is_formula
from pledger.errors import ListMalformed
from pledger.imports.reader import parse_sheets


def cells(text: str) -> list[list[str]]:
    """Return the cells of a CSV text."""
    return [line.cells for line in parse_sheets(text.encode(), "list.csv")[0].lines]


@pytest.mark.parametrize("delimiter", [";", ",", "\t"])
@given(
    rows=st.lists(
        st.lists(
            st.text(st.characters(exclude_categories=("Cs", "Cc")), min_size=1, max_size=20),
            min_size=3,
            max_size=3,
        ),
        max_size=5,
    )
)
def test_the_output_of_python_s_csv_writer_is_read_back(delimiter: str, rows: list[list[str]]) -> None:
    """The reader finds the delimiter itself."""
    rows = [["local_id", "term", "value"], *rows]
    stream = io.StringIO()
    csv.writer(stream, delimiter=delimiter, quoting=csv.QUOTE_ALL).writerows(rows)
    assert cells(stream.getvalue()) == [[clean(cell) for cell in row] for row in rows]


def test_a_quote_that_never_closes_hides_no_rows() -> None:
    """The row with the quote is named."""
    with pytest.raises(ListMalformed) as raised:
        cells('local_id;value\na;5\nb;"5\n' + "c;5\n" * 50_000)
    [problem] = raised.value.problems
    assert (problem.row, "a quote missing" in problem.text) == (3, True)


def test_rows_are_counted_as_a_spreadsheet_counts_them() -> None:
    """A line end within quotes begins no row."""
    lines = parse_sheets(b'name;value\n"a\nb";5\nc;4\n', "list.csv")[0].lines
    assert [(line.number, line.cells[1]) for line in lines] == [(1, "value"), (2, "5"), (3, "4")]


def test_a_text_of_accents_without_end_is_never_brought_into_one_form(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Normalisation takes quadratic time: a cell of 80,000 accents took eight seconds."""
    lengths = [0]

    def normalize(form: Literal["NFC"], text: str) -> str:
        lengths.append(len(text))
        return unicodedata.normalize(form, text)

    monkeypatch.setattr("pledger.drafts.cells.normalize", normalize)
    accents = "a" + "\u0301\u0323" * 4_000
    assert cells(f"name;value\n{accents};5\n")[1] == [accents, "5"]
    assert max(lengths) <= CELL_CHARS_MAX
    assert clean("и\u0306") == "й"


@pytest.mark.parametrize("text", ["=1+1", "=A1", "@SUM(A1)", "+A1", "-A1", "-1+2", "+7 (495)", "=5", "'=5"])
def test_text_that_a_spreadsheet_would_compute_is_a_formula(text: str) -> None:
    """A formula would run when somebody opens an export."""
    assert is_formula(text)


@pytest.mark.parametrize("text", ["-1", "+1", "-2,5", "+2.5", "-", "+", "5=5", "a@b", ""])
def test_a_number_with_a_sign_and_a_dash_are_no_formulas(text: str) -> None:
    assert not is_formula(text)
