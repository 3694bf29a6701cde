"""``pledger workspace backup`` and ``restore``: back up the workspace to a file, and restore it.

The other commands of the group are in the modules that `cli.main.SUBCOMMANDS` names.
"""

from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

import click

from cli.commands.school.lost_key import report_loss
from cli.terminal import output
from cli.terminal.options import (
    EXISTING_FILE,
    FOLDER_ON_DRIVE,
    PathOnDrive,
    check_mode,
    command,
    group,
    home_option,
    now,
    passphrase_option,
)
from cli.terminal.prompts import (
    open_session,
    take_passphrase,
    unlock_workspace,
    warn_of_cloud,
    with_session,
)
from pledger.errors import NoBackupFolder, Usage
from pledger.i18n import say
from pledger.workspace.backup.renewal import ask_for_check, choose_backup_folder
from pledger.workspace.backup.restore import Restorer
from pledger.workspace.backup.save import make_backup
from pledger.workspace.store.folder import (
    open_workspace,
)
from pledger.workspace.store.local.backup_folder import backup_folder
from pledger.workspace.sync.colleagues.second_place import may_enrol
from pledger.workspace.sync.session import Session


@command("backup-folder", "pledger workspace backup-folder /media/stick", "pledger workspace backup-folder")
@click.argument("folder", type=FOLDER_ON_DRIVE, required=False)
@home_option
@passphrase_option
def backup_folder_command(*, folder: Path | None, home: Path, passphrase_file: Path | None) -> None:
    """Choose, change or show the folder in which a backup of the names and scans is kept up to date.

    The folder must be on another disk, and several workspaces can share it. The backup is encrypted, and is
    renewed after each change of the register or of a scan. It has no records: after a restore they are
    downloaded from the node.

    The backup is read back once a day, and by this command. A damaged file is written again.
    """
    with open_session(home, passphrase_file, exchanges=False) as session:
        if folder:
            choose_backup_folder(session, folder)
        else:
            ask_for_check(session)
        chosen = backup_folder(session.store)
    output.show({"folder": chosen and str(chosen)}, say("Backup folder: {folder}", chosen or "-"))


@command("backup", "pledger workspace backup /media/stick")
@click.argument("folder", type=FOLDER_ON_DRIVE)
@with_session
def backup_command(session: Session, folder: Path) -> None:
    """Back up your key, the register and the signed lists as one encrypted file in a folder.

    The agency's node must be reachable. Such backups expire: 15 to 30 days after the node erases a record,
    older backups can restore only the pupils' names.

    If the first enrolment still waits for a backup folder, a folder on another disk becomes it.
    """
    path = make_backup(session, folder)
    if not may_enrol(session.workspace, session.store, session.register, session.now().date()):
        with suppress(NoBackupFolder):  # the enrolment will ask for a folder on another disk
            choose_backup_folder(session, folder)
            output.remark(say("From now on, a backup of the names is kept up to date in {folder}.", folder))
    output.show({"backup": str(path)}, say("The backup is saved: {path}", path))


@command(
    "restore",
    "pledger workspace restore /media/stick",
    "pledger workspace restore --lost",
    "pledger workspace restore --lost --set-aside   (own computer, passphrase forgotten)",
)
@click.argument("backup", metavar="[FILE]", required=False, type=PathOnDrive(path_type=Path, exists=True))
@click.option(
    "--node", "url", metavar="URL", default="", help="The node's URL, if it differs from the configured one."
)
@click.option(
    "--backup-passphrase-file",
    type=EXISTING_FILE,
    help="File with the backup's passphrase, if the backup was made with a different key.",
)
@click.option(
    "--lost",
    "is_lost",
    is_flag=True,
    help="Show what to do if you have forgotten a passphrase, or a computer with a key is lost or stolen.",
)
@click.option("--set-aside", is_flag=True, help="Archive this workspace, so that a new key can be made.")
@home_option
@passphrase_option
def restore_command(
    *,
    backup: Path | None,
    url: str,
    backup_passphrase_file: Path | None,
    is_lost: bool,
    set_aside: bool,
    home: Path,
    passphrase_file: Path | None,
) -> None:
    """Restore a backup, or show what to do after a forgotten passphrase or a lost key.

    If FILE is a folder, the newest backups in it are used. Lists and pupils that are already in the workspace
    are kept. The agency's node must be reachable, so that erased records are not restored.

    --lost needs no FILE and no passphrase; --set-aside belongs to it.
    """
    check_mode("is_lost", own=("set_aside",), shared=("home",))
    if is_lost:
        report_loss(home, set_aside=set_aside)
        return
    if backup is None:
        raise Usage("give the backup's file or folder. If your key or passphrase is lost, add --lost")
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
        "workspace",
        "Back up and restore your workspace, and add colleagues.",
        backup_folder_command,
        backup_command,
        restore_command,
    )
]
