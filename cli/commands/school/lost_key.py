"""``pledger workspace restore --lost``: lists the steps after a forgotten passphrase or a stolen computer.

Nobody can reset a passphrase. Without the key, unsent entries in the outbox are lost and must be typed again.
The key is permanently revoked, and a new key gets the rights. Entries from before the loss stay valid;
entries after a chosen position in the log are marked as suspect. Names and records are recovered from a
colleague.
"""

from __future__ import annotations

import datetime
from collections.abc import Sequence
from pathlib import Path

from cli.terminal import output
from cli.wording.answer import Table
from ledger.errors import LedgerError
from pledger.errors import Usage
from pledger.i18n import headings, say, say_word, translated
from pledger.workspace.store.folder import (
    Settings,
    WorkspaceFolder,
    open_workspace,
    put_aside,
)
from pledger.workspace.store.outbox import count_unsent
from pledger.workspace.sync.lost_key import SuspectEntries, find_suspect_entries


def report_loss(home: Path, key: bytes | None, since: datetime.date | None, *, set_aside: bool) -> None:
    """Show the steps after the loss of a key, by default the workspace's own. No passphrase is needed."""
    workspace = open_workspace(home)
    own_key = workspace.public_key()
    lost = key or own_key
    if set_aside and lost != own_key:
        raise Usage("{home} was not archived, because its key is not the one that you reported as lost", home)
    written = _find_entries_of(workspace, lost, since) if since else None
    suspect = f"{written.start.era}:{written.start.index}" if written else ""
    unsent = count_unsent(workspace.database_path) if lost == own_key else None
    kept = put_aside(workspace) if set_aside else None
    steps = _steps_after_loss(workspace.settings, lost.hex(), suspect)
    lines = [say("lost key  {key}", lost.hex())]
    if written:
        lines.append(
            say(
                "the key has signed {count} entry since that day; it stays valid, but will be marked as "
                "suspect",
                written.count,
                plural="the key has signed {count} entries since that day; they stay valid, but will be "
                "marked as suspect",
            )
        )
    if unsent:
        lines.append(
            say(
                "{count} entry in the outbox has not been accepted by the node, and cannot be decrypted "
                "without the lost key",
                unsent,
                plural="{count} entries in the outbox have not been accepted by the node, and cannot be "
                "decrypted without the lost key",
            )
        )
    if kept:
        lines.append(say("the workspace was archived in {path}", kept))
    output.show(
        {
            "key": lost.hex(),
            "suspect_from": suspect or None,
            "written_since": written.count if written else None,
            "unsent": unsent,
            "set_aside": str(kept) if kept else None,
            "steps": [{"who": who, "what": what, "type": typed} for who, what, typed in steps],
        },
        *lines,
        Table(
            columns=headings(["who", "what", "command"]),
            rows=[(say_word("who", who), what, typed) for who, what, typed in steps],
        ),
    )


def _find_entries_of(workspace: WorkspaceFolder, lost: bytes, since: datetime.date) -> SuspectEntries | None:
    """Search the node's public log for the entries that the lost key signed since a day.

    Return None if the log cannot be read; the registrar can find the first suspect entry later.
    """
    try:
        with output.progress() as progress:
            return find_suspect_entries(workspace.target(), lost, since, progress)
    except LedgerError as error:
        output.remark(
            say(
                "the log could not be read, so the first suspect entry is unknown: {problem}",
                translated(str(error)),
            )
        )
        return None


def _steps_after_loss(settings: Settings, key: str, suspect: str) -> Sequence[tuple[str, str, str]]:
    """Return the steps after the loss of a staff key: who acts, the task, and the command to type."""
    unit = f"{'--issuer' if settings.is_issuer else '--school'} {settings.unit}"
    return (
        (
            "registrar",
            say("revokes the key at once"),
            f"pledger staff revoke {key} --suspect-from {suspect or 'ERA:INDEX'} --dir DIR",
        ),
        ("you", say("create a new key on a computer that you trust"), f"pledger join INVITATION {unit}"),
        ("registrar", say("grants rights to the new key"), "pledger admit CODE"),
        (
            "you",
            say("choose the shared folder, and read your check code out to a colleague"),
            "pledger workspace colleagues --join --shared-folder FOLDER",
        ),
        (
            "colleague",
            say("enters your code, which sends the pupils' names and records to your new key"),
            "pledger workspace colleagues --add CODE",
        ),
        (
            "you",
            say("import the unsent lists again; existing records do not change"),
            "pledger import LIST --again ...",
        ),
    )
