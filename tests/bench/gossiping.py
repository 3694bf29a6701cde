"""Gossip between real nodes: how soon an append is everywhere, and what 89 of them take at rest.

The large network runs in a namespace of its own, so that its loopback carries nothing else: one node is a
process as delivered, the others share a few (``crowd``). Rest is measured once each log is certified to its
end at each node; the kernel counts processor time, and bytes with all headers. Nodes make an entry each hour,
which all others fetch and cosign: the window may hold such an hour or none, as it comes.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from ledger.errors import LedgerError
from node.protocol.client import fetch_head_list
from node.protocol.heads import HeadList, encode_head_list
from node.protocol.http_client import HttpClient
from tests.bench.sitting import Size, Work
from tests.support.agencies import Agency, Nodes, RunningNode, found_agencies, post, wait_for

DELIVERED = {"publish_interval_s": 1.0, "mirror_interval_s": 1.0}
APPENDS: dict[Size, int] = {"quick": 3, "full": 20}
AGENCIES: dict[Size, int] = {"quick": 7, "full": 89}
REST_S: dict[Size, float] = {"quick": 10.0, "full": 300.0}
CROWDS = 4
"""Processes for all nodes but one."""
CALM_S = 30.0
"""Between the last cosignature and the measurement: pauses of the founding end."""
SETTLED_S = 3600.0
"""For the founding of the largest network on a machine that others use as well."""


def prepare(scratch: Path, size: Size) -> None:
    """Nothing: founding the networks is part of what is measured."""


def works(scratch: Path, size: Size) -> Iterator[Work]:
    """Three nodes and their appends, then a country at rest."""
    appends = _Appends(scratch / "three", APPENDS[size])
    for what, goal in (("held by", 2.0), ("certified at", 3.0)):
        yield Work(
            name=f"an append is {what} all three nodes",
            unit="s",
            goal=goal,
            at_least=False,
            ours=lambda what=what: statistics.median(appends.times[what]),  # type: ignore[misc]
            rounds=1,
        )
    rest = _Rest(scratch / "many", AGENCIES[size], REST_S[size])
    for name, unit, goal in (
        ("core", "%", 1.0),
        ("traffic", "kB/min", 100.0),
        ("head_list", "bytes", 8000.0),
    ):
        yield Work(
            name=f"one of {AGENCIES[size]} nodes at rest: {name}",
            unit=unit,
            goal=goal,
            at_least=False,
            ours=lambda name=name: rest.figures[name],  # type: ignore[misc]
            rounds=1,
        )


@dataclass
class _Appends:
    """Seconds from a post until all three nodes show the entry, and until each shows it certified."""

    folder: Path
    count: int

    @cached_property
    def times(self) -> dict[str, list[float]]:
        nodes, agencies = Nodes(), found_agencies(self.folder, ("centre", "district", "sport"), **DELIVERED)
        try:
            running = [nodes.start(one, wait=False) for one in agencies.values()]
            for node in running:
                nodes.wait_ready(node)
            wait_for(lambda: all(is_settled(one, 3) for one in agencies.values()), "the founding")
            return self._time(agencies["district"], running)
        finally:
            nodes.end()

    def _time(self, owner: Agency, running: list[RunningNode]) -> dict[str, list[float]]:
        times: dict[str, list[float]] = {"held by": [], "certified at": []}
        with HttpClient(owner.url) as client:
            for number in range(self.count):
                wanted = _size(running[0], owner, "size") + 1
                start = time.monotonic()
                assert isinstance(post(client, owner, owner.grant(f"clerk {number}")), bytes)
                for what, key in (("held by", "size"), ("certified at", "certified_size")):
                    wait_for(lambda k=key, w=wanted: all(_size(one, owner, k) >= w for one in running), key)
                    times[what].append(time.monotonic() - start)
                time.sleep(0.13)  # so that appends meet the ticks at all places
        return times


def _size(node: RunningNode, owner: Agency, key: str) -> int:
    return next(log[key] for log in node.status()["logs"] if log["origin"] == str(owner.origin))


@dataclass
class _Rest:
    """What one node of many takes while nobody does anything; measured in a namespace, by `measure`."""

    folder: Path
    count: int
    seconds: float

    @cached_property
    def figures(self) -> dict[str, float]:
        as_root = ["--map-root-user"] if os.geteuid() else []
        words = ["unshare", "--net", *as_root, "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        asked = [str(self.folder), str(self.count), str(self.seconds)]
        command = [*words, sys.executable, "-m", "tests.bench.gossiping", *asked]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True)
        return {name: float(value) for name, value in map(str.split, done.stdout.splitlines())}


def measure(folder: Path, count: int, seconds: float) -> dict[str, float]:
    """Found a network, let it settle, watch it at rest; runs where nobody else uses the loopback."""
    names = tuple(f"agency-{number:02}" for number in range(count))
    hosts = {name: f"127.0.1.{number}" for number, name in enumerate(names, 1)}
    first, *others = found_agencies(folder, names, hosts=hosts, **DELIVERED).values()
    nodes, start = Nodes(), time.monotonic()
    crowds = [_start_crowd(others[at::CROWDS]) for at in range(CROWDS)]
    try:
        alone = nodes.start(first, wait=False)
        for agency in (first, *others):
            wait_for(lambda one=agency: is_settled(one, count), agency.name, SETTLED_S)  # type: ignore[misc]
        settled, cpu_s = time.monotonic() - start, sum(map(_cpu_s, (alone.process, *crowds)))
        _say(f"{count} nodes hold and certify all after {settled:.0f} s, {cpu_s:.0f} s of processor time")
        time.sleep(CALM_S)
        return _watch(alone, crowds, count, seconds) | {"settled": settled, "founding": cpu_s}
    finally:
        nodes.end()
        for crowd in crowds:
            crowd.kill()
            crowd.wait()


def _watch(
    alone: RunningNode, crowds: Sequence[subprocess.Popen[bytes]], count: int, seconds: float
) -> dict[str, float]:
    """Processor time of the one node and of the mean of all others; bytes of all, both ways, by node."""
    before = time.monotonic(), _cpu_s(alone.process), sum(map(_cpu_s, crowds)), _carried()
    time.sleep(seconds)
    took, own_s, others_s, carried = (
        after - start
        for after, start in zip(
            (time.monotonic(), _cpu_s(alone.process), sum(map(_cpu_s, crowds)), _carried()),
            before,
            strict=True,
        )
    )
    return {
        "core": 100 * own_s / took,
        "others": 100 * others_s / took / (count - 1),
        "traffic": 2 * carried / count / 1000 / (took / 60),
        "memory": _memory_mb(alone.process),
        "head_list": float(len(encode_head_list(_head_list(alone.agency)))),
    }


def _start_crowd(agencies: Sequence[Agency]) -> subprocess.Popen[bytes]:
    words = [sys.executable, "-m", "tests.bench.crowd", *(str(one.directory) for one in agencies)]
    return subprocess.Popen(words, stdout=subprocess.DEVNULL)


def is_settled(agency: Agency, count: int) -> bool:
    """Whether a node shows so many logs, each with its pins and certified to its end."""
    try:
        rows = _head_list(agency).rows
    except LedgerError:  # not up yet
        return False
    return len(rows) == count and all(row.certified_size == row.size > 1 for row in rows)


def _head_list(agency: Agency) -> HeadList:
    with HttpClient(agency.url) as client:
        found = client.run(fetch_head_list(None, 0))
    assert found is not None, "nothing was named that it could be compared with"
    return found


def _cpu_s(process: subprocess.Popen[bytes]) -> float:
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _carried() -> int:
    """Bytes that the loopback of this namespace has carried, each counted once."""
    line = next(
        one for one in Path("/proc/net/dev").read_text().splitlines() if one.strip().startswith("lo:")
    )
    return int(line.partition(":")[2].split()[0])


def _memory_mb(process: subprocess.Popen[bytes]) -> float:
    lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmRSS:")) / 1000


def _say(text: str) -> None:
    sys.stderr.write(f"{text}\n")


if __name__ == "__main__":
    for figure, value in measure(Path(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3])).items():
        sys.stdout.write(f"{figure} {value}\n")
