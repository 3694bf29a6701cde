"""Stores which marks nobody will give, so that they are not reported as missing. No record contains this.

Colleagues exchange their answers, and the newest
answer about a mark counts.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeAlias

from ledger.codec import Natural
from pledger.workspace.model.gradebook import NoMark
from pledger.workspace.store.encrypted import SealedStore, SealedValue

Noted: TypeAlias = dict[NoMark, tuple[Natural, bool]]
"""The newest answer about each mark: the time (milliseconds since 1970), and whether the mark will not
come."""
_NOTED: SealedValue[Noted] = SealedValue("no_marks", Noted)


def read_no_marks(store: SealedStore) -> Noted:
    """Read which marks will never be given."""
    return _NOTED.read(store)


def say_no_marks(store: SealedStore, marks: Iterable[NoMark], now_ms: int, *, is_noted: bool) -> None:
    """Note that ``marks`` will never be given, or take this note back if ``is_noted`` is false.

    The answer counts as the newest, even if this computer's clock is behind a colleague's clock.
    """
    earlier = read_no_marks(store)
    answers = {mark: (max(now_ms, earlier.get(mark, (0, False))[0] + 1), is_noted) for mark in marks}
    note_no_marks(store, answers)


def note_no_marks(store: SealedStore, said: Noted) -> None:
    """Store notes on marks that will never be given, durably. Older notes are ignored."""
    earlier = read_no_marks(store)
    newer = {mark: answer for mark, answer in said.items() if answer > earlier.get(mark, (0, False))}
    if newer:
        _NOTED.write(store, earlier | newer)


def without_mark(noted: Noted) -> frozenset[NoMark]:
    """Return the marks whose newest note says that they will never be given."""
    return frozenset(mark for mark, (_, is_noted) in noted.items() if is_noted)
