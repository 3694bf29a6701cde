"""Measures the aims: beside release 0.8.0, and for the growth with a school."""

import statistics
from collections.abc import Iterator
from functools import partial

from tools.bench.compare import Line
from tools.bench.features import calls, commands
from tools.bench.features.catalogue import FEATURES
from tools.bench.features.feature import Feature, Interface
from tools.bench.features.school import School
from tools.bench.measuring import ROUNDS, Measurement, SharedRounds, Size

RELEASE = "0.8.0"
WAIT_GOAL = 0.5
"""Goal for a long wait in the large school, as a multiple of that in `RELEASE`."""
SILENCE_S_MAX = 2
GROWTH_GOAL = 1.5
FIRST_PAGE_GOAL = 2
CALLS: dict[Size, int] = {"quick": 1, "full": 6}
"""Calls of the Python API in a round. A single call has too little processor time to compare."""
_OF_OFFICE = {feature.name: feature for feature in FEATURES if feature.interface is Interface.OFFICE}
FIRST_PAGE = _OF_OFFICE["the first page after a program's mark"]
_SMALL_REGION: dict[str, object] = {
    "SIZES": {"few_schools": 4, "schools": 4, "parents": 200, "slips": 40, "entries": 100}
}


def _of_families(part: str, name: str, unit: str, goal: float, rounds: int = ROUNDS) -> Line:
    sizes = _SMALL_REGION if part == "region" else {}
    return Line(name=name, unit=unit, part=part, beginnings=(name,), sizes=sizes, goal=goal, rounds=rounds)


OF_FAMILIES = (
    _of_families("region", "a parent's visit", "ms", 0.85),
    _of_families("region", "the first visit after a grant", "ms", 0.65, rounds=15),
    _of_families("flooding", "in a flood, longest hold of the thread by a slip", "s", 0.5, rounds=1),
    _of_families("saved_file", "processor time of `pledger verify` for a family's saved file", "s", 0.5),
)
"""Lines of `tools.bench`, with their goals as multiples of the figures of `RELEASE`."""


def beside_release(today: School, earlier: School, size: Size) -> Iterator[Measurement]:
    """Yield the lines for the longest waits. ``earlier`` is the same school in `RELEASE`, with its node."""
    yield _line(size, FIRST_PAGE, FIRST_PAGE.name, None, ours=today, beside=(RELEASE, earlier))
    for school in (today, earlier):
        _OF_OFFICE["import everybody's marks in four subjects"].use(school)
    for name in (
        "download the school's records",
        "withdraw everybody's marks",
        "begin to fetch missing records",
    ):
        ours, theirs = (
            SharedRounds(partial(_waits, _OF_OFFICE[name], school)) for school in (today, earlier)
        )
        line = partial(Measurement, unit="s", reference_name=RELEASE, at_least=False, rounds=1)
        yield line(name=name, ours=ours.figure("wait"), reference=theirs.figure("wait"), goal=WAIT_GOAL)
        yield line(
            name=f"{name}: longest silence",
            ours=ours.figure("silence"),
            reference=theirs.figure("silence"),
            limit=SILENCE_S_MAX,
            is_paced=True,
        )


def _waits(feature: Feature, school: School) -> dict[str, float]:
    wait = feature.use(school)
    return {"wait": wait.clock_s, "silence": wait.silent_s or 0}


def of_growth(usual: School, large: School, size: Size) -> Iterator[Measurement]:
    """Yield the lines for the work on a single record in the large school."""
    line = partial(_line, size, ours=large, beside=("usual school", usual))
    for feature in (*calls.ONE_RECORD, *commands.ONE_RECORD):
        program = "Workspace." if feature.interface is Interface.API else "pledger "
        yield line(feature, f"`{program}{feature.covers[0]}`", GROWTH_GOAL)
    yield line(FIRST_PAGE, FIRST_PAGE.name, FIRST_PAGE_GOAL)


def _line(
    size: Size, feature: Feature, name: str, goal: float | None, *, ours: School, beside: tuple[str, School]
) -> Measurement:
    is_call = feature.interface is Interface.API
    uses = CALLS[size] if is_call else 1

    def round_ms(school: School) -> float:
        return 1000 * statistics.mean(feature.use(school).processor_s for _ in range(uses))

    return Measurement(
        name=f"{name}: processor time in the large school",
        unit="ms",
        ours=partial(round_ms, ours),
        reference=partial(round_ms, beside[1]),
        reference_name=beside[0],
        goal=goal,
        at_least=False,
        rounds=ROUNDS if size == "full" else 1,
        warm_up=is_call,
    )
