"""Gets the backup folder from an option or a person, if the pupils' names have no second place."""

import os
from collections.abc import Iterator
from pathlib import Path

import click

from cli.terminal import output
from cli.terminal.lacks import Lack
from ledger.errors import LedgerError
from pledger.i18n import say
from pledger.workspace.backup.renewal import choose_backup_folder
from pledger.workspace.store.database import DATABASE_FILE
from pledger.workspace.sync.colleagues.second_place import (
    has_own_pupils,
    has_second_place,
    is_sure_to_lack_second_place,
    may_enrol,
)
from pledger.workspace.sync.session import Session


def lack_of_backup_folder(workspace: Session | Path, given: Path | None) -> Iterator[Lack]:
    """Yield ``--backup-folder`` if an enrolment needs it. ``workspace`` is a path while the key is locked."""
    if isinstance(workspace, Path):
        is_needed = is_sure_to_lack_second_place(workspace / DATABASE_FILE)
    else:
        is_needed = not _may_enrol(workspace)
    if is_needed and given is None:
        text = say(
            "a folder on another disk, in which a backup of the names is kept up to date; not needed if you "
            "have a colleague (pledger workspace colleagues)"
        )
        yield Lack(["--backup-folder", "BACKUP_FOLDER"], text)


def ask_before_first_enrolment(session: Session) -> None:
    """Ask a person for the backup folder, if nobody may be enrolled without it."""
    if output.is_attended() and not _may_enrol(session):
        _ask(session, say("Backup folder"), is_required=True)


def ask_if_names_are_unsaved(session: Session) -> None:
    """Ask a person for the backup folder, if the workspace has pupils but no second place.

    A command with ``--yes`` may be part of a script, and asks nothing.
    """
    context = click.get_current_context(silent=True)
    options = context.params if context else {}
    if (
        output.is_attended()
        and not any(options.get(name) for name in ("yes", "dry_run", "backup_folder"))
        and has_own_pupils(session.workspace.settings, session.register)
        and not has_second_place(session.workspace, session.store, session.now().date())
    ):
        _ask(session, say("Backup folder (Enter to choose it later)"), is_required=False)


def _may_enrol(session: Session) -> bool:
    return may_enrol(session.workspace, session.store, session.register, session.now().date())


def _ask(session: Session, question: str, *, is_required: bool) -> None:
    output.remark(
        say(
            "The server has no names: if this computer is lost, nobody can tell whose the records are. "
            "Choose a folder on a USB drive or a network drive, and an encrypted backup will be kept there."
        )
    )
    while typed := output.ask_choice(question, {}, is_required=is_required):
        try:
            choose_backup_folder(session, Path(os.path.expanduser(typed.strip("\"'"))))
        except LedgerError as error:
            output.remark(output.text_of(error))
        else:
            return
