"""Reads and writes the files of a workspace's renewed backup. Each access to the drive has a time limit.

::

    FOLDER/UNIT-KEY/NUMBER.pledger-backup   key, settings and class register, without the part "records"
    FOLDER/UNIT-KEY/HASH.scan               a scan, encrypted as in the database
"""

import io
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from ledger.crypto import SigningKey
from ledger.errors import LaterVersion, Malformed, StoreError
from pledger.base import system
from pledger.base.drives import on_drive
from pledger.base.files import (
    disk_errors,
    is_folder,
    make_folder,
    read_file,
    remove_files,
    replace_file,
    sync_folders,
)
from pledger.workspace.backup.file import SUFFIX, BackupReader
from pledger.workspace.store import scans
from pledger.workspace.store.encrypted import SealedStore

SCAN_MAGIC = b"pledger/workspace-scan/v1\n"
_SCAN_SUFFIX = ".scan"
_UNFINISHED = ".*.new"
_FILE_BYTES_MAX = 256 * 1024 * 1024
"""A larger file is not read back. A register of 100,000 pupils has a fraction of this size."""


def scan_file(store: SealedStore, topic: int) -> str:
    """Return the name of the file for a scan."""
    return store.name_of(scans.TABLE, str(topic)).hex() + _SCAN_SUFFIX


def names_file(number: int) -> str:
    """Return the name of the file with the names of backup ``number``."""
    return f"{number:06}{SUFFIX}"


def renewed_backups(paths: Iterable[Path]) -> dict[int, Path]:
    """Return the backups among the files of a subfolder by number. Only a crash leaves more than one."""
    return {int(path.stem): path for path in paths if path.suffix == SUFFIX and path.stem.isdecimal()}


@dataclass(frozen=True, slots=True, kw_only=True)
class Listing:
    """What a workspace's subfolder has now."""

    is_other_disk: bool
    sizes: Mapping[str, int]
    """The length of each file by its name."""

    @property
    def backups(self) -> dict[int, Path]:
        """The names of the `renewed_backups`."""
        return renewed_backups(map(Path, self.sizes))

    @property
    def scans(self) -> set[str]:
        """The names of the files with scans."""
        return {name for name in self.sizes if name.endswith(_SCAN_SUFFIX)}

    @property
    def unfinished(self) -> set[str]:
        """The names of the files that an interrupted renewal has left."""
        return {name for name in self.sizes if Path(name).match(_UNFINISHED)}


@dataclass(frozen=True, slots=True)
class DriveFolder:
    """The subfolder of a workspace in a backup folder. The methods raise `StoreError` if the drive fails."""

    path: Path

    def look(self, home: Path, *, was_other_disk: bool, patience_s: int | None = None) -> Listing | None:
        """List the files; return None if the drive is away. An unplugged drive can leave an empty folder."""

        def list_files() -> Listing | None:
            with disk_errors(self.path):
                if not is_folder(self.path.parent):
                    return None
                is_other_disk = not system.is_on_one_disk(self.path.parent, home)
                if is_folder(self.path):
                    sizes = {path.name: path.lstat().st_size for path in self.path.iterdir()}
                    return Listing(is_other_disk=is_other_disk, sizes=sizes)
                is_away = was_other_disk and not is_other_disk
                return None if is_away else Listing(is_other_disk=is_other_disk, sizes={})

        return on_drive(self.path.parent, list_files, patience_s=patience_s)

    def write(self, name: str, data: bytes) -> None:
        """Write a file, which is safe on the drive on return."""

        def write_file() -> None:
            if not is_folder(self.path):
                make_folder(self.path, mode=0o700)
                sync_folders([self.path])
            replace_file(self.path / name, data)

        with disk_errors(self.path):
            on_drive(self.path.parent, write_file, size_bytes=len(data))

    def remove(self, names: Iterable[str]) -> None:
        """Delete some files."""
        for name in names:
            with disk_errors(self.path):
                on_drive(self.path.parent, partial(remove_files, self.path / name))

    def read_scan(self, name: str, listing: Listing, store: SealedStore) -> bytes | None:
        """Return a scan that was encrypted for ``store``; None if its file is missing or does not open."""
        sealed = self._read(name, listing).removeprefix(SCAN_MAGIC)
        return store.unseal(scans.TABLE, bytes, sealed) if store.is_intact(scans.TABLE, sealed) else None

    def has_names(self, name: str, listing: Listing, key_file: bytes, signer: SigningKey) -> bool:
        """Return whether a backup has this key file, and all its parts can be decrypted."""
        try:
            reader = BackupReader(io.BytesIO(self._read(name, listing)), self.path / name)
            list(reader.read("description", signer))
            list(reader.read("names", signer))
        except Malformed, LaterVersion:
            return False
        return reader.key_file == key_file

    def _read(self, name: str, listing: Listing) -> bytes:
        """Return the content of a file; b"" if the drive answers that it cannot be read."""
        size_bytes = min(listing.sizes.get(name, 0), _FILE_BYTES_MAX)

        def read() -> bytes:
            try:
                return read_file(self.path / name, bytes_max=size_bytes)
            except StoreError:
                return b""

        return on_drive(self.path.parent, read, size_bytes=size_bytes)
