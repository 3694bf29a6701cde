"""Stores which marks nobody will give, so that they are not reported as missing. No record contains this.

The file is encrypted with the staff key, like the outbox. Colleagues exchange their answers, and the newest
answer about a mark counts.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TypeAlias

from ledger.codec import Natural
from ledger.crypto import SigningKey
from pledger.workspace.gradebook import NoMark
from pledger.workspace.locked_file import read_locked, write_locked

FILE = "no-marks.locked"
BYTES_MAX = 16 * 1024 * 1024

Noted: TypeAlias = dict[NoMark, tuple[Natural, bool]]
"""The newest answer about each mark: the time (milliseconds since 1970), and whether the mark will not
come."""


def read_no_marks(home: Path, signer: SigningKey) -> Noted:
    """Read which marks will never be given; raise `Malformed` or `VerificationError` for a damaged file."""
    return read_locked(home / FILE, signer, Noted, bytes_max=BYTES_MAX)


def say_no_marks(
    home: Path, signer: SigningKey, marks: Iterable[NoMark], now_ms: int, *, is_noted: bool
) -> None:
    """Note that ``marks`` will never be given, or take this note back if ``is_noted`` is false.

    The answer counts as the newest, even if this computer's clock is behind a colleague's clock.
    """
    earlier = read_no_marks(home, signer)
    answers = {mark: (max(now_ms, earlier.get(mark, (0, False))[0] + 1), is_noted) for mark in marks}
    note_no_marks(home, signer, answers)


def note_no_marks(home: Path, signer: SigningKey, said: Noted) -> None:
    """Merge notes on marks that will never be given into their file, durably. Older notes are ignored."""
    earlier = read_no_marks(home, signer)
    newer = {mark: answer for mark, answer in said.items() if answer > earlier.get(mark, (0, False))}
    if newer:
        write_locked(home / FILE, signer, earlier | newer)


def without_mark(noted: Noted) -> frozenset[NoMark]:
    """Return the marks whose newest note says that they will never be given."""
    return frozenset(mark for mark, (_, is_noted) in noted.items() if is_noted)
