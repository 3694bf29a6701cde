"""Puts rosters, their differences and the votes on them into words, for all who sign or accept a roster."""

from __future__ import annotations

import datetime

from cli.terminal import output
from cli.terminal.answer import Table
from ledger.days import day_number, day_of
from ledger.governance.differences import Difference, differences
from ledger.governance.roster import Roster, voters
from ledger.records.retention import NOTICE_DAYS, shortenings
from node.directory.ballot import Ballot
from pledger.i18n import say


def describe_changes(previous: Roster, roster: Roster) -> list[str]:
    """Return a line for each difference from the version before, then explanations of the gravest changes."""
    lines = [f"differences from version {previous.version}:"]
    lines += [f"  {_difference_text(difference)}" for difference in differences(previous, roster)]
    lines += [f"{name} joins" for name in roster.agencies if name not in previous.agencies]
    lines += [
        f"{name} is renamed: families will read {title} instead of {previous.titles[name]}"
        for name, title in roster.titles.items()
        if previous.titles.get(name, title) != title
    ]
    for name, end in roster.final_heads.items():
        what = "gets a new root key" if name in roster.agencies else "leaves"
        lines.append(f"{name} {what}; its log ends at size {end.head.size}, root {end.head.root.hex()}")
    if roster.recovery_key not in (None, previous.recovery_key):
        lines.append("a new recovery key: an agency that holds it can sign the next version alone")
    if roster.last_write_day not in (None, previous.last_write_day):
        lines.append(last_write_text(roster))
    lines += [
        f"shorter retention: {change.kind} is kept {change.months_after} months instead of "
        f"{change.months_before}; each node destroys older records {NOTICE_DAYS} days after it sees this"
        for change in shortenings(previous.record_schema, roster.record_schema)
    ]
    return lines


def _difference_text(difference: Difference) -> str:
    if difference.before is None:
        return f"{difference.path}: added {difference.after}"
    if difference.after is None:
        return f"{difference.path}: removed {difference.before}"
    return f"{difference.path}: {difference.before} -> {difference.after}"


def last_write_text(roster: Roster) -> str:
    """Return a line that says until which day staff may write."""
    if roster.last_write_day is None or roster.last_write_day > day_number(datetime.date.max):
        return "no last day for writing"
    return f"staff may write until {day_of(roster.last_write_day)}"


def members_table(roster: Roster) -> Table:
    """Return a table of the agencies in a roster."""
    rows = [[name, roster.titles[name], roster.urls.get(name, "")] for name in roster.agencies]
    return Table(columns=[say("Agency"), say("Name of the agency"), say("Address of the node")], rows=rows)


def show_ballot(ballot: Ballot) -> None:
    """Print that a draft is in force, or which votes it still needs."""
    draft, count = ballot.draft, len(ballot.votes)
    missing = [name for name in voters(ballot.before, draft)[0] if name not in ballot.votes]
    if ballot.is_carried:
        lines = [
            say(
                "Version {version} of the roster is in force: {agencies}",
                draft.version,
                ", ".join(draft.agencies),
            ),
            say("The nodes take it up by themselves. Make a backup now."),
        ]
    else:
        lines = [
            say(
                "Version {version} of the roster has {given} of {needed} votes.",
                draft.version,
                count,
                ballot.needed,
            ),
            say("It takes effect by itself, when enough of these have voted: {voters}", ", ".join(missing)),
        ]
    value = {"version": draft.version, "agencies": list(draft.agencies), "is_in_force": ballot.is_carried}
    output.show(value | {"votes": count, "votes_needed": ballot.needed}, *lines)
