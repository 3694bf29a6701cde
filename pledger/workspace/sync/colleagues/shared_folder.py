"""Reads, writes and deletes the colleagues' files in the shared folder.

The folder has a subfolder for each reader. The reader replaces a file by a signed acknowledgement
after reading. The writer writes a file again if it is gone without an acknowledgement. The writer deletes a
file if a contained record was erased or hidden, or if nobody has read the file for a month.
"""

import hashlib
from collections.abc import Collection, Mapping
from dataclasses import replace
from pathlib import Path

from ledger.crypto import SIGNATURE_BYTES, is_signature
from ledger.errors import Malformed, StoreError, VerificationError
from pledger.base.files import (
    PUBLIC_MODE,
    disk_errors,
    is_file,
    is_present,
    read_file,
    remove_files,
    replace_file,
)
from pledger.news import News
from pledger.workspace.store.local.colleagues import Colleague
from pledger.workspace.sync.colleagues.file import BYTES_MAX as FILE_BYTES_MAX
from pledger.workspace.sync.colleagues.file import ColleagueFile, seal_colleague_file
from pledger.workspace.sync.colleagues.greetings import report_refused
from pledger.workspace.sync.colleagues.merge import add_file, pupil_digests
from pledger.workspace.sync.colleagues.outgoing import (
    accepted_entries,
    file_for_feed,
    for_colleague,
    register_file,
)
from pledger.workspace.sync.colleagues.reading_rights import ReadingRights
from pledger.workspace.sync.session import Session

KEPT_DAYS = 30
"""Days that a file waits in the folder for the reader."""
_SUFFIX = ".pledger"
_READ_SUFFIX = ".read"
"""Suffix of an acknowledgement: the reader's signature over the hash of the file with the same name."""
_READ_DOMAIN = b"pledger/colleague-file-read/v1\x00"
_HERE = "here"
"""The reader's program updates this file each time it looks into the folder."""
_NAMES = "names"
"""Prefix of the file with the pupils' names. The names of all other files begin with the id of an entry."""
_DAY_S = 86_400


def remove_files_for_others(folder: Path, own_key: bytes, sharing: Collection[bytes]) -> None:
    """Delete the files that this key wrote for readers who are no colleagues any more."""
    with disk_errors(folder):
        written = list(folder.glob(f"*/*{_file_suffix(own_key)}"))
    readers = {_folder_name(key) for key in sharing}
    remove_files(*(path for path in written if path.parent.name not in readers))


def _folder_name(reader: bytes) -> str:
    return reader.hex()[:16]


def _file_suffix(writer: bytes) -> str:
    """Return the suffix of all files from a writer. Nobody deletes the files of another writer."""
    return f"-{writer.hex()[:16]}{_SUFFIX}"


def subfolder(folder: Path, reader: bytes) -> Path:
    """Return a reader's subfolder, and create it if it is missing."""
    path = folder / _folder_name(reader)
    with disk_errors(path):
        path.mkdir(parents=True, exist_ok=True)
    return path


def take_all(session: Session, folder: Path, sharing: Collection[bytes]) -> int:
    """Import and delete the colleagues' files in this user's folder; return the number of new entries.

    Files that cannot be read or are invalid stay, and the user is told.
    """
    count = 0
    for path in _files_in(folder):
        try:
            data = read_file(path, bytes_max=FILE_BYTES_MAX)
        except StoreError as error:  # too large, not readable or deleted just now; the next file may be fine
            session.screen.tell(News(code="colleagues.file_refused", detail=str(error)))
            continue
        try:
            count += add_file(session, data, sharing=sharing).entries
        except (Malformed, VerificationError) as error:
            report_refused(session, path, error)
            continue
        signature = session.signer.sign(_READ_DOMAIN + hashlib.sha256(data).digest())
        replace_file(path.with_suffix(_READ_SUFFIX), signature, mode=PUBLIC_MODE)
        remove_files(path)
    replace_file(folder / _HERE, b"")
    return count


def _files_in(folder: Path) -> list[Path]:
    """Return the paths of colleagues' files in a folder.

    Named pipes are left out, because reading one would never end.
    """
    with disk_errors(folder):
        return sorted(path for path in folder.glob(f"*{_SUFFIX}") if is_file(path))


def _with_acknowledgements(colleague: Colleague, folder: Path, suffix: str) -> Colleague:
    """Read and delete a colleague's acknowledgements; treat files that vanished without one as never sent.

    ``suffix`` ends the names of the files that this key writes.
    """
    given = dict(colleague.given)
    unread = dict(colleague.unread)
    names_given = colleague.names_given
    present = set(_files_in(folder))  # first, because the reader acknowledges a file before deleting it
    for name, digest in colleague.unread.items():
        path = folder / f"{name}{suffix}"
        if path in present:
            continue
        del unread[name]
        if _is_acknowledged(path.with_suffix(_READ_SUFFIX), digest, colleague.key):
            continue
        if not name.startswith(_NAMES):
            given.pop(bytes.fromhex(name), None)
        elif name.endswith(names_given.hex()):
            names_given = b""
    read = colleague.unread.keys() - unread.keys()
    remove_files(*((folder / f"{name}{suffix}").with_suffix(_READ_SUFFIX) for name in read))
    return replace(colleague, given=given, unread=unread, names_given=names_given)


def _is_acknowledged(path: Path, digest: bytes, reader: bytes) -> bool:
    """Return whether the file at ``path`` has the reader's signature over the hash of a colleague's file."""
    try:
        signature = read_file(path, bytes_max=SIGNATURE_BYTES) if is_file(path) else b""
    except StoreError:
        return False
    return len(signature) == SIGNATURE_BYTES and is_signature(reader, _READ_DOMAIN + digest, signature)


def _with_rights(colleague: Colleague, allowed: ReadingRights, folder: Path, suffix: str) -> Colleague:
    """Return the colleague with her current rights. If they changed, delete her files, to be written anew."""
    if colleague.rights == allowed.names:
        return colleague
    remove_files(*(path for path in _files_in(folder) if path.name.endswith(suffix)))
    return replace(colleague, rights=allowed.names, given={}, unread={}, names_given=b"")


def _drop_outdated(
    session: Session, colleague: Colleague, own_files: Mapping[str, Path], now_s: float
) -> dict[bytes, int]:
    """Delete the unread entry files that are too old, or whose erased records have changed.

    Returns `Colleague.given` without the entries that must be written again.
    """
    given = dict(colleague.given)
    waiting = {entry_id for entry_id in given if entry_id.hex() in own_files}
    incomplete = {entry_id for entry_id, count in given.items() if count} - waiting
    if incomplete:
        incomplete &= {*session.outbox.ids_with_records(), *session.shared.ids_with_records()}
    erased = session.outbox.count_gone(waiting | incomplete) | session.shared.count_gone(waiting | incomplete)
    for entry_id in incomplete:
        if erased[entry_id] < given[entry_id]:  # hidden records are shown again
            del given[entry_id]
    for entry_id in waiting:
        path = own_files[entry_id.hex()]
        if _age_s(path, now_s) > KEPT_DAYS * _DAY_S or erased.get(entry_id) != given[entry_id]:
            remove_files(path)
            del given[entry_id]
    return given


def write_for_colleague(
    session: Session, colleague: Colleague, allowed: ReadingRights, folder: Path
) -> Colleague:
    """Write new entries and changed names into a colleague's folder, and delete old files.

    Returns the colleague with the updated list of entries.
    """
    now_s = session.now().timestamp()
    suffix = _file_suffix(session.signer.public_key)
    colleague = _with_rights(_with_acknowledgements(colleague, folder, suffix), allowed, folder, suffix)
    unread = dict(colleague.unread)
    own_files = {
        path.name.removesuffix(suffix): path for path in _files_in(folder) if path.name.endswith(suffix)
    }
    given = _drop_outdated(session, colleague, own_files, now_s)
    here = folder / _HERE
    if min(_age_s(here, now_s), now_s - colleague.since_s) > KEPT_DAYS * _DAY_S:
        return replace(colleague, given=given)  # the colleague has not opened the folder for a month

    def write(name: str, file: ColleagueFile) -> None:
        """Encrypt a file for the colleague and write it into the folder."""
        sealed = seal_colleague_file(file, session.signer, colleague.key)
        # The reader may be another user of this computer.
        replace_file(folder / f"{name}{suffix}", sealed, mode=PUBLIC_MODE)
        unread[name] = hashlib.sha256(sealed).digest()

    ids = {*session.outbox.ids(), *session.shared.ids()} - given.keys()
    for stored in () if colleague.is_feed else accepted_entries(session, ids):
        if stored.submission.entry.header.author != colleague.key and (part := allowed.part_of(stored)):
            file = ColleagueFile(entries=(for_colleague(part),))
            write(stored.entry_id.hex(), file)
        given[stored.entry_id] = len(stored.gone)

    whole = file_for_feed(session, colleague.key) if colleague.is_feed else register_file(session)
    names = allowed.register_part(replace(whole, pupils=()))
    digest = session.store.name_of(  # with a key, because everybody with the folder sees the file's name
        _NAMES,
        [
            session.register.digest(allowed.omissions),
            names.pupils_use,
            names.no_marks,
            names.slip_events,
            names.lists,
            names.feed_lists,
            names.decided,
            names.naming_keys,
            names.edits,
            names.cancelled_slips,
            names.checked,
        ],
    )
    if digest != colleague.names_given:
        names = allowed.register_part(whole)
        remove_files(*(path for name, path in own_files.items() if name.startswith(_NAMES)))
        write(f"{_NAMES}-{digest.hex()}", names)  # with a new name: the reader may be deleting the old file
        colleague = replace(colleague, names_given=digest, lines_given=pupil_digests(names.pupils))
    return replace(colleague, given=given, unread=unread)


def _age_s(path: Path, now_s: float) -> float:
    """Return the seconds since a file was written; infinity for a missing file."""
    with disk_errors(path):
        return now_s - path.stat().st_mtime if is_present(path) else float("inf")
