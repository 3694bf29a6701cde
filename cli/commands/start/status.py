"""``pledger status``: shows the status of the workspace, the agency and its node on one screen.

The command asks no question, takes no lock and changes nothing. It leaves out what needs no mention, such as
an empty outbox. If a check fails, the output says so.
"""

import os
from pathlib import Path
from typing import Any

from cli.commands.start.status_section import (
    NodeView,
    Section,
    agencies_of,
    agency_parts,
    joined_sections,
    node_section,
    with_network,
)
from cli.terminal import output
from cli.terminal.options import (
    NODE_PASSPHRASE_OPTION,
    both_passphrase_options,
    command,
    directory_option,
    home_option,
    is_typed,
    now,
    refuse_workspace_passphrase,
)
from cli.terminal.steps import next_steps, step_lines, steps_value
from cli.wording.advice import CALL_THE_OPERATOR, advice_for_code
from cli.wording.answer import Part
from ledger.errors import LedgerError
from pledger.base.files import is_present
from pledger.base.keyfile import read_passphrase
from pledger.client.http_client import HttpClient
from pledger.i18n import say, translated
from pledger.protocol.expiry import is_ending
from pledger.protocol.messages import STOPPED
from pledger.protocol.release import OtherRelease
from pledger.protocol.status import STOPPED_CAUSES, NodeStatus, fetch_status
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.folder import KEY_FILE, WorkspaceFolder, open_workspace
from pledger.workspace.store.from_node.rights import OWN_RIGHTS
from pledger.workspace.store.from_node.unsaved import read_unsaved
from pledger.workspace.store.outbox import count_stages
from pledger.workspace.sync.own_rights import last_day_of, peek_own_rights
from pledger.workspace.sync.receipts import LOOK_TIMEOUT_S
lazy from cli.commands.start.agency_status import agency_status

type _Found = tuple[str, Section, NodeView | None]
"""The status of a workspace or an agency: heading, section, and the node's status if the node answers."""


@command("status", "pledger status")
@home_option
@directory_option
@both_passphrase_options
def status(
    home: Path, directory: Path, passphrase_file: Path | None, node_passphrase_file: Path | None
) -> None:
    """Show the status of the node, the agencies and unsent entries, and when your rights expire.

    For each agency it shows whether it answers your node, how much of its log your node has, and who has
    cosigned all of that. This is your node's word: pledger verify checks the logs. An operator also sees
    each node's release and replica, whether the node may stop now, and whether a restore would be whole.

    The command asks no questions and changes nothing. It shows when your rights expire only if your
    passphrase is given in a file or in the environment.

    Exit code 0: healthy; 3: something needs attention.
    """
    has_workspace = is_present(home / KEY_FILE)
    found = dict[str, _Found]()
    if has_workspace:
        passphrase = read_passphrase(os.environ, passphrase_file)
        found["workspace"] = (say("Staff workspace {path}", home), *_workspace_status(home, passphrase))
    elif node_passphrase_file is None:
        refuse_workspace_passphrase(NODE_PASSPHRASE_OPTION)
    if is_present(directory) or is_typed("directory"):
        examined = agency_status(directory, node_passphrase_file, has_workspace=has_workspace)
        found["agency"] = (say("Agency folder {path}", directory), *examined)
    if found:
        _show(found)
    else:
        _show_next_steps(home, directory)


def _show(found: dict[str, _Found]) -> None:
    """Print each section under its heading, no line twice; then the agencies once for each node."""
    is_healthy = not any(section.needs_attention for _, section, _ in found.values())
    value: dict[str, Any] = {"healthy": is_healthy, "workspace": None, "agency": None}
    parts = list[Part]()
    nodes = dict[tuple[str, str], NodeView]()
    for name, (heading, section, node) in found.items():
        value[name] = section.value | {
            "agencies": node and agencies_of(node),
            "seen_by": node and node.status.agency,
            "network_problem": node and node.network_problem,
        }
        lines = [f"  {line}" for line in section.lines]
        parts += [heading, *(line for line in lines if line not in parts), ""]
        if node is not None:
            nodes[node.status.ledger_id, node.status.agency] = node
    parts += [part for node in nodes.values() for part in agency_parts(node)]
    output.show(value, *parts)
    if not is_healthy:
        output.finish(output.INCOMPLETE)


def _show_next_steps(home: Path, directory: Path) -> None:
    steps = [*next_steps(home), (say("Operator: specify the agency's folder"), "pledger status --dir FOLDER")]
    output.show(
        {"healthy": True, "workspace": None, "agency": None, "next": steps_value(steps)},
        say(
            "There is no staff workspace in {home}, and no agency in {directory}.",
            home=home,
            directory=directory,
        ),
        *step_lines(say("What to do next:"), steps),
    )


def _workspace_status(home: Path, passphrase: str | None) -> tuple[Section, NodeView | None]:
    try:
        workspace = open_workspace(home)
        outbox = _outbox_section(workspace)
        url = workspace.target().url
    except LedgerError as error:
        problem = output.text_of(error)
        advice = output.judge_error(error)[1]
        lines = [say("The workspace cannot be used: {problem}", problem), *filter(None, [advice])]
        return Section(value={"problem": problem}, lines=lines, needs_attention=True), None
    settings = workspace.settings
    whose = Section(
        value={"agency": settings.agency, "unit": settings.unit},
        lines=[say("Organisation {unit}, at agency {agency}.", unit=settings.unit, agency=settings.agency)],
    )
    try:
        view = _fetch_own_status(workspace)
        node = node_section(url, view.status)
        if view.status.waiting:
            is_stopped = isinstance(view.status, NodeStatus) and view.status.cause in STOPPED_CAUSES
            advice = advice_for_code(STOPPED).page_todo if is_stopped else CALL_THE_OPERATOR
            node = joined_sections(node, Section(lines=[translated(advice)]))
    except LedgerError as error:
        problem = output.text_of(error)
        view = None
        if isinstance(error, OtherRelease):
            line = say("The workspace cannot be used: {problem}", problem)
            passphrase = None  # the node would not tell the rights either
        else:
            line = say("The node cannot be reached: {problem}", problem)
        node = Section(
            value={"url": url, "is_recording": False, "node_problem": problem},
            lines=[line],
            needs_attention=True,
        )
    rights = _rights_section(workspace, passphrase, is_reached=view is not None)
    return joined_sections(whose, node, outbox, rights), view


def _fetch_own_status(workspace: WorkspaceFolder) -> NodeView:
    """Return the status of the workspace's node; raise `Unreachable` if another node answers there."""
    target = workspace.target()
    with HttpClient(target.url, LOOK_TIMEOUT_S, node=target.node) as client:
        status = client.run(fetch_status())
        client.check_release()
        return with_network(status, client)


def _outbox_section(workspace: WorkspaceFolder) -> Section:
    """Count the waiting, refused and uncertified entries. A ledger with one agency needs no cosignatures."""
    has_witnesses = len(workspace.rosters()[-1].agencies) > 1
    stages = count_stages(workspace.database_path)
    waiting = stages["waiting"]
    refused = stages["refused"]
    uncertified = stages["accepted"] if has_witnesses else 0
    is_unsaved = read_unsaved(workspace.database_path) is not None
    lines = [
        (is_unsaved, say("The latest changes were not saved safely yet. To ask again: pledger outbox send")),
        (waiting, say("Entries waiting to be sent: {entries}. Type: pledger outbox send", waiting)),
        (refused, say("Entries that the node has refused: {entries}. See why: pledger outbox list", refused)),
        (
            uncertified,
            say(
                "Accepted entries whose certified receipt is not on this computer yet: {entries}. The next "
                "pledger outbox send fetches the receipts, even if it has nothing to send",
                uncertified,
            ),
        ),
    ]
    return Section(
        value={"waiting": waiting, "refused": refused, "uncertified": uncertified, "is_unsaved": is_unsaved},
        lines=[line for count, line in lines if count],
        needs_attention=bool(waiting or refused or is_unsaved),
    )


def _rights_section(workspace: WorkspaceFolder, passphrase: str | None, *, is_reached: bool) -> Section:
    """Report when the key's rights expire. Ask the node, or use the cached answer if it is unreachable."""
    if passphrase is None:
        return Section(value={"rights": None})
    try:
        signer = workspace.unlock(passphrase)
        if is_reached:
            last_day = last_day_of(peek_own_rights(workspace, signer, output, now))
        else:
            last_day = last_day_of(OWN_RIGHTS.read(SealedStore(workspace.database_path, signer)))
    except LedgerError as error:
        return _rights_not_shown(output.text_of(error))
    if last_day and workspace.has_agency_left():
        line = say("Your agency has left the ledger. You can go on reading and downloading your records.")
        return Section(value={"rights": {"has_rights": True, "last_day": None}}, lines=[line])
    today = now().date()
    has_rights = last_day is not None and last_day >= today
    if not is_reached and not has_rights:
        return _rights_not_shown(say("the node cannot be reached"))
    if not has_rights:
        line = say(
            "Your key has no rights at present: ask the registrar. For a new key, pledger join shows the "
            "check code."
        )
    elif is_ending(last_day, today):
        line = say(
            "Your rights end on {day}. Ask the registrar to renew the rights of your organisation.", last_day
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
        value={"rights": None}, lines=[say("Cannot show when your rights expire: {reason}", reason)]
    )


COMMANDS = [status]
