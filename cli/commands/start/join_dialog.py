"""Leads the operator of a new agency, or the holder of a recovery key, through ``pledger join``.

The command loads this module only for them, so that staff load no server code.
"""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

from cli.commands.agency.agency_prompts import lack_of_root_key, unlock_root_key
from cli.commands.agency.new_agency import (
    AgencyOptions,
    agency_name_lacks,
    check_same_agency,
    chosen_passphrases,
    key_lines,
    network_lacks,
    plan_new_agency,
    sheet_of,
)
from cli.commands.agency.node_commands import NodeCommands
from cli.commands.agency.roster_text import describe_changes, describe_members
from cli.commands.agency.signed_records import records_table
from cli.commands.start.first_clerk import (
    FirstClerk,
    SchoolOptions,
    clerk_lines,
    clerk_passphrase,
    make_clerk,
    plan_clerk,
)
from cli.terminal import output
from cli.terminal.lacks import Lack, check_complete, invitation_lack, lack_of_yes
from cli.terminal.options import dir_words, is_typed, now, parse_networks
from cli.terminal.prompts import check_wanted, lack_of_passphrase, take_passphrase
from ledger.governance.roster import Roster
from node.admin.folder import setup
from node.admin.folder.agency import check_new_key_file, free_loopback_url
from node.admin.folder.keys import RootKey, make_recovery_key, read_recovery_key
from node.admin.membership import joining
from node.admin.membership.joining import InvitedLedger
from node.directory.config import Config, load_config
from pledger.base.files import check_not_empty, is_present
from pledger.base.keyfile import RECOVERY, read_passphrase
from pledger.errors import Undone, Usage
from pledger.i18n import say
from pledger.protocol.check_code import parse_code
from pledger.protocol.invitation import Invitation, parse_invitation
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.organisation import check_unit
from pledger.workspace.store.folder import check_no_workspace

LOOK_S = 1.0
"""Seconds between polls of the inviting node, while a new agency waits for the votes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinOptions:
    """The options that say how an agency waits for the votes, and accepts the roster."""

    is_waiting: bool
    root_key_file: Path | None
    recovery_code: str | None
    yes: bool
    school: str | None
    """The organisation whose clerk the operator becomes, with a workspace in ``home``."""
    home: Path
    passphrase_file: Path | None


def join_as_agency(invitation: Invitation | None, options: AgencyOptions, admission: JoinOptions) -> None:
    """Create an agency or resume an earlier attempt, ask for admission, then open the log."""
    directory = options.directory
    if admission.school:
        check_unit(admission.school)
        if not setup.is_begun(directory):  # later, the workspace may be that of an interrupted attempt
            check_no_workspace(admission.home)
    if setup.is_begun(directory):
        ledger = _resume(invitation, options)
        made = None
    else:
        fetched = joining.fetch_ledger(invitation) if invitation else None
        check_complete(_request_lacks(fetched, options, admission))
        assert fetched is not None
        ledger = fetched
        plan = plan_new_agency(options, ledger.rosters[0].ledger, joining.node_urls(ledger))
        made = joining.begin_agency(plan, ledger, chosen_passphrases(options))
        output.remark(*key_lines(directory, [str(plan.root_key_file)]))
    if admission.school:
        setup.note_clerk(directory, admission.school, admission.home)
    config = load_config(directory)
    unfinished = setup.read_unfinished(directory)
    assert unfinished is not None
    key_file = admission.root_key_file or Path(unfinished.root_key_file)
    unlock = cache(lambda: made or unlock_root_key(key_file, options.root_passphrase_file))
    if not joining.is_admitted(config, ledger):
        code = joining.ask_to_join(config, ledger, unlock, now().date())
        if not admission.is_waiting:
            _show_request(config, code, ledger.rosters[-1])
            return
        output.remark(*_request_lines(code, ledger.rosters[-1]))
        ledger = _wait_for_votes(config, ledger, unlock)
    lacks = list(_acceptance_lacks(ledger, admission))
    if not made:
        has_file = is_present(key_file)
        lacks += lack_of_root_key(has_file=has_file, root_passphrase_file=options.root_passphrase_file)
    if unfinished.school:
        lacks += lack_of_passphrase(admission.passphrase_file, say("the clerk's new key"))
    check_complete(lacks)
    clerk = _planned_clerk(unfinished, ledger, admission) if unfinished.school else None
    _accept(config, ledger, admission, unlock)
    if clerk is not None:
        make_clerk(config, clerk, admission.passphrase_file, options.node_passphrase_file)
    joining.finish(config)
    _show_joined(config, ledger.rosters[-1], clerk)


def _planned_clerk(
    unfinished: setup.UnfinishedSetup, ledger: InvitedLedger, admission: JoinOptions
) -> FirstClerk:
    """Ask all questions about the operator's workspace, before the root key signs anything."""
    home = admission.home if is_typed("home") else Path(unfinished.home)
    clerk = plan_clerk(SchoolOptions(home=home, code=unfinished.school), ledger.rosters[-1].record_schema)
    clerk_passphrase(home, admission.passphrase_file)
    return clerk


def _request_lacks(
    ledger: InvitedLedger | None, options: AgencyOptions, admission: JoinOptions
) -> Iterator[Lack]:
    if ledger is None:
        yield invitation_lack()
    yield from agency_name_lacks(options)
    own_url = options.url or free_loopback_url(options.directory)
    urls = [own_url, *(joining.node_urls(ledger) if ledger else ())]
    yield from network_lacks(own_url, urls, parse_networks(options.networks))
    if admission.is_waiting:
        yield from lack_of_yes(yes=admission.yes)


def _acceptance_lacks(ledger: InvitedLedger, admission: JoinOptions) -> Iterator[Lack]:
    if ledger.rosters[-1].recovery_key is not None and not admission.recovery_code:
        text = say(
            "the other agency and the recovery key together can remove your agency. Ask the key's holder, "
            "not the other agency, for its check code"
        )
        yield Lack(["--recovery-code", "RECOVERY_CODE"], text)
    yield from lack_of_yes(yes=admission.yes)


def join_as_recovery_holder(invitation: str, options: AgencyOptions, passphrase_file: Path | None) -> None:
    """Create a recovery key if the file does not exist yet, and offer the key to the ledger."""
    file = passphrase_file or options.root_passphrase_file
    if not invitation:
        check_complete([invitation_lack(), *lack_of_passphrase(file, say("the recovery key"), is_root=True)])
    ledger = joining.fetch_ledger(parse_invitation(invitation))
    path = (options.keys_to or Path()) / f"{ledger.rosters[0].ledger}-{RECOVERY}.key"
    take = partial(take_passphrase, file, say("the recovery key in {path}", path), is_root=True)
    check_not_empty(path)
    if not is_present(path):
        check_new_key_file(path)
        make_recovery_key(path, take(is_new=True), read_passphrase(os.environ), options.directory)
    code = joining.offer_recovery_key(ledger, read_recovery_key(path, take()), now().date())
    output.show(
        {"check_code": code, "key_file": str(path)},
        say("Keep this key in a safe, in two copies: {path}", path),
        say("Check code: {code}", code),
        say(
            "Read the check code out yourself to both agencies: the existing one, and the one that is "
            "joining."
        ),
    )


def write_recovery_key(target: Path, options: AgencyOptions, passphrase_file: Path | None) -> None:
    """Create a recovery key for a roster that is drafted by hand, and print the public key."""
    file = passphrase_file or options.root_passphrase_file
    passphrase = take_passphrase(file, say("the recovery key in {path}", target), is_new=True, is_root=True)
    public = make_recovery_key(target, passphrase, read_passphrase(os.environ), options.directory).hex()
    output.show(
        {"key_file": str(target), "recovery_key": public},
        say("made {path}; its public key is {key}", path=target, key=public),
        say("Next: {command}", f"pledger roster draft ... --recovery-key {public}"),
    )


def _resume(typed: Invitation | None, options: AgencyOptions) -> InvitedLedger:
    """Resume an agency's unfinished application: fetch and return the ledger that it asked to join.

    A newly ``typed`` invitation replaces the first one's address.
    """
    unfinished = setup.read_unfinished(options.directory)
    if unfinished is None or not unfinished.invitation:
        raise setup.finished_error(options.directory)
    check_same_agency(options, load_config(options.directory))
    first = parse_invitation(unfinished.invitation)
    if typed is not None and typed.ledger_id != first.ledger_id:
        raise Usage(
            "the agency in {directory} has already applied to join another ledger: choose another --dir",
            options.directory,
        )
    return joining.refetch_ledger(first, typed or first)


def _wait_for_votes(config: Config, ledger: InvitedLedger, unlock: Callable[[], RootKey]) -> InvitedLedger:
    """Poll until the roster includes the agency, and return the ledger. The other node may restart."""
    code = None
    try:
        output.remark(say("Waiting for the votes…"))
        while not joining.is_admitted(config, ledger):
            time.sleep(LOOK_S)
            with suppress(Unreachable, ProblemAnswer):
                ledger = joining.fetch_ledger(ledger.invitation, ledger)
                before = code
                code = joining.ask_to_join(config, ledger, unlock, now().date())
                if before not in (None, code):
                    output.remark(*_request_lines(code, ledger.rosters[-1]))
    except KeyboardInterrupt:
        raise Undone(
            "interrupted before {agency} was admitted. Its keys and its request are saved: to continue, "
            "type {command}",
            agency=config.agency,
            command=f"pledger join{dir_words(config.directory)}",
        ) from None
    return ledger


def _accept(
    config: Config, ledger: InvitedLedger, admission: JoinOptions, unlock: Callable[[], RootKey]
) -> None:
    """Show the roster that the agencies voted for, ask for confirmation, and open the agency's log."""
    newest = ledger.rosters[-1]
    changes = [line for pair in joining.unseen_versions(config, ledger) for line in describe_changes(*pair)]
    output.remark_parts(*changes, *describe_members(newest))
    if newest.recovery_key is not None:
        question = say("Check code of the recovery key, as its holder reads it to you")
        heard = admission.recovery_code or output.ask_choice(question, {}, is_required=True)
        joining.check_recovery_code(ledger, parse_code(heard))
    plan = joining.plan_log(config, ledger)
    output.remark_parts(records_table(plan.ledger_id, plan.first_records))
    check_wanted(say("Join the ledger with this roster?"), yes=admission.yes)
    joining.open_log(plan, unlock(), now())


def _show_joined(config: Config, newest: Roster, clerk: FirstClerk | None) -> None:
    output.show(
        _agency_value(config)
        | {"is_admitted": True, "version": newest.version, "unit": clerk and clerk.scope.unit},
        say("{agency} has joined ledger {ledger}.", agency=config.agency, ledger=config.ledger),
        *clerk_lines(clerk),
        say("Next: {command}", NodeCommands(config.directory).first_start()),
    )


def _show_request(config: Config, code: str, newest: Roster) -> None:
    output.show(
        _agency_value(config) | {"is_admitted": False, "check_code": code},
        *_request_lines(code, newest),
        say("When the agencies have voted: {command}", f"pledger join{dir_words(config.directory)}"),
    )


def _request_lines(code: str, newest: Roster) -> list[str]:
    return [
        say("Check code: {code}", code),
        say(
            "Read the check code out to each of these agencies, who will enter it in pledger admit: "
            "{agencies}",
            ", ".join(newest.agencies),
        ),
    ]


def _agency_value(config: Config) -> dict[str, object]:
    return {
        "agency": config.agency,
        "url": config.url,
        "directory": str(config.directory),
        "sheet": sheet_of(config.directory),
    }
