"""Stores which marks nobody will give, so that they are not reported as missing. No record contains this.

The file is encrypted with the staff key, like the outbox. Colleagues exchange their answers, and the newest
answer about a mark counts.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TypeAlias

from cli.workspace.gradebook import NoMark
from cli.workspace.locked_file import read_locked, write_locked
from ledger.crypto import SigningKey
from ledger.errors import Malformed

FILE = "no-marks.locked"
BYTES_MAX = 16 * 1024 * 1024

Noted: TypeAlias = Mapping[NoMark, tuple[int, bool]]
"""The newest answer about each mark: the time (milliseconds since 1970), and whether the mark will not
come."""


def read_no_marks(home: Path, signer: SigningKey) -> Noted:
    """Read which marks will never be given; raise `Malformed` or `Unproven` for a damaged file."""
    return parse_no_marks(read_locked(home / FILE, signer, bytes_max=BYTES_MAX) or [])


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
    earlier = dict(read_no_marks(home, signer))
    newer = {mark: answer for mark, answer in said.items() if answer > earlier.get(mark, (0, False))}
    if newer:
        write_locked(home / FILE, signer, format_no_marks(earlier | newer))


def format_no_marks(noted: Noted) -> list[list[object]]:
    """Return the notes on marks that will never be given as rows for a file.

    A row has portfolio, subject, school year, term, time, and 1 if the mark will not come.
    """
    return [[*mark, time_ms, int(is_noted)] for mark, (time_ms, is_noted) in noted.items()]


def parse_no_marks(rows: object) -> Noted:
    """Parse notes on marks that will never be given from a file's rows; raise `Malformed` if invalid."""
    match rows:
        case list():
            return dict(map(_parse_row, rows))
    raise Malformed("marks that will not come are rows")


def without_mark(noted: Noted) -> frozenset[NoMark]:
    """Return the marks whose newest note says that they will never be given."""
    return frozenset(mark for mark, (_, is_noted) in noted.items() if is_noted)


def _parse_row(row: object) -> tuple[NoMark, tuple[int, bool]]:
    """Parse a stored row that says "this pupil gets no mark"; raise `Malformed` for any other form.

    Return the pupil, subject and term, then the time in ms and whether staff set or removed the statement.
    """
    match row:
        case [bytes(portfolio), str(subject), str(year), str(term), int(time_ms), int(is_noted)]:
            return NoMark(portfolio, subject, year, term), (time_ms, bool(is_noted))
    raise Malformed("a mark that will not come is [portfolio, subject, year, term, time, 0 or 1]")
