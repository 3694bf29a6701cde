"""Fetches the proposals for the next roster from the other nodes, and casts an agency's vote.

A proposal is a draft that a key of the newest roster has signed. Each node that has it shows it, with all
the votes that it knows, so a vote goes on while the proposer's node is off.
"""

import time
from collections.abc import Callable, Collection, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial, reduce

from ledger.errors import LedgerError
from ledger.governance.roster import Roster, check_successor, check_usable, parse_roster
from ledger.log.layout import RosterPath, format_tree_path
from node.admin.membership.roster_drafts import check_draft
from node.admin.reach.local_address import own_client
from node.admin.reach.peer_addresses import peer_client
from node.directory.ballot import Ballot, load_ballot, save_ballot, signed_lines
from node.directory.config import Config
from node.directory.rosters import SignedRoster, check_following, load_rosters, save_roster
from node.directory.running import running_process
from node.service.agency_files import peer_addresses
from pledger.errors import Usage
from pledger.protocol.join_request import fetch_draft, fetch_votes
from pledger.protocol.messages import Procedure
from pledger.protocol.procedures import fetch_file

ANSWER_S = 5.0
"""Seconds to wait for another agency's node. If it does not answer, our node collects its vote later."""
ASKED_AT_ONCE = 100
"""Enough for a whole country, so that silent nodes cost `ANSWER_S` only once."""
APPLY_S = 10.0
"""Seconds to wait for our node to apply a new roster. It checks its directory every second."""
POLL_S = 0.1


@dataclass(frozen=True, slots=True, kw_only=True)
class VotePlan:
    """A draft of the next roster, and how the other agencies have voted so far."""

    ballot: Ballot
    other_voters: Sequence[str]
    """Names of the keys that have signed another draft of the same version."""


def collect_votes(config: Config, draft: Roster, silent: Collection[str] = ()) -> VotePlan:
    """Collect all nodes' votes for a draft; raise unless it follows the newest roster, or is that roster."""
    rosters, pairs = load_rosters(config)
    if draft.version > 1 and draft.hash == rosters[-1].hash:  # gossip has outrun the caller
        _, signatures = pairs[draft.version]
        carried = Ballot(before=rosters[-2], draft=draft).with_votes(signatures)
        return VotePlan(ballot=carried, other_voters=[])
    check_usable(draft)
    check_successor(rosters, draft)
    own = load_ballot(config.directory, rosters)
    ballot = own if own and own.draft.hash == draft.hash else Ballot(before=rosters[-1], draft=draft)
    notes = ask_other_nodes(config, fetch_votes, silent)
    for raw in notes:
        ballot = ballot.with_votes(raw)
    other_voters = sorted(_voters_in(notes, rosters[-1]) - ballot.signers)
    return VotePlan(ballot=ballot, other_voters=other_voters)


@dataclass(frozen=True, slots=True, kw_only=True)
class NextVersion:
    """The votes on the version after the ``newest`` roster, as far as the nodes that answer show them."""

    newest: Roster
    proposals: Sequence[Ballot]
    """Sorted by most votes, then by lowest hash, so that all voters see the same proposal first."""
    own: Ballot | None
    """The proposal that this agency has signed."""
    other_voters: Sequence[str]
    """Names of the keys that have signed any other draft, even one that is not among the proposals."""


def fetch_next_version(config: Config, silent: Collection[str] = ()) -> NextVersion:
    """Ask all agencies but the ``silent`` ones for their proposals and votes. Changes nothing."""
    rosters = load_rosters(config)[0]
    stored = load_ballot(config.directory, rosters)
    shown = ask_other_nodes(config, partial(_fetch_proposal, rosters), silent)
    if stored:
        shown.append((stored.shown_note, stored.draft))
    notes = [raw for raw, _ in shown]
    drafts = {draft.hash: draft for _, draft in shown if draft}
    ballots = {
        draft.hash: reduce(Ballot.with_votes, notes, Ballot(before=rosters[-1], draft=draft))
        for draft in drafts.values()
    }
    own = stored and ballots[stored.draft.hash]
    return NextVersion(
        newest=rosters[-1],
        proposals=sorted(ballots.values(), key=lambda ballot: (-len(ballot.votes), ballot.draft.hash)),
        own=own,
        other_voters=sorted(_voters_in(notes, rosters[-1]) - (own.signers if own else set())),
    )


def _fetch_proposal(rosters: Sequence[Roster]) -> Procedure[tuple[bytes, Roster | None] | None]:
    """Fetch a node's votes and their draft.

    The votes for an unusable draft are returned without the draft, because their keys have still voted.
    """
    raw = yield from fetch_votes()
    if raw is None or not _voters_in([raw], rosters[-1]):
        return None
    with suppress(LedgerError):
        draft = parse_roster((yield from fetch_draft()))
        check_usable(draft)
        check_successor(rosters, draft)
        check_draft(rosters[-1], draft)
        if Ballot(before=rosters[-1], draft=draft).with_votes(raw).signers:
            return raw, draft
    return raw, None


def _voters_in(notes: Iterable[bytes], before: Roster) -> set[str]:
    """Return the names of the keys that have signed any draft of the version after ``before``."""
    voted: set[str] = set()
    for raw in notes:
        text, lines = signed_lines(before, raw)
        if text.split("\n")[1:2] == [str(before.version + 1)]:
            voted.update(lines)
    return voted


def cast_votes(config: Config, ballot: Ballot, notes: Iterable[bytes]) -> Ballot:
    """Add the votes in the signature files ``notes`` to a ballot, and save and return the new ballot.

    With enough votes the roster is installed. Otherwise the node collects the missing votes. Raises `Usage`
    for a file without a vote for the draft.
    """
    for raw in notes:
        if not Ballot(before=ballot.before, draft=ballot.draft).with_votes(raw).signers:
            raise Usage("one of the signatures is not for this draft, or was made by a key that has no vote")
        ballot = ballot.with_votes(raw)
    if ballot.is_carried:
        pair = (ballot.draft.raw, ballot.signed_note)
        check_following(load_rosters(config)[0][: ballot.before.version], pair)
        save_roster(config.directory, ballot.draft.version, pair)
    else:
        save_ballot(config.directory, ballot)
    return ballot


def fetch_rosters(config: Config) -> None:
    """Store the roster versions that the other agencies have passed while this agency's node was down."""
    while running_process(config.data) is None:
        rosters = load_rosters(config)[0]
        found = ask_other_nodes(config, partial(_fetch_following, rosters))
        if not found:
            return
        save_roster(config.directory, len(rosters) + 1, found[0])


def _fetch_following(rosters: Sequence[Roster]) -> Procedure[SignedRoster | None]:
    """Fetch and check the version that follows ``rosters``; None if the node has no such version."""
    version = len(rosters) + 1
    raw = yield from fetch_file(format_tree_path(RosterPath(version, is_note=False)))
    signatures = yield from fetch_file(format_tree_path(RosterPath(version, is_note=True)))
    if raw is None or signatures is None:
        return None
    check_following(rosters, (raw, signatures))
    return raw, signatures


def wait_until_shown(config: Config, url: str | None, ballot: Ballot) -> bool:
    """Wait a few seconds until our node serves a ballot's votes, or its roster; return whether it does.

    The next voter can then fetch the proposal, and a new invitation works at once.
    """
    path = format_tree_path(RosterPath(ballot.draft.version, is_note=False))
    end = time.monotonic() + APPLY_S
    with suppress(LedgerError), own_client(config, url) as client:
        while time.monotonic() < end:
            shown = Ballot(before=ballot.before, draft=ballot.draft).with_votes(
                client.run(fetch_votes()) or b""
            )
            if shown.signers >= ballot.signers and not ballot.is_carried:
                return True
            if client.run(fetch_file(path)) is not None:
                return True
            time.sleep(POLL_S)
    return False


def ask_other_nodes[Result](
    config: Config, procedure: Callable[[], Procedure[Result | None]], silent: Collection[str] = ()
) -> list[Result]:
    """Run a procedure at all other agencies but the ``silent`` ones. Failures and None are left out."""

    def ask(url: str) -> Result | None:
        with suppress(LedgerError), peer_client(config, url, ANSWER_S) as client:
            return client.run(procedure())
        return None

    urls = [url for name, known in peer_addresses(config).items() if name not in silent for url in known]
    with ThreadPoolExecutor(ASKED_AT_ONCE) as pool:
        return [answer for answer in pool.map(ask, urls) if answer is not None]
