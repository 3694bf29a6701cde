"""The class tables on the pages, a missing mark that is filled in or will not come, and report cards."""

from __future__ import annotations

from datetime import date

import pytest

from cli.office.web.state import Office
from tests.support.clerks import Computer
from tests.support.office_client import OfficeClient
from tests.support.office_pages import ALENA, TIHON, award, open_class, open_pupil, press_record
from tests.support.pupil_changes import join, leave

pytestmark = pytest.mark.slow

VARVARA = "Выдумкина Варвара"
COLUMNS = "local_id;school_year;term;subject_title;scale;value;result_type"


@pytest.fixture(autouse=True)
def _in_december(monkeypatch: pytest.MonkeyPatch) -> None:
    """Set a day on which the marks of the second quarter are due."""
    monkeypatch.setattr(Office, "today", property(lambda _: date(2026, 12, 21)))


@pytest.fixture(autouse=True)
def _marks(computer: Computer) -> None:
    """Sign two subjects in the first quarter. The second quarter lacks a mark and a whole subject."""
    rows = [f"7a-0{number};q1;{subject}" for subject in ("Алгебра", "Физика") for number in (1, 2, 3)]
    sign_marks(computer, *rows, "7a-01;q2;Алгебра", "7a-03;q2;Алгебра")


def sign_marks(computer: Computer, *rows: str, value: str = "4") -> None:
    """Sign marks: ``7a-01;q1;Алгебра``."""
    cells = (row.split(";") for row in rows)
    lines = [f"{pupil};2026/2027;{term};{subject};ru5;{value};term" for pupil, term, subject in cells]
    computer.type("import", "--yes", computer.file("marks.csv", "\n".join([COLUMNS, *lines])), "--offline")


def row(office: OfficeClient, name: str) -> str:
    """Return the rest of the table's row that begins with a name."""
    return next(line for line in office.text.splitlines() if line.startswith(f"{name} ")).removeprefix(name)


def test_the_first_page_says_which_marks_each_class_lacks(office: OfficeClient) -> None:
    assert "\nNo marks yet in class 5б." in office.get("classes") and "are complete" not in office.text
    assert row(office, "7а") == " 3 1 no Физика, 1 mark"
    assert row(office, "5б") == " 1 nothing yet all subjects"
    office.follow("quarter 1")
    assert row(office, "7а").startswith(" 3 ✓all ✓all")
    office.follow("year")
    assert row(office, "7а") == " 3 nothing yet all subjects"


def test_the_class_table_marks_a_leaver_and_counts_a_child_with_two_ids_once(
    computer: Computer, office: OfficeClient
) -> None:
    leave(computer, "7a-02", "2026-11-10", offline=True)
    join(computer, "7a-01", "5b-09", offline=True)
    open_class(office)
    assert row(office, TIHON) == " left on 10 Nov 2026"
    assert row(office, VARVARA) == " 4 no marks yet"
    office.get("classes")
    assert row(office, "7а") == " 2 ✓all no Физика"
    assert "No marks yet" not in office.text, "5б has no other pupil"


def test_a_correction_does_not_change_the_order_of_subjects(office: OfficeClient) -> None:
    open_class(office)
    office.follow("quarter 1")
    office.follow("4")
    office.press("Check it", value="5")
    office.press("Sign")
    open_class(office)
    assert "Алгебра Физика" in office.text
    text = office.follow("Report cards for the class")
    assert text.index("Алгебра") < text.index("Физика")


def test_a_missing_mark_is_typed_where_it_is_missing(office: OfficeClient) -> None:
    open_class(office)
    assert row(office, TIHON) == " ?"
    office.follow("?")
    assert "3 (satisfactory)" in office.press("Next", said="mark", value="3")
    assert "Recorded." in office.press("Sign")
    assert row(office, TIHON) == " 3"


def test_a_mark_that_will_not_come_is_not_shown_as_missing(computer: Computer, office: OfficeClient) -> None:
    """The note can be undone, and is no record."""
    open_class(office)
    signed = len(computer.entries())
    office.follow("?")
    office.press("Next", said="term")
    assert row(office, TIHON) == " –"
    office.get("classes")
    assert row(office, "7а") == " 3 ✓all no Физика"
    office.follow("7а")
    office.follow("–")
    office.press("Next", said="undo")
    assert row(office, TIHON) == " ?"
    assert len(computer.entries()) == signed


def test_a_subject_that_ended_is_missed_by_no_pupil(office: OfficeClient) -> None:
    """A single answer counts for the class and the whole school year."""
    open_class(office)
    office.follow("no marks yet")
    office.press("Next", said="year")
    for term in ("quarter 2", "year"):
        office.get("classes")
        office.follow(term)
        assert "Физика" not in row(office, "7а")


def test_one_answer_counts_for_all_pupils_without_a_mark(computer: Computer, office: OfficeClient) -> None:
    sign_marks(computer, "7a-03;q2;Физика")
    open_class(office)
    office.follow("?")
    assert "without a mark either" not in office.text, "he is the only pupil without a mark in algebra"
    office.press("Next", said="term")
    office.follow("?")
    office.press("Next", said="term", all="1")
    office.get("classes")
    assert row(office, "7а") == " 3 ✓all ✓all complete"


def test_a_report_card_has_marks_gaps_days_missed_and_awards(
    computer: Computer, office: OfficeClient
) -> None:
    term, days = ("school_year=2026/2027", "term=q1"), ("days_possible=40", "present=33")
    missed = (*term, *days, "excused=5", "unexcused=2")
    computer.type("append", "attendance_summary", "--pupil", "7a-02", *missed, "--offline")
    award(office)
    open_pupil(office, TIHON)
    assert row(office, "Subject") == " quarter 1 quarter 2 quarter 3 quarter 4 year"
    assert row(office, "Алгебра") == " 4 –no mark"
    assert row(office, "Days missed") == " 7"
    assert row(office, "of which unauthorised") == " 2"
    assert "VSOSH" in office.text
    assert "Алгебра, quarter 1" in press_record(office, "4")


def test_the_report_cards_of_a_class_are_a_sheet_for_each_pupil(
    computer: Computer, office: OfficeClient
) -> None:
    """A pupil who has left gets no sheet."""
    leave(computer, "7a-02", "2026-11-10", offline=True)
    open_class(office)
    text = office.follow("Report cards for the class")
    assert "2 report cards" in text and ALENA in text and VARVARA in text and TIHON not in text
    assert office.html.count('<section class="report-card">') == 2
