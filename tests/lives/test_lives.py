"""Plays a few lives. ``make test-random`` plays new ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.lives.life import play
from tests.lives.observers.everybody import ways_of_staff
from tests.lives.observers.outsider import Outsider
from tests.lives.school import DIPLOMA, MARK, open_school

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [0, 1])
def test_all_interfaces_agree_after_each_step(tmp_path: Path, seed: int) -> None:
    play(seed, tmp_path)


@pytest.mark.parametrize("change", ["withdraw", "correct"])
def test_a_colleague_s_change_counts_before_her_file_arrives(tmp_path: Path, change: str) -> None:
    """The exports come first, because they have to ask the node themselves."""
    with open_school("school", tmp_path) as school:
        school.enrol("p1")
        changed, live = (school.record(school.clerk, "p1", MARK) for _ in range(2))
        other = school.new_colleague()
        school.catch_up()
        getattr(school, change)(other, changed)
        school.empty_shared_folder()
        seen = school.ask("p1", "see")
        for use in ("export", "print", "show"):
            for way in (way for way in ways_of_staff(school) if way.use == use and way.fits(MARK)):
                assert way.attempt(changed).cell == "-", way.name
            if use == "export":
                assert school.ask("p1", "see") == seen, "the family is told of no access"
        for way in ways_of_staff(school):
            if way.use in ("export", "print") and way.fits(MARK):
                assert way.attempt(live).cell == "yes", way.name
            if way.use == "tell":
                assert way.attempt(changed).flags == ("withdrawn" if change == "withdraw" else "corrected",)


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
