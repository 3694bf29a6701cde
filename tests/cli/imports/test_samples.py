"""The sample lists in the package are valid under the default record schema."""

from __future__ import annotations

import csv
import re
from importlib import resources
from typing import Any

import pytest

from cli.imports.values import value_of
from ledger.records.record_types import (
    Kind,
    check_fields,
    identity_of,
)
from tests.support.list_files import RECORD_SCHEMA

FIRST_DAY, LAST_DAY = "2026-09-01", "2026-11-20"

# For each list: its kind, the class list of its pupils, and its number of rows.
LISTS = {
    "results.csv": ("subject_result", "roster.csv", 120),
    "attendance.csv": ("attendance_summary", "roster.csv", 24),
    "awards.csv": ("contest_award", "roster.csv", 12),
    "sport.csv": ("sport_award", "roster.csv", 10),
    "gto.csv": ("gto_badge", "roster.csv", 8),
    "courses.csv": ("supplementary_course", "roster.csv", 10),
    "sport-federation.csv": ("sport_award", "roster-sport.csv", 10),
    "gto-federation.csv": ("gto_badge", "roster-sport.csv", 6),
    "courses-centre.csv": ("supplementary_course", "roster-centre.csv", 10),
}
COLUMNS = {
    "subject_result": "local_id;school_year;term;subject_code;scale;value;result_type",
    "attendance_summary": "local_id;school_year;term;days_possible;present;excused;unexcused",
    "contest_award": "local_id;event_code;level;subject_code;status;date;document_no",
    "sport_award": "local_id;sport_code;level;place;date",
    "gto_badge": "local_id;stage;badge;date;order_no",
    "supplementary_course": "local_id;provider;programme_code;hours;completed_on",
    "roster": "local_id;name;stage;class_level;entry_type;date",
}
ROSTERS = {"roster.csv": 24, "roster-sport.csv": 10, "roster-centre.csv": 10}


def read(name: str) -> tuple[str, list[dict[str, str]]]:
    """Return the header line and the rows of a sample."""
    text = resources.files("cli").joinpath("samples", name).read_text(encoding="utf-8")
    return text.splitlines()[0], list(csv.DictReader(text.splitlines(), delimiter=";", strict=True))


def fields_of(kind: Kind, row: dict[str, str]) -> dict[str, Any]:
    """Return the fields that an importer at ``school-7`` makes of a row."""
    cells = {name: cell for name, cell in row.items() if name not in ("local_id", "name") and cell != ""}
    parts = kind.schema["properties"]
    fields = {name: value_of(cell, parts[name], name)[0] for name, cell in cells.items()}
    return {**({"org_id": "school-7"} if "org_id" in kind.fields else {}), **fields}


@pytest.mark.parametrize("name", LISTS)
def test_every_row_of_a_sample_list_is_valid(name: str) -> None:
    """The pupils are enrolled, the dates lie before the demo's day, and no fact is there twice."""
    kind_name, roster, count = LISTS[name]
    kind, (header, rows) = RECORD_SCHEMA.kinds[kind_name], read(name)
    assert header == COLUMNS[kind_name] and len(rows) == count
    assert {row["local_id"] for row in rows} <= {row["local_id"] for row in read(roster)[1]}
    for row in rows:
        assert check_fields(kind, fields_of(kind, row)) == [], row
        assert all(FIRST_DAY <= row[field] <= LAST_DAY for field in kind.past_dates), row
    assert len({(row["local_id"], identity_of(kind, fields_of(kind, row))) for row in rows}) == count


@pytest.mark.parametrize("name", ROSTERS)
def test_every_pupil_of_a_sample_roster_can_be_enrolled(name: str) -> None:
    header, rows = read(name)
    assert header == COLUMNS["roster"] and len(rows) == ROSTERS[name]
    assert len({row["local_id"] for row in rows}) == len({row["name"] for row in rows}) == len(rows)
    for row in rows:
        assert (
            check_fields(RECORD_SCHEMA.kinds["enrolment"], fields_of(RECORD_SCHEMA.kinds["enrolment"], row))
            == []
        ), row
        assert row["date"] == FIRST_DAY
        assert re.fullmatch("[А-ЯЁ][а-яё]+(-[А-ЯЁ][а-яё]+)? [А-ЯЁ][а-яё]+", row["name"])


def test_some_children_stand_in_several_rosters_under_other_local_ids() -> None:
    """The demo's three agencies share children and no identifier."""
    rosters = [read(name)[1] for name in ROSTERS]
    names = [{row["name"] for row in rows} for rows in rosters]
    ids = [{row["local_id"] for row in rows} for rows in rosters]
    assert names[0] & names[1] & names[2] and names[1] - names[0] and names[2] - names[0]
    assert not (ids[0] & ids[1]) and not (ids[0] & ids[2]) and not (ids[1] & ids[2])
