"""Runs a node on this machine: connects a `Service` to sockets, aiohttp, the system clock and signals."""

from __future__ import annotations

import asyncio
import random
import signal
import socket
import time
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import asynccontextmanager, nullcontext
from ipaddress import ip_address
from threading import Thread
from typing import TypeVar

import aiohttp

from ledger.errors import Malformed, StoreError
from node import jsonlog, system
from node.agency_node import Node
from node.api import server
from node.api.listen_address import bind, url_of
from node.config import Config
from node.protocol.http_client import TIMEOUT_S
from node.protocol.http_exchange import exchange, open_session
from node.protocol.messages import Request, Response
from node.protocol.upload import Announced
from node.service.service import Service

Result = TypeVar("Result")

PAUSE_S = 1.0
"""Seconds to wait before a node is opened again, after its databases were not reachable."""


class Machine:
    """Implements `Surroundings` on a real machine."""

    def __init__(
        self,
        config: Config,
        own: aiohttp.ClientSession,
        theirs: aiohttp.ClientSession,
        thread: ThreadPoolExecutor,
    ) -> None:
        """``own`` sends requests to addresses that the operator names, ``theirs`` to addresses on cards.

        ``thread`` is the thread that opened the node.
        """
        self.random = random.Random()
        self._own_addresses = {config.url, *(url for urls in config.peers.values() for url in urls)}
        self._own, self._theirs = own, theirs
        self._thread = thread

    def now_ms(self) -> int:
        """Return the milliseconds since 1970 by the system clock."""
        return time.time_ns() // 1_000_000

    def elapsed_s(self) -> float:
        """Return the seconds since the machine was started."""
        return system.uptime_s()

    async def exchange(self, url: str, request: Request) -> Response:
        """Send a request over HTTP, and return the response."""
        session = self._own if url in self._own_addresses else self._theirs
        return await exchange(session, url, request)

    async def on_store(self, function: Callable[..., Result], *arguments: object) -> Result:
        """Run a function on the thread of the stores."""
        return await asyncio.get_running_loop().run_in_executor(self._thread, function, *arguments)

    async def aside(self, function: Callable[..., Result], *arguments: object) -> Result:
        """Run a function on a new thread.

        A function may never end, for example on a disk that hangs. In a pool, this function would block a
        thread for ever, and the process could not end.
        """
        done: Future[Result] = Future()

        def run() -> None:
            done.set_running_or_notify_cancel()
            try:
                done.set_result(function(*arguments))
            except BaseException as error:
                done.set_exception(error)

        Thread(target=run, daemon=True).start()
        return await asyncio.wrap_future(done)


@asynccontextmanager
async def open_machine(config: Config, thread: ThreadPoolExecutor) -> AsyncIterator[Machine]:
    """Yield the surroundings of a node.

    A card of another agency may name an address in a private network. The node connects to such an address
    only if its operator has named the network.
    """

    def is_allowed(address: str) -> bool:
        """Return whether the node may connect to an address that a card names."""
        ip = ip_address(address.partition("%")[0])
        return (ip.is_global and not ip.is_multicast) or any(ip in network for network in config.networks)

    async with open_session(TIMEOUT_S) as own, open_session(TIMEOUT_S, is_allowed=is_allowed) as theirs:
        yield Machine(config, own, theirs, thread)


def stop_on_signals(stop: asyncio.Event) -> None:
    """Set ``stop`` when SIGTERM or SIGINT arrives."""
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)


@asynccontextmanager
async def _watched(listening: socket.socket | None, answer: server.Answer) -> AsyncIterator[None]:
    """Answer Prometheus while the block runs, if the configuration has an address for this."""

    def find_author(header: str) -> Announced:
        """Refuse large bodies, because this address takes none."""
        raise Malformed("nothing is taken in at this address")

    if listening is None:
        yield
        return
    runner = await server.start_server(server.make_application(answer, find_author), listening.dup())
    try:
        yield
    finally:
        await runner.cleanup()


def serve(
    config: Config,
    open_node: Callable[[], Node],
    on_ready: Callable[[str], None],
    await_end: Callable[[asyncio.Event], None] = stop_on_signals,
) -> None:
    """Open and serve a node until somebody stops the node; raise the errors of binding and opening.

    ``on_ready`` is called with the address of the node. ``await_end`` is called inside the event loop, with
    the event that ends the node. If the databases are on a server, this process stands by while another
    process is the node.
    """

    async def main(thread: ThreadPoolExecutor) -> None:
        stop = asyncio.Event()
        await_end(stop)
        async with open_machine(config, thread) as machine:
            token = 0
            while not stop.is_set():
                if config.log_store:
                    from node.service.standby import Standby, stand_by  # needs PostgreSQL's driver

                    standby = Standby(config, token)
                    async with _watched(watched, standby.answer_metrics):
                        await stand_by(standby, machine, listening, stop)
                try:
                    token = token if stop.is_set() else await serve_node(machine, stop)
                except StoreError as error:
                    if not token:
                        raise
                    jsonlog.fault("node.failed", error)  # the database server may need a moment
                    await asyncio.sleep(PAUSE_S)

    async def serve_node(machine: Machine, stop: asyncio.Event) -> int:
        node = await machine.on_store(open_node)
        try:
            service = Service(node, machine, lambda: on_ready(url_of(listening)), stop)
            application = server.make_application(service.answer, service.find_author, config.proxies)
            runner = await server.start_server(application, listening.dup())

            async def stop_listening() -> None:
                if stop.is_set():
                    listening.close()
                await runner.cleanup()

            async with _watched(watched, service.answer_metrics):
                await service.run(stop_listening)
            return node.token
        finally:
            await machine.on_store(node.close)

    with (
        bind(config.host, config.port) as listening,
        bind(*config.metrics) if config.metrics else nullcontext() as watched,
        ThreadPoolExecutor(1, thread_name_prefix="store") as thread,
    ):
        asyncio.run(main(thread))
