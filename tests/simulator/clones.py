"""Forks the log of a school's node with a clone, so that staff and families reach each copy in turn.

One copy is cut off from the other agencies, and works first. Then the other copy works. In the end the
original is back at its address, has stopped writing, and the clone is switched off.
"""

import asyncio
import shutil
from collections.abc import Callable
from pathlib import Path

from node.directory.config import FILE_NAME, load_config
from tests.simulator.host import Host
from tests.simulator.ledger import Participants
from tests.simulator.mischief import rewrite_signed_state
from tests.simulator.operators import AgencyOperator
from tests.simulator.school_life import SchoolLife

ENDS = ("learns of the fork", "is put back", "dies unaware")
"""What becomes of the clone."""
LAST_WORD_S = 10.0
"""The most virtual seconds for which a clone runs on after it has stopped writing."""


def take_snapshot(host: Host, suffix: str = ".snapshot") -> Path:
    """Copy the whole folder of a running node, as a snapshot of its disk does; return the copy."""
    directory = host.config.directory
    copy = directory.with_suffix(suffix)
    shutil.copytree(directory, copy, ignore=shutil.ignore_patterns("*-shm"))
    return copy


class CloneFork:
    """A fork of one agency's log."""

    def __init__(self, ledger: Participants, operator: AgencyOperator, school: SchoolLife) -> None:
        self._ledger = ledger
        self._operator = operator
        self._school = school
        self._host = host = operator.host
        self._others = [name for name in ledger.hosts if name != host.name]
        chance = host.options.chance("clone", host.births)
        self._end = chance.choice(ENDS)
        self._is_replicating = chance.random() < 0.7
        self._is_clone_heard = self._end == "dies unaware" or chance.random() < 0.5
        self._decides_at_original = chance.random() < 0.5
        self._decides_at_clone = chance.random() < 0.5
        self._lingering_s = chance.uniform(0, LAST_WORD_S)

    async def play(self) -> None:
        """Fork the log. No other fault strikes either copy meanwhile."""
        host, network = self._host, self._host.network
        await self._until_writing()
        clone = self._clone()
        apart = host if self._is_clone_heard else clone
        with network.cut_off(apart.name, self._others):
            if self._is_clone_heard:
                await self._work_at_original()
                network.routes |= {(name, host.name): clone.name for name in self._others}
                await self._work_at(clone)
            else:
                await self._work_at(clone)
                await self._work_at_original()
            if self._end == "dies unaware":
                clone.crash()
                await clone.shut_down()
            for name in self._others:
                network.routes.pop((name, host.name), None)
        await _until(lambda: _has_stopped(host) and (not clone.is_up or _has_stopped(clone)))
        if clone.is_up:
            await asyncio.sleep(self._lingering_s)
            await clone.shut_down()
        del network.machines[clone.name]
        shutil.rmtree(clone.config.directory)

    async def _until_writing(self) -> None:
        host = self._host
        while True:
            await host.attend()
            if host.node and host.node.own.waiting is None:
                return
            host.release()
            await asyncio.sleep(0.5)

    def _clone(self) -> Host:
        host = self._host
        assert host.node is not None
        self._ledger.contest(host.name, host.node.own.origin.era)
        self._operator.staff.is_trusting = False
        directory = take_snapshot(host, ".clone")
        if not self._is_replicating:
            path = directory / FILE_NAME
            path.write_text(path.read_text().replace("replication = true", "replication = false"))
        clone = host.second(f"{host.name}-clone", load_config(directory))
        rewrite_signed_state(clone)
        clone.is_vouched = True
        host.network.routes[clone.name, host.name] = clone.name
        facts = self._is_replicating, self._is_clone_heard, self._decides_at_original, self._decides_at_clone
        self._operator.trace.note("cloned", host.name, self._end, *facts)
        return clone

    async def _work_at_original(self) -> None:
        await self._school.enrol_pupil()
        if self._decides_at_original:
            await self._school.let_one_decide()

    async def _work_at(self, clone: Host) -> None:
        clone.start()
        with self._operator.staff.sent_to(clone.name):
            await self._school.enrol_pupil()
            if self._is_clone_heard:
                await _until(lambda: self._is_copied(clone))
            snapshot = take_snapshot(clone) if self._end == "is put back" else None
            if self._decides_at_clone:
                await self._school.let_one_decide()
        if snapshot:
            await clone.shut_down()
            shutil.rmtree(clone.config.directory)
            snapshot.rename(clone.config.directory)
            clone.start()

    def _is_copied(self, clone: Host) -> bool:
        """Return whether a truthful agency holds the clone's branch, so that the fork will be found."""
        assert clone.node is not None
        origin, size = str(clone.node.own.origin), clone.node.own.sequencer.state.size
        hosts = (host for host in self._ledger.hosts.values() if self._ledger.is_followed(host))
        return any(host.node and host.node.stores.leaves.size(origin) >= size for host in hosts)


def _has_stopped(host: Host) -> bool:
    return host.node is not None and host.node.own.gate.stopped is not None


async def _until(is_done: Callable[[], bool]) -> None:
    while not is_done():
        await asyncio.sleep(0.5)
