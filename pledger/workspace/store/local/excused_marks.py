"""Stores which marks nobody will give, so that they are not reported as missing. No record contains this.

Colleagues exchange their answers, and the newest
answer about a mark counts.
"""

from collections.abc import Iterable

from ledger.codec import Natural
from pledger.workspace.model.gradebook import NoMark
from pledger.workspace.store.encrypted import Backup, NewestAnswers, SealedStore

Noted = dict[NoMark, tuple[Natural, bool]]
"""The newest answer about each mark: the time (milliseconds since 1970), and whether the mark will not
come."""
NO_MARKS: NewestAnswers[NoMark, bool] = NewestAnswers("no_marks", Noted, Backup.ALONG)


def set_no_marks(store: SealedStore, marks: Iterable[NoMark], now_ms: int, *, is_noted: bool) -> None:
    """Note that ``marks`` will never be given, or take this note back if ``is_noted`` is false.

    The answer counts as the newest, even if this computer's clock is behind a colleague's clock.
    """
    earlier = NO_MARKS.read(store)
    answers = {mark: (max(now_ms, earlier.get(mark, (0, False))[0] + 1), is_noted) for mark in marks}
    NO_MARKS.merge(store, answers)


def without_mark(noted: Noted) -> frozenset[NoMark]:
    """Return the marks whose newest note says that they will never be given."""
    return frozenset(mark for mark, (_, is_noted) in noted.items() if is_noted)
