"""Keeps the nodes' daily check of their databases (the scrub) out of the measurements.

A scrub begins a minute after a node's start, and takes a twentieth of the database thread.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from node.directory.config import FILE_NAME
from node.store.notes import SCRUB_FILE, ScrubNote, read_note, write_note
from pledger.base.files import make_folder


def put_off_scrubs(folder: Path) -> None:
    """Put off the scrubs of all nodes below ``folder`` for a day. The nodes must not run yet."""
    for config in folder.rglob(FILE_NAME):
        data = config.with_name("data")
        make_folder(data)
        write_note(data / SCRUB_FILE, ScrubNote(begun_s=int(time.time())))


@contextmanager
def without_scrubs(folder: Path) -> Iterator[None]:
    """Put off the scrubs below ``folder``, and end the benchmark if any node there scrubs within the block.

    The first step of a scrub changes the node's note.
    """
    put_off_scrubs(folder)
    yield
    for path in folder.rglob(SCRUB_FILE):
        found = read_note(path, ScrubNote)
        if found is None or found.table is not None or found.checked_s:
            raise SystemExit(f"{path}: a scrub ran during a measurement; call put_off_scrubs for its node")
