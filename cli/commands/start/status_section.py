"""Defines a section of the output of ``pledger status``, and formats a node's ``/v1/status`` for it."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from cli.terminal import output
from cli.wording.answer import Part, Table
from ledger.errors import LedgerError
from ledger.origin import parse_origin
from ledger.sentence import restore_sentence
from pledger.client.http_client import HttpClient
from pledger.i18n import say, translated
from pledger.protocol.procedures import Member, fetch_members
from pledger.protocol.status import LogStatus, NodeStatus, Status

AGENCIES_SHOWN = 8
"""Most rows in the table of agencies, so that the status fits on one screen."""
COSIGNERS_NAMED = 5
"""Most names in a cell of that table. More cosigners are counted."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Section:
    """One part of the output of ``pledger status``, both as JSON members and as lines of text."""

    value: dict[str, Any] = field(default_factory=dict)
    lines: Sequence[str] = ()
    needs_attention: bool = False


def joined_sections(*sections: Section) -> Section:
    """Return the sections as a single section."""
    return Section(
        value={name: member for section in sections for name, member in section.value.items()},
        lines=[line for section in sections for line in section.lines],
        needs_attention=any(section.needs_attention for section in sections),
    )


@dataclass(frozen=True, slots=True)
class NodeView:
    """A node's status, and what the node says about the other agencies."""

    status: Status
    members: tuple[Member, ...] = ()
    """Empty if there is a `network_problem`."""
    network_problem: str | None = None
    reports: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """For the operator: by agency, what its own node has just answered."""
    below: Sequence[str] = ()
    """The lines under the table."""


def with_network(status: Status, client: HttpClient) -> NodeView:
    """Add who answers the node and who has cosigned, or why that is unknown. No other node is asked."""
    try:
        return NodeView(status, client.run(fetch_members()))
    except LedgerError as error:
        return NodeView(status, network_problem=output.text_of(error))


def node_section(url: str, status: Status) -> Section:
    """Return the section that says whether a reachable node is accepting entries, and if not, why."""
    if status.waiting is None:
        line = say("The node at {url} is accepting entries.", url)
    else:
        reason = translated(restore_sentence(status.waiting, status.sentences))
        line = say("The node at {url} is not accepting entries: {reason}", url=url, reason=reason)
    lines = [line]
    if lacks_records := isinstance(status, NodeStatus) and status.lacks_records:
        lines.append(say("The node cannot show some records. Its operator should run pledger node doctor."))
    return Section(
        value={"url": url, "is_recording": status.waiting is None, "node_problem": status.waiting},
        lines=lines,
        needs_attention=status.waiting is not None or lacks_records,
    )


def agencies_of(view: NodeView) -> list[dict[str, Any]]:
    """Return each agency's log as a JSON value, the logs with a problem first."""
    if not isinstance(status := view.status, NodeStatus):  # the others know of no fork and no cosignature
        return []
    by_era = sorted(status.logs, key=lambda log: (log.is_current, parse_origin(log.origin).era))
    newest = {parse_origin(log.origin).agency: log for log in by_era}
    members = {member.agency: member for member in view.members}
    agencies = []
    for agency in dict.fromkeys([*members, *newest]):
        member = members.get(agency, Member(agency=agency))
        log = newest.get(agency)
        row = {
            "entries": log.earlier_entries + log.size if log else 0,
            "certified": log.earlier_entries + log.certified_size if log else 0,
            "problem": _problem_of(agency, log, status),
            "has_left": agency not in members if members else None,
        }
        agencies.append(asdict(member) | row | dict(view.reports.get(agency, {})))
    return sorted(agencies, key=_is_well)


def _is_well(row: Mapping[str, Any]) -> bool:
    return not row["problem"] and row["answers"] is not False


def _problem_of(agency: str, log: LogStatus | None, status: NodeStatus) -> str:
    if log and log.fork and log.fork.is_proven:
        return say("this agency's log has forked")
    for failing in status.quorum.failing:
        if failing.agency == agency:
            return translated(restore_sentence(failing.text, status.sentences))
    if log and log.pull_error is not None:
        return say("this agency's log is not being copied: {problem}", log.pull_error)
    if status.lagging is not None and agency in status.lagging.agencies:
        return say("this agency has not cosigned the newest entries of {agency}", status.agency)
    return "" if log else say("no copy yet")


def agency_parts(view: NodeView) -> list[Part]:
    """Return a table of the agencies as a node sees them, and the lines below it."""
    return [*_table_parts(view), *view.below]


def _table_parts(view: NodeView) -> list[Part]:
    agencies = agencies_of(view)
    if not agencies:
        return [say("The status of the agencies is unknown: this node is not reporting it at present.")]
    if len(agencies) == 1:
        return [say("No other agency cosigns this log yet. Entries: {entries}", agencies[0]["entries"])]
    columns = [say("Agency"), say("Answers"), say("Entries here"), say("Certified"), say("Cosigned by")]
    parts: list[Part] = [
        say("The network, as the node of {agency} last saw it:", view.status.agency),
        Table(
            columns=[
                *columns,
                *([say("Release"), say("Replica")] if view.reports else []),
                say("Address"),
                "",
            ],
            rows=[_cells(row, view) for row in agencies[:AGENCIES_SHOWN]],
        ),
    ]
    if more := agencies[AGENCIES_SHOWN:]:
        unwell = sum(not _is_well(row) for row in more)
        parts.append(
            say("… and {more} more, {unwell} with a problem: see --json", more=len(more), unwell=unwell)
        )
    if view.network_problem:
        parts.append(say("Cannot show who answers and who has cosigned: {reason}", view.network_problem))
    return parts


def _cells(row: Mapping[str, Any], view: NodeView) -> list[object]:
    answers = {True: say("yes"), False: say("no"), None: "?"}[row["answers"]]
    if row["has_left"]:
        answers = say("has left")
    elif row["agency"] == view.status.agency:
        answers = say("this node")
    names = row["cosigned_by"]
    if names is None:
        cosigners = "?"
    elif 0 < len(names) <= COSIGNERS_NAMED:
        cosigners = ", ".join(names)
    else:
        cosigners = say("{done} of {total}", done=len(names), total=len(view.members))
    return [
        row["agency"],
        answers,
        row["entries"],
        row["certified"],
        cosigners,
        *(row.get(name) or "?" for name in ("release", "replica") if view.reports),
        row["url"] or "",
        row["problem"],
    ]
