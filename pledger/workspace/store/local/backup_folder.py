"""Stores the backup folder of a workspace, and the state of the backup that is renewed there.

`pledger.workspace.backup.renewal` writes that backup.
"""

import os
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path

from pledger.base import system
from pledger.base.drives import on_drive
from pledger.base.files import disk_errors, is_folder
from pledger.errors import Usage
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue

RETRY_S = 2
"""Seconds to wait for a drive that has failed before on the same day."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RenewalState:
    """Where the backup is renewed, and what was last written there."""

    folder: str = ""
    """An absolute path without links; an empty text if no folder was chosen yet."""
    named: str = ""
    """The absolute path by which a person has named the folder. It may lead through links."""
    is_other_disk: bool = False
    """Whether the folder was on another disk than the workspace when it was last seen."""
    number: int = 0
    """Number of the newest backup that this workspace has begun to write, or has restored."""
    digest: bytes = b""
    """Digest of the content of the last complete backup in the folder."""
    held_scans: frozenset[int] = frozenset()
    """The topics of the scans that this workspace had at the last renewal or restore. Only the files of
    these scans are ever deleted."""
    checked_on: int = 0
    """The day, since 1970, on which the backup was last read back."""
    failed_on: int = 0
    problem: str = ""
    """Why the last renewal failed (`ledger.sentence.pack`); an empty text after a success."""

    def is_at(self, folder: Path) -> bool:
        """Return whether a path is a known name of the backup folder. The drive is not touched."""
        return os.path.abspath(folder) in (self.folder, self.named)

    def patience_s(self, today: int) -> int | None:
        """Return a short limit for the drive's first answer if it has failed today; else None."""
        return RETRY_S if self.problem and self.failed_on == today else None

    def moved_to(self, folder: Path, home: Path, patience_s: int | None = None) -> RenewalState:
        """Return the state for another folder of the workspace ``home``; raise as `check_folder` does."""
        real, is_other_disk = check_folder(folder, home, patience_s)
        kept = self if str(real) == self.folder else RenewalState(number=self.number)
        return replace(kept, folder=str(real), named=os.path.abspath(folder), is_other_disk=is_other_disk)

    def after_restoring(self, number: int, scans: Iterable[int]) -> RenewalState:
        """Return the state of a workspace that has all names of backup ``number``, and these ``scans``."""
        return replace(
            self, number=max(self.number, number), digest=b"", held_scans=frozenset(scans), problem=""
        )


RENEWAL = SealedValue("backup_renewal", RenewalState, Backup.ALONG)


LAST_BACKUP = SealedValue("last_backup", tuple[str, ...], Backup.WITH_RECORDS)
"""Folder and day (ISO) of the last backup; empty before the first."""
SCAN_FILES = SealedValue("scan_files", tuple[str, ...], Backup.WITH_RECORDS)
"""In the database of a backup: the names of the files with its scans."""


def folder_in_environment() -> Path | None:
    """Return the backup folder that the environment names, which replaces the stored folder; or None."""
    named = os.environ.get(system.BACKUP_VARIABLE, "").strip()
    return Path(os.path.abspath(os.path.expanduser(named))) if named else None


def backup_folder(store: SealedStore) -> Path | None:
    """Return the folder in which the backup is renewed; None if there is none."""
    stored = RENEWAL.read(store).folder
    return folder_in_environment() or (Path(stored) if stored else None)


def state_in_force(store: SealedStore, home: Path, today: int) -> RenewalState:
    """Return the state for the `backup_folder`. Raises like `check_folder` if the environment has changed."""
    state = RENEWAL.read(store)
    named = folder_in_environment()
    return state.moved_to(named, home, state.patience_s(today)) if named and not state.is_at(named) else state


def check_folder(folder: Path, home: Path, patience_s: int | None = None) -> tuple[Path, bool]:
    """Return a backup folder's path without links, and whether it is on another disk than ``home``.

    Raises `Usage` unless the folder exists outside the workspace ``home``, and `StoreError` if it hangs.
    """

    def look() -> tuple[Path, bool]:
        with disk_errors(folder):
            real = Path(os.path.realpath(folder))
            if real.is_relative_to(home.resolve()):
                raise Usage(
                    "{path} is inside the workspace and would be lost with it: choose another disk", folder
                )
            if not is_folder(folder):
                raise Usage(
                    "there is no folder {path}: create it first, or copy its path from the file manager",
                    folder,
                )
            return real, not system.is_on_one_disk(folder, home)

    return on_drive(folder, look, patience_s=patience_s)
