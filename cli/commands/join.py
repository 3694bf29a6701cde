"""``pledger join``: asks to join a ledger, as staff of a school, as an agency, or to hold the recovery
key."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Any

import click

from cli.terminal import output
from cli.terminal.options import (
    ADDRESS,
    command,
    home_option,
    is_typed,
    new_agency_options,
    now,
    passphrase_option,
    root_key_option,
    unit_of,
    unit_options,
    yes_option,
)
from cli.terminal.prompts import take_passphrase, warn_of_cloud
from ledger.errors import Conflict
from pledger.errors import Usage
from pledger.i18n import say
from pledger.protocol.invitation import parse_invitation
from pledger.workspace.store.folder import (
    KEY_FILE,
    REQUEST_FILE,
    WorkspaceFolder,
    connect_workspace,
    open_workspace,
)
from pledger.workspace.sync.joining import (
    CheckedNode,
    ask_for_rights,
    checked_node,
    fetch_key_status,
    invitation_for,
    invited_unit,
    make_joined_workspace,
)

OF_AGENCIES = ("agency", "agency_title", "url", "listen", "networks", "recovery_code", "root_key_file")
"""The options that only an agency has."""


@command(
    "join",
    "pledger join INVITATION --school school-7",
    "pledger join INVITATION --agency lyceum --keys-to /media/stick",
    "pledger join INVITATION --recovery --keys-to /media/stick",
)
@click.argument("invitation", type=ADDRESS, default="")
@unit_options
@home_option
@passphrase_option
@new_agency_options
@click.option(
    "--wait/--no-wait", default=None, help="Whether an agency waits for the votes; in a terminal it does."
)
@click.option(
    "--recovery-code", metavar="CODE", help="For the second agency: what the key's holder has read out."
)
@root_key_option
@yes_option
@click.option(
    "--recovery", is_flag=True, help="Make the recovery key for a ledger of two agencies, as an outsider."
)
def join(
    invitation: str,
    school: str | None,
    issuer: str | None,
    home: Path,
    passphrase_file: Path | None,
    wait: bool | None,
    yes: bool,
    recovery: bool,
    **typed: Any,
) -> None:
    """Ask to join a ledger by an invitation: as staff of a school, or as an agency.

    The command makes your keys, and prints a check code. Read the code out to those who admit you.

    Type the command again to go on after an interruption. Staff also type it to fetch the node's new keys, or
    with a new address of the node in place of the invitation.
    """
    is_staff = bool(school or issuer)
    is_agency = any(typed[name] for name in OF_AGENCIES)
    if is_staff + is_agency + recovery > 1:
        raise Usage("join in one way: with --school or --issuer, with --agency, or with --recovery")
    is_unfinished = (typed["directory"] / REQUEST_FILE).exists()
    if is_staff or not (is_agency or recovery or is_unfinished or is_typed("directory")):
        _join_as_staff(invitation, school, issuer, home, passphrase_file)
        return
    from cli.terminal import join_dialog
    from cli.terminal.new_agency import AgencyOptions

    admission = join_dialog.JoinOptions(
        is_waiting=output.is_attended() if wait is None else wait,
        root_key_file=typed.pop("root_key_file"),
        recovery_code=typed.pop("recovery_code"),
        yes=yes,
    )
    if recovery:
        join_dialog.join_as_recovery_holder(
            parse_invitation(invitation), AgencyOptions(**typed), passphrase_file
        )
    else:
        parsed = parse_invitation(invitation) if invitation else None
        join_dialog.join_as_agency(parsed, AgencyOptions(**typed), admission)


def _join_as_staff(
    typed: str, school: str | None, issuer: str | None, home: Path, passphrase_file: Path | None
) -> None:
    """Make or reconnect the workspace, and ask for rights unless the log has granted its key."""
    is_new = not (home / KEY_FILE).exists()
    what = say("the new staff key in {home}", home) if is_new else say("the staff key in {home}", home)
    passphrase = cache(lambda: take_passphrase(passphrase_file, what, is_new=is_new))
    if is_new:
        invitation = parse_invitation(typed)
        if school is None and issuer is None and not invitation.unit:
            school = output.ask_line(say("Code of your school")) or None
        named = unit_of(school, issuer) if school or issuer or not invitation.unit else ("", False)
        unit, is_issuer = invited_unit(invitation, named[0], is_issuer=named[1])
        warn_of_cloud(home)
        node = checked_node(invitation)
        workspace = make_joined_workspace(home, node, passphrase(), unit=unit, is_issuer=is_issuer)
        is_granted = False
    else:
        workspace, node = _reconnect(open_workspace(home), typed, school, issuer)
        with output.progress() as progress:
            standing = fetch_key_status(workspace, node, progress, output.remark)
        if standing == "revoked":
            raise Conflict("the key in {home} was revoked for good: pledger staff lost", home)
        is_granted = standing == "granted"
    code = (
        None
        if is_granted
        else ask_for_rights(workspace, lambda: workspace.unlock(passphrase()), now().date())
    )
    _show_workspace(workspace, code)


def _reconnect(
    workspace: WorkspaceFolder, typed: str, school: str | None, issuer: str | None
) -> tuple[WorkspaceFolder, CheckedNode]:
    """Fetch the node's keys and rosters into a workspace; raise `Conflict` if it is another school's."""
    settings = workspace.settings
    if (school or issuer) and unit_of(school, issuer) != (settings.unit, settings.is_issuer):
        raise Conflict(
            "{home} already contains a staff key: choose another folder", workspace.home
        ).with_advice("workspace.other_folder")
    with workspace.locked():
        node = checked_node(invitation_for(workspace, typed))
        return connect_workspace(workspace, node.source, node.target, node.versions), node


def _show_workspace(workspace: WorkspaceFolder, code: str | None) -> None:
    """Print a workspace's ledger and agency, and the check code if the key waits for rights."""
    settings = workspace.settings
    steps = [say("The registrar has given your key its rights. You can begin.")]
    if code is not None:
        steps = [
            say("Check code: {code}", code),
            say("Read it out to the registrar, who types pledger admit."),
        ]
    output.show(
        {
            "check_code": code,
            "is_admitted": code is None,
            "key": workspace.public_key().hex(),
            "home": str(workspace.home),
            "ledger_id": settings.ledger_id,
            "agency": settings.agency,
            "unit": settings.unit,
            "node": settings.url,
        },
        say("agency  {agency}, school or issuer {unit}", settings.agency, settings.unit),
        say("node    {node}", settings.url),
        say("home    {home}", workspace.home),
        *steps,
    )


COMMANDS = [join]
