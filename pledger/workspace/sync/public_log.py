"""Reads an agency's public log and checks it from the ledger id on, as an auditor does.

The result says who may write in the log, and with which keys. Everything from the node has to be proven. No
proof can show that the log has no newer entries.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from ledger.errors import Malformed, MissingData, VerificationError
from ledger.governance.authorization import Authority
from ledger.governance.events import Card
from ledger.governance.roster import Roster
from ledger.log.layout import Progress, Source
from ledger.log.state import ChainState
from ledger.origin import Origin, Place, parse_origin
from ledger.rules import RULES
from ledger.tlog.note import NoteVerifier, verifier_of
from ledger.verify.agency import AgencyVerifier
from ledger.verify.ledger import open_agencies
from ledger.verify.log import LogVerifier
from ledger.verify.rosters import read_checked_rosters
from pledger.base.workers import verify_many
from pledger.client.http_client import HttpClient
from pledger.dossier.sources import HttpSource
from pledger.protocol.environment import CancelSwitch
from pledger.protocol.invitation import Invitation
from pledger.protocol.procedures import fetch_json
from pledger.workspace.store.folder import Target


def ask_agency(client: HttpClient) -> str:
    """Return the agency that a node claims to belong to. `read_log` checks the claim."""
    status = client.run(fetch_json("/v1/status"))
    agency = status.get("agency")
    if not isinstance(agency, str):
        raise Malformed("{url} answers, but is not a pledger node", client.base_url)
    return agency


@dataclass(frozen=True, slots=True)
class PublicLog:
    """An agency's log, read to the end.

    The log consists of all eras in order. Each era ends with the last entry that the next era keeps.
    """

    agency: AgencyVerifier
    newest: LogVerifier

    @property
    def state(self) -> ChainState:
        """The state of the log after the last leaf."""
        return self.newest.state

    @property
    def authority(self) -> Authority:
        """The staff keys and cards that are valid after the last leaf."""
        return self.state.authority

    def broken(self) -> dict[Place, str]:
        """Return the problems of single entries, by the place of the entry."""
        return {
            Place(log.origin.era, problem.index): str(problem)
            for log in self.agency.logs
            for problem in log.problems()
            if problem.index is not None
        }

    def leaves(self, last: int | None = None) -> Iterator[tuple[Place, bytes]]:
        """Yield the ``last`` entries of the log with their places, or all entries if ``last`` is None."""
        eras = self.agency.history(self.newest)
        skipped = 0 if last is None else max(0, sum(size for _, size in eras) - last)
        for log, size in eras:
            start = min(skipped, size)
            skipped -= start
            for index, raw in enumerate(log.leaves(start, size), start):
                yield Place(log.origin.era, index), raw


def read_log(
    source: Source, ledger_id: bytes, rosters: list[Roster], agency: str, progress: Progress
) -> PublicLog:
    """Check every leaf and the signed root of an agency's log, and return the log.

    Leaves that break a rule are part of the log, but have no effect. If no history of the log is valid,
    raises `MissingData` if files are missing, else `VerificationError` or `Malformed`.
    """
    agencies = open_agencies(source, ledger_id, rosters, verify_many, progress)
    verifier = next((candidate for candidate in agencies if candidate.agency == agency), None)
    if verifier is None:
        raise VerificationError("no known roster names a log {origin}", Origin(rosters[0].ledger, agency))
    verifier.run()
    newest = verifier.newest()
    if newest is None:
        broken = [problem for problem in verifier.problems() if RULES[problem.code].verdict == "log"]
        if broken[0].code == "log.missing" and all(log.checkpoint is None for log in verifier.logs):
            raise MissingData(
                "the log of {agency} is not here yet: that agency can find out why with `pledger node "
                "doctor`",
                agency,
            )
        raise RULES[broken[0].code].error(str(broken[0]))
    return PublicLog(verifier, newest)


def current_card(state: ChainState) -> Card:
    """Return the agency's valid card (public keys and addresses) from the state of the log."""
    assert state.authority.card is not None  # the card contains the key that signed the log
    return state.authority.card.card


def log_key(origin: Origin, card: Card) -> NoteVerifier:
    """Return the public key from an agency's ``card`` that verifies signed checkpoints of the log
    ``origin``."""
    return verifier_of(str(origin), card.log_key)


def target_of(state: ChainState, url: str) -> Target:
    """Return address and keys for submitting entries to the agency of a log. The node is at ``url``."""
    card = current_card(state)
    return Target(
        ledger_id=state.ledger_id,
        ledger=state.origin.ledger,
        agency=state.origin.agency,
        url=url,
        sealing_key=card.sealing_key,
        log=log_key(state.origin, card),
        card=card.number,
        earlier=tuple(
            log_key(parse_origin(card.card.origin), card.card)
            for card in state.authority.cards
            if card.place.index == 0 and card.card.origin != str(state.origin)
        ),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedNode:
    """What a node has shown, checked from an invitation on: all that connects a workspace to the node."""

    source: Source
    """The files of the rosters."""
    target: Target
    versions: int
    """Number of the roster versions."""
    authority: Authority


def checked_node(
    invitation: Invitation, progress: Progress, cancel: CancelSwitch | None = None
) -> CheckedNode:
    """Check the rosters and the log of the node that an invitation names."""
    with HttpClient(invitation.url, cancel=cancel) as client:
        source = HttpSource(client)
        files = invitation.copy_rosters(source)
        rosters = invitation.read_rosters(files)
        log = read_log(source, invitation.ledger_id, rosters, ask_agency(client), progress)
        target = target_of(log.state, invitation.url)
    return CheckedNode(source=files, target=target, versions=len(rosters), authority=log.authority)


def authority_at(
    url: str, target: Target, progress: Progress, cancel: CancelSwitch | None = None
) -> Authority:
    """Download and check an agency's log from the node at ``url``; return the keys that may write in it."""
    with HttpClient(url, cancel=cancel) as client:
        source = HttpSource(client)
        rosters = read_checked_rosters(source, target.ledger_id)
        return read_log(source, target.ledger_id, rosters, target.agency, progress).authority
