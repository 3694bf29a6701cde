"""``pledger invite`` and ``pledger admit``: an agency's side of bringing in staff and other agencies."""

import datetime
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import click

from cli.commands.agency.agency_prompts import (
    lack_of_node_passphrase,
    warn_of_ending_rights,
)
from cli.commands.agency.new_agency import ask_networks, ask_school_details, network_lacks
from cli.commands.agency.registrar_prompts import unlock_with_schools
from cli.commands.agency.voting import Voting, cast_vote, preview_of
from cli.terminal import output
from cli.terminal.lacks import Lack, check_complete, lack_of_yes
from cli.terminal.options import (
    ISO_DATE,
    OUTPUT_FILE,
    about_options,
    command,
    dir_words,
    directory_option,
    network_option,
    node_passphrase_option,
    now,
    overrule_option,
    parse_networks,
    refuse_options,
    root_key_option,
    root_passphrase_option,
    unit_of,
    unit_options,
    yes_option,
)
from cli.terminal.prompts import check_wanted
from cli.terminal.steps import Step, step_lines, steps_value
from ledger.governance.roster import Roster
from ledger.schema.vocabulary import Scope, UnitDetails
from ledger.tlog.proof import parse_proof
from node.admin.membership import admit_applicants
from node.admin.membership.founding import FIRST_ROLE, end_of_school_year
from node.admin.reach.local_address import command_url
from node.admin.staff.grants import (
    ALL_KINDS,
    StaffGrant,
    changed_about,
    open_agency,
    scope_for,
)
from node.directory.config import Config, is_url, load_config
from node.directory.networks import closed_network
from node.directory.rosters import load_rosters
from node.service.file_inventory import ROOT_KEY_FILE
from pledger.base.files import is_present
from pledger.base.system import as_typed
from pledger.client.networks import is_on_loopback
from pledger.errors import Usage
from pledger.i18n import say
from pledger.protocol.check_code import parse_code
from pledger.protocol.invitation import Invitation, invitation_to
from pledger.protocol.join_request import JoinRequest, NewMember, NewStaff
from pledger.protocol.organisation import check_unit


@command("invite", "pledger invite", "pledger invite --school school-7")
@unit_options
@click.option("--url", help="The node's address to put in the invitation. Default: the address in node.toml.")
@directory_option
def invite(school: str | None, issuer: str | None, url: str | None, directory: Path) -> None:
    """Print the invitation for staff, other agencies and auditors, and the steps by which they join.

    The invitation is not secret and grants no rights. Still, send it through a channel that the recipient
    trusts, because all later verification relies on it.

    With --school or --issuer the invitation names that organisation, so its staff need not type its code.
    """
    config = load_config(directory)
    if url is not None and not is_url(url):
        raise Usage("{url} is not a plain http or https URL, such as https://node.example:8700", url)
    rosters = load_rosters(config)[0]
    invitation = invitation_to(url or config.url, rosters)
    if school is not None or issuer is not None:
        unit, is_issuer = unit_of(school, issuer)
        invitation = replace(invitation, unit=check_unit(unit), is_issuer=is_issuer)
    for_staff = _staff_steps(config, invitation)
    for_agency = _agency_steps(config, rosters)
    value = {"invitation": str(invitation), "url": invitation.url, "ledger_id": invitation.ledger_id.hex()}
    output.show(value | {"staff": steps_value(for_staff), "agency": steps_value(for_agency)}, str(invitation))
    if not output.is_json_wanted():
        lines = step_lines(say("For staff:"), for_staff) + step_lines(say("For another agency:"), for_agency)
        output.remark(
            "",
            say(
                "Keep your node running during these steps. Replace the words in capitals with real values: "
                "INVITATION is the line above."
            ),
            *(line.replace(as_typed([str(invitation)]), "INVITATION") for line in lines),
        )
    if is_on_loopback(config.url):
        output.remark(
            say("The address in node.toml, {url}, works only on this machine.", config.url),
            say(
                "FOLDER is a new folder, because yours is in use. All later commands need the same option, "
                "unless PLEDGER_HOME (for staff) or PLEDGER_DIR (for an agency) names the folder."
            ),
        )


def _staff_steps(config: Config, invitation: Invitation) -> list[Step]:
    """Return the instructions for new staff.

    On the node's own computer their command gets ``--home``, because the default workspace may be in use.
    """
    home = ["--home", "FOLDER"] if is_on_loopback(invitation.url) else []
    school = [] if invitation.unit else ["--school", "SCHOOL"]
    until = end_of_school_year(now().date())
    return [
        (
            say(
                "The new member of staff pastes the invitation into pledger office, or types this command, "
                "and reads the CODE out to you"
            ),
            as_typed(["pledger", "join", str(invitation), *school, *home]),
        ),
        (
            say("You grant the rights. TITLE is the organisation's name, which only its first grant needs"),
            f'pledger admit CODE --role {FIRST_ROLE} --until {until} --title "TITLE"'
            + dir_words(config.directory),
        ),
    ]


def _agency_steps(config: Config, rosters: Sequence[Roster]) -> list[Step]:
    """Return the steps by which an agency joins, using the address in node.toml and not ``--url``."""
    join = ["pledger", "join", str(invitation_to(config.url, rosters))]
    url = [] if is_on_loopback(config.url) else ["--url", "URL"]
    folder = ["--dir", "FOLDER"] if is_on_loopback(config.url) else []
    private = filter(None, (*config.networks, closed_network(config.url, config.url, config.networks)))
    networks = [word for network in private for word in ("--network", str(network))]
    root_key = [] if is_present(config.directory / ROOT_KEY_FILE) else ["--root-key", "ROOT_KEY"]
    text = say(
        "The new agency creates its keys, and reads the CODE out to you. With --school, its operator "
        "becomes a clerk too"
    )
    steps = [(text, as_typed([*join, "--agency", "NAME", *url, *networks, *folder, "--no-wait"]))]
    voting = ["pledger", "admit", "CODE"]
    agencies = rosters[-1].agencies
    vote = say("Each of these agencies votes, with its own key and folder: {agencies}", ", ".join(agencies))
    if len(agencies) == 1:
        outsider = say(
            "A ledger of two agencies needs an independent person, who creates a recovery key and reads the "
            "SECOND_CODE out to both. If two agencies join at once, skip this step: SECOND_CODE is then the "
            "code of the other new agency"
        )
        steps.append((outsider, as_typed([*join, "--recovery"])))
        vote = say("You vote to admit the new agency")
        voting.append("SECOND_CODE")
    return [
        *steps,
        (vote, as_typed([*voting, *networks, *root_key]) + dir_words(config.directory)),
        (say("The new agency accepts the roster"), as_typed(["pledger", "join", *folder])),
        (say("The new agency starts its node"), as_typed(["pledger", "node", "run", *folder])),
    ]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Rights:
    """The options of ``pledger admit`` that set the rights of new staff."""

    school: str | None
    issuer: str | None
    role: str | None
    kinds: str | None
    until: datetime.date | None
    title: str | None
    town: str | None
    telephone: str | None


@command(
    "admit",
    "pledger admit CODE --role clerk --until LAST_DAY",
    "pledger admit CODE OTHER_CODE --root-key /media/stick/root.key",
)
@click.argument("codes", metavar="CODE...", nargs=-1)
@click.option("--school", metavar="CODE", help="For staff: refuse a request for any other organisation.")
@click.option("--issuer", metavar="CODE", help="For staff: refuse a request for any other issuer.")
@click.option("--role", help="For staff: a role in the record schema, such as clerk.")
@click.option(
    "--kinds",
    help="For staff: kinds of records, separated by commas; all (the default); or none, for a key that only "
    "confirms colleagues' actions.",
)
@click.option("--until", type=ISO_DATE, help="For staff: the last day on which the rights are valid.")
@about_options
@root_key_option
@network_option
@click.option(
    "-o",
    "target",
    type=OUTPUT_FILE,
    help="Write the draft roster to this file instead of voting, so that you can sign it on another machine.",
)
@overrule_option
@yes_option
@click.option("--node", "url", metavar="URL", help="The node's URL. Default: the URL in node.toml.")
@directory_option
@node_passphrase_option
@root_passphrase_option
def admit(
    *,
    codes: Sequence[str],
    yes: bool,
    url: str | None,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
    **typed: Any,
) -> None:
    """Admit staff or agencies, by the check codes that they read out to you.

    Staff get their rights at once. A new agency needs the votes of the agencies in the roster: each of them
    enters the same codes, and the nodes collect the votes. If the ledger has only one agency, admit two more
    at once, or admit one together with the independent person who holds the new recovery key.
    """
    if typed["target"]:
        refuse_options(["root_key_file", "root_passphrase_file", "may_overrule"], "-o")
    networks = typed.pop("networks")
    given = {name: typed.pop(name) for name in ("root_key_file", "target", "may_overrule")}
    voting = Voting(**given, root_passphrase_file=root_passphrase_file, yes=yes)
    is_vote = any((networks, *given.values()))
    codes = list(dict.fromkeys(map(parse_code, codes)))
    config = load_config(directory)
    rights = _Rights(**typed)
    url = url or command_url(config)
    is_staff = any(value is not None for value in typed.values())
    if not codes:
        text = say(
            "the check code that was read out to you. An organisation's first grant also needs --title. A "
            "vote on agencies needs the root key and its passphrase, and no --role or --until"
        )
        staff_lacks = _staff_lacks(config, rights, passphrase_file, yes=yes)
        lacks = voting.lacks(config) if is_vote or root_passphrase_file else staff_lacks
        check_complete([Lack(["CODE"], text, is_asked=False), *lacks])
    requests = [
        admit_applicants.find_request(config, url, code, now().date(), is_staff=is_staff) for code in codes
    ]
    if not is_staff and not isinstance(requests[0].applicant, NewStaff):
        _admit_agencies(config, url, requests, voting, networks)
    elif is_vote:
        raise Usage("--root-key, --network, -o and --overrule are for agencies, and not for staff")
    else:
        _admit_staff(config, url, requests, rights, passphrase_file, yes=yes)


def _staff_lacks(
    config: Config, rights: _Rights, passphrase_file: Path | None, *, yes: bool
) -> Iterator[Lack]:
    if rights.role is None:
        yield Lack(["--role", "ROLE"], say("the role of the member of staff, such as {role}", FIRST_ROLE))
    if rights.until is None:
        text = say("the last day of the rights, such as {day}", end_of_school_year(now().date()))
        yield Lack(["--until", "LAST_DAY"], text)
    yield from lack_of_yes(yes=yes)
    yield from lack_of_node_passphrase(config.directory, passphrase_file)


def _admit_staff(
    config: Config,
    url: str,
    requests: Sequence[JoinRequest],
    rights: _Rights,
    passphrase_file: Path | None,
    *,
    yes: bool,
) -> None:
    """Show the applicants' school, ask the user to confirm, and grant rights to their keys."""
    with output.progress() as progress:
        authority = admit_applicants.own_authority(config, url, progress, output.remark)
    applicants = {admit_applicants.check_new_staff(config, request, authority) for request in requests}
    if len(applicants) > 1:
        raise Usage("these requests are for different schools: admit the staff of one school at a time")
    [applicant] = applicants
    agency = open_agency(config.directory, url)
    today = now().date()
    if (rights.school, rights.issuer) != (None, None):
        unit, is_issuer = unit_of(rights.school, rights.issuer)
        admit_applicants.check_requested_unit(applicant, unit, is_issuer=is_issuer)
    lacks = list(_staff_lacks(config, rights, passphrase_file, yes=yes))
    if any(lack_of_node_passphrase(config.directory, passphrase_file)):
        check_complete(lacks)
    registrar, schools = unlock_with_schools(agency, passphrase_file)
    schools.check_code(applicant.unit)
    known = schools.about(applicant.unit)
    if known is None and rights.title is None:
        text = say(
            "the name of {unit} on slips and certificates; you may add --town and --telephone", applicant.unit
        )
        lacks.append(Lack(["--title", "TITLE"], text))
    warnings = list(_unit_warnings(applicant.unit, known, rights.title))
    check_complete(lacks, preview=warnings)
    role, until = _ask_role_and_day(applicant, rights, today)
    schema = agency.roster.record_schema
    kinds = rights.kinds or ALL_KINDS
    scope = scope_for(schema, role, kinds, unit=applicant.unit, is_issuer=applicant.is_issuer)
    names = (rights.title, rights.town, rights.telephone)
    output.remark(*warnings)
    if known is None and rights.title is None:
        names = ask_school_details(*names)
    scope = replace(scope, about=changed_about(known, *names))
    check_wanted(say("Grant these rights?"), _rights_text(scope, until), yes=yes)
    granted = []
    for request in requests:
        grant = StaffGrant(key=request.key, scope=scope, first_day=today, last_day=until)
        sent = registrar.grant([grant], now())
        output.tell(*sent.news())
        index = parse_proof(sent.receipt()).index
        granted.append({"check_code": request.check_code, "key": request.key.hex(), "index": index})
    value = {"role": role, "unit": scope.unit, "kinds": list(scope.kinds), "until": until.isoformat()}
    output.show(
        value | {"is_issuer": scope.is_issuer, "granted": granted},
        *(
            say("{code} is admitted: {rights}", code=one["check_code"], rights=_rights_text(scope, until))
            for one in granted
        ),
    )
    if schools.with_keys([request.key for request in requests], scope).count_people(scope.unit) == 1:
        output.remark(
            say(
                "Only one person at {unit} has a key. Entering a paper consent form takes two people: admit "
                "a second member of staff.",
                scope.unit,
            )
        )
    warn_of_ending_rights(config.directory, today)


def _unit_warnings(unit: str, known: UnitDetails | None, title: str | None) -> Iterator[str]:
    if known is None:
        yield say("You have not granted any rights for {unit} before.", unit)
    elif title not in (None, known.title):
        yield say(
            "Warning: {unit} already has staff, and is currently called {title}.",
            unit=unit,
            title=known.title,
        )


def _ask_role_and_day(
    applicant: NewStaff, rights: _Rights, today: datetime.date
) -> tuple[str, datetime.date]:
    """Return the role and the last day of a grant. A person is asked for those that are missing."""
    role = rights.role
    until = rights.until
    if role is None or until is None:
        output.remark(say("A member of staff of {unit} asks for rights.", applicant.unit))
        role = role or output.ask_line(say("Role"), FIRST_ROLE)
        proposed = end_of_school_year(today).isoformat()
        until = until or ISO_DATE.convert(output.ask_line(say("Rights valid until"), proposed), None, None)
    if until < today:
        raise Usage("--until {day} is in the past", until)
    return role, until


def _rights_text(scope: Scope, until: datetime.date) -> str:
    unit = f"{scope.unit} ({scope.about.title})" if scope.about else scope.unit
    if scope.is_issuer:
        unit = say("the issuer {unit}, which adds results to the portfolios of all schools", unit)
    return say(
        "{role} of {unit}; kinds of records: {kinds}; until {day}",
        role=scope.role,
        unit=unit,
        kinds=len(scope.kinds),
        day=until,
    )


def _admit_agencies(
    config: Config, url: str, requests: Sequence[JoinRequest], voting: Voting, typed_networks: Sequence[str]
) -> None:
    """Vote for the roster with the new agencies, and let the node connect to their networks."""
    plan = admit_applicants.plan_admission(config, requests)
    urls = [request.applicant.url for request in requests if isinstance(request.applicant, NewMember)]
    known = list(dict.fromkeys([*config.networks, *parse_networks(typed_networks)]))
    check_complete([*network_lacks(config.url, urls, known), *voting.lacks(config)], preview=preview_of(plan))
    networks = ask_networks(config.url, urls, known)
    cast_vote(config, plan, voting, url)
    if networks != list(config.networks):
        admit_applicants.open_networks(config, networks)
        output.remark(
            say(
                "A private network was added to node.toml. Restart the node so that it can connect to that "
                "network."
            )
        )


COMMANDS = [invite, admit]
