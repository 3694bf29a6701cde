"""Keeps the grants and revocations of a ledger's only agency in its folder, where no restore takes them back.

No other agency has such a log. So a repair repeats the revocations that the log has lost, and the all-clear
waits for the keys whose grants it has lost (`node.records.sync.unheard`).

Each file is named after its hash, and has only what the log has published.
"""

from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

from ledger import codec
from ledger.codec import ListForm
from ledger.errors import Malformed
from ledger.governance.authorization import Authority
from ledger.governance.public_records import Governance, Revoke, parse_governance
from ledger.origin import Place
from pledger.base.files import disk_errors, make_folder, read_file, replace_file, sync_folders

RIGHTS_DIRECTORY = "rights"
RIGHTS_PATTERN = f"{RIGHTS_DIRECTORY}/{'?' * 64}"
_BYTES_MAX = 64 * 1024 * 1024
"""Enough for the headers of some 400,000 entries."""


class KeptEntry(ListForm, frozen=True, kw_only=True):
    """The public records of an entry that the log had in the era ``era``."""

    era: int
    bodies: tuple[bytes, ...]
    changes: tuple[bytes, ...] | None = None
    """Beside a revocation: the header of each entry by which the key has corrected or withdrawn a record.
    None if they were not known."""

    @property
    def records(self) -> list[Governance]:
        return list(map(parse_governance, self.bodies))


def keep_entry(directory: Path, entry: KeptEntry) -> None:
    """Store an entry in an agency's folder, or in the copy of its keys. On return it is safe on disk."""
    data = codec.dump(entry)
    folder = directory / RIGHTS_DIRECTORY
    make_folder(folder)
    sync_folders([folder])
    replace_file(folder / sha256(data).hexdigest(), data)


def read_kept_entry(path: Path) -> KeptEntry:
    """Read a file of `keep_entry`; raise `Malformed` if it is damaged."""
    data = read_file(path, bytes_max=_BYTES_MAX)
    if sha256(data).hexdigest() != path.name:
        raise Malformed("{path} is damaged: pledger node doctor says what to do", path)
    return codec.load(KeptEntry, data, path)


def kept_entries(directory: Path) -> Iterator[KeptEntry]:
    """Yield the entries in an agency's folder."""
    with disk_errors(directory / RIGHTS_DIRECTORY):
        paths = sorted(directory.glob(RIGHTS_PATTERN))
    return map(read_kept_entry, paths)


def forgotten_revocations(directory: Path, authority: Authority, end: Place) -> list[Revoke]:
    """Return the kept revocations that a log lacks, for an era that continues the log at ``end``."""
    records = (record for entry in kept_entries(directory) for record in entry.records)
    forgotten = dict[bytes, Place | None]()
    for revoke in (record for record in records if isinstance(record, Revoke)):
        known = authority.stolen.get(revoke.key)
        since = revoke.suspect_from and min(revoke.suspect_from, end)
        if revoke.key not in authority.revoked or (since and (known is None or since < known)):
            forgotten[revoke.key] = min(filter(None, (since, forgotten.get(revoke.key))), default=None)
    return [Revoke(key=key, suspect_from=since) for key, since in sorted(forgotten.items())]
