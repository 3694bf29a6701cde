"""Admits applicants by their check codes: checks their requests, and drafts the next roster.

The same requests produce the same draft at every agency, so agencies need not exchange drafts. Each request
is checked again here, even if the node has checked it: only the code that a person typed is trusted.
"""

import datetime
from collections.abc import Iterable, Sequence
from functools import partial

from ledger.days import day_number
from ledger.errors import Conflict
from ledger.governance.authorization import Authority
from ledger.governance.roster import RECOVERY_BELOW, Roster, members_of
from ledger.log.layout import Progress
from node.admin.folder.agency import PublicFile
from node.admin.membership.ballots import VotePlan, ask_other_nodes, collect_votes
from node.admin.membership.log_ends import find_end
from node.admin.membership.roster_drafts import DraftChanges, next_roster
from node.admin.reach.local_address import own_client
from node.admin.staff.grants import open_agency
from node.directory.config import FILE_NAME, Config, with_networks
from node.directory.rosters import load_rosters
from node.service.agency_files import AgencyFiles
from node.store.connect import is_begun
from pledger.audit.checked_log import Warn, state_at_node
from pledger.base.files import replace_file
from pledger.client.networks import Network
from pledger.errors import Usage
from pledger.protocol.join_request import (
    JoinRequest,
    NewMember,
    NewStaff,
    RecoveryHolder,
    fetch_join_request,
)
from pledger.protocol.organisation import check_unit


def find_request(config: Config, url: str, code: str, today: datetime.date, *, is_staff: bool) -> JoinRequest:
    """Fetch and check the join request with a check code, from our node at ``url`` or else from other nodes.

    Other nodes are not asked for a staff request. Raises `Usage` if no node has the request, and
    `VerificationError` if the request has expired or is for another ledger.
    """
    with own_client(config, url) as client:
        request = client.run(fetch_join_request(code))
    if request is None and not is_staff:
        request = next(iter(ask_other_nodes(config, lambda: fetch_join_request(code))), None)
    if request is None:
        raise Usage(
            "no request has the check code {code}: ask the applicant to read it out again. If the code is "
            "right, the applicant must run pledger join again with your invitation, because a node loses "
            "pending requests when it restarts",
            code,
        )
    request.check_current(load_rosters(config)[0], day_number(today))
    return request


def own_authority(config: Config, url: str, progress: Progress, warn: Warn) -> Authority:
    """Return the keys and grants in the agency's log: from the local database, or else from the node."""
    if not is_begun(config.log_database):
        return state_at_node(
            open_agency(config.directory, url).target, config.directory, progress, warn
        ).authority
    with AgencyFiles(config) as files:
        return files.state.authority


def check_requested_unit(applicant: NewStaff, unit: str, *, is_issuer: bool) -> None:
    """Raise `Usage` unless an applicant asks for the school or issuer that the registrar has named."""
    if (applicant.unit, applicant.is_issuer) != (unit, is_issuer):
        raise Usage(
            "the applicant asked for {option} {unit}, which differs from what you specified: no rights were "
            "granted",
            option="--issuer" if applicant.is_issuer else "--school",
            unit=applicant.unit,
        )


def check_new_staff(config: Config, request: JoinRequest, authority: Authority) -> NewStaff:
    """Return the applicant of a request; raise unless the applicant is a new member of this agency's staff.

    Raises `Conflict` for a key that is already in the log, so that a request gives rights only once.
    """
    applicant = request.applicant
    if not isinstance(applicant, NewStaff) or applicant.agency != config.agency:
        raise Usage(
            "{code} is not the request of a member of staff of {agency}",
            code=request.check_code,
            agency=config.agency,
        )
    check_unit(applicant.unit)
    if request.key in authority.grants or request.key in authority.revoked:
        raise Conflict(
            "the request {code} was used already: its key was given rights or revoked. To give a key other "
            "rights, use pledger staff grant",
            request.check_code,
        )
    return applicant


def plan_admission(config: Config, requests: Sequence[JoinRequest]) -> VotePlan:
    """Draft the roster that admits the agencies of these requests. Changes nothing.

    The requests include that of the recovery key's holder if the ledger will have two agencies. Raises
    `Conflict` for an agency that a roster names already, and `Usage` if the requests do not go together.
    """
    rosters = load_rosters(config)[0]
    public = sorted(_new_members(rosters, requests), key=lambda file: file.agency)
    recovery_keys = [request.key for request in requests if isinstance(request.applicant, RecoveryHolder)]
    if not public or len({file.agency for file in public}) + len(recovery_keys) != len(requests):
        raise Usage("give the check codes of staff, or of different agencies, but not both at once")
    needed = 1 if len(rosters[-1].agencies) + len(public) < RECOVERY_BELOW else 0
    if len(recovery_keys) > needed:
        raise Usage(
            "only a ledger of two agencies takes a recovery key, and only one: leave out its check code"
        )
    if list(rosters[-1].agencies) == [config.agency]:
        public.append(_own_entry(config, rosters[-1]))
    changes = DraftChanges(
        public=public, record_schema=None, recovery_key=next(iter(recovery_keys), None), last_write_day=None
    )
    return collect_votes(config, next_roster(rosters, changes, (), partial(find_end, config, None, {})))


def open_networks(config: Config, networks: Sequence[Network]) -> None:
    """Write the private networks to which the node may connect into its configuration."""
    path = config.directory / FILE_NAME
    replace_file(path, with_networks(path.read_text(encoding="utf-8"), networks).encode())


def _own_entry(config: Config, newest: Roster) -> PublicFile:
    """Return the agency's roster entry with its current address, because a ledger often starts on loopback.

    Only a ledger's sole agency can add this to a draft, because all voters must arrive at the same draft.
    """
    name = config.agency
    return PublicFile(
        ledger=newest.ledger,
        agency=name,
        title=newest.titles[name],
        url=config.url,
        root_key=newest.agencies[name],
    )


def _new_members(rosters: Sequence[Roster], requests: Sequence[JoinRequest]) -> Iterable[PublicFile]:
    """Yield the agencies among the applicants; raise `Conflict` for an id that a roster has ever named."""
    members = members_of(rosters)
    for request in requests:
        if isinstance(applicant := request.applicant, NewMember):
            if rosters[-1].agencies.get(applicant.agency) == request.key:
                raise Conflict(
                    "{agency} is already admitted: tell it to finish with pledger join", applicant.agency
                )
            if applicant.agency in members:
                raise Conflict(
                    "the agency id {agency} is already taken: either the request {code} has been used, or "
                    "the applicant must choose another id",
                    agency=applicant.agency,
                    code=request.check_code,
                )
            yield PublicFile(
                ledger=rosters[0].ledger,
                agency=applicant.agency,
                title=applicant.title,
                url=applicant.url,
                root_key=request.key,
            )
