"""Shows the next roster, and casts the agency's vote for it. ``roster vote`` and ``admit`` both end here."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cli.commands.agency.agency_prompts import lack_of_root_key, sign_command, unlock_agency_root
from cli.commands.agency.node_commands import NodeCommands
from cli.commands.agency.roster_steps import describe_review
from cli.commands.agency.roster_text import (
    ballot_lines,
    ballot_value,
    describe_changes,
    describe_members,
    proposal_text,
    voters_text,
)
from cli.terminal import output
from cli.terminal.lacks import Lack, lack_of_yes
from cli.terminal.options import dir_words
from cli.terminal.prompts import check_wanted
from node.admin.membership.ballots import VotePlan, cast_votes, wait_until_shown
from node.admin.membership.log_ends import voting_on
from node.admin.membership.roster_votes import vote_as_agency
from node.directory.ballot import Ballot
from node.directory.config import Config
from node.service.file_inventory import ROOT_KEY_FILE
from pledger.base.files import PUBLIC_MODE, create_file, free_name, is_present
from pledger.base.system import as_typed
from pledger.i18n import say


@dataclass(frozen=True, slots=True, kw_only=True)
class Voting:
    """The options that say how a vote is signed."""

    root_key_file: Path | None
    root_passphrase_file: Path | None
    target: Path | None
    """Where to write the draft instead, for a root key that stays offline."""
    may_overrule: bool
    may_cut_off: bool = False
    yes: bool

    def lacks(self, config: Config) -> Iterator[Lack]:
        """Yield what a command still needs in order to sign."""
        if self.target is None:
            yield from lack_of_yes(yes=self.yes)
            has_file = self.root_key_file is not None or is_present(config.directory / ROOT_KEY_FILE)
            yield from lack_of_root_key(has_file=has_file, root_passphrase_file=self.root_passphrase_file)


def preview_of(plan: VotePlan) -> list[str]:
    """Return what a voter has to read: who has signed, the changes, and the warnings."""
    ballot = plan.ballot
    lines = [proposal_text(ballot)] if ballot.signers else []
    lines += describe_changes(ballot.before, ballot.draft)
    if plan.other_voters:
        lines.append(
            say(
                "Warning: {voters} voted for another draft of this roster version, and your key signs only "
                "one. To admit agencies, all have to give the same check codes.",
                voters_text(ballot.before, plan.other_voters),
            )
        )
    if ballot.draft.agencies != ballot.before.agencies and ballot.draft.quorum == len(ballot.draft.agencies):
        lines.append(
            say("With fewer than four agencies, no new entry can be certified while any node is offline.")
        )
    return lines


def cast_vote(config: Config, plan: VotePlan, voting: Voting, url: str | None = None) -> None:
    """Show a draft, ask for confirmation, sign it with the root key, and give the vote to the node."""
    before = plan.ballot.before
    draft = plan.ballot.draft
    has_new_keys = not set(draft.agencies.values()) <= set(before.agencies.values())
    output.remark_parts(*preview_of(plan), *(describe_members(draft) if has_new_keys else ()))
    if voting.target is not None:
        _write_draft(config, plan.ballot, voting.target)
        return
    with voting_on(config, draft, may_cut_off=voting.may_cut_off) as review:
        output.remark_parts(*describe_review(draft, review))
        check_wanted(say("Vote for version {version} of the roster?", draft.version), yes=voting.yes)
        root = unlock_agency_root(config.directory, voting.root_key_file, voting.root_passphrase_file)
        vote = vote_as_agency(draft, draft.ledger, config, root, may_overrule=voting.may_overrule)
        ballot = cast_votes(config, plan.ballot, [vote.signed_note])
    lines = ballot_lines(ballot)
    if not (ballot.is_carried or has_new_keys):
        lines.append(say("Each of them types: {command}", "pledger roster vote --root-key ROOT_KEY"))
    if not wait_until_shown(config, url, ballot):
        start = NodeCommands(config.directory).start
        lines.append(say("The other agencies learn of your vote once your node runs: {command}", start))
    output.show(ballot_value(ballot), *lines)


def _write_draft(config: Config, ballot: Ballot, target: Path) -> None:
    create_file(target, ballot.draft.raw, mode=PUBLIC_MODE)
    signed = free_name(Path("vote.sig"))
    post = as_typed(["pledger", "agency", "post", target, signed])
    output.show(
        {"draft": str(target), "version": ballot.draft.version},
        say("Next: {command}", sign_command(target, signed, config.directory)),
        say("Then: {command}", post + dir_words(config.directory)),
    )
