"""Keeps the text of each model notice whose hash was signed, in the workspace and in its backups."""

from __future__ import annotations

import hashlib
from pathlib import Path

from pledger.base.files import make_folder, read_file, replace_file
from pledger.workspace.store.encrypted import SealedStore, SealedValue

FOLDER = "notices"
_IN_BACKUP = SealedValue("notices", tuple[bytes, ...])
"""The files of `FOLDER`, in the database of a backup."""
_FILE_BYTES_MAX = 1024 * 1024
"""A notice in two languages has less than 20 kB."""


def notice_path(data: bytes, home: Path) -> Path:
    """Return where the workspace ``home`` keeps a notice."""
    return home / FOLDER / f"{hashlib.sha256(data).hexdigest()[:16]}.txt"


def write_notice(data: bytes, home: Path) -> None:
    """Write a notice into the workspace ``home``."""
    make_folder(home / FOLDER)
    replace_file(notice_path(data, home), data)


def pack_notices(home: Path, backup: SealedStore) -> None:
    """Copy the privacy notices of the workspace ``home`` into the database of its backup."""
    paths = sorted((home / FOLDER).glob("*.txt"))
    _IN_BACKUP.write(backup, tuple(read_file(path, bytes_max=_FILE_BYTES_MAX) for path in paths))


def unpack_notices(backup: SealedStore, home: Path) -> None:
    """Write the privacy notices in the database of a backup into the workspace ``home``."""
    for data in _IN_BACKUP.read(backup):
        write_notice(data, home)
