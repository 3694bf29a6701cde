"""Keeps a receipt's state the same in all commands.

``pledger outbox wait`` has no passphrase, so it cannot store a certified receipt in the encrypted outbox. The
command leaves an empty file instead, and the next command that shows receipts fetches and checks them.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from pledger.base.files import remove_files, replace_file
from pledger.protocol.messages import ProblemAnswer, Unreachable

if TYPE_CHECKING:
    from pledger.workspace.sync.session import Session

DUE_FILE = "receipts.due"


def note_certified(home: Path) -> None:
    """Note that the node has certified receipts which the outbox of the workspace ``home`` may lack."""
    replace_file(home / DUE_FILE, b"")


def fetch_due_receipts(session: Session) -> bool:
    """Store the receipts that `note_certified` has announced; return False if some are still due."""
    due = session.workspace.home / DUE_FILE
    if not due.exists():
        return True
    with suppress(Unreachable, ProblemAnswer):
        renewal = session.look_after()
        session.screen.tell(*renewal.news())
        if renewal.is_complete:
            remove_files(due)
    return not due.exists()
