"""Stores which marks nobody will give, so that they are not reported as missing. No record contains this.

Colleagues exchange their answers, and the newest answer about a mark counts.
"""

from collections.abc import Iterable

from ledger import codec
from ledger.codec import Natural
from pledger.workspace.model.gradebook import NoMark
from pledger.workspace.store.encrypted import Backup, NewestAnswers, SealedStore
from pledger.workspace.store.local.edits import Editor, Texts, note_changes

Noted = dict[NoMark, tuple[Natural, bool]]
"""The newest answer about each mark: the time (milliseconds since 1970), and whether the mark will not
come."""
NO_MARKS: NewestAnswers[NoMark, bool] = NewestAnswers("no_marks", Noted, Backup.ALONG)


def set_no_marks(store: SealedStore, marks: Iterable[NoMark], by: Editor, *, is_noted: bool) -> None:
    """Note that ``marks`` will never be given, or take this note back if ``is_noted`` is false."""
    texts = no_mark_texts(dict.fromkeys(marks, (by.now_ms, is_noted)))
    with store.writing():
        note_changes(store, "no_mark", no_mark_texts(NO_MARKS.read(store)), texts, by)
        set_no_mark_texts(store, texts, by.now_ms)


def no_mark_texts(noted: Noted) -> Texts:
    """Return answers as the values of the setting "no_mark". `no_mark_in` reads a subject."""
    return {codec.dump(mark): "noted" if is_noted else "" for mark, (_, is_noted) in noted.items()}


def no_mark_in(subject: bytes) -> NoMark:
    """Return the mark that a subject of the setting "no_mark" stands for."""
    return codec.load(NoMark, subject, NO_MARKS.name)


def set_no_mark_texts(store: SealedStore, texts: Texts, now_ms: int) -> None:
    """Store answers as the newest, even if this computer's clock is behind a colleague's clock."""
    earlier = NO_MARKS.read(store)
    answers = Noted()
    for subject, text in texts.items():
        mark = no_mark_in(subject)
        answers[mark] = max(now_ms, earlier.get(mark, (0, False))[0] + 1), bool(text)
    NO_MARKS.merge(store, answers)


def without_mark(noted: Noted) -> frozenset[NoMark]:
    """Return the marks whose newest note says that they will never be given."""
    return frozenset(mark for mark, (_, is_noted) in noted.items() if is_noted)
