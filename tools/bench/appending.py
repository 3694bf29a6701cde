"""Measures appends over HTTP to a filled node. The reference is an aiohttp server that only echoes.

64 clerks post a mark at a time, and wait for the receipt. Each clerk has a connection and an address. The
node and the echo are separate processes, which share the cores with the clerks.
"""

import asyncio
import contextlib
import sys
import time
from collections.abc import Iterator, Sequence
from email.utils import formatdate
from pathlib import Path

import aiohttp
from aiohttp import web

from pledger.base.version import VERSION
from pledger.protocol.entries import ENTRIES_PATH
from pledger.protocol.messages import UNSAVED, Request
from pledger.protocol.release import RELEASE_HEADER
from tests.support.agencies import Nodes, found_agencies, open_client, post
from tests.support.ports import free_ports
from tools.bench import filled
from tools.bench.busy_schools import CLERKS, FILLED, LIST_RECORDS, BusySchools
from tools.bench.measuring import Measurement, Size, wait_until_idle
from tools.bench.processes import listening

CLIENTS = CLERKS
ECHO_GOAL = 0.085
"""Goal for the ratio to the echo: 400 of the echo's 4,745 a second, on the machine of `measuring.CHECK_S`."""


def prepare(scratch: Path, size: Size, records: int | None = None) -> None:
    """Found the agency, and fill its node; by default with the usual number of records."""
    agency = found_agencies(scratch, publish_interval_s=1.0, pull_interval_s=1.0)["district"]
    BusySchools(agency, size).fill(FILLED[size] if records is None else records)


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the speed of appends."""
    count = CLIENTS * (64 if size == "full" else 8)
    [port] = free_ports(1)
    with listening(port, sys.executable, "-m", __name__, str(port)), serving(scratch, size) as (schools, _):
        yield Measurement(
            name=f"append over HTTP, {CLIENTS} clients",
            unit="entries/s",
            goal=ECHO_GOAL,
            ours=lambda: append_marks(schools, count),
            reference=lambda: post_all(f"http://127.0.0.1:{port}/", schools.single_marks(count)),
            reference_name="an echo",
            rounds=3,
            warm_up=True,
        )


@contextlib.contextmanager
def serving(scratch: Path, size: Size) -> Iterator[tuple[BusySchools, int]]:
    """Run the agency's node; yield its schools and the id of its process."""
    nodes = Nodes()
    agency = filled.reopened(scratch, ("district",))["district"]
    try:
        pid = nodes.start(agency).process.pid
        wait_until_idle(pid)
        yield BusySchools(agency, size), pid
    finally:
        nodes.end()


def append_marks(schools: BusySchools, count: int) -> float:
    """Append ``count`` marks, each in a request; return the marks a second."""
    return post_all(schools.agency.url + ENTRIES_PATH, schools.single_marks(count))


def append_lists(schools: BusySchools, count: int) -> float:
    """Sign, seal and append ``count`` class lists, one after the other; return the marks a second."""
    lists = [schools.next_list() for _ in range(count)]
    with open_client(schools.agency, "clerk 0") as client:
        start = time.perf_counter()
        for clerk, records in lists:
            answer = post(client, schools.agency, schools.entry(clerk, records))
            assert isinstance(answer, bytes), answer
        return count * LIST_RECORDS / (time.perf_counter() - start)


def post_all(url: str, bodies: Sequence[bytes]) -> float:
    """Post all bodies from `CLIENTS` clients, and return the bodies a second."""
    return send_all(url, [Request(method="POST", path="", body=body) for body in bodies], CLIENTS)


def send_all(url: str, requests: Sequence[Request], clients: int) -> float:
    """Post all requests, and return the requests a second. Each client waits for its answers."""
    return asyncio.run(_send_all(url, requests, clients))


async def _send_all(url: str, requests: Sequence[Request], clients: int) -> float:
    waiting = iter(requests)
    sessions = [_session(f"127.0.1.{1 + number}") for number in range(clients)]
    start = time.perf_counter()
    try:
        await asyncio.gather(*(_post_each(session, url, waiting) for session in sessions))
        return len(requests) / (time.perf_counter() - start)
    finally:
        for session in sessions:
            await session.close()


def _session(address: str) -> aiohttp.ClientSession:
    """Return a client with its own address, because a node limits the requests from an address."""
    connector = aiohttp.TCPConnector(limit=1, local_addr=(address, 0))
    headers = {"Date": formatdate(usegmt=True), RELEASE_HEADER: VERSION}
    return aiohttp.ClientSession(connector=connector, headers=headers)


async def _post_each(session: aiohttp.ClientSession, url: str, waiting: Iterator[Request]) -> None:
    for request in waiting:
        async with session.post(url + request.path, data=request.body, headers=request.headers) as answer:
            text = await answer.read()
            assert answer.status == 200 and UNSAVED not in answer.headers, text


def _serve_echo(port: int) -> None:
    """Answer every POST with its own body, for ever."""

    async def echo(request: web.Request) -> web.Response:
        return web.Response(body=await request.read())

    application = web.Application()
    application.router.add_post("/", echo)
    web.run_app(application, host="127.0.0.1", port=port, access_log=None)


if __name__ == "__main__":
    _serve_echo(int(sys.argv[1]))
