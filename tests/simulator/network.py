"""Simulates the network: requests and answers are delayed, lost, doubled and reordered.

An answer may be lost after the request took effect, and a request may arrive after its sender gave up.
Addresses are ``http://<agency>``; `routes` says which of a forked agency's machines answers a sender.
"""

import asyncio
import zlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from random import Random
from typing import Protocol

from node.partners.messages import FETCH_PATH, LIST_PATH, PUSH_PATH
from pledger.protocol.messages import ANSWER_BYTES_MAX, Request, Response, Unreachable
from pledger.protocol.signed_request import REQUESTS_PATH
from tests.simulator.options import RunOptions
from tests.simulator.trace import Trace

SCHEME = "http://"
TIMEOUT_MAX_S = 10.0
"""Production waits 60 s; the shorter time lets more happen in a run, and no rule depends on it."""
LONG_POLL_MAX_S = 30.0


class ServingMachine(Protocol):
    """A machine that answers requests at an address."""

    name: str

    def serve(self, request: Request) -> asyncio.Future[Response]:
        """Begin to answer; the future fails with `Unreachable` if the machine stops meanwhile."""
        ...


class SimulatedNetwork:
    """The connections between all machines."""

    def __init__(self, options: RunOptions, trace: Trace) -> None:
        self.machines: dict[str, ServingMachine] = {}
        self.routes: dict[tuple[str, str], str] = {}
        """The machine that answers, by sender and address, if it is not the machine of that name."""
        self.moved: dict[str, str] = {}
        """The machine at each new address. Other machines find nobody at its old address."""
        self.blocked: set[tuple[str, str]] = set()
        """(sender, receiver): nothing passes in this direction."""
        self.severed: set[tuple[str, str]] = set()
        """Like `blocked`, but healing does not restore these connections."""
        self.cut: set[tuple[str, str]] = set()
        """Like `severed`, for a story that restores these connections itself."""
        self.lies: dict[str, Callable[[Request, Response], Response]] = {}
        """Machines whose answers are changed on the way out."""
        self.loss = 0.0
        self.delay_s = 0.004
        self.doubled = 0.0
        self.asked: dict[tuple[str, str], int] = {}
        self._random: Random = options.chance("network")
        self._trace = trace

    def break_as(self, options: RunOptions) -> None:
        """Begin to lose, delay and double messages as the options say."""
        chance = options.chance("wires")
        loss, delay_s, doubled = chance.uniform(0.02, 0.3), chance.choice((0.05, 0.3, 1.5)), chance.random()
        self.loss = loss if options.has("loss") else 0.0
        self.delay_s = delay_s if options.has("delay") else 0.004
        self.doubled = doubled * 0.3 if options.has("duplicates") else 0.0

    def heal(self) -> None:
        """Carry everything from now on, quickly and once."""
        self.blocked.clear()
        self.loss, self.delay_s, self.doubled = 0.0, 0.004, 0.0

    @contextmanager
    def cut_off(self, name: str, others: Iterable[str]) -> Iterator[None]:
        """Let nothing pass between a machine and some others."""
        pairs = {pair for other in others for pair in ((name, other), (other, name))}
        self.cut |= pairs
        try:
            yield
        finally:
            self.cut -= pairs

    async def carry(self, sender: str, url: str, request: Request, *, is_counted: bool = True) -> Response:
        """Carry one request and its answer; raise `Unreachable` where either does not arrive.

        A command's request is not counted, because `asked` bounds the work of the nodes.
        """
        address, request = url.removeprefix(SCHEME), replace(request, address=sender)
        if address in self.moved.values() and sender in self.machines:
            await asyncio.sleep(self._random.uniform(0.01, 2.0))
            raise Unreachable(f"no answer from {url}: the address is dead")
        receiver = self.routes.get((sender, address), self.moved.get(address, address))
        self.asked[sender, receiver] = self.asked.get((sender, receiver), 0) + is_counted
        await self._pass(sender, receiver, request)
        response = await self._ask(receiver, request)
        lie = self.lies.get(receiver)
        if lie is not None:
            response = lie(request, response)
        await self._pass(receiver, sender, request)
        said = _summary(request, response)
        self._trace.note("answer", sender, receiver, request.method, request.path, response.status, said)
        if len(response.body) > ANSWER_BYTES_MAX:
            raise Unreachable(f"no answer from {url}: answer exceeds {ANSWER_BYTES_MAX} bytes")
        return response

    async def _pass(self, sender: str, receiver: str, request: Request) -> None:
        """Wait for the delay of a message; raise `Unreachable` if the message is lost."""
        await asyncio.sleep(self._random.expovariate(1 / self.delay_s))
        is_blocked = (sender, receiver) in self.blocked | self.severed | self.cut
        if is_blocked or self._random.random() < self.loss:
            self._trace.note("lost", sender, receiver, request.path)
            is_silent = is_blocked or self._random.random() < 0.3
            await asyncio.sleep(self._random.uniform(0.01, TIMEOUT_MAX_S if is_silent else 0.5))
            raise Unreachable(f"no answer from {SCHEME}{receiver}: the connection is lost")

    async def _ask(self, receiver: str, request: Request) -> Response:
        machine = self.machines.get(receiver)
        if machine is None:
            raise Unreachable(f"no answer from {SCHEME}{receiver}: no such host")
        if self._random.random() < self.doubled:
            self._double(machine, request)
        try:
            async with asyncio.timeout(TIMEOUT_MAX_S + LONG_POLL_MAX_S):
                return await asyncio.shield(machine.serve(request))
        except TimeoutError:
            raise Unreachable(f"no answer from {SCHEME}{receiver}: the request timed out") from None

    def _double(self, machine: ServingMachine, request: Request) -> None:
        """Deliver a request again later, and drop the second answer."""
        self._trace.note("doubled", machine.name, request.path)

        def again() -> None:
            answer = machine.serve(request)
            answer.add_done_callback(lambda done: done.cancelled() or done.exception())

        delay_s = self._random.expovariate(1 / (4 * self.delay_s))
        asyncio.get_running_loop().call_later(delay_s, again)


def _summary(request: Request, response: Response) -> str:
    """Return as much of an answer's body as is the same in each run of a seed."""
    if response.status >= 400:  # a refusal may name a path of this run
        return "-"
    # HPKE draws its own randomness for each segment and sealed answer, and a status may name a path too.
    if request.path in (PUSH_PATH, LIST_PATH, FETCH_PATH, REQUESTS_PATH, "/v1/status"):
        return str(len(response.body))
    return f"{len(response.body)}/{zlib.crc32(response.body):08x}"
