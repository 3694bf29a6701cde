"""Measures appends that two partners confirm, beside a lone agency and beside three members of etcd.

All three are filled, get the same kind of bytes from the same clients, and sync them to disk before they
answer. The partners also copy and cosign the log. A second ledger reaches its partners over a slow line.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

from tests.support.agencies import Nodes, found_agencies
from tests.support.rest import at_rest
from tools.bench import appending, filled
from tools.bench.appending import CLIENTS
from tools.bench.busy_schools import FILLED, LIST_RECORDS, BusySchools
from tools.bench.importing import AGENCIES
from tools.bench.measuring import Measurement, SharedRounds, Size, wait_until_idle
from tools.bench.peers.servers import SINGLE_MARKS, Load, Server, etcd_members, fill, lone_node, node_of
from tools.bench.scrubs import put_off_scrubs
from tools.bench.slow_line import slow_lines

COST_MAX = 1.3
"""Goal for the node's processor time, as a multiple of a lone node's."""
ROUND_TRIP_S = 0.05
"""Round trip of the slow line to the partners."""
SLOW_MARKS = 20
LONE = "a lone node"
ETCD = "three etcd"


def works(scratch: Path, size: Size, singles: int, lists: int) -> Iterator[Measurement]:
    """Yield the lines. A round appends ``singles`` marks from many clients, or ``lists`` class lists."""
    appending.prepare(scratch / "lone", size)
    put_off_scrubs(scratch)
    loads = {
        f"class lists of {LIST_RECORDS} marks": Load(lambda schools: schools.lists(lists), LIST_RECORDS, 1),
        SINGLE_MARKS: Load(lambda schools: schools.single_marks(singles), 1, CLIENTS),
        "single marks from one client": Load(lambda schools: schools.single_marks(singles // 16), 1, 1),
    }
    with ExitStack() as stack:
        lone = stack.enter_context(lone_node(scratch / "lone", size))
        partnered = stack.enter_context(_with_partners(scratch / "near", 0, size))
        etcd = fill(stack.enter_context(etcd_members(scratch, 3)), lone, size)
        for name, load in loads.items():
            ours, alone = load.beside(partnered, lone, size)
            _, theirs = load.beside(lone, etcd, size)
            yield from _lines(name, ours, alone, theirs)
    with (
        _with_partners(scratch / "far", ROUND_TRIP_S, size) as far,
        lone_node(scratch / "lone", size) as lone,
    ):
        ours, alone = Load(lambda schools: schools.single_marks(SLOW_MARKS), 1, 1).beside(far, lone, size)
        far_ms, lone_ms = ours.figure("latency"), alone.figure("latency")
        yield Measurement(
            name=f"a single mark, partners {ROUND_TRIP_S * 1000:.0f} ms away: latency above a lone node's",
            unit="round trips",
            ours=lambda: (far_ms() - lone_ms()) / (ROUND_TRIP_S * 1000),
        )


def _lines(name: str, ours: SharedRounds, alone: SharedRounds, theirs: SharedRounds) -> Iterator[Measurement]:
    def line(title: str, figure: str, unit: str, beside: str, goal: float | None = None) -> Measurement:
        return Measurement(
            name=f"{name}{title}",
            unit=unit,
            ours=ours.figure(figure),
            reference=(alone if beside == LONE else theirs).figure(figure),
            reference_name=beside,
            goal=goal,
            at_least=False,
        )

    yield line(": processor time of the node", "first", "µs a record", LONE, COST_MAX)
    yield line(": processor time of all three", "time", "µs a record", ETCD)
    for beside in (LONE, ETCD):
        yield line(": throughput", "speed", "records/s", beside)
    for beside in (LONE, ETCD):
        yield replace(line(": mean latency", "latency", "ms", beside), is_detail=True)


@contextmanager
def _with_partners(folder: Path, round_trip_s: float, size: Size) -> Iterator[Server]:
    """Run three agencies; yield the first one's filled node, with the processes of all three."""
    made = found_agencies(folder, AGENCIES, publish_interval_s=1.0, pull_interval_s=1.0, replication=True)
    put_off_scrubs(folder)
    owner, *partners = made.values()
    schools = BusySchools(owner, size)
    schools.fill(FILLED[size])
    nodes = Nodes()
    delay_s = 0.0  # the snapshot would take an hour over the slow line
    with ExitStack() as stack:
        if round_trip_s:
            ports = stack.enter_context(slow_lines([partner.port for partner in partners], lambda: delay_s))
            urls = (f"http://127.0.0.1:{port}" for port in ports)
            owner.set_peers(**{partner.name: url for partner, url in zip(partners, urls, strict=True)})
        stack.callback(nodes.end)
        pids = [nodes.start(agency).process.pid for agency in made.values()]
        at_rest(nodes, 600)
        filled.wait_replicated(owner)
        wait_until_idle(pids[0])
        delay_s = round_trip_s / 2
        yield node_of(schools, pids)
