"""Kinds of layout on which real files have failed, each as a small file of invented pupils."""

from __future__ import annotations

from dataclasses import replace

from pledger.imports.questions import Answers
from pledger.imports.reader import read_sheets
from pledger.imports.reading import Reading, read_file
from tests.support.list_files import judge
from tests.support.list_vectors import school_of

FACTS = {("term", ""): "q1", ("school_year", ""): "2026/2027", ("scale", ""): "ru5"}


def read(text: str, answers: Answers) -> Reading:
    return judge(read_sheets(text.encode(), "list.csv"), answers).reading


def asked(reading: Reading) -> list[tuple[str, str]]:
    return [question.key for question in reading.questions]


def test_a_class_in_the_first_row_of_its_group_costs_one_question() -> None:
    text = "Класс;ФИО\n7а;Лунина Майя\n;Баюнов Савва\n;Котов Пров\n7б;Сонина Ия\n;Былин Лев\n"
    assert asked(read(text, {})) == [("repeat", "1!A")]
    classes = [row.cells["class"] for row in read(text, {("repeat", "1!A"): "yes"}).rows]
    assert classes == ["7а", "7а", "7а", "7б", "7б"]


def test_a_name_in_the_first_row_of_its_group_costs_one_question() -> None:
    text = "ФИО;Предмет;Оценка\nСказкина Алёна;Физика;5\n;Химия;4\nНебывалов Тихон;Физика;3\n;Химия;2\n"
    assert asked(read(text, FACTS)) == [("repeat", "1!A")]
    rows = read(text, FACTS | {("repeat", "1!A"): "yes"}).rows
    assert [row.cells["local_id"][-1] + row.cells["value"] for row in rows] == ["15", "14", "23", "22"]


def test_forty_unknown_columns_cost_one_question() -> None:
    text = "ФИО;" + ";".join(f"lab-{n}" for n in range(40)) + "\nСказкина Алёна" + ";4" * 39 + ";5\n"
    assert asked(read(text, {("kind", ""): "subject_result"})) == [("marks", "1!")]
    [row] = read(text, FACTS | {("marks", "1!"): "AO", ("subject_title", ""): "Физика"}).rows
    assert row.cells["value"] == "5"


def test_a_last_pupil_with_an_odd_name_and_few_marks_is_asked_about() -> None:
    text = "ФИО;Физика;Химия\nСказкина Алёна;5;4\nНебывалов Тихон;4;4\nновенький 2;;3\n"
    assert [unsure.name for unsure in read(text, FACTS).unsure] == ["новенький 2"]


def test_a_name_whose_other_cells_are_unusual_is_asked_about_at_either_end() -> None:
    rows = "Лунина Майя;седьмой\nБаюнов Савва;7а\nКотов Пров;7б\nСонина Ия;7а\n\nБылин Лев;\n"
    assert asked(read(f"ФИО;Класс\n{rows}", {})) == [("line", "1!2"), ("line", "1!7")]


def test_places_and_points_are_not_taken_for_marks() -> None:
    text = "Место;Участник;Результат\n1;Сказкина Алёна;95\n2;Небывалов Тихон;92\n"
    assert asked(read(text, FACTS)) == [("kind", "")]


def test_a_heading_that_is_not_understood_ends_the_subject_above_it() -> None:
    text = "Физика\nФИО;Оценка\nСказкина Алёна;5\nЧувашский язык;\nСказкина Алёна;3\n"
    reading = read(text, FACTS)
    assert (asked(reading), [row.cells["value"] for row in reading.rows]) == (
        [("subject_title", "1!4")],
        ["5"],
    )
    rows = read(text, FACTS | {("subject_title", "1!4"): "Чувашский язык"}).rows
    assert [row.cells["subject_title"] for row in rows] == ["Физика", "Чувашский язык"]


def test_a_heading_with_an_average_ends_the_subject_above_it_too() -> None:
    text = "ФИО;Оценка\nФизика;4,5\nСказкина Алёна;5\nЧувашский язык;3,5\nНебывалов Тихон;3\n"
    assert [row.cells["value"] for row in read(text, FACTS).rows] == ["5"]


def test_a_second_table_with_other_subjects_has_its_own_header() -> None:
    text = "ФИО;Физика;Химия\nСказкина Алёна;5;4\n\n;История;Музыка\nНебывалов Тихон;3;2\n"
    marks = [(row.cells["subject_title"], row.cells["value"]) for row in read(text, FACTS).rows]
    assert marks == [("Физика", "5"), ("Химия", "4"), ("История", "3"), ("Музыка", "2")]


def test_another_date_in_the_column_shows_which_number_is_the_day() -> None:
    text = "Student,Award,Date\nСказкина Алёна,Maths Cup,07/10/2026\nНебывалов Тихон,Chess Cup,20/11/2026\n"
    rows = read(text, {("kind", ""): "contest_award"}).rows
    assert [row.cells["date"] for row in rows] == ["2026-10-07", "2026-11-20"]


def test_a_school_s_own_marks_are_marks_in_its_spelling() -> None:
    """EXC also stands for "excused"."""
    file = read_sheets("Name;Art\nСказкина Алёна;secure\nНебывалов Тихон;EXC\n".encode(), "art.csv")
    listed = {"secure": "Secure", "exc": "EXC"}
    school = replace(school_of({"register": "small-ru"}), own_mark=lambda text: listed.get(text.lower(), ""))
    rows = read_file(file, school, {key: FACTS[key] for key in FACTS if key[0] != "scale"}).rows
    assert [(row.cells["scale"], row.cells["value"]) for row in rows] == [("own", "Secure"), ("own", "EXC")]


def test_a_header_counts_only_as_a_whole() -> None:
    text = "ФИО;Предметник;Средневековая история;English 10\nСказкина Алёна;Котова;5;4\n"
    reading = read(text, FACTS)
    assert [question.word for question in reading.questions] == ["Средневековая история", "English 10"]
    assert reading.rows == []
