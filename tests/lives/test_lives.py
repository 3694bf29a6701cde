"""Plays a few lives. ``make test-random`` plays new ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.lives.life import play
from tests.lives.observers.outsider import Outsider
from tests.lives.school import DIPLOMA, open_school

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [0, 1])
def test_all_interfaces_agree_after_each_step(tmp_path: Path, seed: int) -> None:
    play(seed, tmp_path)


def test_a_link_that_a_restore_has_paused_still_tells_of_a_withdrawal(tmp_path: Path) -> None:
    """Its holder has no reason to confirm the link of a withdrawn diploma."""
    with open_school("institute", tmp_path) as school:
        school.enrol("p1")
        withdrawn, live = (school.record(school.clerk, "p1", DIPLOMA) for _ in range(2))
        for record in (withdrawn, live):
            school.hand_out(school.clerk, record)
        with school.node_losing():
            school.withdraw(school.clerk, withdrawn)
        [way] = [way for way in Outsider(school).ways() if way.use == "link"]
        assert [way.attempt(record).cell for record in (withdrawn, live)] == ["8", "3"]
