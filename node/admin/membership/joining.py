"""Brings a new agency into a ledger: creates the keys, asks for admission, and then opens the log.

Every step can be repeated. Until `open_log` the directory has no roster, and the node cannot start. An
outsider who is to hold the recovery key asks in the same way.
"""

import datetime
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from ledger.crypto import SigningKey
from ledger.days import day_number
from ledger.errors import Conflict, VerificationError
from ledger.forks.fork_choice import limits_of
from ledger.governance.roster import Roster, members_of
from ledger.log.layout import RosterPath, read_file
from ledger.schema.vocabulary import shape_of
from node.admin.folder import setup
from node.admin.folder.agency import PUBLIC_FILE, AgencyPlan, read_public_files, write_public_file
from node.admin.folder.keys import WRONG_ROOT_KEY, RootKey
from node.admin.folder.setup import ChosenPassphrases
from node.admin.membership.roster_drafts import check_recovery_handover
from node.admin.membership.roster_votes import InstallPlan, apply_install
from node.directory.config import Config
from node.directory.opening_file import OPENING_FILE
from node.directory.rosters import check_for_agency, has_left
from pledger.audit.sources import HttpSource
from pledger.base.files import is_present, remove_files
from pledger.client.http_client import HttpClient
from pledger.client.kept_request import REQUEST_FILE, current_request
from pledger.client.networks import is_on_loopback
from pledger.errors import Usage
from pledger.protocol.invitation import Invitation, RosterFiles, invitation_to
from pledger.protocol.join_request import (
    NewMember,
    RecoveryHolder,
    post_join_request,
    recovery_code,
    sign_join_request,
)
from pledger.protocol.receipt_checks import read_cards


@dataclass(frozen=True, slots=True, kw_only=True)
class InvitedLedger:
    """The rosters that the inviting node shows, checked against the invitation."""

    invitation: Invitation
    rosters: Sequence[Roster]
    files: RosterFiles


def fetch_ledger(invitation: Invitation, known: InvitedLedger | None = None) -> InvitedLedger:
    """Read the rosters at the inviting node; return ``known`` if the node has no later version.

    Raises `LedgerError` for rosters that a node would refuse, or that do not continue ``known``.
    """
    with HttpClient(invitation.url) as client:
        source = HttpSource(client)
        if known and read_file(source, RosterPath(len(known.rosters) + 1, is_note=False)) is None:
            return known
        files = invitation.copy_rosters(source)
    rosters = invitation.read_rosters(files)
    if known:
        invitation_to(invitation.url, known.rosters).check_rosters(rosters)
    check_for_agency(rosters)
    return InvitedLedger(invitation=invitation, rosters=rosters, files=files)


def refetch_ledger(first: Invitation, later: Invitation) -> InvitedLedger:
    """Read the rosters at the address of a later invitation, and check them against both invitations.

    The first invitation still determines from which roster version onwards changes are shown to the operator.
    """
    ledger = fetch_ledger(later)
    first.check_rosters(ledger.rosters)
    return replace(ledger, invitation=replace(first, url=later.url))


def node_urls(ledger: InvitedLedger) -> list[str]:
    """Return the current address of each node of a ledger. The addresses in the roster may be out of date."""
    newest = ledger.rosters[-1]
    url = ledger.invitation.url
    if len(newest.agencies) == 1:
        return [url]
    with HttpClient(url) as client:
        cards = client.run(read_cards(ledger.rosters, ledger.invitation.ledger_id)).newest
    on_cards = {name: card.urls[0] for name, card in cards.items() if card.urls}
    return list({**newest.urls, **on_cards}.values())


def begin_agency(plan: AgencyPlan, ledger: InvitedLedger, chosen: ChosenPassphrases) -> RootKey:
    """Make the keys of an agency that wants to join, and return the root key.

    Raises `Usage` if the agency's id or title is taken, or if the other nodes could not reach the agency's
    address.
    """
    if has_left(plan.agency, ledger.rosters):
        raise Usage(
            "{agency} has left the ledger, and its id is never used again. To join as a new agency, choose "
            "another id with --agency, and a new folder with --dir",
            plan.agency,
        )
    if plan.agency in members_of(ledger.rosters):
        raise Usage("the ledger has an agency {agency} already: choose another id with --agency", plan.agency)
    if shape_of(plan.title) in map(shape_of, ledger.rosters[-1].titles.values()):
        raise Usage(
            "the ledger has an agency called {title} already: give another --agency-title", plan.title
        )
    if is_on_loopback(plan.url) and not is_on_loopback(ledger.invitation.url):
        raise Usage("the other agencies cannot reach {url}: name this node's address with --url", plan.url)
    keys = setup.make_new_keys(plan, chosen, recovery_key_file=None, invitation=str(ledger.invitation))
    write_public_file(plan, keys.root.signer.public_key)
    setup.begin(plan)
    return keys.root


def ask_to_join(
    config: Config, ledger: InvitedLedger, unlock: Callable[[], RootKey], today: datetime.date
) -> str:
    """Submit the agency's join request to the inviting node, and return the check code.

    ``unlock`` is called only if a new request has to be signed.
    """
    [public] = read_public_files([config.directory / PUBLIC_FILE])
    applicant = NewMember(agency=config.agency, title=public.title, url=config.url)

    def signer() -> SigningKey:
        root = unlock()
        if root.signer.public_key != public.root_key:
            raise Usage(WRONG_ROOT_KEY, config.agency)
        return root.signer

    request = current_request(config.directory, applicant, ledger.rosters, signer, today)
    with HttpClient(ledger.invitation.url) as client:
        client.run(post_join_request(request))
    return request.check_code


def offer_recovery_key(ledger: InvitedLedger, key: SigningKey, today: datetime.date) -> str:
    """Submit an outsider's offer to hold the recovery key to the inviting node, and return the check code."""
    request = sign_join_request(RecoveryHolder(), ledger.rosters, key, day_number(today))
    with HttpClient(ledger.invitation.url) as client:
        client.run(post_join_request(request))
    return request.check_code


def is_admitted(config: Config, ledger: InvitedLedger) -> bool:
    """Return whether the newest roster lists the agency; raise `Conflict` if its id can never be used.

    That is the case if the id was removed, or if any version gave it to another key, whose holder could have
    written a log in the agency's name.
    """
    limits = limits_of(ledger.rosters, config.agency)
    if not limits.member.root_keys:
        return False
    [public] = read_public_files([config.directory / PUBLIC_FILE])
    if set(limits.member.root_keys.values()) != {public.root_key} or limits.end is not None:
        raise Conflict(
            "in the roster, the id {agency} belongs to another root key or has been removed: ask the "
            "agencies why. To try again, join with another --agency and --dir",
            config.agency,
        )
    return True


def unseen_versions(config: Config, ledger: InvitedLedger) -> list[tuple[Roster, Roster]]:
    """Return each roster version since the invitation or the admission, with the version before it."""
    rosters = ledger.rosters
    invited = next(roster for roster in rosters if roster.hash == ledger.invitation.roster_hash)
    admitted = next(roster for roster in rosters if config.agency in roster.agencies)
    first = max(2, min(invited.version + 1, admitted.version))
    return [(rosters[roster.version - 2], roster) for roster in rosters[first - 1 :]]


def check_recovery_code(ledger: InvitedLedger, heard: str) -> None:
    """Raise `VerificationError` unless the roster's recovery key matches the code that its holder read out.

    This matters because the other agency and the recovery key together can remove the newcomer.
    """
    key = ledger.rosters[-1].recovery_key
    assert key is not None
    if heard != recovery_code(ledger.invitation.ledger_id, key):
        raise VerificationError(
            "the recovery key in the roster does not have the check code {code}: have its holder read the "
            "code again. If it is right, somebody else holds the key, and can remove your agency: do not "
            "join",
            heard,
        )


def plan_log(config: Config, ledger: InvitedLedger) -> InstallPlan:
    """Plan the opening of an admitted agency's log. Changes nothing."""
    check_recovery_handover(ledger.rosters[:-1], ledger.rosters[-1])
    versions = [(roster, ledger.files.signatures(roster.version)) for roster in ledger.rosters]
    is_new = not is_present(config.directory / OPENING_FILE)
    return InstallPlan(config=config, versions=versions, is_new=is_new)


def open_log(plan: InstallPlan, root: RootKey, now: datetime.datetime) -> None:
    """Store the rosters of an admitted agency, and sign the opening of its log."""
    apply_install(plan, root, {}, now)


def finish(config: Config) -> None:
    """Mark an agency's application as complete. Until then, every step can be repeated."""
    remove_files(config.directory / REQUEST_FILE)
    setup.finish(config.directory)
