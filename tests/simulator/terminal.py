"""Runs a real command of ``pledger`` on a simulated machine.

A command blocks, so it gets a thread. But that thread and the event loop take turns: the command hands each
request and each pause to the loop, and stands still until the result is there. So a seed stays one history.
Only during its turns does the command's clock, network and randomness replace those of the process.
"""

import asyncio
import io
import os
import sys
import time
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass, replace
from importlib import import_module
from queue import SimpleQueue
from threading import Thread
from typing import Any
from unittest.mock import patch

from node.admin.repair import rebuild_log
from node.directory.config import Config
from pledger.base import keyfile
from pledger.client import http_client
from pledger.protocol.messages import Request, Response
from tests.simulator.disk import Crash
from tests.simulator.host import Host
from tests.support.agencies import PASSPHRASE, ROOT_PASSPHRASE

Work = Coroutine[Any, Any, Any]
Carry = Callable[[str, Request], Coroutine[Any, Any, Response]]

_ENVIRONMENT = {
    "PLEDGER_PASSPHRASE": PASSPHRASE,
    "PLEDGER_ROOT_PASSPHRASE": ROOT_PASSPHRASE,
    "PLEDGER_LANG": "en",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Screen:
    """What a command has printed, and its exit code."""

    answer: str
    remarks: str
    code: int


class Terminal:
    """The terminal of a machine. After a command the machine stays attended (`Host.attend`)."""

    def __init__(self, host: Host, carry: Carry) -> None:
        """``carry`` takes the commands' requests to the other machines."""
        import_module("tests.clock")  # which lets `datetime.now` follow `time.time`
        self._program = import_module("cli.main").pledger
        self._program.commands["repair"]  # a module that is loaded in a turn could keep that turn's clock
        self._host = host
        self._carry_out = carry
        self._random = host.options.chance(host.name, "terminal", host.births)
        self._work = SimpleQueue[Work | int]()
        """From the command: what it waits for, and at last its exit code."""
        self._results = SimpleQueue[asyncio.Future[Any]]()
        self._is_waiting = False

    async def type(self, *words: object) -> Screen:
        """Run a command to its end."""
        await self._host.attend()
        with patch.object(self._host.disk, "is_spared", new=True):
            return await self._take_turns(list(map(str, words)))

    async def _carry(self, url: str, request: Request) -> Response:
        if url == self._host.config.local_url:
            return await self._host.serve(replace(request, address="localhost"))
        return await self._carry_out(url, request)

    async def _take_turns(self, words: list[str]) -> Screen:
        loop = asyncio.get_running_loop()
        answer = io.StringIO()
        remarks = io.StringIO()
        thread = Thread(target=self._run, args=(words,), daemon=True)
        with self._turn(answer, remarks):
            thread.start()
            work = self._work.get()
        cancelled = None
        while not isinstance(work, int):
            result = loop.create_task(work)
            if cancelled is None:
                try:
                    await asyncio.wait([result])
                except asyncio.CancelledError as error:
                    cancelled = error
            result.cancel()
            with self._turn(answer, remarks):
                self._results.put(result)
                work = self._work.get()
        thread.join()
        if cancelled is not None:
            raise cancelled
        return Screen(answer=answer.getvalue(), remarks=remarks.getvalue(), code=work)

    @contextmanager
    def _turn(self, answer: io.StringIO, remarks: io.StringIO) -> Iterator[None]:
        now_s = self._host.clock.now_ms() / 1000
        elapsed_s = asyncio.get_running_loop().time()
        stand_ins = (
            (time, "time", lambda: now_s),
            (time, "monotonic", lambda: elapsed_s),
            (time, "sleep", lambda seconds: self._wait(asyncio.sleep(seconds))),
            (os, "urandom", self._random.randbytes),
            (keyfile, "DEFAULT_COST", keyfile.COST_MIN),
            (sys, "stdin", io.StringIO()),
            (http_client, "HttpConnection", lambda *_: _Connection(self._wait, self._carry)),
            (ThreadPoolExecutor, "submit", _at_once),
            (rebuild_log, "temporary_node", self._temporary_node),
        )
        with ExitStack() as stack, redirect_stdout(answer), redirect_stderr(remarks):
            stack.enter_context(patch.dict(os.environ, _ENVIRONMENT))
            for owner, name, stand_in in stand_ins:
                stack.enter_context(patch.object(owner, name, stand_in))
            yield

    # The other methods run in the command's thread.

    def _run(self, words: list[str]) -> None:
        code = -1
        try:
            self._program.main(words, prog_name="pledger")
        except SystemExit as end:
            code = int(end.code or 0)
        except Crash:
            pass
        finally:
            self._work.put(code)

    def _wait(self, work: Work) -> Any:
        """Let the loop do some work, and return the result. Raise `Crash` if the run has ended."""
        assert not self._is_waiting, "the command asks from several threads, which no seed can repeat"
        self._is_waiting = True
        self._work.put(work)
        result = self._results.get()
        self._is_waiting = False
        if not result.done() or result.cancelled():
            raise Crash
        return result.result()

    @contextmanager
    def _temporary_node(self, config: Config, passphrase: str) -> Iterator[None]:
        """Run a node on a command's folder, at this machine's address."""
        host = self._host.second(self._host.name, config)
        try:
            self._wait(_start(host))
            yield
        finally:
            self._wait(host.shut_down())
            host.network.machines[host.name] = self._host


async def _start(host: Host) -> None:
    host.start()
    await host.until_ready()


def _at_once(pool: ThreadPoolExecutor, function: Callable[..., Any], *arguments: object) -> Future[Any]:
    """Do a pool's work in the command's own thread, so that agencies are asked one after the other."""
    done = Future[Any]()
    try:
        done.set_result(function(*arguments))
    except Exception as error:  # noqa: BLE001 - any error goes to the caller, as from a real thread
        done.set_exception(error)
    return done


@dataclass(frozen=True)
class _Connection:
    """Stands in for `HttpConnection`. A procedure runs in the command's turn, because it reads the clock."""

    wait: Callable[[Work], Any]
    carry: Carry

    def run(self, work: Work) -> Any:
        try:
            work.send(None)
        except StopIteration as end:
            return end.value
        raise AssertionError("a procedure waits for more than its answers")

    async def exchange(self, url: str, request: Request, cancel: object) -> Any:
        return self.wait(self.carry(url, request))

    def close(self) -> None:
        pass
