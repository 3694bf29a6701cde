"""Reads and writes the file with the opening of a log or of a later era, which the root key has signed."""

from __future__ import annotations

from pathlib import Path

from ledger.entry import Entry
from ledger.errors import Malformed, StoreError
from ledger.governance.events import card_in
from ledger.origin import Origin, parse_origin
from pledger.base.files import PUBLIC_MODE, disk_errors, is_file, read_file, replace_file
from pledger.protocol.entries import ENTRY_FILE_BYTES_MAX, format_entry_file, parse_entry_file

OPENING_FILE = "opening.entry"
ERA_FILE = "era.entry"
"""File where the operator puts the opening of a later era. The file stays there, and is ignored once the era
is open."""
OVERRIDE_FILE = "era.override"
"""File with the id of an opening that the node applies even while another copy of the node answers."""


def load_opening(directory: Path) -> Entry:
    """Read the log's signed first entry, which ``agency post`` has written into the directory."""
    path = directory / OPENING_FILE
    try:
        raw = path.read_bytes()
    except OSError as error:
        raise StoreError(
            "{path}: {strerror}: run `pledger agency post` first", path=path, strerror=error.strerror
        ) from None
    return parse_entry_file(raw, str(path))


def save_opening(directory: Path, entry: Entry) -> None:
    """Write the log's signed first entry into the agency's directory, for `load_opening`."""
    replace_file(directory / OPENING_FILE, format_entry_file(entry), mode=PUBLIC_MODE)


def load_era_opening(directory: Path, origin: Origin) -> Entry | None:
    """Read the signed entry that repairs the log; None unless it begins a later era than ``origin``.

    Raise `Malformed` if the file is no opening of this agency's log.
    """
    path = directory / ERA_FILE
    with disk_errors(path):
        if not is_file(path):
            return None
    entry = parse_entry_file(read_file(path, bytes_max=ENTRY_FILE_BYTES_MAX), path.name)
    named = parse_origin(card_in(entry.bodies).origin)
    if (named.ledger, named.agency) != (origin.ledger, origin.agency):
        raise Malformed(
            "{path}: this is the first entry of the log {named}, but this node belongs to {agency}",
            path=path.name,
            named=named,
            agency=origin.agency,
        )
    return entry if named.era > origin.era else None


def save_era_opening(directory: Path, entry: Entry, *, ignores_copy: bool = False) -> None:
    """Write the signed entry that repairs the log into the agency's directory, where the node finds it.

    On return the file is safe on disk.
    """
    card_in(entry.bodies)
    if ignores_copy:
        replace_file(directory / OVERRIDE_FILE, entry.header.entry_id.hex().encode())
    replace_file(directory / ERA_FILE, format_entry_file(entry))


def is_copy_ignored(directory: Path, opening: Entry) -> bool:
    """Return whether the holder of the root key wants this era opened although another copy answers."""
    path = directory / OVERRIDE_FILE
    wanted = opening.header.entry_id.hex().encode()
    with disk_errors(path):
        return is_file(path) and read_file(path, bytes_max=ENTRY_FILE_BYTES_MAX) == wanted
