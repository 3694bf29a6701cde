"""Builds the operator's part of ``pledger status``.

The command loads this module only where it finds an agency's folder, so that staff load no server code.
"""

from dataclasses import asdict, replace
from pathlib import Path

from cli.commands.agency.agency_prompts import known_node_passphrase
from cli.commands.agency.doctor_text import all_clear_lines, finding_lines, finding_value, replication_lines
from cli.commands.agency.outlook_text import open_votes, outlook_lines, outlook_value, report_value
from cli.commands.start.status_section import (
    NodeView,
    Section,
    joined_sections,
    node_section,
    with_network,
)
from cli.terminal import output
from cli.terminal.options import dir_words, now
from ledger.errors import LedgerError
from node.admin.reach.local_address import ANSWER_S
from node.admin.server.doctor import Examination, examine_directory
from node.admin.server.outlook import fetch_outlook
from node.directory.config import Config, load_config
from node.directory.stored_passphrase import read_stored_passphrase
from pledger.base import system
from pledger.client.http_client import HttpClient
from pledger.client.kept_request import kept_request
from pledger.i18n import say, translated
from pledger.protocol.status import NodeStatus, Status


def agency_status(
    directory: Path, passphrase_file: Path | None, *, has_workspace: bool
) -> tuple[Section, NodeView | None]:
    """Return the agency's section of the status output, and its node's status if the node answers.

    If the user also has a workspace, a passphrase in the environment is for the staff key, and is not used.
    """
    here = dir_words(directory)  # before the change of user, which also changes the usual folder
    with system.as_owner(directory):
        if has_workspace and passphrase_file is None:
            passphrase = read_stored_passphrase(directory)
        else:
            passphrase = known_node_passphrase(directory, passphrase_file)
        examined = examine_directory(directory, passphrase, int(now().timestamp()))
        doctor = _doctor_section(examined, directory, here, has_passphrase=passphrase is not None)
        if not examined.url:
            unread = Section(lines=[say("Node and votes are not shown, because node.toml cannot be read.")])
            return joined_sections(unread, doctor), None
        config = load_config(directory)
        view = None
        if examined.status is not None and examined.status.agency == config.agency:
            with HttpClient(examined.url, ANSWER_S) as client:
                view = with_network(examined.status, client)
        view, outlook = _with_outlook(config, view)
        votes = _votes_section(config, here, view)
    if view is None:
        silent = Section(
            value={"url": examined.url, "is_recording": False},
            lines=[say("The node does not answer at {url}.", examined.url)],
        )
        return joined_sections(silent, votes, doctor), None
    replicas = _replication_section(view.status)
    all_clear = _all_clear_section(view.status)
    node = node_section(examined.url, view.status)
    return joined_sections(node, replicas, all_clear, votes, outlook, doctor), view


def _with_outlook(config: Config, view: NodeView | None) -> tuple[NodeView | None, Section]:
    """Ask the other nodes, and add to a view what a stop would hold up and what a restore would keep."""
    unknown = Section(value={"outlook": None})
    if view is None or not isinstance(view.status, NodeStatus):
        return view, unknown
    try:
        outlook = fetch_outlook(config, view.status)
    except LedgerError:  # the doctor's section names the fault of the folder
        return view, unknown
    reports = {agency: report_value(outlook, agency) for agency in outlook.roster.agencies}
    view = replace(view, reports=reports, below=outlook_lines(outlook))
    return view, Section(value={"outlook": outlook_value(outlook)})


def _all_clear_section(status: Status) -> Section:
    awaited = status.all_clear if isinstance(status, NodeStatus) else None
    return Section(value={"all_clear": asdict(awaited) if awaited else None}, lines=all_clear_lines(status))


def _replication_section(status: Status) -> Section:
    """Say where the records are replicated, and how far each partner is behind."""
    if isinstance(status, NodeStatus) and status.replication:
        return Section(value={"replication": asdict(status.replication)}, lines=replication_lines(status))
    return Section(value={"replication": None})


def _votes_section(config: Config, here: str, view: NodeView | None) -> Section:
    """Describe the open votes: on the agency's own request to join, or on the next roster."""
    try:
        if request := kept_request(config.directory):
            line = say(
                "The agency has asked to join, with the check code {code}. When the others have voted: "
                "{command}",
                code=request.check_code,
                command=f"pledger join{here}",
            )
            return Section(value={"check_code": request.check_code}, lines=[line])
        silent = [agency for agency, report in view.reports.items() if not report["answers"]] if view else []
        value, lines = open_votes(config, here, silent)
    except (LedgerError, OSError) as error:
        lines = [say("Votes are not shown: {problem}", output.text_of(error))]
        return Section(value={"votes": None}, lines=lines)
    return Section(value={"votes": value}, lines=lines)


def _doctor_section(examined: Examination, directory: Path, here: str, *, has_passphrase: bool) -> Section:
    findings = [finding_value(finding, directory, examined) for finding in examined.findings]
    warnings = [translated(text) for text in (*examined.reminders, *examined.warnings)]
    lines = [*finding_lines(findings), *(say("warning: {warning}", text) for text in examined.reminders)]
    if count := len(examined.warnings):
        command = f"pledger node doctor{here}"
        lines.append(
            say("Warnings about this server: {number}. See: {command}", number=count, command=command)
        )
    lines = lines or [say("pledger node doctor finds no problems.")]
    if not has_passphrase:
        lines.append(
            say(
                "Not checked: whether the node's keys and records can be decrypted. That check needs the "
                "node's passphrase."
            )
        )
    return Section(
        value={"findings": findings, "warnings": warnings, "are_keys_checked": has_passphrase},
        lines=lines,
        needs_attention=bool(findings),
    )
