"""Files that say two things, or say a thing in an odd place: a person is asked, and the answer holds."""

from __future__ import annotations

import datetime
from dataclasses import replace

import pytest

from pledger.i18n import LANGUAGES, Language, in_language
from pledger.imports.questions import Answers, Key
from pledger.imports.reader import read_sheets
from pledger.imports.reading import Reading
from pledger.spoken import texts
from tests.support.list_files import WRITER, book, judge

ONE, TWO = "Сказкина Алёна", "Небывалов Тихон"
TITLE = "Алгебра, 1 четверть 2026/2027"
OLYMPIAD = "Школьный этап олимпиады 12.10.2026"
FACTS: Answers = {("scale", ""): "ru5"}
AWARD: Answers = {("kind", ""): "contest_award", ("title", ""): "ВсОШ"}


def read(data: str | bytes, *answers: Answers) -> Reading:
    file = read_sheets(data.encode() if isinstance(data, str) else data, "list")
    all_answers = {key: value for some in answers for key, value in some.items()}
    return judge(file, all_answers, replace(WRITER, today=datetime.date(2026, 12, 26))).reading


def asked(reading: Reading) -> list[Key]:
    return [question.key for question in reading.questions]


def values(reading: Reading, name: str) -> list[str]:
    return [row.cells[name] for row in reading.rows]


def test_a_copied_sheet_whose_title_contradicts_its_name_is_asked_about() -> None:
    rows = [[TITLE], ["ФИО", "Отметка"], [ONE, "5"]]
    data = book(rows, lambda made: setattr(made.active, "title", "2 четверть"))
    assert asked(read(data, FACTS)) == [("term", "")]
    for about in ("", "1!1"):
        assert values(read(data, FACTS, {("term", about): "q2"}), "term") == ["q2"]


def test_a_term_in_the_column_of_names_is_a_title_and_no_header() -> None:
    reading = read(f"{TITLE}\nФИО;Отметка\n{ONE};5\n{TWO};4\n2 четверть\n{ONE};3\n", FACTS)
    assert (asked(reading), values(reading, "term")) == ([], ["q1", "q1", "q2"])
    reading = read(f"Предмет: Алгебра\n2026/2027 1 четверть\nФИО;Отметка\n{ONE};5\n", FACTS)
    assert values(reading, "term") == ["q1"]


def test_marks_below_the_title_of_an_examination_are_asked_about() -> None:
    text = f"{TITLE}\nРезультаты экзамена\nФИО;Отметка\n{ONE};5\n"
    assert asked(read(text, FACTS)) == [("table", "1!")]
    assert values(read(text, FACTS, {("result_type", ""): "term"}), "value") == ["5"]


def test_one_sort_of_mark_that_is_not_final_puts_all_sorts_in_doubt() -> None:
    text = f"{TITLE}\nФИО;Отметка;Тип\n{ONE};5;контрольная работа\n{TWO};3;ответ на уроке\n"
    assert asked(read(text, FACTS)) == [("rows", "1!C:контрольная работа"), ("rows", "1!C:ответ на уроке")]


def test_the_first_of_two_columns_with_results_is_not_taken_for_being_first() -> None:
    text = f"{OLYMPIAD}\nФИО;В прошлом году;Результат\n{ONE};призёр;победитель\n"
    assert asked(read(text, AWARD)) == [("column", "1!B"), ("column", "1!C")]
    for answer in ({("column", "1!C"): "result"}, {("column", "1!B"): "-"}):
        assert values(read(text, AWARD, answer), "result") == ["победитель"]


def test_each_result_below_a_subject_is_an_award() -> None:
    text = f"{OLYMPIAD}\nФИО;Физика;Химия;Бряк\n{ONE};призёр;победитель;\n{TWO};-;;участник\n"
    assert asked(read(text, AWARD)) == [("subject_title", "бряк")]
    reading = read(text, AWARD, {("subject_title", "бряк"): "Логика"})
    assert values(reading, "category") == ["Физика", "Химия", "Логика"]
    assert values(reading, "result") == ["призёр", "победитель", "участник"]
    assert read(text, AWARD, {("category", ""): "Логика"}).refused.keys() == {("category", "")}


def test_a_second_column_for_one_field_is_refused() -> None:
    answers = {("column", "1!B"): "result", ("column", "1!C"): "result"}
    reading = read(f"{OLYMPIAD}\nФИО;Бег;Прыжки\n{ONE};1;2\n", AWARD, answers)
    assert reading.refused.keys() == {("column", "1!C")}


def test_a_numeral_below_subjects_is_asked_about_once() -> None:
    text = f"2026/2027\nФИО;Алгебра;;;Физика;\n;I;II;Год;I;II\n{ONE};5;4;4;3;3\n"
    assert asked(read(text, FACTS)) == [("term", "i"), ("term", "ii")]
    reading = read(text, FACTS, {("term", "i"): "h1", ("term", "ii"): "h2"})
    assert values(reading, "term") == ["h1", "h2", "year", "h1", "h2"]
    assert values(reading, "subject_title") == 3 * ["Алгебра"] + 2 * ["Физика"]


def test_results_in_headings_are_asked_for() -> None:
    text = f"{OLYMPIAD}\nФИО;Класс\nПобедители\n{ONE};7a\nПризёры\n{TWO};7a\n"
    assert asked(read(text, AWARD)) == [("result", "1!3"), ("result", "1!5")]
    reading = read(text, AWARD, {("result", "1!3"): "победитель", ("result", "1!5"): "-"})
    assert [row.cells.get("result") for row in reading.rows] == ["победитель", None]


def test_one_american_day_does_not_decide_for_a_column_of_mixed_formats() -> None:
    text = f"{OLYMPIAD}\nФИО;Дата\n{ONE};12.10.2026\n{ONE};10/25/2026\n{TWO};03/11/2026\n"
    assert asked(read(text, AWARD)) == [("date", "03/11/2026")]


def test_a_day_in_december_below_an_unknown_header_may_be_the_day_of_enrolment() -> None:
    text = "ФИО;Класс;Дата прибытия\nНовикова Ольга;7а;14.12.2026\n"
    assert asked(read(text)) == [("column", "1!C")]
    assert asked(read(text, {("column", "1!C"): "date"})) == [("entry_type", "")]


@pytest.mark.parametrize("header", ["ФИО;I;II;Год", "ФИО;1;2;Год", "ФИО;Полугодие;;Год\n;1;2;"])
def test_numbered_terms_beside_the_year_are_no_single_tasks(header: str) -> None:
    text = f"Алгебра, 2026/2027\n{header}\n{ONE};5;4;4\n{TWO};2;3;3\n"
    answers = dict(zip(asked(read(text, FACTS)), ("h1", "h2"), strict=False))
    assert values(read(text, FACTS, answers), "term") == 2 * ["h1", "h2", "year"]


def test_a_mark_of_the_year_in_the_row_of_a_quarter_stays_that_of_the_year() -> None:
    text = f"Алгебра, 2026/2027\nФИО;Четверть;Отметка;Год\n{ONE};4;5;4\n"
    answers = {("column", "1!C"): "value", ("column", "1!D"): "value"}
    assert values(read(text, FACTS, answers), "term") == ["q4", "year"]


def test_numbers_below_subjects_may_be_the_results_of_awards() -> None:
    text = f"{OLYMPIAD}\nФИО;Физика;Химия\n{ONE};1;2\n"
    assert asked(read(text, AWARD)) == [("column", "1!B"), ("column", "1!C")]
    assert values(read(text, AWARD, {("column", ""): "result"}), "category") == ["Физика", "Химия"]


@pytest.mark.parametrize("result", ["нет", "No", "0", "-", "—", "не участвовал", "did not place", "none"])
def test_a_result_that_denies_the_award_is_asked_about(result: str) -> None:
    text = f"{OLYMPIAD}\nФИО;Результат\n{ONE};призёр\n{TWO};{result}\n"
    key = "rows", f"1!B:{result.lower()}"
    assert (asked(read(text, AWARD)), values(read(text, AWARD), "result")) == ([key], ["призёр"])
    assert [len(read(text, AWARD, {key: answer}).rows) for answer in ("-", "yes")] == [1, 2]


def test_a_column_of_yes_and_no_is_not_passed_over_in_a_list_of_awards() -> None:
    reading = read(f"{OLYMPIAD}\nФИО;Прошёл отбор\n{ONE};да\n{TWO};нет\n", AWARD)
    assert (asked(reading), reading.rows) == ([("rows", "1!B:да"), ("rows", "1!B:нет")], [])


def test_a_class_list_whose_names_are_not_found_is_asked_for_them() -> None:
    text = "UPN;Xa;Xb;Reg\nA92601;Wren;Ida;7A\nA92602;Quill;Clara;7A\n"
    assert asked(read(text)) == [("names", "1!")]
    assert values(read(text, {("names", "1!"): "B,C"}), "name") == ["Wren Ida", "Quill Clara"]


def test_a_single_day_of_leaving_makes_no_list_of_leavers() -> None:
    text = f"ФИО;Класс;Дата выбытия\n{ONE};7а;\n{TWO};7а;20.11.2026\n"
    assert read(text).kind == "enrolment"
    assert read(text.replace("7а;\n", "7а;21.11.2026\n")).kind == "transfer"


def test_a_column_with_first_days_that_lie_ahead_is_asked_about() -> None:
    assert asked(read(f"ФИО;Класс;Дата прибытия\n{ONE};7а;28.12.2026\n")) == [("column", "1!C")]


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_pages_own_word_for_a_pupil_number_is_understood(language: Language) -> None:
    header = in_language(texts()["label"]["local_id"], language)
    assert values(read(f"{header};Name;Class\n4101;Wren Ida;7A\n"), "local_id") == ["4101"]
