"""A list changes about as many pages of the disk in a large store as in a small one."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.support.agencies import found_agencies, mark, records_of
from tests.support.staff_requests import LocalAgency

pytestmark = pytest.mark.slow

PUPILS = 300
LIST_RECORDS = 300
LISTS = 10
OTHER_RECORDS = 300_000
_NUMBERS = "WITH RECURSIVE other (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM other WHERE n < ?) INSERT INTO"


def add_other_schools(local: LocalAgency) -> None:
    """Fill the tables with random keys as the records of other schools and of release 0.8.0 would."""
    database = local.node.stores.database
    with database.transaction():
        for rows in (
            "record_by_hash SELECT random(), -n",
            "portfolio SELECT randomblob(8), randomblob(8), -n",
            "ending (tag, secret) SELECT randomblob(8), randomblob(32)",
        ):
            database.write(f"{_NUMBERS} {rows} FROM other", (OTHER_RECORDS,))


def pages_a_list(folder: Path, pupils: int, *, is_large: bool) -> float:
    agency = found_agencies(folder)["district"]
    with closing(agency.node()) as node:
        local = LocalAgency(agency, node)
        local.take(agency.grant())
        local.enter(*(record for seat in range(PUPILS) for record in records_of(f"p{seat}")))
        if is_large:
            add_other_schools(local)
        node.stores.database.checkpoint()
        for number in range(1, LISTS + 1):
            cells = (divmod(cell, pupils) for cell in range(LIST_RECORDS))
            marks = (mark(f"p{seat}", f"s{number} {subject}", number=number) for subject, seat in cells)
            local.enter(*marks, number=number)
        [(_, pages, _)] = node.stores.database.rows("PRAGMA wal_checkpoint")
    return pages / LISTS


@pytest.mark.parametrize("pupils", [30, 300], ids=["class list", "wide list"])
def test_only_the_pupils_of_a_list_cost_further_pages_in_a_large_store(tmp_path: Path, pupils: int) -> None:
    """In 0.8.0, each record cost two further pages. A pupil's page may split, and so count twice."""
    small = pages_a_list(tmp_path / "small", pupils, is_large=False)
    large = pages_a_list(tmp_path / "large", pupils, is_large=True)
    assert small < LIST_RECORDS / 2
    assert large < small + 1.5 * pupils + LIST_RECORDS / 10
