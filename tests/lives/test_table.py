"""Puts a record into each row of `tests.lives.table`, and tries every use through every interface.

Each row has its own pupil. The rows share a few ledgers, because each call takes longer in a larger school.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from itertools import combinations
from pathlib import Path

import pytest

from ledger.records.state import RecordState, Use
from tests.lives.observers.everybody import ways_of_others, ways_of_staff
from tests.lives.observers.way import Outcome, Way
from tests.lives.school import AWARDED_ON, DIPLOMA, LICENCE, MARK, School, Signed, open_school
from tests.lives.table import CHANGES, COLUMNS, FLAGS, IMPOSSIBLE, ROWS, flags_of
from tests.support.clerks import Clerk

pytestmark = pytest.mark.slow

PAIRS = [state for state in ROWS if "+" in state]
PARTS = {
    "singles": [state for state in ROWS if state not in PAIRS],
    "even_pairs": PAIRS[::2],
    "odd_pairs": PAIRS[1::2],
}
RIGHT_PUPIL = "right"
"""Gets the misfiled records."""


@dataclass
class Row:
    """A state, the pupil's records that are in it, and the answers that differ from the table."""

    state: str
    pupil: str
    kind: str
    records: list[Signed] = field(default_factory=list)
    """One to look at, and one more for each change that the table allows."""
    tried: set[str] = field(default_factory=set)
    wrong: list[str] = field(default_factory=list)

    def has(self, *flags: str) -> bool:
        return not set(flags).isdisjoint(flags_of(self.state))

    def expects(self, way: Way) -> str:
        cell = ROWS[self.state][way.use]
        if cell == "here":
            return "yes" if way.is_local else "-"
        return cell

    def try_all(self, ways: Sequence[Way]) -> None:
        for way in ways:
            if way.fits(self.kind) and self.expects(way) != ".":
                is_spare = way.use in CHANGES and self.expects(way) == "yes"
                self._judge(way, way.attempt(self.records.pop() if is_spare else self.records[0]))

    def _is_told_by(self, flags: tuple[str, ...]) -> bool:
        """A computer deletes a misfiled record at once, and with it what the other flags follow from."""
        if self.has("misfiled"):
            return "misfiled" in flags and set(flags) <= set(flags_of(self.state))
        return flags == flags_of(self.state)

    def _judge(self, way: Way, outcome: Outcome) -> None:
        self.tried.add(way.use)
        if outcome.cell != self.expects(way):
            self.wrong.append(f"{way.use} by {way.name}: {outcome.cell}")
        elif outcome.flags is not None and not self._is_told_by(outcome.flags):
            self.wrong.append(f"{way.name} tells {outcome.flags}")


def kind_for(school: School, state: str) -> str:
    """Return the mark wherever it can be in the state: it does not expire, and no club gives one."""
    if not school.has_classes:
        return DIPLOMA
    return LICENCE if "expired" in state or "after_leaving" in state else MARK


class Builder:
    """Brings all rows into their states together, step by step."""

    def __init__(self, school: School, states: Sequence[str]) -> None:
        self._school = school
        self.rows = [Row(state, f"p{number}", kind_for(school, state)) for number, state in enumerate(states)]
        school.enrol(RIGHT_PUPIL, *(row.pupil for row in self.rows))
        self._laptop = school.new_colleague()
        self._club = school.new_club()
        self._stolen_club = school.new_club()
        self._changes = [way for way in ways_of_staff(school) if way.use in CHANGES]

    def having(self, *flags: str) -> list[Row]:
        return [row for row in self.rows if row.has(*flags)]

    def build_sent(self) -> None:
        school = self._school
        sent = [row for row in self.rows if not row.has("refused", "unsent")]
        for row in sent:
            self._sign(row)
        school.exchange_files(school.clerk, self._laptop)
        for row in sent:
            computer = self._author(row)
            if row.has("suspect") and computer is school.clerk:  # the thief changes an honest list
                computer = self._laptop
                row.records = [school.correct(computer, record) for record in row.records]
            school.hand_out(computer, row.records[0])
        school.exchange_files(self._laptop, school.clerk)
        for row in sent:
            self._end(row)
        for row in self.having("objected"):
            for record in row.records:
                school.dispute(record)
        for row in self.having("restricted"):
            school.restrict(row.pupil)
        for row in self.having("after_leaving"):
            school.leave(row.pupil, AWARDED_ON - timedelta(days=1))
        school.report_stolen(self._laptop)
        school.report_stolen(self._stolen_club)
        for row in self.having("erased"):
            school.ask_to_erase(row.pupil, row.kind)
        school.pass_fortnight()
        for row in self.having("refused"):
            self._sign(row)
        for row in self.having("refused"):
            school.restrict(row.pupil, "recording")
        for row in self.having("hidden"):
            school.ask_to_erase(row.pupil, row.kind)
        school.program().classes()  # sends what waits
        school.catch_up()

    def build_unsent(self) -> None:
        for row in self.having("unsent"):
            self._sign(row)
            self._end(row)

    def _author(self, row: Row) -> Clerk:
        if row.has("after_leaving"):
            return self._stolen_club if row.has("suspect") else self._club
        return self._school.clerk

    def _sign(self, row: Row) -> None:
        expires = AWARDED_ON + timedelta(days=30) if row.has("expired") else None
        how = {"expires": expires, "is_offline": row.has("refused", "unsent")}
        count = 1 + sum(row.expects(way) == "yes" for way in self._changes if way.fits(row.kind))
        row.records = [
            self._school.record(self._author(row), row.pupil, row.kind, **how) for _ in range(count)
        ]

    def _end(self, row: Row) -> None:
        computer = self._club if row.has("after_leaving") else self._school.clerk
        options = ["--offline"] if row.has("unsent") else []
        if row.has("misfiled"):
            self._school.move(computer, row.records[0], RIGHT_PUPIL, is_offline=row.has("unsent"))
        if row.has("withdrawn"):
            self._school.withdraw(computer, row.records[0], *options)
        if row.has("corrected"):
            self._school.correct(computer, row.records[0], *options)


def try_staffs_ways(school: School, rows: Sequence[Row]) -> None:
    """Try the changes last, because the other ways share their lists among all rows."""
    ways = ways_of_staff(school)
    for is_change in (False, True):
        for row in rows:
            row.try_all([way for way in ways if (way.use in CHANGES) is is_change])


def tried_rows(school: School, states: Sequence[str]) -> list[Row]:
    builder = Builder(school, states)
    builder.build_sent()
    try_staffs_ways(school, [row for row in builder.rows if not row.has("unsent")])
    with school.node_off():
        builder.build_unsent()
        try_staffs_ways(school, builder.having("unsent"))
    others = ways_of_others(school)
    for row in builder.rows:
        row.try_all(others)
    school.restore_computer(has_records=False)
    school.catch_up()
    copying = [way._replace(use="copy") for way in ways_of_staff(school) if way.use == "tell"]
    for row in builder.rows:
        row.try_all(copying)
    school.check_no_internal_error()
    return builder.rows


@pytest.mark.parametrize(
    ("sort", "part"),
    [
        ("school", "singles"),
        pytest.param("school", "even_pairs", marks=pytest.mark.long),
        pytest.param("school", "odd_pairs", marks=pytest.mark.long),
        ("institute", "singles"),
        pytest.param("institute", "even_pairs", marks=pytest.mark.long),
        pytest.param("institute", "odd_pairs", marks=pytest.mark.long),
    ],
)
def test_every_interface_does_what_the_table_says(tmp_path: Path, sort: str, part: str) -> None:
    with open_school(sort, tmp_path) as school:
        rows = tried_rows(school, PARTS[part])
    wrong = [f"{row.state}: {answer}" for row in rows for answer in row.wrong]
    assert not wrong, "\n".join(wrong)
    lacking = {"renew", "link"} if school.has_classes else {"print"}
    for row in rows:
        assert row.tried == {use for use, cell in ROWS[row.state].items() if cell != "."} - lacking


def test_the_table_has_every_flag_pair_and_use() -> None:
    """A new flag or use fails here until somebody has written its cells."""
    assert tuple(flag.name.lower() for flag in RecordState) == FLAGS
    assert {use.name.lower() for use in Use} <= set(COLUMNS)
    impossible = [pair for pairs in IMPOSSIBLE.values() for pair in pairs.split()]
    pairs = map("+".join, combinations(FLAGS, 2))
    assert sorted([*ROWS, *impossible]) == sorted(["live", *FLAGS, *pairs])
