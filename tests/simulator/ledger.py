"""The participants of a run: which agencies are honest, and which logs the other nodes must follow."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Protocol

from ledger.governance.roster import quorum_of
from ledger.origin import Origin
from ledger.verify.report import Report
from node.witness.witness import cosignatures_first
from tests.simulator.host import Host
from tests.simulator.staff import AgencyStaff
from tests.support.memory_ledger import World


class Broken(Exception):
    """An invariant does not hold."""


class Story(Protocol):
    """A sequence of acts by operators or thieves; the network is at rest only after all stories."""

    name: str
    is_done: bool

    @property
    def machines(self) -> list[str]:
        """The machines that the story waits for."""
        ...

    async def play(self) -> None:
        """Play the story, while faults happen and after they are healed."""
        ...

    def check(self) -> None:
        """Raise `Broken` unless all nodes agree on the story's results."""
        ...


@dataclass
class Participants:
    """The machines and staff of a run, and the faults that each agency has had."""

    hosts: dict[str, Host]
    staff: dict[str, AgencyStaff]
    world: World
    contested: set[str] = field(default_factory=set)
    """Agencies whose log key signed, or may sign, more than one history, and that are not mended."""
    wounded: set[str] = field(default_factory=set)
    """Agencies that were ever contested, or whose disk was restored from a backup."""
    spoiled: set[str] = field(default_factory=set)
    """Eras whose key signed, or may sign, more than one history."""
    eras: dict[str, Origin] = field(default_factory=dict)
    """By agency, the era with which it was mended."""
    hiding: set[str] = field(default_factory=set)
    """Machines that keep a branch to themselves."""
    unreachable: set[str] = field(default_factory=set)
    """Machines that send requests, and get none."""
    restored: set[str] = field(default_factory=set)
    """Machines whose disk was put back to an older state."""
    forced: set[str] = field(default_factory=set)
    """Restored machines that went on; until the repair they lack entries that they acknowledged."""
    destroyed: set[str] = field(default_factory=set)
    """Agencies that have lost their server, or its newest files."""
    new_witnesses: set[str] = field(default_factory=set)
    """Agencies whose repair has made a new witness key, which lets others cosign first."""
    liars: set[str] = field(default_factory=set)
    left: set[str] = field(default_factory=set)
    """Agencies that a later roster version names no more."""
    convicting: set[bytes] = field(default_factory=set)
    """Evidence that was checked already."""
    stories: list[Story] = field(default_factory=list)
    verdicts: dict[bytes, Report] = field(default_factory=dict)
    """The auditor's reports by hash of the dossier, so that each file is read once."""

    def honest_hosts(self) -> list[Host]:
        """Return the machines of agencies that neither forked nor left; a liar's store is honest."""
        gone = self.contested | self.left
        return [host for host in self.hosts.values() if host.config.agency not in gone]

    def may_hold_more(self, host: Host, agency: str) -> bool:
        """Return whether a machine may hold the last entries of a destroyed log, and give them to nobody."""
        return host.name in self.liars and agency in self.destroyed

    def machines_of(self, agency: str) -> list[Host]:
        """Return the machines of one agency."""
        return [host for host in self.hosts.values() if host.config.agency == agency]

    def contest(self, agency: str, era: int = 1) -> None:
        """Note that the log key of an agency's era may sign anything from now on."""
        self.contested.add(agency)
        self.wounded.add(agency)
        self.spoiled.add(f"test/{agency}/{era}")

    def drop(self, agency: str) -> None:
        """Note that an agency is to leave: nobody follows its log from now on."""
        self.left.add(agency)
        self.staff[agency].is_trusting = False

    def mended(self, origin: Origin) -> None:
        """Note that an agency goes on in a later era, as honest as any."""
        self.contested.discard(origin.agency)
        self.restored.discard(origin.agency)
        self.forced.discard(origin.agency)
        self.eras[origin.agency] = origin

    def is_followed(self, host: Host) -> bool:
        """Return whether all nodes must hold the same log of this machine in the end."""
        return (
            host.config.agency not in self.contested | self.left
            and host.name not in self.liars
            and host.name not in self.restored
        )

    def is_honest(self, origin: str) -> bool:
        """Return whether the key of this log signed one history only."""
        return origin not in self.spoiled

    def can_certify(self, hosts: Iterable[Host]) -> bool:
        """Return whether the machines are a quorum of every roster version."""
        able = {host.config.agency for host in hosts}
        rosters = (set(roster.agencies) for roster, _ in self.world.versions)
        return all(self._witnesses(able & names, len(names)) >= quorum_of(len(names)) for names in rosters)

    def _witnesses(self, able: set[str], agencies: int) -> int:
        """Count those who cosign. A new key needs enough others before it, and the log's owner is none."""
        old_keys = able - self.new_witnesses
        return len(able if len(old_keys) - 1 >= cosignatures_first(agencies) else old_keys)
