"""Keeps what belongs to the papers for families: the state of slips, privacy notices and e-mail addresses."""

import hashlib
from collections.abc import Iterable, Mapping
from pathlib import Path

from pledger.base.files import make_folder, read_file, replace_file
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue

UNPRINTED = SealedValue("unprinted_slips", frozenset[str], Backup.AT_ONCE)
"""The slips that releases up to 0.7.0 registered, and of which nobody has said that they were printed."""
CANCELLED = SealedValue("cancelled_slips", frozenset[str], Backup.AT_ONCE)
OPENED = SealedValue("opened_slips", frozenset[str], Backup.AT_ONCE)
EMAILS = SealedValue("emails", dict[bytes, str], Backup.AT_ONCE)
"""The e-mail addresses of an institute's people by pseudonym, for the mail merge of their certificates.

No record has an address, and none is sent to a node. Colleagues get none either: a stolen key could otherwise
have somebody's link sent to the thief.
"""
FOLDER = "notices"
"""Has the text of each model notice whose hash was signed."""
_IN_BACKUP = SealedValue("notices", tuple[bytes, ...], Backup.AT_ONCE)
"""The files of `FOLDER`, in the database of a backup."""
_FILE_BYTES_MAX = 1024 * 1024
"""A notice in two languages has less than 20 kB."""


def note_slips(store: SealedStore, value: SealedValue[frozenset[str]], numbers: Iterable[str]) -> None:
    """Add the numbers of slips to `CANCELLED` or `OPENED`."""
    if added := set(filter(None, numbers)):
        value.refresh(store, value.read(store) | added)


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


def store_emails(store: SealedStore, addresses: Mapping[bytes, str]) -> None:
    """Store addresses by pseudonym. An empty address removes the earlier one."""
    if addresses:
        with store.writing():
            merged = {**EMAILS.read(store), **addresses}
            EMAILS.write(store, {pseudonym: address for pseudonym, address in merged.items() if address})
