"""Measures the aim for a single mark beside etcd, and how much of the node's time is cryptography.

A single mark may cost a filled node `SINGLE_GOAL` times what a key costs etcd, which does no cryptography.
"""

import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.support.agencies import Nodes
from tools.bench import appending, filled
from tools.bench.appending import CLIENTS
from tools.bench.busy_schools import LIST_RECORDS, BusySchools
from tools.bench.measuring import Measurement, SharedRounds, Size
from tools.bench.peers.cryptography_time import SORTS, Calls, noting_calls
from tools.bench.peers.node_peer import LeftOut
from tools.bench.peers.servers import Load, etcd_members, fill, lone_node, node_of
from tools.bench.scrubs import without_scrubs

SINGLE_GOAL = 3.0
SINGLES: dict[Size, int] = {"quick": 256, "full": 2_048}
LISTS: dict[Size, int] = {"quick": 4, "full": 25}
"""Single marks and class lists in a round."""
SINGLE = f"a single mark from {CLIENTS} clients"
LISTED = f"a mark in a class list of {LIST_RECORDS}"


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the lines; raise `LeftOut` if etcd cannot run here."""
    if not shutil.which("etcd"):
        raise LeftOut("etcd is not here: apt install etcd-server")
    timed = scratch / "timed"
    watched = scratch / "watched"
    appending.prepare(timed, size)
    appending.prepare(watched, size, records=0)  # the calls are the same in any node
    singles = Load(lambda schools: schools.single_marks(SINGLES[size]), 1, CLIENTS)
    lists = Load(lambda schools: schools.lists(LISTS[size]), LIST_RECORDS, 1)
    with without_scrubs(scratch):
        with _served_here(watched, size) as schools:
            of_singles = _calls_for(schools, singles)
            of_lists = _calls_for(schools, lists)
        with lone_node(timed, size) as node, etcd_members(scratch, 1) as empty:
            assert node.schools is not None
            ours = _rounds(partial(singles.append, node, node.schools, size), of_singles, SINGLES[size])
            _, theirs = singles.beside(node, fill(empty, node, size), size)
            yield _time_line(SINGLE, ours.figure("time"), theirs.figure("time"), "etcd", SINGLE_GOAL)
            yield from _share_lines(SINGLE, ours)
            name = f"{SINGLE}, without cryptography"
            yield _time_line(name, ours.figure("rest"), theirs.figure("time"), "etcd")
            append_lists = partial(lists.append, node, node.schools, size)
            yield from _share_lines(LISTED, _rounds(append_lists, of_lists, LISTS[size] * LIST_RECORDS))


@contextmanager
def _served_here(folder: Path, size: Size) -> Iterator[BusySchools]:
    """Do the same as `appending.serving`, with the node in a thread of this process."""
    nodes = Nodes()
    schools = BusySchools(filled.reopened(folder, ("district",))["district"], size)
    try:
        nodes.serve(schools.agency)
        yield schools
    finally:
        nodes.end()


def _calls_for(schools: BusySchools, load: Load) -> Mapping[str, Calls]:
    """Post submissions, and return the node's cryptographic calls. The clients have signed beforehand."""
    node = node_of(schools, [])
    requests = [node.request(body, load.records) for body in load.bodies(schools)]
    with noting_calls() as calls:
        appending.send_all(node.url, requests, load.clients)
    return calls


def _rounds(append: Callable[[], dict[str, float]], calls: Mapping[str, Calls], records: int) -> SharedRounds:
    """Return rounds with the microseconds for a record: in all, for each sort of call, and for the rest."""

    def run() -> dict[str, float]:
        time_us = append()["time"]
        sorts_us = {sort: some.repeat_s() / records * 1e6 for sort, some in calls.items()}
        return {"time": time_us, **sorts_us, "rest": time_us - sum(sorts_us.values())}

    return SharedRounds(run)


def _share_lines(name: str, rounds: SharedRounds) -> Iterator[Measurement]:
    for sort in SORTS:
        line = _time_line(f"{name}, {sort} only", rounds.figure(sort), rounds.figure("time"), "all its work")
        yield replace(line, is_detail=True)


def _time_line(
    name: str,
    ours: Callable[[], float],
    reference: Callable[[], float],
    beside: str,
    goal: float | None = None,
) -> Measurement:
    return Measurement(
        name=f"the node, for {name}",
        unit="µs",
        ours=ours,
        reference=reference,
        reference_name=beside,
        goal=goal,
        at_least=False,
    )
