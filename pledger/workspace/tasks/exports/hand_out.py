"""Lets a file with records leave the workspace, and remembers it for later erasures.

No such file leaves without the node's news: a family may have asked to erase a record a minute ago. Files
with many records are made from a `pledger.workspace.tasks.reading.CurrentView`, and have the present states.
"""

from pathlib import Path

from ledger.errors import Conflict
from pledger.base.files import disk_errors, replace_file, reserve_name
from pledger.workspace.store.download_notes import RecordFile, note_download
from pledger.workspace.store.history import UNSHOWN
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.reading import current_view


def hand_out(session: Session, file: RecordFile, target: Path | str) -> bytes:
    """Log the download of a file with records, so that a later erasure can warn about it; return its content.

    Every such file leaves the workspace here. ``target`` is the path of a new file, which is written, or the
    name under which a browser will save the content. Raises `Conflict` if the path exists, or if a record in
    the file is hidden by now, and otherwise as `current_view` does.
    """
    history = current_view(session).history
    if any(history.state_of_tag(session.outbox.tags.record(name)) & UNSHOWN for name in file.hashes):
        raise Conflict("no file was made, because one of its records has just been hidden: try again")
    day = session.now().astimezone().date().isoformat()
    if isinstance(target, str):
        note_download(session.store, target, day, file)
    else:
        with disk_errors(target):
            reserve_name(target)  # first, so that a wrong path leaves no note
        note_download(session.store, str(target.absolute()), day, file)
        replace_file(target, file.data)
    return file.data
