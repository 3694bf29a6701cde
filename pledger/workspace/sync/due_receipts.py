"""Keeps a receipt's state the same in all commands.

``pledger prove --receipt`` has no passphrase, so it cannot store a certified receipt in the encrypted outbox.
The command leaves an empty file instead, and the next command that shows receipts fetches and checks them.
"""

from __future__ import annotations

from pathlib import Path

from pledger.base.files import replace_file

DUE_FILE = "receipts.due"


def note_certified(home: Path) -> None:
    """Note that the node has certified receipts which the outbox of the workspace ``home`` may lack."""
    replace_file(home / DUE_FILE, b"")
