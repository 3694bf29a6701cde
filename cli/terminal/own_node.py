"""Waits for the node that ``pledger init`` has made on this machine, while that node starts.

People type ``pledger node run &`` and the next command at once. No command waits for another machine's node:
a school without a network must be able to sign at once.
"""

import time
from contextlib import suppress

from cli.terminal import output
from pledger.i18n import say
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.node_name import fetch_identity
from pledger.workspace.store.folder import WorkspaceFolder
lazy from pledger.client.http_client import HttpClient
lazy from pledger.workspace.sync.session import Session

START_MAX_S = 20.0
"""Seconds to wait. A node starts in about two seconds, and in ten on a busy machine."""
QUIET_S = 3.0
"""Seconds after which a message tells the user that the command is waiting."""
POLL_S = 0.1
_STARTING = ("empty", "peers_silent")
"""The values of ``cause`` in the status of a node that is still starting."""


def await_node_of(session: Session) -> None:
    """Run `await_own_node`, unless the node gives its digest, which the session needs anyway."""
    if session.is_offline:
        return
    if session.workspace.settings.has_own_node and session.digest is None:
        with suppress(Unreachable):
            session.note_digest(session.fetch_digest())
    if session.digest is None:
        await_own_node(session.workspace)


def await_own_node(workspace: WorkspaceFolder) -> None:
    """Return when the workspace's node has started, or after `START_MAX_S`. The caller reports a failure.

    Raises `Unreachable` if the node of another ledger has taken the port, such as that of an earlier trial.
    """
    if not workspace.settings.has_own_node:
        return
    url = workspace.settings.url
    start_s = time.monotonic()
    is_told = False
    ledger_id = workspace.settings.ledger_id
    while _is_starting(url, ledger_id) and (waited_s := time.monotonic() - start_s) < START_MAX_S:
        if waited_s > QUIET_S and not is_told:
            output.remark(
                say(
                    "Waiting for the node at {url}. If it is not running, start it with: pledger node run",
                    url,
                )
            )
            is_told = True
        time.sleep(POLL_S)


def _is_starting(url: str, ledger_id: str) -> bool:
    try:
        with HttpClient(url, START_MAX_S) as client:
            found = client.run(fetch_identity())
    except (Unreachable, ProblemAnswer) as error:
        return type(error) is Unreachable  # nobody listens yet; its subclasses are other errors
    if found.ledger_id not in (None, ledger_id):
        raise Unreachable(
            "the node of another ledger answers at {url}: stop it, and start yours with pledger node run", url
        )
    return found.cause in _STARTING
