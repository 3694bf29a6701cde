"""The newest note on a mark that nobody will give counts."""

from pathlib import Path

from pledger.workspace.model.gradebook import NoMark
from pledger.workspace.store.local.excused_marks import NO_MARKS, set_no_marks, without_mark
from tests.support.clerks import Clerk
from tests.support.memory_ledger import portfolio_of
from tests.support.pupil_changes import at_work
from tests.support.staff_workspace import store_in


def test_the_newest_note_on_a_mark_counts_and_is_kept_encrypted(tmp_path: Path) -> None:
    """An older note may come later, from a colleague."""
    mark, other = (NoMark(portfolio_of("anna"), name, "2026/2027", "") for name in ("algebra", "physics"))
    NO_MARKS.merge(store_in(tmp_path), {mark: (1, True), other: (1, True)})
    NO_MARKS.merge(store_in(tmp_path), {mark: (3, False)})
    NO_MARKS.merge(store_in(tmp_path), {mark: (2, True)})
    assert without_mark(NO_MARKS.read(store_in(tmp_path))) == {other}
    assert b"algebra" not in store_in(tmp_path).path.read_bytes()


def test_a_note_from_a_clock_that_is_years_ahead_can_be_undone(clerk: Clerk) -> None:
    mark, now_ms = NoMark(b"p" * 32, "algebra", "2024/2025", "q1"), 1_700_000_000_000
    with at_work(clerk) as session:
        NO_MARKS.merge(session.store, {mark: (3 * now_ms, True)})
        set_no_marks(session.store, [mark], session.editor(), is_noted=False)
        assert not without_mark(NO_MARKS.read(session.store))
