"""Says whether a node may stop, whether a restore would be whole, and which votes wait."""

from collections.abc import Collection, Iterator
from datetime import timedelta
from typing import Any

from cli.commands.agency.roster_text import ballot_lines, ballot_value, proposal_text, voters_text
from ledger.governance.roster import voters
from ledger.origin import root_key_name
from node.admin.membership.ballots import fetch_next_version
from node.admin.server.outlook import NodeReport, Outlook
from node.directory.config import Config
from pledger.i18n import say


def outlook_lines(outlook: Outlook) -> list[str]:
    """Return a line about stopping the node, and one about restoring it."""
    own = say("Until it runs again, your staff's entries wait, and your families' pages and links are off.")
    verdict = say("This node may stop now.") if outlook.may_stop else say("A stop now would hold up others.")
    return [" ".join([verdict, *_costs_of_stop(outlook), own]), _restore_line(outlook)]


def _costs_of_stop(outlook: Outlook) -> Iterator[str]:
    if outlook.would_stop_certifying:
        yield say("No new entry of any agency would be certified meanwhile.")
    if agencies := outlook.left_without_partner:
        yield say("No partner would hold the new changes of {agencies}.", ", ".join(agencies))
    if outlook.would_wait_at_start:
        yield say("After its start the node would wait until more agencies answer.")


def _restore_line(outlook: Outlook) -> str:
    if outlook.is_restore_whole:
        return say(
            "A restore now would be whole, from the replicas at {agencies}.", ", ".join(outlook.replicas)
        )
    if lacking := [name for name, is_whole in outlook.replicas.items() if not is_whole]:
        return say(
            "A restore now might lose changes, and would pause families: these partners are silent or "
            "behind: {agencies}.",
            ", ".join(lacking),
        )
    return say("A restore now would go back to the last backup, and pause families: there is no replica.")


def outlook_value(outlook: Outlook) -> dict[str, Any]:
    """Return the same as JSON."""
    return {
        "may_stop": outlook.may_stop,
        "would_stop_certifying": outlook.would_stop_certifying,
        "would_wait_at_start": outlook.would_wait_at_start,
        "left_without_partner": outlook.left_without_partner,
        "is_restore_whole": outlook.is_restore_whole,
    }


def report_value(outlook: Outlook, agency: str) -> dict[str, Any]:
    """Return what an agency's node has just said of itself, as members of its row in the table."""
    report = outlook.reports.get(agency)
    return {
        "answers": report is not None,
        "release": report and report.release,
        "replica": _replica_text(report) if report else None,
    }


def _replica_text(report: NodeReport) -> str:
    """Say how far the replica is behind at the partner that lags most."""
    if behind_s := max((partner.behind_s for partner in report.partners), default=0):
        return say("{time} behind", timedelta(seconds=behind_s))
    if not report.partners:
        return say("no replica")
    is_held = all(partner.has_replica and not partner.problem for partner in report.partners)
    return say("up to date") if is_held else say("not confirmed")


def open_votes(config: Config, here: str, silent: Collection[str]) -> tuple[dict[str, Any], list[str]]:
    """Ask all but the ``silent`` agencies for proposals; return them as JSON, and for whom each waits."""
    votes = fetch_next_version(config, silent)
    own_key = root_key_name(config.ledger, config.agency)
    lines = [line for ballot in votes.proposals for line in (proposal_text(ballot), *ballot_lines(ballot))]
    if votes.own is None and any(own_key in voters(one.before, one.draft)[0] for one in votes.proposals):
        command = f"pledger roster vote --root-key ROOT_KEY{here}"
        lines.append(say("The vote waits for you. To read the proposal and decide: {command}", command))
    if unshown := set(votes.other_voters).difference(*(ballot.signers for ballot in votes.proposals)):
        lines.append(
            say(
                "A new roster that you have not voted for has votes from: {voters}. Ask them for the check "
                "codes or the draft.",
                voters_text(votes.newest, sorted(unshown)),
            )
        )
    value = {
        "own_draft": votes.own and {"votes": len(votes.own.votes), "votes_needed": votes.own.needed},
        "other_voters": list(votes.other_voters),
        "proposals": [ballot_value(ballot) for ballot in votes.proposals],
    }
    return value, lines
