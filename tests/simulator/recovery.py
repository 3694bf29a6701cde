"""Simulates an operator in trouble, who types ``pledger repair`` and does what its screen says.

By herself she knows only that keys were stolen, that the folder is lost, and which copy of a fork is to stay.
After every repair the node must have noted a loss exactly if the plan has announced a pause.
"""

import asyncio
import json
import re
from dataclasses import dataclass
from typing import Any

from cli.terminal import output
from ledger.origin import parse_origin
from node.directory.config import FILE_NAME, load_config
from node.partners.messages import FETCH_PATH, LIST_PATH
from node.store.status_files import unsettled_replicas
from pledger.protocol.invitation import Invitation
from pledger.protocol.messages import Request, Response
from tests.simulator.invariants import Watch
from tests.simulator.ledger import Broken, Participants
from tests.simulator.network import SCHEME
from tests.simulator.operators import AgencyOperator
from tests.simulator.terminal import Screen, Terminal
from tests.support.operator_commands import write_secret

RETRY_S = 4.0
REFUSALS_MAX = 3
"""How often at most the operator tries again before she gives up what a partner holds, or may hold."""
ATTEMPTS_MAX = 40
OPEN_S = 60.0
"""Virtual seconds after which a node that holds an opening back gets a new plan."""
CRASH_STEPS_MAX = 250
"""The steps within which a crash during an opening happens: the start, the opening and its moves."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Repaired:
    """What the command has announced, and whom it has heard."""

    is_paused: bool
    heard: set[str]
    """The agencies that have answered each of its requests about replicas."""


class Recovery:
    """The repairs of one agency's node."""

    def __init__(self, ledger: Participants, watch: Watch, operator: AgencyOperator) -> None:
        self._ledger = ledger
        self._watch = watch
        self._operator = operator
        self._host = host = operator.host
        self._trace = operator.trace
        self._chance = host.options.chance(host.name, "recovery")
        self._patience = self._chance.randint(1, REFUSALS_MAX)
        self._terminal = Terminal(host, self._carry)
        self._heard = set[str]()
        """The agencies that have answered the last command about replicas."""
        self._failed = set[str]()
        """The agencies at which one of these requests has failed."""

    async def repair(self, *known: str, reason: str = "") -> Repaired:
        """Type the command, with the options that the operator knows, until the node has opened its era.

        She adds the ``reason`` only if the command finds nothing to repair, and so asks for one.
        """
        options = list(known)
        screens = list[str]()
        for _ in range(ATTEMPTS_MAX):
            screen = await self._type(*options)
            answer = _answer_of(screen)
            if not answer.get("origin"):
                screens.append(" ".join(f"{screen.remarks} {screen.answer}".split()))
                if reason and not screen.code:
                    options += ["--reason", reason]
                else:
                    options += await self._follow(screens, is_needless=not screen.code)
            elif await self._open(answer):
                return Repaired(is_paused=answer["is_paused"], heard=self._heard - self._failed)
        raise Broken(f"pledger repair does not mend {self._host.name}: {screens[-1:]}")

    @property
    def has_lost_decisions(self) -> bool:
        """Whether the doctor has the finding ``lost_decisions``."""
        return bool(unsettled_replicas(self._host.config.data))

    async def settle_lost_decisions(self) -> None:
        """Type the command until it has ended the doctor's finding ``lost_decisions``."""
        for _ in range(ATTEMPTS_MAX):
            screen = await self._type()
            if "lost_decisions" in _answer_of(screen):
                if self.has_lost_decisions:
                    raise Broken(f"{self._host.name} has told the schools, and its doctor's finding stays")
                self._trace.note("lost decisions settled", self._host.name)
                self._host.release()
                return
            await asyncio.sleep(RETRY_S)
        raise Broken(f"pledger repair does not end lost_decisions at {self._host.name}: {screen.remarks}")

    async def _follow(self, screens: list[str], *, is_needless: bool) -> list[str]:
        """Do what the last screen says; return the options that it adds."""
        host, said = self._host, screens[-1]

        def is_tired_of(advice: str) -> bool:
            return advice in said and sum(advice in screen for screen in screens) > self._patience

        if "stop the node if it runs" in said:
            await host.stop()
            return []
        if "add --ignore-replicas" in said and "stop the node and add --replica 1" in said:
            self._trace.note("both copies decided", host.name)
            if self._chance.random() < 0.5:
                return ["--ignore-replicas"]
            await host.stop()
            return ["--replica", "1"]
        if is_tired_of("add --replica 1"):
            return ["--replica", "1"]
        if is_tired_of("add: --without"):
            return " ".join(dict.fromkeys(re.findall(r"--without [\w-]+", said))).split()
        if "If their addresses have changed" in said:
            self._enter_new_addresses()
        waits_for_restore = "If they are being restored too, start the node" in said and any(
            other.is_attended and not other.is_up
            for other in self._ledger.hosts.values()
            if other is not host
        )
        if is_needless or waits_for_restore:
            host.release()
        await asyncio.sleep(RETRY_S)
        return []

    def _enter_new_addresses(self) -> None:
        path = self._host.config.directory / FILE_NAME
        for address, agency in self._host.network.moved.items() if path.exists() else ():
            path.write_text(path.read_text().replace(f'["{SCHEME}{agency}"]', f'["{SCHEME}{address}"]'))

    async def _type(self, *options: str) -> Screen:
        host = self._host
        directory = host.config.directory
        root_key = directory.with_suffix(".key")
        if not root_key.exists():
            write_secret(root_key, f"{host.name} root", "root")
        if not (directory / FILE_NAME).exists():
            options = (*options, "--from", str(self._invitation()), "--listen", "127.0.0.1:0")
        self._heard.clear()
        self._failed.clear()
        self._trace.note("typed", host.name, *options)
        words = ("--dir", directory, "--root-key", root_key, *options, "--yes", "--json")
        screen = await self._terminal.type("repair", *words)
        for line in screen.remarks.replace(str(directory.parent), "").splitlines():
            self._trace.note("screen", host.name, line)
        if screen.code == output.UNFORESEEN:
            raise Broken(f"the repair of {host.name} has met an internal error: {screen.remarks}")
        return screen

    async def _carry(self, url: str, request: Request) -> Response:
        """Carry a request of the command, and note which agencies it has heard."""
        network = self._host.network
        address = url.removeprefix(SCHEME)
        agency = network.moved.get(address, address)
        outcome = self._failed
        try:
            response = await network.carry(self._host.name, url, request, is_counted=False)
            if response.is_success:
                outcome = self._heard
            return response
        finally:
            if request.path in (LIST_PATH, FETCH_PATH):
                outcome.add(agency)

    def _invitation(self) -> Invitation:
        host, world = self._host, self._ledger.world
        inviter = self._chance.choice([name for name in world.roster.agencies if name != host.name])
        new_addresses = {machine: address for address, machine in host.network.moved.items()}
        url = f"{SCHEME}{new_addresses.get(inviter, inviter)}"
        return Invitation(url=url, ledger_id=world.ledger_id, roster_hash=world.ledger_id)

    async def _open(self, answer: dict[str, Any]) -> bool:
        """Start the node unless it runs; return whether it opens the signed era."""
        host = self._host
        origin = parse_origin(answer["origin"])
        self._operator.staff.know_opening(host.config.directory)
        if answer["source"] != "database":
            self._watch.forget(host.name)
            host.config = load_config(host.config.directory)
            host.disk.is_lost = False
        if answer["reason_code"] in ("fork", "restored", "key_stolen"):
            self._ledger.new_witnesses.add(host.name)
        await self._start()
        held_s = 0.0
        while (node := await self._operator.up()).own.origin != origin or node.own.pending_opening:
            held_s += 0.5 * bool(node.own.opening_error)
            if held_s > OPEN_S or "the repair plan is out of date" in (node.own.opening_error or ""):
                self._trace.note("planned too soon", host.name, node.own.opening_error)
                return False
            await asyncio.sleep(0.5)
        is_paused = answer["is_paused"]
        if any(loss.id.hex() == answer["entry_id"] for loss in node.stores.losses.all()) != is_paused:
            raise Broken(f"the repair of {host.name} says is_paused={is_paused}, and its node the opposite")
        for placed in node.own.sequencer.state.authority.cards:  # the plan may keep a thief's valid era
            self._operator.staff.know_card(placed.card)
        self._ledger.mended(origin)
        self._trace.note("repaired", host.name, origin.era, answer["source"], *answer["doubts"])
        if is_paused:
            self._trace.note("repair paused", host.name)
        for _ in range(answer["moved"]):
            self._trace.note("moved", host.name)
        return True

    async def _start(self) -> None:
        """Start the node unless it runs. In runs with crashes it may crash once meanwhile."""
        host = self._host
        may_crash = not host.is_up and host.options.has("crashes")
        host.release()
        if may_crash and self._chance.random() < 0.5:
            host.steps_left = self._chance.randrange(CRASH_STEPS_MAX)
            await asyncio.sleep(5)
            host.steps_left = None
            host.release()


def _answer_of(screen: Screen) -> dict[str, Any]:
    """Return the JSON of a command that has done its work, or that has signed an era."""
    return json.loads(screen.answer) if screen.code in (0, output.INCOMPLETE) and screen.answer else {}
