"""One sitting: ours and the limit in turn, warmed up, medians with their spread, and whether to trust them.

A machine's figures move by half between minutes, so only ratios of runs made side by side carry over. Each
round runs the limit, then ours; the ratio is that of the two medians. Processor time that others took
meanwhile is measured, and a sitting with too much of it says so.
"""

from __future__ import annotations

import os
import resource
import statistics
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal, TypeAlias

Size: TypeAlias = Literal["quick", "full"]

ROUNDS = 5
"""Fewer give no median worth the name; more do not fit all works into a quarter of an hour."""
FOREIGN_MAX = 0.08
"""Share of one core that others may take: beyond it, a ratio of 0.9 cannot be told from 0.8."""
SERIES: list[tuple[str, str, str, list[tuple[float, float]]]] = []
"""Pictures: (plot, line, axes as "x | y", points); works add to it with `draw`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Work:
    """One line of the table. ``goal`` is of the ratio ours/limit, or of ours itself without a limit.

    ``goal`` is None where nothing was asked for, ``warm_up`` False where each run is a cold one anyway.
    """

    name: str
    unit: str
    goal: float | None
    at_least: bool = True
    ours: Callable[[], float]
    limit: Callable[[], float] | None = None
    limit_name: str = ""
    rounds: int = ROUNDS
    warm_up: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """What came of one work: all runs in order, and what others took of a core during them."""

    name: str
    unit: str
    goal: float | None
    at_least: bool
    limit_name: str
    ours: list[float]
    limit: list[float]
    foreign: float

    @property
    def value(self) -> float:
        """The figure that the goal speaks of."""
        ours = statistics.median(self.ours)
        return ours / statistics.median(self.limit) if self.limit else ours

    @property
    def spread(self) -> tuple[float, float]:
        """The least and the largest of that figure, round by round."""
        each = [a / b for a, b in zip(self.ours, self.limit, strict=True)] if self.limit else self.ours
        return min(each), max(each)

    @property
    def is_met(self) -> bool | None:
        """Whether the goal is reached; None without one."""
        if self.goal is None:
            return None
        return self.value >= self.goal if self.at_least else self.value <= self.goal

    @property
    def is_trusted(self) -> bool:
        """Whether the machine was quiet enough."""
        return self.foreign <= FOREIGN_MAX


def draw(plot: str, line: str, axes: str, points: Sequence[tuple[float, float]]) -> None:
    """Keep points of a picture; ``axes`` is "x | y"."""
    SERIES.append((plot, line, axes, list(points)))


def sit(works: Iterable[Work], size: Size, say: Callable[[str], None]) -> Iterator[Outcome]:
    """Run the works one after the other, each with one warm-up and its rounds; yield what came of each.

    In the ``quick`` size one round has to do.
    """
    for work in works:
        start = time.monotonic()
        outcome = _run(work if size == "full" else replace(work, rounds=1))
        say(f"{time.monotonic() - start:6.1f} s  {work.name}")
        yield outcome


def _run(work: Work) -> Outcome:
    if work.warm_up and work.rounds > 1:  # one round is enough for what does not vary: a memory, a size
        _ = work.limit() if work.limit else None
        work.ours()
    ours, limit = list[float](), list[float]()
    before = _clock()
    for _ in range(work.rounds):
        if work.limit:
            limit.append(work.limit())
        ours.append(work.ours())
    return Outcome(
        name=work.name,
        unit=work.unit,
        goal=work.goal,
        at_least=work.at_least,
        limit_name=work.limit_name,
        ours=ours,
        limit=limit,
        foreign=_foreign(before, _clock()),
    )


def _clock() -> tuple[float, float, float]:
    """Wall seconds, seconds that all cores were busy, seconds of this process and all below it."""
    return time.monotonic(), _busy_s(), _own_s()


def _foreign(before: tuple[float, float, float], after: tuple[float, float, float]) -> float:
    """What others took, as a share of one core."""
    wall, busy, own = (b - a for a, b in zip(before, after, strict=True))
    return max(0.0, busy - own) / wall if wall else 0.0


def _busy_s() -> float:
    """User, nice, system, interrupts and stolen time of /proc/stat."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:]]
    return sum(ticks[at] for at in (0, 1, 2, 5, 6, 7)) / os.sysconf("SC_CLK_TCK")


def _own_s() -> float:
    """This process, its children that have ended, and those that live (with all below them)."""
    kinds = (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)
    ended = sum(one.ru_utime + one.ru_stime for one in map(resource.getrusage, kinds))
    return ended + _living_s()


def _living_s() -> float:
    parents, spent = dict[int, int](), dict[int, int]()
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            words = (folder / "stat").read_text().rpartition(")")[2].split()
        except OSError:
            continue
        pseudonym = int(folder.name)
        parents[pseudonym], spent[pseudonym] = int(words[1]), sum(map(int, words[11:15]))
    me, found = os.getpid(), 0
    for pseudonym, ticks in spent.items():
        at = parents[pseudonym]
        while at in parents and at != me:
            at = parents[at]
        found += ticks if at == me and pseudonym != me else 0
    return found / os.sysconf("SC_CLK_TCK")
