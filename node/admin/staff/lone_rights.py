"""Saves a lone agency's grants and revocations from a restore, and gives up awaited staff keys."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from ledger.errors import LedgerError, StoreError
from ledger.governance.public_records import Revoke, parse_governance
from ledger.origin import Place
from node.admin.reach.clone_check import own_status
from node.directory.config import Config
from node.directory.kept_rights import KeptEntry, keep_entry
from node.directory.rosters import load_rosters
from node.records.store import losses
from node.records.store.replacing_entries import ReplacingEntries
from node.service.agency_files import AgencyFiles
from node.store.status_files import (
    GIVEN_UP_FILE,
    LAST_BACKUP_FILE,
    PAUSED_FILE,
    BackupNote,
    GivenUpNote,
    PausedNote,
    read_note,
    write_note,
)
from pledger.base.files import is_present
from pledger.base.system import check_disk_answers


def keep_rights(config: Config, era: int, bodies: Sequence[bytes]) -> bool:
    """Keep the grants or revocations of an entry in the folder, and beside the last backup's keys.

    Return False if they would be lost with this server until the next backup, because the copy of the keys
    cannot be written. With other agencies, nothing has to be kept.
    """
    if len(load_rosters(config)[0][-1].agencies) > 1:
        return True
    entry = KeptEntry(era=era, bodies=tuple(bodies), changes=_changes_by_revoked(config, era, bodies))
    keep_entry(config.directory, entry)
    if (backup := read_note(config.data / LAST_BACKUP_FILE, BackupNote)) is None:
        return True
    copy = Path(backup.keys)
    with suppress(StoreError):
        check_disk_answers(copy)
        if is_present(copy):  # or the disk is not mounted
            keep_entry(copy, entry)
            return True
    return False


def _changes_by_revoked(config: Config, era: int, bodies: Sequence[bytes]) -> tuple[bytes, ...] | None:
    """Return `KeptEntry.changes`, if the database here has the revocations, and so all earlier entries."""
    keys = [record.key for record in map(parse_governance, bodies) if isinstance(record, Revoke)]
    with suppress(LedgerError), AgencyFiles(config) as files:
        if keys and files.origin.era == era and all(key in files.state.authority.revoked for key in keys):
            logs = files.history.logs
            history = list(logs.history(files.origin))
            found = (logs.find_entry(history, name) for name in ReplacingEntries(files.log).of(keys))
            places = (Place(prefix.origin.era, index) for prefix, index in filter(None, found))
            leaves = (logs.leaf(files.origin, place) for place in places)
            return tuple(leaf.header.raw for leaf in leaves if leaf)
    return None


def unheard_keys(config: Config) -> list[str]:
    """Return the awaited staff keys, in hex. The node's note has all of them, but its status is newer."""
    status = own_status(config)
    awaited = status and status.all_clear
    listed = awaited.keys if awaited else []
    if status and (not awaited or awaited.key_count == len(listed)):
        return listed
    note = read_note(config.data / PAUSED_FILE, PausedNote)
    noted = note.unheard_keys if note and note.loss == _newest_loss(config) else []
    return sorted({*noted, *listed})


def give_up(config: Config, keys: Sequence[str]) -> None:
    """Let the all-clear after the newest loss wait for these staff keys no longer."""
    loss = _newest_loss(config)
    note = read_note(config.data / GIVEN_UP_FILE, GivenUpNote)
    earlier = note.keys if note and note.loss == loss else []
    write_note(config.data / GIVEN_UP_FILE, GivenUpNote(loss=loss, keys=sorted({*earlier, *keys})))


def _newest_loss(config: Config) -> str:
    with AgencyFiles(config) as files:
        return (losses.newest_id(files.log) or b"").hex()
