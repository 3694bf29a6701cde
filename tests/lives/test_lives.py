"""Plays a few lives. ``make test-random`` plays new ones."""

from pathlib import Path

import pytest

from tests.lives.life import play
from tests.lives.observers.everybody import ways_of_staff
from tests.lives.observers.outsider import Outsider
from tests.lives.observers.way import Way
from tests.lives.school import DIPLOMA, MARK, open_school

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.long)])
def test_all_interfaces_agree_after_each_step(tmp_path: Path, seed: int) -> None:
    play(seed, tmp_path)


@pytest.mark.parametrize(("change", "flag"), [("withdraw", "withdrawn"), ("correct", "corrected")])
def test_a_colleague_s_change_counts_before_her_file_arrives(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, change: str, flag: str
) -> None:
    """Each way out gets a record that was changed just now, so it has to ask the node itself."""
    monkeypatch.setattr("cli.office.web.state.NEWS_WAIT_S", 60.0)
    with open_school("school", tmp_path) as school:

        def ways_to(*uses: str) -> list[Way]:
            return [way for way in ways_of_staff(school) if way.use in uses and way.fits(MARK)]

        school.enrol("p1")
        live, *records = (school.record(school.clerk, "p1", MARK) for _ in range(5))
        other = school.new_colleague()
        school.catch_up()
        for way, record in zip(ways_to("export", "print"), records, strict=True):
            getattr(school, change)(other, record)
            school.empty_shared_folder()
            seen = school.ask("p1", "see")
            assert [way.attempt(one).cell for one in (record, live)] == ["-", "yes"], way.name
            assert school.ask("p1", "see") == seen, "the family is told of no access"
        assert {way.attempt(record).cell for way in ways_to("show")} == {"-"}
        assert {way.attempt(record).flags for way in ways_to("tell")} == {(flag,)}


def test_the_school_reads_of_an_objection_to_a_clubs_record(tmp_path: Path) -> None:
    with open_school("institute", tmp_path) as school:
        school.enrol("p1")
        record = school.record(school.new_club(), "p1", school.kind_of_clubs)
        school.ask("p1", "dispute", record=bytes.fromhex(record.id), reason="wrong_fact")
        flags = {one.id: one.flags for one in school.program(school.clerk).portfolio("p1")}
        assert flags[record.id] == ["objected"]


def test_a_record_is_accepted_as_soon_as_a_logged_erasure_is_undone(tmp_path: Path) -> None:
    with open_school("institute", tmp_path) as school:
        school.enrol("p1")
        school.record(school.clerk, "p1", DIPLOMA)
        wish = school.ask_to_erase("p1", DIPLOMA)
        school.pass_hours()
        school.undo("p1", wish)
        assert school.record(school.clerk, "p1", DIPLOMA)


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
