"""``pledger staff backup`` and ``restore``: back up the workspace to a file, and restore it.

The other commands of the group are in the modules that `cli.main.SUBCOMMANDS` names.
"""

from __future__ import annotations

from dataclasses import asdict
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.options import (
    EXISTING_FILE,
    FOLDER,
    command,
    group,
    home_option,
    now,
    passphrase_option,
)
from cli.terminal.prompts import (
    take_passphrase,
    unlock_workspace,
    warn_of_cloud,
    with_session,
)
from pledger.i18n import say
from pledger.workspace.backup.restore import Restorer
from pledger.workspace.backup.save import make_backup
from pledger.workspace.store.folder import (
    open_workspace,
)
from pledger.workspace.sync.session import Session


@command("backup", "pledger staff backup /media/stick")
@click.argument("folder", type=FOLDER)
@with_session
def backup_command(session: Session, folder: Path) -> None:
    """Back up your key, the class register and the signed lists as one encrypted file in a folder.

    Do this every week. The agency's node must be reachable. Backups expire: 15 to 30 days after the node
    erases a record, older backups can restore only the pupils' names.
    """
    path = make_backup(session, folder)
    output.show({"backup": str(path)}, say("The backup is saved: {path}", path))


@command("restore", "pledger staff restore /media/stick")
@click.argument("backup", metavar="FILE", type=click.Path(path_type=Path, exists=True))
@click.option(
    "--node", "url", metavar="URL", default="", help="The node's URL, if it differs from the configured one."
)
@click.option(
    "--backup-passphrase-file",
    type=EXISTING_FILE,
    help="File with the backup's passphrase, if the backup was made with a different key.",
)
@home_option
@passphrase_option
def restore_command(
    backup: Path, url: str, backup_passphrase_file: Path | None, home: Path, passphrase_file: Path | None
) -> None:
    """Restore a backup: after damage, on a new computer, or for a new key.

    If FILE is a folder, the newest backup in it is used. Lists and pupils that are already in the workspace
    are kept. The agency's node must be reachable, so that erased records are not restored.
    """
    restorer = Restorer(
        home=home,
        screen=output,
        now=now,
        own_key=lambda: unlock_workspace(open_workspace(home), passphrase_file),
        passphrase=lambda: take_passphrase(
            backup_passphrase_file or passphrase_file, say("the backup {path}", backup)
        ),
        url=url,
    )
    result = restorer.put_back(backup)
    warn_of_cloud(home)
    output.show(asdict(result) | {"damaged": result.damaged and str(result.damaged)}, *result.lines())


COMMANDS = [
    group(
        "staff",
        "Manage staff keys: list, grant and revoke rights, back up, and deal with a lost key.",
        backup_command,
        restore_command,
    )
]
