"""Appends over HTTP, durable and acknowledged, against a bare aiohttp echo of the same bytes.

64 clerks, each on a connection and an address of its own, post one mark of one pupil at a time and wait for
the receipt. The node is a process of its own, as delivered; so is the echo. Client and server share the cores
in both.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import select
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from email.utils import formatdate
from pathlib import Path
from statistics import quantiles

import aiohttp
from aiohttp import web

from ledger.governance.events import Grant, format_governance, scope_commitment
from node.protocol.submission import ENTRIES_PATH, Submission
from tests.bench import filled
from tests.bench.sitting import Size, Work, draw
from tests.support.agencies import REPOSITORY, Agency, Nodes, found_agencies, mark, records_of
from tests.support.memory_ledger import DAY, key

CLIENTS = 64
PUPILS_OF_CLERK = 64
GRANTS_OF_ENTRY = 16


def prepare(scratch: Path, size: Size) -> None:
    """Found the agency."""
    found_agencies(scratch, publish_interval_s=1.0, mirror_interval_s=1.0)


def works(scratch: Path, size: Size) -> Iterator[Work]:
    """Appends over HTTP; the limit is the echo."""
    count = CLIENTS * (64 if size == "full" else 8)
    echo = _Echo.start()
    try:
        with serving(scratch) as desk:
            yield Work(
                name=f"append, durable, acknowledged over HTTP, {CLIENTS} clients",
                unit="entries/s",
                goal=0.40,
                ours=lambda: desk.append(count),
                limit=lambda: post_all(echo.url, desk.sent or desk.bodies(count)),
                limit_name="a bare echo",
            )
            if desk.latencies_s:  # another work alone was asked for
                ms = [1000 * each for each in quantiles(desk.latencies_s, n=100)]
                draw("latency", f"an append, {CLIENTS} clients", "percentile | ms", list(enumerate(ms, 1)))
    finally:
        echo.end()


@contextlib.contextmanager
def serving(scratch: Path) -> Iterator[Session]:
    """Run the agency's node; yield the desk whose clerks append to it."""
    nodes = Nodes()
    agency = filled.reopened(scratch, ("district",))["district"]
    try:
        nodes.start(agency)
        desk = Session(agency)
        desk.prepare()
        yield desk
    finally:
        nodes.end()


@dataclass
class Session:
    """64 clerks of one school, each with pupils of their own."""

    agency: Agency
    numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))
    sent: list[bytes] = field(default_factory=list)
    """What was made last."""
    latencies_s: list[float] = field(default_factory=list)
    """Of each append, from its request to its receipt."""

    def prepare(self) -> None:
        """Grant every clerk, enrol every pupil."""
        clerks = [f"clerk {number}" for number in range(CLIENTS)]
        grants = [self._grants(list(some)) for some in _parts(clerks, GRANTS_OF_ENTRY)]
        enrolments = [self._enrolments(clerk) for clerk in range(CLIENTS)]
        for submissions in (grants, enrolments):
            post_all(self.agency.url + ENTRIES_PATH, list(map(self.agency.seal, submissions)))

    def append(self, count: int) -> float:
        """Append so many marks, one a request; return how many a second."""
        bodies = self.bodies(count)
        return post_all(self.agency.url + ENTRIES_PATH, bodies, self.latencies_s)

    def bodies(self, count: int) -> list[bytes]:
        """``count`` sealed submissions of one mark each, no two the same."""
        self.sent = [self.agency.seal(self.mark(next(self.numbers))) for _ in range(count)]
        return self.sent

    def mark(self, number: int) -> Submission:
        """One mark of one pupil, by the pupil's clerk."""
        clerk, turn = number % CLIENTS, number // CLIENTS
        pupil = _pupil(clerk, turn % PUPILS_OF_CLERK)
        fields = {"subject_code": f"s{turn // PUPILS_OF_CLERK}", "number": number}
        return self.agency.entry([mark(pupil, **fields)], by=f"clerk {clerk}", number=number)  # type: ignore[arg-type]

    def _grants(self, clerks: Sequence[str]) -> Submission:
        openings = [self.agency.scope_opening(clerk) for clerk in clerks]
        grants = [
            Grant(
                key=key(f"{self.agency.name} {clerk}").public_key,
                scope=scope_commitment(opening),
                valid_from=0,
                valid_until=DAY + 36_500,
            )
            for clerk, opening in zip(clerks, openings, strict=True)
        ]
        return Submission(
            entry=self.agency.public(list(map(format_governance, grants))), scopes=tuple(openings)
        )

    def _enrolments(self, clerk: int) -> Submission:
        pupils = (_pupil(clerk, number) for number in range(PUPILS_OF_CLERK))
        records = [one for pupil in pupils for one in records_of(pupil)]
        return self.agency.entry(records, by=f"clerk {clerk}", number=-1 - clerk)


def _pupil(clerk: int, number: int) -> str:
    return f"pupil {clerk} {number}"


def _parts(values: Sequence[str], size: int) -> Iterator[Sequence[str]]:
    for start in range(0, len(values), size):
        yield values[start : start + size]


def post_all(url: str, bodies: Sequence[bytes], latencies_s: list[float] | None = None) -> float:
    """Post all bodies, a client's next one once its last is answered; return how many a second."""
    return asyncio.run(_post_all(url, bodies, [] if latencies_s is None else latencies_s))


async def _post_all(url: str, bodies: Sequence[bytes], latencies_s: list[float]) -> float:
    waiting = iter(bodies)
    sessions = [_session(f"127.0.1.{1 + number}") for number in range(CLIENTS)]
    start = time.perf_counter()
    try:
        await asyncio.gather(*(_post_each(session, url, waiting, latencies_s) for session in sessions))
        return len(bodies) / (time.perf_counter() - start)
    finally:
        for session in sessions:
            await session.close()


def _session(address: str) -> aiohttp.ClientSession:
    """One client: its own address, because a node bounds what one address may cost."""
    connector = aiohttp.TCPConnector(limit=1, local_addr=(address, 0))
    return aiohttp.ClientSession(connector=connector, headers={"Date": formatdate(usegmt=True)})


async def _post_each(
    session: aiohttp.ClientSession, url: str, waiting: Iterator[bytes], latencies_s: list[float]
) -> None:
    for body in waiting:
        start = time.perf_counter()
        async with session.post(url, data=body) as answer:
            text = await answer.read()
            assert answer.status == 200, text
        latencies_s.append(time.perf_counter() - start)


@dataclass
class _Echo:
    """The echo's process."""

    process: subprocess.Popen[bytes]
    url: str

    @classmethod
    def start(cls) -> _Echo:
        process = subprocess.Popen(
            [sys.executable, "-m", "tests.bench.appending"],
            cwd=REPOSITORY,
            env=os.environ | {"PYTHONUNBUFFERED": "1"},
            stdout=subprocess.PIPE,
        )
        assert process.stdout is not None
        ready, _, _ = select.select([process.stdout], [], [], 30)
        assert ready, "the echo does not start"
        return cls(process, process.stdout.readline().decode().strip())

    def end(self) -> None:
        self.process.kill()
        self.process.wait()
        assert self.process.stdout is not None
        self.process.stdout.close()


async def _serve_echo() -> None:
    """Answer every POST with its own body, for ever."""

    async def echo(request: web.Request) -> web.Response:
        return web.Response(body=await request.read())

    application = web.Application()
    application.router.add_post("/", echo)
    runner = web.AppRunner(application, access_log=None)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    host, port = runner.addresses[0][:2]
    sys.stdout.write(f"http://{host}:{port}/\n")
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(_serve_echo())
