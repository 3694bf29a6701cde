"""Keeps a backup of the names and scans up to date in the workspace's backup folder. See ADR 0016.

The node has the records, so this backup leaves them out. A renewal therefore needs no node, and its cost does
not depend on the number of records. It writes the register and the new scans.

The backup is what is on the drive (`pledger.workspace.backup.drive_folder`). The drive is touched after a
change, and once a day to read the backup back. A file that does not open is written again. A scan is deleted
only if this workspace has held it and has erased it; any other scan may be the only copy.

Each renewal has the next number, and deletes the earlier file only when the new file is on disk. A higher
number than the workspace knows was written by another workspace with the same key, and is never replaced.
"""

import hashlib
import io
import json
import os
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from ledger import codec
from ledger.days import day_number
from ledger.errors import Conflict, LedgerError, StoreError
from ledger.sentence import pack
from pledger.base import system
from pledger.base.drives import on_drive
from pledger.base.files import (
    read_file,
)
from pledger.errors import DamagedWorkspace, Usage
from pledger.news import News
from pledger.workspace.backup.drive_folder import SCAN_MAGIC, DriveFolder, Listing, names_file, scan_file
from pledger.workspace.backup.file import PIECE_BYTES
from pledger.workspace.backup.save import begin_backup, copy_names, owner_of
from pledger.workspace.store.encrypted import Backup, SealedStore, tables_saved
from pledger.workspace.store.folder import format_settings, scratch_in
from pledger.workspace.store.from_node.hidden import destroyed_hashes
from pledger.workspace.store.from_node.missing import BACKUP, note_names_saved
from pledger.workspace.store.local.backup_folder import (
    RENEWAL,
    SCAN_FILES,
    RenewalState,
    folder_in_environment,
    state_in_force,
)
from pledger.workspace.store.local.colleagues import read_colleagues, write_colleagues
from pledger.workspace.store.local.families import pack_notices
from pledger.workspace.store.outbox import Outbox, OutboxEntry
from pledger.workspace.sync.colleagues.second_place import check_may_back_up_in, is_second_place
from pledger.workspace.sync.session import Session

READ_BACK_BYTES = 32 * 1024 * 1024
"""About so much of the scans is read back in a day, in turns. The sizes of all are compared each time."""
_WRITTEN_ANEW = ("colleagues", RENEWAL.name)
"""The tables that differ in the backup. A replaced copy would leave empty pages in the file."""


def choose_backup_folder(session: Session, folder: Path) -> list[News]:
    """Write the backup into ``folder`` now, and after each later change; tell and return the warnings.

    Raises `Usage` for an unfit folder, `StoreError` if it cannot be written, and `Conflict` if it has a newer
    backup. The workspace then keeps its earlier folder.
    """
    before = RENEWAL.read(session.store)
    if before.is_at(folder):  # a script names it each time, even without its drive
        ask_for_check(session)
        return []
    state = before.moved_to(folder, session.workspace.home)
    named = folder_in_environment()
    if named and on_drive(named, partial(os.path.realpath, named)) != state.folder:
        raise Usage("{variable} names another backup folder: change or remove it", system.BACKUP_VARIABLE)
    check_may_back_up_in(session, state)
    _renew(session, replace(state, checked_on=0, problem=""))
    warnings = _warnings(session, before)
    session.screen.tell(*warnings)
    return warnings


def ask_for_check(session: Session) -> None:
    """Have the backup read back when the session ends, even if that was done today."""
    RENEWAL.refresh(session.store, replace(RENEWAL.read(session.store), checked_on=0))


def renew_backup(session: Session) -> None:
    """Renew the backup if that is due. A failure is told and stored, and the next call tries again."""
    store = session.store
    try:
        before = RENEWAL.read(store)
        has_names = session.register.pupils or session.register.withdrawn
        if before.folder or (has_names and folder_in_environment()):
            _renew(session, state_in_force(store, session.workspace.home, _today(session)))
            if (warnings := _warnings(session, before)) and not session.workspace.is_trial():
                session.screen.tell(*warnings)
    except LedgerError as error:
        session.screen.tell(News(code="backup.failed", detail=str(error)))
        if not isinstance(error, DamagedWorkspace):
            failed = replace(RENEWAL.read(store), problem=pack(str(error)), failed_on=_today(session))
            RENEWAL.refresh(store, failed)


def _warnings(session: Session, before: RenewalState) -> list[News]:
    """Return what the user must know if the backup is now in another folder, or on another disk."""
    state = RENEWAL.read(session.store)
    warnings = list[News]()
    if not state.is_other_disk and (before.is_other_disk or before.folder != state.folder):
        warnings.append(News(code="backup.same_disk", detail=state.folder))
    if before.folder not in ("", state.folder):
        warnings.append(News(code="backup.left", detail=str(Path(before.folder, owner_of(session)))))
    return warnings


def _today(session: Session) -> int:
    return day_number(session.now().date())


def _renew(session: Session, state: RenewalState) -> None:
    """Bring the backup in ``state.folder`` up to date if that is due, and then store the state."""
    is_changed = _digest(session) != state.digest
    if is_changed or state.checked_on != _today(session):
        folder = DriveFolder(Path(state.folder, owner_of(session)))
        patience_s = state.patience_s(_today(session))
        listing = folder.look(
            session.workspace.home, was_other_disk=state.is_other_disk, patience_s=patience_s
        )
        if listing is not None:
            state = _Renewal(session, folder, listing, state).run()
        elif is_changed:
            raise StoreError(
                "{path} is not available: connect its drive, or choose another backup folder", state.folder
            )
    RENEWAL.refresh(session.store, replace(state, problem=""))


@dataclass(frozen=True, slots=True)
class _Renewal:
    """Makes the files on a connected drive fit the workspace."""

    session: Session
    folder: DriveFolder
    listing: Listing
    before: RenewalState

    def run(self) -> RenewalState:
        """Write and delete what is necessary, and return the new state."""
        session = self.session
        listing = self.listing
        before = self.before
        if max(listing.backups, default=0) > before.number:
            raise Conflict(
                "{path} has a newer backup that your key made in another workspace: restore it here first",
                self.folder.path,
            )
        unknown = self._take_unknown_scans()
        digest = _digest(session)
        wanted = _wanted_scans(session)
        lacking = self._lacking_scans(wanted)
        state = replace(
            before,
            is_other_disk=listing.is_other_disk,
            digest=digest,
            held_scans=frozenset(session.outbox.scans.sizes()),
            checked_on=_today(session),
        )
        if digest != before.digest or lacking or not self._has_names():
            state = replace(state, number=state.number + 1)
            self._write(state, wanted, lacking, unknown)
            if digest == before.digest:
                session.screen.tell(News(code="backup.mended", detail=state.folder))
            if is_second_place(session.workspace, state):
                note_names_saved(session.store, BACKUP, session.register.pupils.values())
        return state

    def _files(self, topics: Iterable[int]) -> set[str]:
        return {scan_file(self.session.store, topic) for topic in topics}

    def _take_unknown_scans(self) -> set[str]:
        """Take over the scans that only the drive has, if a record names them; return the others' files."""
        kept = self.session.outbox.scans
        unknown = self.listing.scans - self._files(self.before.held_scans | kept.sizes().keys())
        kept.keep(
            filter(None, (self.folder.read_scan(name, self.listing, self.session.store) for name in unknown))
        )
        return unknown - self._files(kept.sizes()) if unknown else unknown

    def _lacking_scans(self, wanted: Mapping[int, int]) -> list[int]:
        """Return the topics of the scans whose files are missing or damaged."""
        store = self.session.store
        today = _today(self.session)
        turns = sum(wanted.values()) // READ_BACK_BYTES + 1
        lacking = list[int]()
        for topic, size in wanted.items():
            name = scan_file(store, topic)
            is_due = self.before.checked_on != today and topic % turns == today % turns
            if self.listing.sizes.get(name) != len(SCAN_MAGIC) + size or (
                is_due and self.folder.read_scan(name, self.listing, store) is None
            ):
                lacking.append(topic)
        return lacking

    def _has_names(self) -> bool:
        key_file = read_file(self.session.workspace.key_path, bytes_max=PIECE_BYTES)
        return self.folder.has_names(
            names_file(self.before.number), self.listing, key_file, self.session.signer
        )

    def _write(
        self, state: RenewalState, wanted: Iterable[int], lacking: Iterable[int], unknown: Set[str]
    ) -> None:
        """Write a backup. The names come before the scans, which may fill the disk."""
        store = self.session.store
        # Stored first: after a crash, the new files must not look like another workspace's.
        stored = RENEWAL.read(store)
        held = stored.held_scans | state.held_scans
        RENEWAL.write(store, replace(stored, number=state.number, digest=b"", held_scans=held))
        staying = self._files(wanted) | unknown
        self.folder.remove(self.listing.unfinished | (self.listing.scans - staying))
        self.folder.write(names_file(state.number), _names_backup(self.session, state, staying))
        self.folder.remove(path.name for path in self.listing.backups.values())
        for topic in lacking:
            self.folder.write(scan_file(store, topic), SCAN_MAGIC + self.session.outbox.scans.sealed(topic))


def _digest(session: Session) -> bytes:
    """Return a hash of everything whose change needs a renewal. No record and no scan is read."""
    content = [
        session.store.stamps(*tables_saved(Backup.AT_ONCE)),
        [stored.changes for stored in _unsent_enrolments(session)],
        [colleague.key for colleague in read_colleagues(session.store).all],
        format_settings(session.workspace.settings),
    ]
    destroyed = b"".join(sorted(destroyed_hashes(session.store)))
    topics = json.dumps(list(session.outbox.scans.sizes())).encode()
    return hashlib.sha256(codec.dump(content) + topics + destroyed).digest()


def _unsent_enrolments(session: Session) -> list[OutboxEntry]:
    """Return the waiting entries that enrol pupils. Until the node answers, only they have the new names."""
    return [
        stored
        for stored in session.outbox.waiting()
        if all(record.kind in ("notice", "enrolment") for record in stored.records)
    ]


def _wanted_scans(session: Session) -> dict[int, int]:
    """Return the size of each scan by its topic, without the scans of records that are destroyed."""
    kept = session.outbox.scans
    destroyed = destroyed_hashes(session.store)
    outboxes = (session.outbox, session.shared)
    hidden = (one for box in outboxes for one in box.about(map(bytes.hex, destroyed), with_hidden=True))
    erased = kept.topics_of(record for one in hidden for record in one.records if record.hash in destroyed)
    sharing = (one for box in outboxes for one in box.among(kept.entries_naming(erased)))
    erased -= kept.topics_of(
        record for one in sharing for record in one.records if record.hash not in destroyed
    )
    return {topic: size for topic, size in kept.sizes().items() if topic not in erased}


def _names_backup(session: Session, state: RenewalState, scan_files: Set[str]) -> bytes:
    """Return the content of a backup without records."""
    home = session.workspace.home
    colleagues = read_colleagues(session.store)
    without_entries = tuple(replace(colleague, given={}, unread={}) for colleague in colleagues.all)
    stream = io.BytesIO()
    with scratch_in(home) as scratch:
        names = SealedStore(scratch / "names.db", session.signer)
        with names.writing():
            copy_names(session.store, names, without=_WRITTEN_ANEW)
            write_colleagues(names, replace(colleagues, all=without_entries))
            pack_notices(home, names)
            Outbox(names, session.record_schema).put(*_unsent_enrolments(session))
            SCAN_FILES.write(names, tuple(scan_files))
            RENEWAL.write(names, state)
        begin_backup(session, stream, names)
    return stream.getvalue()
