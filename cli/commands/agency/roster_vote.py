"""``pledger roster vote``: proposes a change of the roster, or votes for another agency's proposal."""

import datetime
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import click

from cli.commands.agency.roster_steps import cut_off_option, shorten_option
from cli.commands.agency.roster_text import (
    ballot_lines,
    ballot_value,
    proposal_code,
    proposal_text,
    voters_text,
)
from cli.commands.agency.voting import Voting, cast_vote, preview_of
from cli.terminal import output
from cli.terminal.lacks import Lack, check_complete
from cli.terminal.options import (
    HEX32,
    ISO_DATE,
    OUTPUT_FILE,
    command,
    directory_option,
    overrule_option,
    refuse_options,
    root_key_option,
    root_passphrase_option,
    yes_option,
)
from ledger.days import day_number
from ledger.errors import Conflict
from ledger.governance.differences import differences
from ledger.governance.roster import ALL_ENDINGS_FORMAT, Roster
from node.admin.membership.ballots import collect_votes, fetch_next_version, fetch_rosters
from node.admin.membership.log_ends import about_to_leave, find_end
from node.admin.membership.roster_drafts import DraftChanges, check_retention, next_roster
from node.directory.ballot import Ballot
from node.directory.config import Config, load_config
from node.directory.rosters import load_rosters
from pledger.errors import Usage
from pledger.i18n import say
from pledger.protocol.check_code import parse_code
from pledger.schema_file import read_record_schema


@dataclass(frozen=True, slots=True, kw_only=True)
class _Proposal:
    """The options that say what is proposed."""

    is_new_format: bool
    schema_source: str | None
    leaving: Sequence[str]
    last_write_day: datetime.date | None


@command(
    "vote",
    "pledger roster vote --record-schema kinds.toml --root-key /media/stick/root.key",
    "pledger roster vote --root-key /media/stick/root.key",
)
@click.argument("code", required=False)
@click.option("--new-format", "is_new_format", is_flag=True, help="Propose the newest roster format.")
@click.option(
    "--record-schema",
    "schema_source",
    metavar="COUNTRY|FILE",
    help="Propose these kinds of records, which extend the ledger's present kinds.",
)
@click.option(
    "--leave",
    "leaving",
    multiple=True,
    metavar="AGENCY",
    help="Propose that an agency leaves. If it is yours, your node stops recording.",
)
@click.option("--last-write-day", type=ISO_DATE, help="Propose a last day on which staff may add records.")
@click.option("--recovery-key", type=HEX32, help="Recovery key (hex), needed with one or two agencies.")
@root_key_option
@click.option(
    "-o", "target", type=OUTPUT_FILE, help="Write the draft to this file, for `pledger agency sign`."
)
@shorten_option
@cut_off_option
@overrule_option
@yes_option
@directory_option
@root_passphrase_option
def vote(
    code: str | None, *, recovery_key: bytes | None, may_shorten: bool, directory: Path, **typed: Any
) -> None:
    """Propose a change of the roster, or vote for the change that another agency has proposed.

    One agency proposes. At each other agency the command fetches the proposal, shows it, and asks before it
    signs. Of several proposals it takes the one with most votes, or the one that CODE names. With --yes, CODE
    is required, so that no script signs what nobody has read.
    """
    if typed["target"]:
        refuse_options(["root_key_file", "root_passphrase_file", "may_overrule", "may_cut_off"], "-o")
    given = {
        name: typed.pop(name) for name in ("is_new_format", "schema_source", "leaving", "last_write_day")
    }
    voting = Voting(**typed)
    config = load_config(directory)
    fetch_rosters(config)
    if given["is_new_format"]:
        refuse_options(["schema_source", "leaving", "last_write_day", "recovery_key"], "--new-format")
    if not any(given.values()):
        _agree(config, code and parse_code(code), voting, recovery_key, may_shorten=may_shorten)
    elif code:
        raise Usage("give the code of a proposal to vote for it, or options to propose a change, not both")
    else:
        _propose(config, _Proposal(**given), voting, recovery_key, may_shorten=may_shorten)


def _propose(
    config: Config, proposal: _Proposal, voting: Voting, recovery_key: bytes | None, *, may_shorten: bool
) -> None:
    rosters = load_rosters(config)[0]
    before = rosters[-1]
    changes = DraftChanges(
        public=[],
        record_schema=read_record_schema(proposal.schema_source, before) if proposal.schema_source else None,
        recovery_key=recovery_key,
        last_write_day=day_number(proposal.last_write_day) if proposal.last_write_day else None,
    )
    is_leaving = config.agency in proposal.leaving
    if is_leaving and before.format < ALL_ENDINGS_FORMAT:
        output.remark(
            say(
                "Warning: this ledger has not voted for the newest roster format, so nobody could ever prove "
                "your marks after you leave. To hold that vote first: {command}",
                "pledger roster vote --new-format",
            )
        )
    with about_to_leave(config) if is_leaving else nullcontext():
        draft = next_roster(rosters, changes, proposal.leaving, partial(find_end, config, None, {}))
        if all(change.member in ("version", "prev", "final_heads") for change in differences(before, draft)):
            _show_no_vote(before, say("This would change nothing, so no vote is needed."))
            return
        check_retention(before, draft, may_shorten=may_shorten)
        plan = collect_votes(config, draft)
        if plan.other_voters and not (plan.ballot.signers or voting.may_overrule or voting.target):
            raise Conflict(
                "{voters} signed another proposal, and two could split the votes. Finish that vote first, "
                "with pledger roster vote. Add --overrule only if all agencies have agreed to abandon it",
                voters_text(before, plan.other_voters),
            )
        check_complete(voting.lacks(config), preview=preview_of(plan))
        cast_vote(config, plan, voting)


def _agree(
    config: Config, code: str | None, voting: Voting, recovery_key: bytes | None, *, may_shorten: bool
) -> None:
    votes = fetch_next_version(config)
    found = [ballot for ballot in votes.proposals if code in (None, proposal_code(ballot.draft))]
    if not found:
        _explain_absence(votes.newest, code, votes.other_voters)
        return
    ballot = found[0]
    if ballot is votes.own and not voting.target:
        output.show(ballot_value(ballot), proposal_text(ballot), *ballot_lines(ballot))
        return
    check_retention(ballot.before, ballot.draft, may_shorten=may_shorten)
    plan = collect_votes(config, ballot.draft)
    lacks = [] if voting.target else [*_unconfirmed(ballot, recovery_key), *voting.lacks(config)]
    if not (code or voting.target):
        text = say("the code of the proposal that you have read")
        lacks.insert(0, Lack([proposal_code(ballot.draft)], text, is_asked=not voting.yes))
    others = [
        say("Also open: {proposal}", proposal_text(one)) for one in votes.proposals if one is not ballot
    ]
    check_complete(lacks, preview=[*others, *preview_of(plan)])
    output.remark(*others)
    cast_vote(config, plan, voting)


def _unconfirmed(ballot: Ballot, recovery_key: bytes | None) -> Iterator[Lack]:
    """A new key has to reach each voter from its holder, or the proposer could put in a key of its own."""
    before = ballot.before
    draft = ballot.draft
    if names := [name for name, key in draft.agencies.items() if before.agencies.get(name) != key]:
        raise Usage(
            "this proposal has a new root key for {agencies}, which you should not take from the proposer. "
            "Type pledger admit with the check code that the new agency reads out to you. If it has no code, "
            "add -o FILE, and compare the key before you sign that draft",
            ", ".join(names),
        )
    if draft.recovery_key not in (None, before.recovery_key, recovery_key):
        if recovery_key:
            raise Usage("the proposal has another recovery key than the one you gave: do not vote for it")
        text = say("the new recovery key, as its holder has sent it to you")
        yield Lack(["--recovery-key", "KEY"], text, is_asked=False)


def _explain_absence(newest: Roster, code: str | None, other_voters: Sequence[str]) -> None:
    if code not in (None, proposal_code(newest)):
        raise Usage(
            "no node that answers has the proposal {code}: to see those that wait, leave it out", code
        )
    if other_voters and not code:
        raise Usage(
            "{voters} signed a draft that no node shows, or that this program cannot accept. Upgrade the "
            "nodes, or ask for the draft as a file, and sign it with pledger agency sign",
            voters_text(newest, other_voters),
        )
    _show_no_vote(newest, say("No proposal waits for your vote at the nodes that answer."))


def _show_no_vote(newest: Roster, reason: str) -> None:
    agencies = ", ".join(newest.agencies)
    output.show(
        {"version": newest.version, "agencies": list(newest.agencies), "is_in_force": True},
        reason,
        say(
            "Version {version} of the roster is in force: {agencies}",
            version=newest.version,
            agencies=agencies,
        ),
    )
