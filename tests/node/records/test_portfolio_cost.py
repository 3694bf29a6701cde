"""The work for a family or a link grows with the portfolio, and not with records times requests."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from node.api import routes
from node.turns import finish
from pledger.protocol.messages import Request, Response
from tests.support.agencies import mark
from tests.support.family_client import ask_family
from tests.support.links import show
from tests.support.procedures import drive
from tests.support.school import ANNA, SHARED, OfficeStaff, School, new_school, opened, two_parents
from tests.support.staff_requests import HOUR_MS, NOW_MS
from tests.support.work import Work, steep


@pytest.fixture
def schools() -> Iterator[list[School]]:
    made = list[School]()
    yield made
    for school in made:
        school.node.close()


@pytest.mark.slow
def test_the_work_grows_with_the_portfolio_and_not_with_its_square(
    tmp_path: Path, schools: list[School]
) -> None:
    """Marks, requests to erase, shares, objections and new digits all double."""

    def task(size: int) -> Work:
        school = new_school(tmp_path / str(size))
        schools.append(school)
        marks = [mark("anna", f"subject{number}", number=10 + number) for number in range(6 * size)]
        school.enter(*marks, number=9)
        parent = opened(school.print_slip("anna"))
        link = show(school, parent)
        for number in range(size):
            assert "record" in parent.ask(
                "erase", kinds=["project"], period=f"{2030 + number}/{2031 + number}"
            )
            assert "record" in parent.ask("allow", **SHARED | {"share": f"{number:064x}"})
            assert "record" in parent.ask("dispute", record=marks[number].hash, reason="wrong_fact")
        assert school.node.records.enter_journal(NOW_MS + HOUR_MS).rows > 3 * size
        parent.now_ms = link.now_ms = NOW_MS + HOUR_MS
        assert all(parent.open() == {"opened": ""} for _ in range(size))
        works = (
            link.open,
            partial(parent.ask, "see", proofs=1),
            partial(parent.ask, "award", record=ANNA[2].hash, lang="en"),
            partial(parent.ask, "restrict", scope="recording"),
        )

        def work() -> None:
            assert all(isinstance(ask(), dict) for ask in works)

        work()
        return work

    growth = steep(task, 8)
    # A proof hashes the other records of its entry, at most 4,096. Layers are merged now and then.
    uneven = ("ledger/tlog/merkle.py", "ledger/persistent.py")
    assert {name: factor for name, factor in growth.items() if not name.startswith(uneven)} == {}


def test_a_consent_from_between_two_steps_stays_the_other_parents_secret(
    school: School, office: OfficeStaff
) -> None:
    mother, father = two_parents(school)

    def answer_slowly(sent: Request) -> Response:
        steps = routes.answer_request_in_steps(school.node.records, sent.body, NOW_MS, lambda _: None)
        next(steps)
        assert "record" in mother.ask("allow", **SHARED)
        office.later(hours=1)
        return finish(steps)

    seen = drive(ask_family("see", {"proofs": 1}, father.asker()), answer_slowly)
    assert [len(row) for row in seen["proofs"]].count(1) == 1
    assert not any(b"north" in row[1] for row in seen["proofs"] if len(row) > 1)
