"""Measures appends at a filled node, beside other durable servers that are as full.

All get the same kind of bytes from the same clients. The requests are made before the clock starts. The node
is also measured on PostgreSQL, when it is new, and when it has `GROWN` records.
"""

import base64
import json
import multiprocessing
import os
import shutil
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from itertools import batched, repeat
from pathlib import Path
from urllib.request import urlopen

from node.service.service import REST_S
from pledger.protocol.entries import ENTRIES_PATH
from pledger.protocol.messages import Request
from pledger.protocol.upload import BodyAuthor
from tests.support.memory_ledger import key
from tests.support.ports import free_ports
from tests.support.postgres_server import PostgresServer, find_programs
from tools.bench import appending
from tools.bench.appending import CLIENTS
from tools.bench.busy_schools import CLASS_LISTS, FILLED, LIST_RECORDS, WIDE_LISTS, BusySchools
from tools.bench.libsodium import CORES
from tools.bench.measuring import Measurement, SharedRounds, Size, processor_s, tree_s
from tools.bench.peers.signed_table import cut
from tools.bench.processes import command_s, listening
from tools.bench.scrubs import without_scrubs

GROWN: dict[Size, int] = {"quick": 12_000, "full": 3_000_000}
ETCD_GOALS = {CLASS_LISTS.name: 1.0, WIDE_LISTS.name: 1.3}
"""Goals for the processor time of a record, as multiples of etcd's."""
GROWTH_GOAL = 1.3
"""Goal for the processor time of a record in the grown node, as a multiple of that in a new node."""
SETTLING_S: dict[Size, float] = {"quick": 0, "full": 2 * REST_S + 0.3}
"""Seconds after the last answer that still count. An idle node copies its WAL into the database."""
SINGLE_MARKS = f"single marks from {CLIENTS} clients"


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """A running server."""

    name: str
    port: int
    pids: Sequence[int]
    request: Callable[[bytes, int], Request]
    """Returns the request that stores a sealed submission with so many records."""
    schools: BusySchools | None = None
    """The schools whose submissions a node accepts. Other servers take anybody's."""
    clock: Callable[[int], float] = processor_s
    """Returns the processor time of one of the ``pids``."""

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"


def check_programs() -> None:
    """End the benchmark if a server is missing. The table would lose the rows in which pledger is slower."""
    if not (shutil.which("etcd") and find_programs()):
        sys.exit("the comparison needs etcd and PostgreSQL: apt install etcd-server postgresql")


def works(scratch: Path, size: Size, singles: int, lists: int) -> Iterator[Measurement]:
    """Yield the lines for each server. A round appends ``singles`` single marks, or ``lists`` lists."""
    stored = {"grown": GROWN[size], "filled": FILLED[size], "postgres": FILLED[size]}
    stored |= dict.fromkeys((CLASS_LISTS.name, WIDE_LISTS.name, SINGLE_MARKS), 0)
    with ProcessPoolExecutor(CORES, mp_context=multiprocessing.get_context("spawn")) as pool:
        list(pool.map(appending.prepare, map(scratch.joinpath, stored), repeat(size), stored.values()))
    loads = {
        SINGLE_MARKS: Load(lambda schools: schools.single_marks(singles), 1, CLIENTS),
        CLASS_LISTS.name: Load(lambda schools: schools.lists(lists, CLASS_LISTS), LIST_RECORDS, 1),
        WIDE_LISTS.name: Load(lambda schools: schools.lists(lists, WIDE_LISTS), LIST_RECORDS, 1),
    }
    with without_scrubs(scratch):
        with lone_node(scratch / "filled", size) as node, ExitStack() as stack:
            etcd = fill(stack.enter_context(etcd_members(scratch, 1)), node, size)
            for name, load in loads.items():
                yield from _lines(name, load.beside(node, etcd, size), etcd.name, ETCD_GOALS.get(name))
            with _node_on_postgres(scratch / "postgres", size) as other:
                for name, load in loads.items():
                    yield from _lines(f"{name}, on PostgreSQL", load.beside(other, etcd, size), etcd.name)
            stack.close()
            for start in (_postgres_table, _sqlite_table):
                with start(scratch) as empty:
                    table = fill(empty, node, size)
                    for name in (SINGLE_MARKS, CLASS_LISTS.name):  # a table knows no pupils
                        yield from _lines(name, loads[name].beside(node, table, size), table.name)
        with lone_node(scratch / "grown", size) as grown:
            for name, load in loads.items():
                with lone_node(scratch / name, size) as new:
                    title = f"{name}, {GROWN[size]:,} records stored"
                    _, time_line = _lines(title, load.beside(grown, new, size), "a new node", GROWTH_GOAL)
                    yield time_line


@dataclass(frozen=True, slots=True)
class Load:
    """What a server gets in a round."""

    bodies: Callable[[BusySchools], list[bytes]]
    records: int
    """Records in each body."""
    clients: int

    def beside(self, node: Server, peer: Server, size: Size) -> tuple[SharedRounds, SharedRounds]:
        """Return the rounds of a node and of its peer."""
        assert node.schools is not None
        ours, theirs = (
            partial(self.append, server, server.schools or node.schools, size) for server in (node, peer)
        )
        return SharedRounds(ours), SharedRounds(theirs)

    def append(self, server: Server, schools: BusySchools, size: Size) -> dict[str, float]:
        """Post new submissions. Return records a second, latency, and microseconds for a record.

        ``time`` is that of all the server's processes, and ``first`` that of the first. Each client waits for
        its answer, so the mean latency follows from the speed.
        """
        requests = [server.request(body, self.records) for body in self.bodies(schools)]
        before_s = list(map(server.clock, server.pids))
        per_s = appending.send_all(server.url, requests, self.clients)
        time.sleep(SETTLING_S[size])
        used_us = [
            (server.clock(pid) - at_s) / (self.records * len(requests)) * 1e6
            for pid, at_s in zip(server.pids, before_s, strict=True)
        ]
        return {
            "speed": per_s * self.records,
            "latency": 1000 * self.clients / per_s,
            "first": used_us[0],
            "time": sum(used_us),
        }


def _lines(
    name: str, rounds: tuple[SharedRounds, SharedRounds], beside: str, goal: float | None = None
) -> tuple[Measurement, Measurement]:
    ours, theirs = rounds
    line = partial(Measurement, reference_name=beside, warm_up=True)
    return (
        line(name=name, unit="records/s", ours=ours.figure("speed"), reference=theirs.figure("speed")),
        line(
            name=f"{name}, processor time",
            unit="µs a record",
            ours=ours.figure("time"),
            reference=theirs.figure("time"),
            goal=goal,
            at_least=False,
        ),
    )


def fill(peer: Server, like: Server, size: Size) -> Server:
    """Give a peer as many values as a filled node has records, and return it."""
    assert like.schools is not None
    [model] = like.schools.lists(1)
    for count in map(len, batched(range(FILLED[size] // LIST_RECORDS), 100, strict=False)):
        requests = [peer.request(model, LIST_RECORDS) for _ in range(count)]
        appending.send_all(peer.url, requests, 1)
    return peer


def node_of(schools: BusySchools, pids: Sequence[int]) -> Server:
    """Return the node of these schools as a server."""
    agency = schools.agency
    clerk = key(f"{agency.name} clerk 0")
    author = BodyAuthor(ledger_id=agency.world.ledger_id, agency=agency.name, signer=clerk)

    def request(body: bytes, records: int) -> Request:
        return author.sign(Request(method="POST", path=ENTRIES_PATH, body=body))

    return Server(name="pledger", port=agency.port, pids=pids, request=request, schools=schools)


@contextmanager
def lone_node(folder: Path, size: Size) -> Iterator[Server]:
    """Run the node that `appending.prepare` has filled."""
    with appending.serving(folder, size) as (schools, pid):
        yield node_of(schools, [pid])


@contextmanager
def _node_on_postgres(folder: Path, size: Size) -> Iterator[Server]:
    """Move a node to PostgreSQL, and run it. The processes of the database count as the node's."""
    postgres = PostgresServer(find_programs() or Path(), is_durable=True)
    try:
        stores = ("--log-store", postgres.new_database(), "--key-store", postgres.new_database())
        command_s("node", "store", "copy", *stores, "--dir", folder / "district")
        with lone_node(folder, size) as node:
            yield replace(node, pids=[*node.pids, postgres.pid], clock=tree_s)
    finally:
        postgres.stop()


@contextmanager
def etcd_members(folder: Path, count: int) -> Iterator[Server]:
    """Run a cluster of etcd, and yield its leader, which is asked through its JSON gateway."""
    ports = free_ports(2 * count)
    peer_urls = [f"http://127.0.0.1:{port}" for port in ports[count:]]
    cluster = ",".join(f"m{number}={url}" for number, url in enumerate(peer_urls))
    with ExitStack() as stack:
        pids = {}
        for number, (port, peer_url) in enumerate(zip(ports, peer_urls, strict=False)):
            options = (
                f"--name=m{number}",
                f"--data-dir={folder / f'etcd{number}'}",
                f"--max-txn-ops={LIST_RECORDS}",
                f"--listen-client-urls=http://127.0.0.1:{port}",
                f"--advertise-client-urls=http://127.0.0.1:{port}",
                f"--listen-peer-urls={peer_url}",
                f"--initial-advertise-peer-urls={peer_url}",
                f"--initial-cluster={cluster}",
            )
            pids[port] = stack.enter_context(listening(port, "etcd", *options))
        server = Server(name="etcd", port=ports[0], pids=[], request=_etcd_request)
        appending.send_all(server.url, [server.request(b"waits for the election", 1)], 1)
        leader = next(filter(_is_etcd_leader, pids))
        yield replace(server, port=leader, pids=[pids.pop(leader), *pids.values()])


def _is_etcd_leader(port: int) -> bool:
    with urlopen(f"http://127.0.0.1:{port}/v3/maintenance/status", data=b"{}") as answer:
        status = json.load(answer)
    return bool(status["leader"] == status["header"]["member_id"])


def _etcd_request(body: bytes, records: int) -> Request:
    puts = [{"key": _base64(os.urandom(32)), "value": _base64(value)} for value in cut(body, records)]
    if records == 1:
        return Request(method="POST", path="/v3/kv/put", body=json.dumps(puts[0]).encode())
    transaction = {"success": [{"requestPut": put} for put in puts]}
    return Request(method="POST", path="/v3/kv/txn", body=json.dumps(transaction).encode())


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


@contextmanager
def _postgres_table(folder: Path) -> Iterator[Server]:
    """Run a signed table in PostgreSQL. The processes of the database count as the server's."""
    postgres = PostgresServer(find_programs() or Path(), is_durable=True)
    try:
        with _signed_table(postgres.new_database()) as (port, pid):
            name = "signed table in PostgreSQL"
            yield Server(name=name, port=port, pids=[pid, postgres.pid], request=_table_request, clock=tree_s)
    finally:
        postgres.stop()


@contextmanager
def _sqlite_table(folder: Path) -> Iterator[Server]:
    with _signed_table(str(folder / "table.db")) as (port, pid):
        yield Server(name="signed table in SQLite", port=port, pids=[pid], request=_table_request)


@contextmanager
def _signed_table(place: str) -> Iterator[tuple[int, int]]:
    """Run `signed_table`, and yield its port and process id."""
    [port] = free_ports(1)
    with listening(port, sys.executable, "-m", "tools.bench.peers.signed_table", str(port), place) as pid:
        yield port, pid


def _table_request(body: bytes, records: int) -> Request:
    return Request(method="POST", path=f"/{records}", body=body)
