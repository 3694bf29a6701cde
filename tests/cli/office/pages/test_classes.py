"""The class tables on the pages, a missing mark that is filled in or will not come, and report cards."""

import re
from datetime import date

import pytest

from cli.office.web.state import Office
from tests.support.clerks import Computer
from tests.support.downloads import rows_of
from tests.support.office_client import OfficeClient
from tests.support.office_pages import (
    ALENA,
    TIHON,
    award,
    fill_in,
    new_record,
    open_class,
    open_pupil,
    press_record,
)
from tests.support.pupil_changes import join, leave, move_up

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
    assert row(office, "7а") == " 3 all subjects" and "No marks yet in classes 5б, 7а." in office.text
    assert "every pupil has a mark" not in office.text, "a term without marks has no grid and no legend"


def test_the_class_table_marks_a_leaver_and_counts_a_child_with_two_ids_once(
    computer: Computer, office: OfficeClient
) -> None:
    leave(computer, "7a-02", "2026-11-10", offline=True)
    join(computer, "7a-01", "5b-09", offline=True)
    open_class(office)
    assert row(office, TIHON) == " left on 10 Nov 2026"
    assert row(office, VARVARA) == " 4 waiting no marks yet"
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
    """A pupil who has left without a mark of the term gets no sheet, and the page says so."""
    leave(computer, "7a-02", "2026-11-10", offline=True)
    open_class(office)
    text = office.follow("Report cards for the class")
    assert "2 report cards" in text and ALENA in text and VARVARA in text and f"own pages: {TIHON}." in text
    assert office.html.count('<section class="report-card">') == 2


def test_a_leaver_with_marks_gets_a_card_and_further_marks(computer: Computer, office: OfficeClient) -> None:
    leave(computer, "7a-01", "2026-11-10", offline=True)
    open_class(office)
    assert "3 report cards" in office.follow("Report cards for the class")
    for term, is_listed in (("q1", True), ("q2", True), ("q3", False)):
        open_class(office)
        assert (ALENA in office.press("Type marks", subject="Физика", term=term)) == is_listed


def test_a_move_takes_the_term_s_marks_along_and_both_classes_say_so(
    computer: Computer, office: OfficeClient
) -> None:
    """One of the two pupils has a mark of the term, which makes no difference."""
    for local_id in ("7a-01", "7a-02"):
        move_up(computer, "", "7б", "2026-11-20", local_id=local_id, offline=True)
    text = open_class(office)
    assert all(f"{name} changed class during this term" in text for name in (ALENA, TIHON))
    assert office.follow("Report cards for the class").count("\nClass 7а\n") == 1
    open_class(office, "7б")
    assert row(office, ALENA).startswith(" 4 waiting") and row(office, TIHON)
    assert office.follow("Report cards for the class").count("\nClass 7б\n") == 2


def test_a_mark_of_a_term_that_the_class_does_not_use_has_a_page(
    computer: Computer, office: OfficeClient
) -> None:
    sign_marks(computer, "7a-01;h1;Химия", value="5")
    assert "Химия" not in open_class(office)
    assert "Химия" in office.follow("half-year 1") and row(office, ALENA) == " 5 waiting"


def test_a_first_term_says_in_one_sentence_what_is_missing(computer: Computer, office: OfficeClient) -> None:
    sign_marks(computer, "7a-01;q1;Химия")
    open_class(office)
    assert "Missing: 2 marks (marks in 3 subjects so far; more may follow)" in office.follow("quarter 1")


def test_an_exam_is_printed_as_an_exam(computer: Computer, office: OfficeClient) -> None:
    exam = ("school_year=2026/2027", "term=year", "subject_title=Физика", "result_type=exam_oge")
    computer.type("append", "subject_result", "--pupil=7a-02", *exam, "scale=ru5", "value=5", "--offline")
    assert "Exam results" in open_pupil(office, TIHON)
    text = office.follow("Report card")
    assert "Физика: 5 waiting (the state exam after year 9 (OGE)" in text and "Achievements" not in text


def test_a_term_that_does_not_fit_the_type_of_mark_is_explained(office: OfficeClient) -> None:
    new_record(office, TIHON, "subject_result")
    fields = {"term": "q1", "subject_title": "Физика", "scale": "ru5", "value": "5", "result_type": "year"}
    assert "needs “year”" in fill_in(office, fields) and "'q1'" not in office.text


def test_the_home_page_of_a_later_september_claims_no_missing_slips_and_shows_the_reminder(
    office: OfficeClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The school does not learn which families have opened their slips."""
    office.get("classes")
    office.press("7а: make and print slips (3)")
    office.press("Yes")
    monkeypatch.setattr(Office, "today", property(lambda _: date(2028, 9, 4)))
    assert "4 families may need one" in office.get("classes") and "have none" not in office.text
    assert "Prepare the new school year" in re.sub("(?s)<details.*?</details>", "", office.html)


def test_a_class_that_has_left_can_be_saved_by_the_command(computer: Computer, office: OfficeClient) -> None:
    for local_id in ("7a-01", "7a-02", "7a-03"):
        leave(computer, local_id, "2026-12-18", offline=True)
    path = computer.folder / "7a.csv"
    computer.type("portfolio", "--class", "7а", "--only", "marks", "-o", path)
    assert [saved["class"] for saved in rows_of(path.read_bytes())] == ["7а"] * 8
