"""Measures the pass over all records that leads to the all-clear: after the vote, and after a repair.

A lone node has a million records of format 3. A clerk appends and a parent visits in turns: first at the idle
node, which is the reference, then after the vote for format 4, and then after a repair that moves no entry.
"""

import statistics
import time
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from itertools import count, cycle
from pathlib import Path

from ledger.crypto import SigningKey
from ledger.governance.roster import ALL_ENDINGS_FORMAT
from node.directory.rosters import save_roster
from pledger.client.http_client import HttpClient
from tests.support.agencies import ROOT_PASSPHRASE, Agency, Nodes, RunningNode, mark, post, wait_for
from tests.support.memory_ledger import seed
from tests.support.operator_commands import adopted_format, founded, say
from tests.support.region import Region, printed_seed, unit_of
from tests.support.rest import is_cleared
from tools.bench import filled, timed_node
from tools.bench.crowd import OpenedSlip, visit_in_turn
from tools.bench.measuring import (
    Measurement,
    SharedRounds,
    Size,
    forget_peak,
    peak_mb,
    processor_s,
    wait_until_idle,
)

EARLIER_FORMAT = ALL_ENDINGS_FORMAT - 1
SCHOOL = 1
SUBJECTS = 195
CORRECTED = 2
"""A pupil has 200 records: a notice, an enrolment, a slip, these marks, and corrections of so many."""
RECORDS_A_PUPIL = 3 + SUBJECTS + CORRECTED
PAUSE_S = 0.25
"""Seconds between a visit and the next append. They leave most of the node's time to the pass."""
PASS_S_MAX = 3600
"""Longest wait for an all-clear, enough for a million records on a busy machine."""

Figures = Mapping[str, float]


@dataclass(frozen=True, slots=True, kw_only=True)
class Sizes:
    """The sizes of a run. Each entry has a mark for each pupil of a group."""

    groups: int
    pupils_a_group: int
    idle_s: float
    """How long the reference is measured."""


SIZES: dict[Size, Sizes] = {
    "quick": Sizes(groups=1, pupils_a_group=5, idle_s=0.5),
    "full": Sizes(groups=50, pupils_a_group=100, idle_s=30),
}


def prepare(scratch: Path, size: Size) -> None:
    """Write a ledger of format 3. The families of the first group have opened their slips."""
    sizes = SIZES[size]
    agency = founded(scratch, format=EARLIER_FORMAT, publish_interval_s=1.0, pull_interval_s=1.0)["district"]
    with closing(agency.node()) as node:
        region = Region(agency, node, now_ms=time.time_ns() // 1_000_000)
        region.add_schools(1)
        families = [
            family for _ in range(sizes.groups) for family in region.enrol(SCHOOL, sizes.pupils_a_group, 0)
        ]
        names = [family.name for family in families]
        for subject in range(SUBJECTS):
            for start in range(0, len(names), sizes.pupils_a_group):
                _record_marks(region, names[start : start + sizes.pupils_a_group], subject)
        for family in families[: sizes.pupils_a_group]:
            answer = region.parent(family).open(SigningKey(_slip_of(family.name).own))
            assert answer == {"opened": ""}, answer


def _record_marks(region: Region, pupils: list[str], subject: int) -> None:
    """Record a list of marks. In the first subjects, correct the whole list too."""
    mark_of = partial(mark, subject_title=f"subject {subject}", school=unit_of(SCHOOL))
    marks = {pupil: mark_of(pupil) for pupil in pupils}
    region.take(region.entry(SCHOOL, *marks.values()))
    if subject < CORRECTED:
        corrections = (mark_of(pupil, value="2", number=1, supersedes=marks[pupil].hash) for pupil in pupils)
        region.take(region.entry(SCHOOL, *corrections))


def _slip_of(pupil: str) -> OpenedSlip:
    return OpenedSlip(printed_seed(pupil), seed(f"key of {pupil}"))


class VisitedNode:
    """A running node with its clerk and its parents. Each public method returns the figures of a period."""

    def __init__(self, node: RunningNode, sizes: Sizes, subjects: Iterator[int]) -> None:
        """Send no request yet. ``subjects`` yields numbers of subjects in which nobody has a mark."""
        self._agency = node.agency
        self._pid = node.process.pid
        self._sizes = sizes
        self._subjects = subjects
        self._pupils = cycle(f"pupil {number}" for number in range(sizes.pupils_a_group))

    def idle(self) -> Figures:
        """Append and visit while the node has no pass to make."""
        wait_until_idle(self._pid)
        end_s = time.monotonic() + self._sizes.idle_s
        return self._measure(lambda: None, lambda: time.monotonic() > end_s)

    def after(self, event: Callable[[Agency], None]) -> Figures:
        """Cause an event, and then append and visit until its all-clear."""
        return self._measure(partial(event, self._agency), partial(is_cleared, self._agency))

    def _measure(self, begin: Callable[[], object], is_over: Callable[[], bool]) -> Figures:
        steps = self._agency.directory / timed_node.STEPS_FILE
        steps.write_text("")
        forget_peak(self._pid)
        before_s = processor_s(self._pid)
        start_s = time.monotonic()
        begin()
        appends_ms = list[float]()
        visits_ms = list[float]()
        while not (appends_ms and is_over()):
            assert time.monotonic() < start_s + PASS_S_MAX, "the node has logged no all-clear"
            pupil = next(self._pupils)
            appends_ms.append(self._append_ms(pupil))
            visits_ms.append(_wait_ms(partial(visit_in_turn, self._agency.url, [_slip_of(pupil)])))
            time.sleep(PAUSE_S)
        steps_ms = [float(line.split()[1]) for line in steps.read_text().splitlines()]
        return {
            "seconds": time.monotonic() - start_s,
            "processor": processor_s(self._pid) - before_s,
            "step": max(steps_ms, default=timed_node.NOTED_MS_MIN),
            "append": statistics.median(appends_ms),
            "longest append": max(appends_ms),
            "visit": statistics.median(visits_ms),
            "longest visit": max(visits_ms),
            "memory": peak_mb(self._pid),
        }

    def _append_ms(self, pupil: str) -> float:
        agency = self._agency
        record = mark(pupil, f"subject {next(self._subjects)}", school=unit_of(SCHOOL))
        submission = agency.entry([record], by=f"staff {SCHOOL} 0")

        def append() -> None:
            with HttpClient(agency.url) as client:
                receipt = post(client, agency, submission)
            assert isinstance(receipt, bytes), receipt

        return _wait_ms(append)


def _wait_ms(request: Callable[[], object]) -> float:
    start_s = time.monotonic()
    request()
    return 1000 * (time.monotonic() - start_s)


def _vote(agency: Agency) -> None:
    """Put a signed roster of format 4 into the folder, and wait until the running node has adopted it."""
    world = agency.world
    roster = world.next_roster({agency.name: f"{agency.name} root"}, format=ALL_ENDINGS_FORMAT)
    save_roster(agency.directory, roster.version, (roster.raw, world.versions[-1][1]))
    wait_for(lambda: adopted_format(agency) == ALL_ENDINGS_FORMAT, "the new roster")


def _repair(agency: Agency) -> None:
    """Replace the log key, and wait until the running node has opened the second era."""
    passphrase = agency.directory.with_name("root-passphrase")
    passphrase.write_text(ROOT_PASSPHRASE)
    options = ("--dir", agency.directory, "--root-passphrase-file", passphrase)
    say("repair", "--reason", "key_lost", "--yes", *options)
    wait_for(lambda: agency.status()["era"] == 2, "the new era")


def works(scratch: Path, size: Size) -> Generator[Measurement]:
    """Yield the lines of both passes. Each pass runs once, for its first line, at a newly started node."""
    sizes = SIZES[size]
    records = sizes.groups * sizes.pupils_a_group * RECORDS_A_PUPIL
    agency = filled.reopened(scratch, format=EARLIER_FORMAT)["district"]
    subjects = count(SUBJECTS)
    nodes = Nodes()
    try:
        for name, event in (("the vote", _vote), ("a repair", _repair)):
            running = nodes.start(agency, python=timed_node.PYTHON)
            node = VisitedNode(running, sizes, subjects)
            idle = node.idle()
            yield from _lines(f"{name}, {records:,} records", SharedRounds(partial(node.after, event)), idle)
            running.stop()
    finally:
        nodes.end()


def _lines(event: str, during: SharedRounds, idle: Figures) -> Iterator[Measurement]:
    def line(figure: str, name: str, unit: str, *, is_compared: bool = True) -> Measurement:
        return Measurement(
            name=f"{event}: {name}",
            unit=unit,
            ours=during.figure(figure),
            reference=(lambda: idle[figure]) if is_compared else None,
            reference_name="no pass",
            rounds=1,
        )

    yield line("seconds", "until the all-clear", "s", is_compared=False)
    yield line("processor", "the node's processor time", "s", is_compared=False)
    yield line("step", "longest step", "ms")
    yield line("append", "an append", "ms")
    yield line("longest append", "the longest append", "ms")
    yield line("visit", "a visit", "ms")
    yield line("longest visit", "the longest visit", "ms")
    yield line("memory", "the node's memory", "MB")
