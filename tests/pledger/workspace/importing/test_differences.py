"""A changed row of a download corrects its record if a person says so, and never adds a second record."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.support.clerks import Clerk, live_records

pytestmark = pytest.mark.usefixtures("two_marks")

CHECKSUM = re.compile(r'"(c[0-9a-f]{10})-[0-9a-f]+"')


def download(clerk: Clerk) -> list[str]:
    """Return the header, the row with the mark 4, and the row with the mark 5."""
    path = clerk.folder / "7a.csv"
    clerk.type("portfolio", "--class", "7а", "--only", "marks", "-o", path)
    return path.read_text(encoding="utf-8-sig").splitlines()


def file_of(clerk: Clerk, *lines: str) -> Path:
    return clerk.file("changed.csv", "\n".join(lines))


def codes(clerk: Clerk, path: Path) -> list[str]:
    return [problem["code"] for problem in clerk.ask("import", path, "--yes", code=4)["left_out"]]


def live(clerk: Clerk) -> list[tuple[str, ...]]:
    records = live_records(clerk, "subject_result")
    return sorted(
        tuple(record.fields[name] for name in ("value", "term", "subject_title")) for record in records
    )


@pytest.mark.slow
def test_an_edited_row_corrects_its_record(clerk: Clerk) -> None:
    header, four, five = download(clerk)
    path = file_of(clerk, header, four.replace("quarter 1", "quarter 2"), five.replace("Алгебра", "История"))
    before = len(clerk.entries())
    assert codes(clerk, path) == ["row.edited"] * 2
    clerk.type("import", path, "--correct", "--dry-run")
    clerk.type("import", path, "--correct", answer="n\n", code=2)
    assert (
        "Recorded as Алгебра; the file has История"
        in clerk.type("import", path, "--correct", answer="y\n").stderr
    )
    assert live(clerk) == [("4", "q2", "Алгебра"), ("5", "q1", "История")]
    assert clerk.ask("import", path, "--yes")["already_recorded"] == 2
    assert len(clerk.entries()) == before + 1


@pytest.mark.slow
def test_a_changed_value_is_corrected_too(clerk: Clerk) -> None:
    header, four, five = download(clerk)
    path = file_of(clerk, header, four.replace('"4"', '"3"'), five)
    assert clerk.ask("import", path, "--correct", "--yes")["differences"] == 1
    assert live(clerk) == [("3", "q1", "Алгебра"), ("5", "q1", "Алгебра")]


@pytest.mark.slow
def test_a_copied_row_and_a_row_without_checksum_are_new_records(clerk: Clerk) -> None:
    header, four, five = download(clerk)
    copies = four.replace("quarter 1", "quarter 2"), CHECKSUM.sub("", five.replace("quarter 1", "quarter 2"))
    assert clerk.ask("import", file_of(clerk, header, four, *copies), "--yes")["recorded"] == 2
    assert codes(clerk, file_of(clerk, header, four.replace("quarter 1", "quarter 2"))) == ["row.origin"]
    assert len(live(clerk)) == 4


@pytest.mark.slow
def test_a_row_of_unclear_origin_signs_nothing(clerk: Clerk) -> None:
    """Two rows come from one record, and the third is from a download of version 0.1.0."""
    header, four, five = download(clerk)
    old = CHECKSUM.sub(r"\1", five)
    assert clerk.ask("import", file_of(clerk, header, old))["is_unchanged_download"]
    path = file_of(
        clerk,
        header,
        four.replace("quarter 1", "quarter 2"),
        four.replace("quarter 1", "quarter 3"),
        old.replace("quarter 1", "quarter 2"),
    )
    assert codes(clerk, path) == ["row.origin"] * 3
    assert clerk.ask("import", path, "--correct", "--yes")["recorded"] == 0
