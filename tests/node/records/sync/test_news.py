"""News cost what is new, and a workspace that asks with a cursor misses nothing."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from ledger.records.record import Record
from node.records.access.portfolios import Portfolios
from node.records.store import erased_entries
from node.records.sync.staff_questions import StaffQuestions
from pledger.protocol import signed_request
from pledger.protocol.signed_request import NewsCursor, PortfolioNews, ask_news, ids_in
from tests.support.agencies import mark
from tests.support.memory_ledger import portfolio_of, seed
from tests.support.school import ANNA, Parent, School
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS, Person


class Listener:
    """A workspace that signs entries, and keeps the cursor of the last answer."""

    def __init__(self, school: School, name: str = "clerk") -> None:
        self.school = school
        self.name = name
        self.entries: list[bytes] = []
        self.pseudonyms = [portfolio_of("anna")]
        self.cursor = NewsCursor()
        self.asked: list[set[bytes]] = []
        """The entries in each question of the last `hear`."""

    def sign(self, record: Record) -> Record:
        submission = self.school.agency.entry([record], by=self.name, number=700 + len(self.entries))
        self.school.take(submission)
        self.entries.append(submission.entry.header.entry_id)
        return record

    def hear(self, now_ms: int = NOW_MS) -> PortfolioNews:
        person, answer = Person(self.school.agency, self.school.node, self.name, now_ms), StaffQuestions.news
        self.asked = []

        def noted(router, author, news, day):
            self.asked.append(set(ids_in(news.entries)))
            return answer(router, author, news, day)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(StaffQuestions, "news", noted)
            asker = replace(person.asker(), now_ms=now_ms)
            heard = person.run(ask_news(self.entries, self.pseudonyms, asker, self.cursor))
        assert isinstance(heard, PortfolioNews), heard
        self.cursor = heard.cursor
        return heard


def three_marks(school: School) -> tuple[Listener, Sequence[Record]]:
    """Return a workspace that has heard the news about three entries, and their marks."""
    listener = Listener(school)
    marks = [listener.sign(mark("anna", subject, number=5)) for subject in ("physics", "art", "music")]
    listener.hear()
    return listener, marks


@pytest.mark.slow
@pytest.mark.parametrize("is_misfiled", [False, True])
def test_a_workspace_asks_only_about_new_and_changed_entries(school: School, is_misfiled: bool) -> None:
    listener, marks = three_marks(school)
    assert not listener.hear().destroyed and listener.asked == [set()]
    listener.sign(mark("anna", "history", number=5))
    school.node.stores.bodies.eraser.erase([marks[1].hash], is_misfiled=is_misfiled)
    school.restart()
    assert listener.hear().destroyed == {marks[1].hash}
    assert listener.asked == [{listener.entries[3]}, {listener.entries[1]}]


def test_an_entry_that_comes_later_brings_its_earlier_erasures(school: School) -> None:
    """A colleague's file has an entry whose record was destroyed before the cursor."""
    listener, marks = three_marks(school)
    late = listener.entries.pop()
    school.node.stores.bodies.eraser.erase([marks[2].hash])
    assert not listener.hear().destroyed and not listener.hear().destroyed
    listener.entries.append(late)
    assert listener.hear().destroyed == {marks[2].hash}


def test_a_cursor_of_another_journal_holds_nothing_back(school: School) -> None:
    """The journal was lost. The new journal is longer than the cursor's place, and begins with the news."""
    listener, marks = three_marks(school)
    bodies = school.node.stores.bodies
    bodies.eraser.journal.add((), range(20))  # data keys, which the node cannot list again after the loss
    listener.hear()
    (school.agency.directory / "keys" / "erased.txt").unlink()
    bodies.eraser.erase([marks[0].hash])
    Listener(school).hear()  # so the node indexes this erasure at an offset before the cursor
    bodies.eraser.erase([seed(f"new {number}") for number in range(20)])
    assert listener.hear().destroyed == {marks[0].hash}


@pytest.mark.parametrize("reason", ["next day", "other rights", "many erasures", "garbage"])
def test_a_cursor_that_does_not_hold_leads_to_a_question_about_all_entries(
    school: School, monkeypatch: pytest.MonkeyPatch, reason: str
) -> None:
    listener, marks = three_marks(school)
    school.node.stores.bodies.eraser.erase([marks[0].hash])
    if reason == "other rights":
        school.take(school.agency.grant("clerk", unit="school-2"))
    elif reason == "many erasures":
        monkeypatch.setattr(erased_entries, "NEW_BYTES_MAX", 10)
    elif reason == "garbage":
        listener.cursor = replace(listener.cursor, since=bytes(len(listener.cursor.since)))
    assert listener.hear(NOW_MS + MS_PER_DAY * (reason == "next day")).destroyed == {marks[0].hash}
    assert listener.asked == [set(), set(listener.entries)]


def test_a_cursor_names_no_entry_of_another_school(school: School, parent: Parent) -> None:
    own, marks = three_marks(school)
    school.take(school.agency.grant("elsewhere", unit="school-2"))
    other = Listener(school, "elsewhere")
    other.entries = own.entries
    other.hear()
    school.node.stores.bodies.eraser.erase([marks[0].hash])
    assert isinstance(parent.ask("dispute", record=marks[1].hash, reason="wrong_fact"), dict)
    assert other.hear()[:2] == (set(), {}) and other.asked == [set()]


def test_a_dispute_is_told_while_it_is_open_and_read_only_when_it_changes(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The objection waits, enters the log, is closed by a correction, and opens again by a second."""
    listener, [wrong, *_] = three_marks(school)
    for target in (ANNA[2], wrong):  # the first is in no entry of this workspace
        assert isinstance(parent.ask("dispute", record=target.hash, reason="wrong_fact", right="4"), dict)
        assert listener.hear().objected.keys() == {target.hash} & {wrong.hash}
    school.node.records.enter_journal(NOW_MS + HOUR_MS)
    assert listener.hear(NOW_MS + HOUR_MS).objected.keys() == {wrong.hash}
    with monkeypatch.context() as patch:
        patch.delattr(Portfolios, "of")
        assert listener.hear(NOW_MS + HOUR_MS).objected.keys() == {wrong.hash}
    for number, value in enumerate("43"):
        wrong = mark("anna", "physics", value=value, supersedes=wrong.hash)
        school.take(school.agency.entry([wrong], number=800 + number), hour=NOW_MS // HOUR_MS + 1)
        assert listener.hear(NOW_MS + HOUR_MS).objected.keys() == ({wrong.hash} if value == "3" else set())


def test_each_part_of_an_issuers_long_question_names_all_schools(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The disputed entry is in the last part, and the only pupil of its school in the first."""
    school.take(school.agency.grant("board", unit="exams", role="examiner", is_issuer=True))
    board = Listener(school, "board")
    board.entries = [seed(f"entry {number}") for number in range(3)]
    board.pseudonyms += [portfolio_of("vera", f"school-{number}") for number in range(2, 5)]
    terms = {"result_type": "exam_oge", "scale": "pt100", "value": "80", "term": "year"}
    exam = board.sign(mark("anna", "russian", issuer="exams", **terms))
    assert isinstance(parent.ask("dispute", record=exam.hash, reason="wrong_fact"), dict)
    monkeypatch.setattr(signed_request, "ENTRIES_MAX", 2)
    assert board.hear().objected.keys() == {exam.hash}
