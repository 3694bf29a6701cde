"""``pledger status``: says on one screen how things stand for whoever types it.

The command asks no question, takes no lock and changes nothing. What it cannot find out is named as not
shown.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, TypeAlias

from cli.terminal import output
from cli.terminal.answer import Part
from cli.terminal.options import command, directory_option, home_option, is_typed, now, passphrase_option
from cli.terminal.status_section import (
    NodeStatus,
    Section,
    agencies_of,
    agency_parts,
    joined_sections,
    node_section,
    parse_status,
)
from cli.terminal.steps import next_steps, step_lines, steps_value
from ledger.errors import LedgerError
from pledger.base.keyfile import read_passphrase
from pledger.client.http_client import HttpClient
from pledger.i18n import say
from pledger.protocol.messages import Unreachable
from pledger.protocol.procedures import fetch_json
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.folder import KEY_FILE, WorkspaceFolder, open_workspace
from pledger.workspace.store.outbox import count_stages
from pledger.workspace.sync.own_rights import OWN_RIGHTS, is_ending, last_day_of, peek_own_rights
from pledger.workspace.sync.receipts import LOOK_TIMEOUT_S

_Found: TypeAlias = tuple[str, Section, NodeStatus | None]
"""A workspace or an agency: the heading, how it stands, and its node's status if the node answers."""


@command("status", "pledger status")
@home_option
@directory_option
@passphrase_option
def status(home: Path, directory: Path, passphrase_file: Path | None) -> None:
    """Say how things stand on this computer: node, agencies, what waits, and when rights end.

    Asks nothing and changes nothing. The last day of your own rights is shown only with the passphrase, from
    a file or the environment.

    Exit code 0: healthy; 3: something needs attention.
    """
    has_workspace = (home / KEY_FILE).exists()
    found = dict[str, _Found]()
    if has_workspace:
        passphrase = read_passphrase(os.environ, passphrase_file)
        found["workspace"] = (say("Staff workspace {path}", home), *_workspace_status(home, passphrase))
    if directory.exists() or is_typed("directory"):
        from cli.terminal.agency_status import agency_status

        examined = agency_status(directory, passphrase_file, has_workspace=has_workspace)
        found["agency"] = (say("Agency folder {path}", directory), *examined)
    if found:
        _show(found)
    else:
        _show_next_steps(home, directory)


def _show(found: dict[str, _Found]) -> None:
    """Print each section under its heading, then the agencies once for each node."""
    is_healthy = not any(section.needs_attention for _, section, _ in found.values())
    value: dict[str, Any] = {"healthy": is_healthy, "workspace": None, "agency": None}
    parts, nodes = list[Part](), dict[tuple[str, str], NodeStatus]()
    for name, (heading, section, node) in found.items():
        value[name] = section.value | {"agencies": node and agencies_of(node)}
        parts += [heading, *(f"  {line}" for line in section.lines), ""]
        if node is not None:
            nodes[node.ledger_id, node.agency] = node
    parts += [part for node in nodes.values() for part in agency_parts(node)]
    output.show(value, *parts, *([] if nodes else [say("The agencies are not shown without the node.")]))
    if not is_healthy:
        output.finish(output.INCOMPLETE)


def _show_next_steps(home: Path, directory: Path) -> None:
    steps = [*next_steps(home), (say("Operator: name the agency's folder"), "pledger status --dir FOLDER")]
    output.show(
        {"healthy": True, "workspace": None, "agency": None, "next": steps_value(steps)},
        say("There is no staff workspace in {home}, and no agency in {directory}.", home, directory),
        *step_lines(say("What to do next:"), steps),
    )


def _workspace_status(home: Path, passphrase: str | None) -> tuple[Section, NodeStatus | None]:
    """Return how a workspace stands, and its node's status if the node answers."""
    try:
        workspace = open_workspace(home)
        outbox = _outbox_section(workspace)
        url = workspace.target().url
    except LedgerError as error:
        problem, advice = output.text_of(error), output.judge_error(error)[1]
        lines = [say("The workspace cannot be used: {problem}", problem), *filter(None, [advice])]
        return Section(value={"problem": problem}, lines=lines, needs_attention=True), None
    settings = workspace.settings
    whose = Section(
        value={"agency": settings.agency, "unit": settings.unit},
        lines=[say("School or issuer {unit}, at agency {agency}.", settings.unit, settings.agency)],
    )
    try:
        node_status = _fetch_own_status(workspace)
        node = node_section(url, node_status)
    except LedgerError as error:
        problem, node_status = output.text_of(error), None
        node = Section(
            value={"url": url, "is_recording": False, "node_problem": problem},
            lines=[say("The node cannot be reached: {problem}", problem)],
            needs_attention=True,
        )
    rights = _rights_section(workspace, passphrase, is_reached=node_status is not None)
    return joined_sections(whose, node, outbox, rights), node_status


def _fetch_own_status(workspace: WorkspaceFolder) -> NodeStatus:
    """Return the status of the workspace's node; raise `Unreachable` if another node answers there."""
    settings = workspace.settings
    with HttpClient(settings.url, LOOK_TIMEOUT_S) as client:
        status = parse_status(client.run(fetch_json("/v1/status")))
    if (status.ledger_id, status.agency) != (settings.ledger_id, settings.agency):
        raise Unreachable("the node of another agency or ledger answers at {url}", settings.url)
    return status


def _outbox_section(workspace: WorkspaceFolder) -> Section:
    """Count the entries that are not finished. With a single agency, a receipt needs no cosignatures."""
    has_witnesses = len(workspace.rosters()[-1].agencies) > 1
    stages = count_stages(workspace.database_path)
    waiting, refused = stages["waiting"], stages["refused"]
    uncertified = stages["accepted"] if has_witnesses else 0
    lines = [
        (waiting, say("Entries that wait to be sent: {entries}. Type: pledger outbox send", waiting)),
        (refused, say("Entries that the node has refused: {entries}. See why: pledger outbox list", refused)),
        (
            uncertified,
            say(
                "Accepted entries without a certified receipt here: {entries}. Fetch the receipts: pledger "
                "outbox send",
                uncertified,
            ),
        ),
    ]
    return Section(
        value={"waiting": waiting, "refused": refused, "uncertified": uncertified},
        lines=[line for count, line in lines if count] or [say("No entry waits to be sent.")],
        needs_attention=bool(waiting or refused),
    )


def _rights_section(workspace: WorkspaceFolder, passphrase: str | None, *, is_reached: bool) -> Section:
    """Say when the key's rights end: as the node says, or else as the office has heard it last."""
    if passphrase is None:
        return _rights_not_shown(say("it needs your passphrase (--passphrase-file, PLEDGER_PASSPHRASE)"))
    try:
        signer = workspace.unlock(passphrase)
        if is_reached:
            last_day = last_day_of(peek_own_rights(workspace, signer, output, now))
        else:
            last_day = last_day_of(OWN_RIGHTS.read(SealedStore(workspace.database_path, signer)))
    except LedgerError as error:
        return _rights_not_shown(output.text_of(error))
    today = now().date()
    has_rights = last_day is not None and last_day >= today
    if not is_reached and not has_rights:
        return _rights_not_shown(say("the node cannot be asked"))
    if not has_rights:
        line = say(
            "Your key has no rights at present: ask the registrar. For a new key, pledger join shows the "
            "check code."
        )
    elif is_ending(last_day, today):
        line = say(
            "Your rights end on {day}. Ask the registrar to renew the rights of your school.", last_day
        )
    else:
        line = say("Your rights end on {day}.", last_day)
    return Section(
        value={"rights": {"has_rights": has_rights, "last_day": last_day and last_day.isoformat()}},
        lines=[line],
        needs_attention=not has_rights,
    )


def _rights_not_shown(reason: str) -> Section:
    return Section(
        value={"rights": None}, lines=[say("The end of your rights is not shown: {reason}", reason)]
    )


COMMANDS = [status]
