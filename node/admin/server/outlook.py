"""Works out what a stop of this node would hold up, and whether a restore would be whole.

It asks each node for its public status, and so needs no key.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from ledger.codec import typed
from ledger.errors import LedgerError
from ledger.governance.roster import Roster
from node.admin.reach.local_address import ANSWER_S
from node.admin.reach.peer_addresses import at_once, peer_client
from node.directory.config import Config
from node.directory.rosters import load_rosters
from node.own_log.gate import ALLOWED_DESPITE, Action, answers_needed
from node.service.agency_files import peer_addresses
from pledger.protocol.messages import fetch_json
from pledger.protocol.node_name import STATUS_PATH, NodeName, identity_in
from pledger.protocol.status import NodeStatus, PartnerReport, ReplicationStatus

_COSIGNS_DESPITE = {None, *(cause.code for cause in ALLOWED_DESPITE[Action.COSIGN])}


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeReport:
    """What a node says of itself, in the members that all releases have."""

    release: str | None
    may_cosign: bool
    replication: ReplicationStatus | None

    @property
    def partners(self) -> list[PartnerReport]:
        """The agencies to which the node replicates."""
        return self.replication.partners if self.replication else []


@dataclass(frozen=True, slots=True, kw_only=True)
class Outlook:
    """The reports of the nodes that answer, and what follows from them for the node of ``agency``."""

    agency: str
    roster: Roster
    reports: Mapping[str, NodeReport]
    cosigning: frozenset[str]
    """The agencies that answer, and of which our node knows no fault."""

    @property
    def would_stop_certifying(self) -> bool:
        """Whether the other agencies would be too few for a quorum."""
        others = self.cosigning - {self.agency}
        return bool(self.roster.agencies.keys() - {self.agency}) and len(others) < self.roster.quorum

    @property
    def would_wait_at_start(self) -> bool:
        """Whether too few agencies answer to confirm the node's log after a restart."""
        return len(self.reports.keys() - {self.agency}) < answers_needed(len(self.roster.agencies))

    @property
    def left_without_partner(self) -> list[str]:
        """The agencies whose changes no other partner would confirm."""
        return [
            name
            for name, report in self.reports.items()
            if self.agency in (partner.agency for partner in report.partners)
            and not any(self._keeps_up(one) for one in report.partners if one.agency != self.agency)
        ]

    @property
    def may_stop(self) -> bool:
        """Whether a stop would hold up only the agency's own people, and only while it lasts."""
        return not (self.would_stop_certifying or self.would_wait_at_start or self.left_without_partner)

    @property
    def replicas(self) -> dict[str, bool]:
        """For each of our partners, whether it answers and has all that the node has confirmed."""
        own = self.reports[self.agency]
        is_sound = own.replication is not None and not own.replication.is_held_back
        return {partner.agency: is_sound and self._keeps_up(partner) for partner in own.partners}

    @property
    def is_restore_whole(self) -> bool:
        """Whether a restore would lose and pause nothing. That needs an answer from every partner."""
        return bool(self.replicas) and all(self.replicas.values())

    def _keeps_up(self, partner: PartnerReport) -> bool:
        is_current = partner.has_replica and not (partner.behind_s or partner.problem)
        return is_current and partner.agency in self.reports


def fetch_outlook(config: Config, status: NodeStatus) -> Outlook:
    """Ask all other nodes at once. ``status`` is that of our own."""
    rosters = load_rosters(config)[0]
    addresses = peer_addresses(config)
    asked = at_once(partial(_fetch_report, config, rosters[0].hash, addresses), addresses)
    own = NodeReport(
        release=status.version, may_cosign=status.cause in _COSIGNS_DESPITE, replication=status.replication
    )
    reports = {name: one for name, one in asked.items() if one and name in rosters[-1].agencies}
    failing = {one.agency for one in status.quorum.failing}
    return Outlook(
        agency=config.agency,
        roster=rosters[-1],
        reports=reports | {config.agency: own},
        cosigning=frozenset(name for name, one in reports.items() if one.may_cosign) - failing,
    )


def _fetch_report(
    config: Config, ledger_id: bytes, addresses: Mapping[str, list[str]], agency: str
) -> NodeReport | None:
    for url in addresses[agency]:
        with suppress(LedgerError), peer_client(config, url, ANSWER_S, NodeName(agency, ledger_id)) as client:
            value = client.run(fetch_json(STATUS_PATH))
            identity = identity_in(value)
            replication = value.get("replication")
            return NodeReport(
                release=identity.version,
                may_cosign=identity.cause in _COSIGNS_DESPITE,
                replication=typed(ReplicationStatus, replication, STATUS_PATH) if replication else None,
            )
    return None
