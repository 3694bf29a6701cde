"""Strikes a school's server with an accident, lets the operator repair it, and finds all that it confirmed.

The folder is lost, a snapshot of it is put back, or a clone forks the log (`clones`). The check comes before
staff send anything again, except for the contents of a fork's entries. A loss is excused only if the plan has
announced a pause. Without a fork, a partner that may have confirmed alone must also be unheard, lie, or have
lost data itself.
"""

import asyncio
import shutil
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from pathlib import Path
from unittest.mock import patch

from node.partners import change_log, sender
from tests.simulator.clones import CloneFork, take_snapshot
from tests.simulator.confirmed import OFFICE, ConfirmedList, Inspector, Promise
from tests.simulator.invariants import Watch
from tests.simulator.ledger import Broken, Participants
from tests.simulator.operators import AgencyOperator
from tests.simulator.recovery import RETRY_S, Recovery, Repaired
from tests.simulator.school_life import SchoolLife
from tests.support.partner_copies import newest_head, partners_in_circle

CIRCUMSTANCES = ("as usual", "in a snapshot", "partner cut off", "partner away", "holder unheard", "isolated")
"""What goes on when the server dies. A "holder" is the partner that is left when the other one is cut off."""
LOSSES_MAX = 2
PROMISES_MAX = 14
"""The server dies after at most so many further confirmations."""
PATIENCE_S = 8.0
"""Virtual seconds after which it dies without them."""
STEPS_MAX = 60
SNAPSHOT_PAUSE_S = 0.1
AWAY_S = {"holder unheard": RETRY_S, "partner late": 100.0}
"""The most virtual seconds for which the holder misses the repair. The operator gives up a late one."""
LAST_ACCIDENT_S = 90.0
"""The virtual time after which no further accident strikes, so that the run can come to rest."""
FINDING_S = 130
"""Virtual seconds within which a node must hear what a returned partner holds: two of its tries."""


class DestructionStory:
    """The accidents of one agency's server."""

    name = "destruction"

    def __init__(
        self, ledger: Participants, watch: Watch, operator: AgencyOperator, sound: list[str]
    ) -> None:
        """``sound`` are the agencies that neither lie nor lose data."""
        self.is_done = False
        self._ledger = ledger
        self._watch = watch
        self._operator = operator
        self._sound = sound
        self._host = host = operator.host
        self._cut = host.network.cut_off
        self._staff = operator.staff
        self._trace = operator.trace
        self._chance = host.options.chance("destruction")
        self._inspector = Inspector(host, self._staff.agency)
        self._confirmed = ConfirmedList(self._inspector, self._trace)
        self._staff.on_confirmed = self._confirmed.add_entry
        self._school = SchoolLife(self._staff, self._inspector, self._confirmed)
        self._recovery = Recovery(ledger, watch, operator)

    @property
    def machines(self) -> list[str]:
        """See `ledger.Story`."""
        return [self._host.name]

    async def play(self) -> None:
        """See `ledger.Story`."""
        await self._operator.has_clerk()
        grant = self._staff.agency.grant(OFFICE)
        while not any(grant.entry.header.entry_id.hex()[:8] in text for text in self._confirmed.promises):
            await self._staff.place(grant)  # until it is confirmed, so that somebody can read afterwards
            await asyncio.sleep(1)
        for _ in range(self._chance.randint(1, LOSSES_MAX)):
            is_paused = await self._strike_and_repair()  # the families of a paused school decide nothing
            if is_paused or asyncio.get_running_loop().time() > LAST_ACCIDENT_S:
                break
        self.is_done = True

    def check(self) -> None:
        """Do nothing: the list was checked after each repair."""

    async def _strike_and_repair(self) -> bool:
        """Return whether the repair has paused."""
        host, staff, options = self._host, self._staff, self._host.options
        while not (holders := self._sound_holders()):
            await asyncio.sleep(0.5)
        spared = self._chance.choice(holders)
        accident = self._draw_accident()
        is_fork = accident == "clone"
        circumstance = "" if is_fork else self._draw_circumstance()
        await self._strike(accident, circumstance, spared)
        with self._cut(f"staff of {host.name}", [host.name]):
            await asyncio.sleep(self._chance.uniform(0, 3))
            if options.has("turns"):
                await self._restart_partners()
            has_more = circumstance == "partner late" and self._alone_holds_decisions(spared)
            repaired = await self._repair(spared, AWAY_S.get(circumstance, 0))
            broken = await self._check_list(repaired, is_fork=is_fork)
            if has_more and spared not in repaired.heard and all(map(self._is_sound, self._partners())):
                await self._await_finding(spared)
        await staff.post_lost(await self._operator.up())
        if is_fork:
            await self._check_entries()
        if self._recovery.has_lost_decisions:
            await self._recovery.settle_lost_decisions()
        self._trace.note("restored paused" if repaired.is_paused else "restored whole", host.name)
        if repaired.is_paused and not (broken or has_more):
            self._trace.note("paused without a loss", host.name)
        staff.is_trusting = True
        await staff.go_on(host.births)
        return repaired.is_paused

    def _draw_accident(self) -> str:
        """Draw an accident. A clone needs a right clock, because a postdated log stalls both copies."""
        options = self._host.options
        accidents = ["lost folder"]
        accidents += ["snapshot"] * 2 * options.has("snapshots")
        accidents += ["clone"] * 4 * (options.has("clones") and not options.has("skew"))
        return self._chance.choice(accidents)

    def _draw_circumstance(self) -> str:
        return "partner late" if self._host.options.has("late") else self._chance.choice(CIRCUMSTANCES)

    async def _strike(self, accident: str, circumstance: str, spared: str) -> None:
        if accident != "lost folder" or circumstance == "partner late":
            await self._school.make_links(2)
        snapshot = await self._take_snapshot(spared) if accident == "snapshot" else None
        if self._host.options.has("cards"):
            await self._operator.issue_card(("node",))
        if accident == "clone":
            await CloneFork(self._ledger, self._operator, self._school).play()
            return
        await self._lose(circumstance, spared)
        if snapshot:
            await self._put_back(snapshot)

    async def _take_snapshot(self, holder: str) -> Path:
        """Copy the folder, and wait until a partner holds an entry that the copy lacks."""
        size = (await self._operator.up()).own.sequencer.state.size
        snapshot = take_snapshot(self._host)
        await self._school.enrol_pupil()
        data = self._ledger.hosts[holder].config.data
        while not (head := newest_head(data, self._host.name)) or head.entries <= size:
            await asyncio.sleep(0.5)
        return snapshot

    async def _lose(self, circumstance: str, spared: str) -> None:
        families = asyncio.create_task(self._school.go_on())
        try:
            if circumstance != "partner late":
                await asyncio.sleep(self._chance.uniform(0, 4))
            async with self._under(circumstance, spared):
                await self._kill()
                self._destroy(circumstance)
        finally:
            if not families.cancel():
                families.result()

    async def _put_back(self, snapshot: Path) -> None:
        """Put a snapshot in the folder's place. A node that starts from it may sign a second history."""
        host = self._host
        self._trace.note("snapshot put back", host.name)
        snapshot.rename(host.config.directory)
        host.disk.is_lost = False
        self._ledger.spoiled.add(str(self._ledger.eras.get(host.name, self._staff.agency.origin)))
        if self._chance.random() < 0.5:
            host.release()
        await host.attend()

    def _partners(self) -> set[str]:
        """Return all who have been the agency's partners."""
        rosters = (list(roster.agencies) for roster, _ in self._ledger.world.versions)
        return {name for names in rosters for name in partners_in_circle(self._host.name, names)}

    def _is_sound(self, name: str) -> bool:
        return name not in self._ledger.left and (
            name in self._sound or name not in self._host.options.agencies
        )

    def _sound_holders(self) -> list[str]:
        """Return the sound partners with a replica of the present era. Before that, only a backup helps."""
        era = self._ledger.eras.get(self._host.name, self._staff.agency.origin).era
        hosts = (self._ledger.hosts.get(name) for name in sorted(self._partners()) if self._is_sound(name))
        heads = {host.name: newest_head(host.config.data, self._host.name) for host in hosts if host}
        return [name for name, head in heads.items() if head and head.era == era]

    # The loss

    @asynccontextmanager
    async def _under(self, circumstance: str, spared: str) -> AsyncIterator[None]:
        """Bring a circumstance about. The partner ``spared`` is left alone, unless the node is isolated."""
        name = self._host.name
        others = sorted(self._partners() - {spared})
        with ExitStack() as stack:
            if circumstance == "in a snapshot":
                writer = (await self._operator.up()).change_log
                stack.enter_context(patch.object(change_log, "SCAN_BYTES", 1))  # a batch for each table
                stack.enter_context(patch.object(sender, "BACKLOG_PAUSE_S", SNAPSHOT_PAUSE_S))
                if writer.newest is not None:
                    writer.abandon(writer.newest.generation)
            elif circumstance == "isolated":
                stack.enter_context(self._cut(name, list(self._ledger.hosts)))
            elif circumstance == "partner away":
                for partner in map(self._ledger.hosts.get, others[:1]):
                    if partner is not None:
                        await partner.stop()
                        stack.callback(lambda host=partner: host.is_up or host.start())
            elif circumstance != "as usual":
                stack.enter_context(self._cut(name, others))
            yield

    async def _kill(self) -> None:
        """Stop the machine in the moment of a confirmation, or some steps after one."""
        host = self._host
        promises_left = self._chance.randint(1, PROMISES_MAX)
        steps = None if self._chance.random() < 0.6 else self._chance.randrange(STEPS_MAX)
        is_due = asyncio.Event()

        def count() -> None:
            nonlocal promises_left
            promises_left -= 1
            if promises_left == 0:
                is_due.set()
                if steps is None and host.is_up:
                    host.crash("at a confirmation")

        with patch.object(self._confirmed, "on_promise", count), suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE_S):
                await is_due.wait()
                host.steps_left = steps
                await host.until_stopped()
        if host.is_up:
            host.crash()

    def _destroy(self, circumstance: str) -> None:
        host = self._host
        self._trace.note("destroyed", host.name, circumstance)
        self._trace.note(f"destroyed {circumstance}")
        self._staff.is_trusting = False
        self._ledger.restored.add(host.name)
        self._ledger.wounded.add(host.name)
        self._ledger.destroyed.add(host.name)
        self._watch.forget(host.name)
        host.disk.lose()
        shutil.rmtree(host.config.directory)

    # The repair

    async def _restart_partners(self) -> None:
        """Restart the sound partners in turn, so that one of them always runs."""
        for name in sorted(filter(self._is_sound, self._partners() & self._ledger.hosts.keys())):
            partner = self._ledger.hosts[name]
            await partner.stop()
            await asyncio.sleep(1)
            if not partner.is_up:
                partner.start()
            await partner.until_ready()
            await asyncio.sleep(1)
        self._trace.note("partners restarted", self._host.name)

    async def _repair(self, partner: str, away_s: float) -> Repaired:
        """Let the operator repair the node. The partner returns afterwards, or after ``away_s``."""
        repair = asyncio.create_task(self._recovery.repair())
        with self._cut(self._host.name, [partner] if away_s else []):
            await asyncio.wait([repair], timeout=away_s)
        return await repair

    async def _check_list(self, repaired: Repaired, *, is_fork: bool) -> dict[str, Promise]:
        """Return the promises that are broken with an excuse, and take them off the list."""
        name, is_paused = self._host.name, repaired.is_paused
        broken = await self._confirmed.broken(is_paused=is_paused, with_entries=not is_fork)
        if await self._inspector.reports_loss() != is_paused and not broken:
            raise Broken(f"the repair of {name} says is_paused={is_paused}, and its node says the opposite")
        is_doubtful = is_fork or not all(
            partner in repaired.heard and self._is_sound(partner) for partner in self._partners()
        )
        is_shut = not any(promise.keeps_secret for promise in broken.values())
        if broken and not ((is_paused and is_doubtful and is_shut) or self._has_lying_partner()):
            state = "has paused" if is_paused else "pauses nothing"
            raise Broken(f"the repair of {name} {state}, and lacks what was confirmed: {list(broken)[:6]}")
        for text in broken:
            del self._confirmed.promises[text]
            self._trace.note("excused", name, text)
        return broken

    async def _check_entries(self) -> None:
        """Raise `Broken` unless a fork's entries can be read, now that staff have sent their contents.

        If each copy has accepted an enrolment of the same pupil, one displaces the other.
        """
        for entry_id in self._staff.double_enrolments():
            self._confirmed.release("entry", entry_id.hex()[:8])
        if broken := await self._confirmed.broken(is_paused=True):
            raise Broken(f"after its fork {self._host.name} lacks what was confirmed: {list(broken)[:6]}")

    def _has_lying_partner(self) -> bool:
        return bool(self._partners() & self._ledger.liars)

    def _alone_holds_decisions(self, partner: str) -> bool:
        name = self._host.name
        hosts = (self._ledger.hosts[holder] for holder in self._partners() & self._ledger.hosts.keys())
        heads = {host.name: newest_head(host.config.data, name) for host in hosts}
        own = heads.pop(partner)
        others = [(head.era, head.decisions) for head in heads.values() if head]
        return bool(own and others and (own.era, own.decisions) > max(others))

    async def _await_finding(self, partner: str) -> None:
        """Raise `Broken` unless the doctor learns that a returned partner has confirmed decisions."""
        for _ in range(FINDING_S):
            if self._recovery.has_lost_decisions:
                return
            await asyncio.sleep(1)
        raise Broken(f"{partner} is back with lost decisions, and {self._host.name} has no finding")
