"""Decides whether the pupils' names have a second place: a backup folder or a colleague.

No node has the names. So a workspace without a second place may not enrol its first pupil. A workspace that
has pupils already goes on working, and the terminal and the office ask the next person who uses it.

A folder on the workspace's own disk is lost with that disk, so it counts only in a trial.
"""

from datetime import date
from itertools import chain
from pathlib import Path

from ledger.days import day_number
from ledger.records.rights import is_kept_by
from pledger.errors import NoBackupFolder
from pledger.workspace.store.database import reading
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.folder import Settings, WorkspaceFolder
from pledger.workspace.store.from_node.missing import NAMES_SAVED
from pledger.workspace.store.local.backup_folder import (
    RENEWAL,
    RenewalState,
    folder_in_environment,
    state_in_force,
)
from pledger.workspace.store.local.colleagues import read_colleagues
from pledger.workspace.store.register import Register
from pledger.workspace.sync.session import Session


def is_second_place(workspace: WorkspaceFolder, state: RenewalState) -> bool:
    """Return whether a backup folder counts as a second place."""
    return bool(state.folder) and (state.is_other_disk or workspace.is_trial())


def has_second_place(workspace: WorkspaceFolder, store: SealedStore, today: date) -> bool:
    """Return whether the workspace has a backup folder that counts, or exchanges names with a colleague.

    No drive is touched. So a new folder in the environment counts until `check_may_enrol` has looked at it.
    """
    state = RENEWAL.read(store)
    named = folder_in_environment()
    is_new = named is not None and not state.is_at(named)
    return is_new or is_second_place(workspace, state) or _has_colleague(store, today)


def _has_colleague(store: SealedStore, today: date) -> bool:
    """Return whether a colleague keeps the names too.

    A colleague counts once files have gone both ways, and until her rights or the exchange end. A feed does
    not count, because it gives no names back.
    """
    return any(
        colleague.names_given
        and not colleague.is_feed
        and not "" < colleague.until < today.isoformat()
        and (colleague.lines_taken or NAMES_SAVED.get(store, colleague.key) is not None)
        for colleague in read_colleagues(store).all
    )


def has_own_pupils(settings: Settings, register: Register) -> bool:
    """Return whether the register has pupils, besides those whose names a school has given to an issuer."""
    return any(
        not settings.is_issuer or is_kept_by(line.pseudonym, settings.unit)
        for line in chain(register.pupils.values(), register.withdrawn)
    )


def may_enrol(workspace: WorkspaceFolder, store: SealedStore, register: Register, today: date) -> bool:
    """Return whether the workspace has a second place, or has had its first enrolment already."""
    return has_own_pupils(workspace.settings, register) or has_second_place(workspace, store, today)


def check_may_enrol(session: Session) -> None:
    """Raise `NoBackupFolder` unless `may_enrol`, and `Usage` if the environment names an unfit folder."""
    if not has_own_pupils(session.workspace.settings, session.register):
        today = day_number(session.now().date())
        check_may_back_up_in(session, state_in_force(session.store, session.workspace.home, today))


def check_may_back_up_in(session: Session, state: RenewalState) -> None:
    """Raise `NoBackupFolder` if the first enrolment would have no second place with this backup folder."""
    if (
        has_own_pupils(session.workspace.settings, session.register)
        or is_second_place(session.workspace, state)
        or _has_colleague(session.store, session.now().date())
    ):
        return
    if state.folder:
        raise NoBackupFolder(
            "{path} is on the same disk as your workspace, so the names and their backup would be lost "
            "together. Choose a folder on a USB drive or a network drive, or add a colleague",
            state.folder,
        )
    raise NoBackupFolder(
        "nobody was enrolled: the names would be on this computer only, and would be lost with it. "
        "First choose a backup folder, or add a colleague"
    )


def is_sure_to_lack_second_place(database_path: Path) -> bool:
    """Return whether a workspace has no pupil, no backup folder and no colleague. Needs no key."""
    query = "SELECT 1 FROM sealed_rows WHERE kind IN ('register', ?, ?)"
    with reading(database_path) as database:
        found = database.execute(query, [RENEWAL.name, NAMES_SAVED.name]).fetchone()
    return not (found or folder_in_environment())
