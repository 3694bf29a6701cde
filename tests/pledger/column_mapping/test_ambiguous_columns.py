"""A column whose header may mean a year or a class has marks only if a person says so."""

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pledger.column_mapping.questions import Answers
from pledger.column_mapping.reading import Reading, read_file, suggestions_for
from pledger.column_mapping.row_outcomes import account_of
from pledger.column_mapping.saved import mapping_of
from pledger.drafts.names import KnownPupil, PupilFinder
from pledger.sheets.csv_text import read_csv
from pledger.sheets.reader import FileSheets
from tests.support.list_files import answers
from tests.support.list_vectors import YEAR, school_of

LEVELS = {"Ashgrove Wren": 9, "Gorsefield Una": 9, "Сказкина Алёна": 7, "Небывалов Тихон": 5}
PUPILS = [KnownPupil(name, name, ((YEAR, f"{level}C"),), level=str(level)) for name, level in LEVELS.items()]
SCHOOL = replace(school_of({"register": "empty"}), pupils=PupilFinder(PUPILS))
FORM = answers(f"kind=subject_result scale=gb9 term=t1 school_year={YEAR} subject_title=Geography")
WREN, UNA = "Ashgrove Wren", "Gorsefield Una"


def file_of(text: str) -> FileSheets:
    return FileSheets(name="list", sheets=[read_csv(text)])


def read(file: FileSheets, said: Answers, *, is_guided: bool, is_unseen: bool = False) -> Reading:
    """Read a file as a person who accepts all suggestions, or else with ``columns=exact``."""
    accepted = answers("columns=exact")
    if is_guided:
        accepted = suggestions_for(read_file(file, SCHOOL, FORM, is_guided=True), file, SCHOOL).answers
    reading = read_file(file, SCHOOL, {**FORM, **accepted, **said}, is_guided=is_guided, is_unseen=is_unseen)
    account_of(reading.tables).check()
    return reading


def marks(reading: Reading) -> list[tuple[str, ...]]:
    return [(row.cells["local_id"], row.cells["term"], row.cells["value"]) for row in reading.rows]


def asked(reading: Reading) -> list[str]:
    return [title for question in reading.questions for title in question.choices or [question.field]]


DESCRIPTIVE = (
    "Year,YEAR,Yr,NC Year,Year group,Y1,Form,Class,Age,No.,#,Grade,Annual,Cohort,"
    "№,№ п/п,Класс,Год,год.,Год обучения,Год рождения,Возраст,Параллель,Ступень"
)
VALUES = {
    "year of study": lambda level, _: str(level),
    "class": lambda level, _: f"{level}C",
    "calendar year": lambda *_: "2026",
    "year of birth": lambda level, _: str(2020 - level),
    "row number": lambda _, number: str(number),
    "age": lambda level, _: str(level + 5),
    "last year's class": lambda level, _: str(level - 1),
}
UNKNOWN = st.sampled_from(["Score", "Hindi", "Geog", "Балл"]) | st.text("qxzщъ", min_size=2, max_size=4)


@pytest.mark.slow
@settings(max_examples=200, deadline=None)
@given(data=st.data(), is_guided=st.booleans(), years_ago=st.integers(0, 3))
def test_added_columns_give_the_true_records_or_nothing(
    data: st.DataObject, is_guided: bool, years_ago: int
) -> None:
    """Unattended: the true records, or nothing is signed. The true answers then give the true records."""
    names = data.draw(st.lists(st.sampled_from(list(LEVELS)), min_size=1, unique=True))
    true = [(name, "t1", data.draw(st.sampled_from("13579"))) for name in names]
    header = data.draw(st.sampled_from(["Grade", "Mark", "Оценка", "Geography", "Autumn"]) | UNKNOWN)
    columns = [[header, *(value for _, _, value in true)]]
    levels = [LEVELS[name] - years_ago for name in names]
    others = st.sampled_from(DESCRIPTIVE.split(",")) | UNKNOWN
    for added in data.draw(st.lists(others, min_size=1, max_size=3)):
        value = VALUES[data.draw(st.sampled_from(list(VALUES)))]
        columns.append([added, *(value(level, number) for number, level in enumerate(levels, 1))])
    order = data.draw(st.permutations(range(len(columns))))
    lines = zip(["Name", *names], *(columns[place] for place in order), strict=True)
    file = file_of("\n".join(map(",".join, lines)))
    first = int(YEAR[:4]) - years_ago
    year = answers(f"school_year={first}/{first + 1}")

    before = read(file, year, is_guided=is_guided, is_unseen=not is_guided)
    said = answers(f"marks:1!={'BCDE'[order.index(0)]} ignore-columns=B-E rows=yes")
    after = read(file, {**year, **said}, is_guided=is_guided, is_unseen=not is_guided)
    assert not before.refused and set(marks(before)) <= set(true)
    assert marks(before) == true or before.questions or before.unsure
    if before.rows and not is_guided:
        layout = before.tables[0].layout
        assert all(column.meaning or column.place in layout.personal for column in layout.columns)
    assert (marks(after), after.questions) == (true, [])


@pytest.mark.parametrize("is_guided", [False, True])
def test_of_two_columns_with_one_of_our_own_headers_neither_is_mapped(is_guided: bool) -> None:
    reading = read(file_of(f"Name,Mark,Класс,Класс\n{WREN},4,9C,8C"), {}, is_guided=is_guided)
    assert (reading.refused, reading.mapped) == ({}, {"name", "value"})


@pytest.mark.parametrize("is_guided", [False, True])
@pytest.mark.parametrize(
    ("header", "cells", "column", "answer", "true"),
    [
        ("Year,Mark", ("9,4", "9,3"), "B (Year)", "-", ["t1 4", "t1 3"]),
        ("Grade,Mark", ("9,4", "9,3"), "B (Grade)", "-", ["t1 4", "t1 3"]),
        ("Grade", ("9", "9"), "B (Grade)", "B", ["t1 9", "t1 9"]),
        ("Autumn,Год", ("4,5", "4,5"), "C (Год)", "C", ["t1 4", "year 5", "t1 4", "year 5"]),
    ],
)
def test_one_answer_settles_a_column(
    header: str, cells: tuple[str, str], column: str, answer: str, true: list[str], is_guided: bool
) -> None:
    file = file_of(f"Name,{header}\n{WREN},{cells[0]}\n{UNA},{cells[1]}")
    before = read(file, {}, is_guided=is_guided)
    assert (asked(before), before.rows) == ([column], [])
    after = read(file, {("marks", "1!"): answer}, is_guided=is_guided)
    assert (asked(after), [" ".join(mark[1:]) for mark in marks(after)]) == ([], true)


def test_marks_below_a_clear_header_may_all_be_the_year_of_study() -> None:
    reading = read(file_of(f"Name,Geography\n{WREN},9\n{UNA},9"), {}, is_guided=False)
    assert marks(reading) == [(WREN, "t1", "9"), (UNA, "t1", "9")]


def test_only_a_person_who_chooses_is_asked_about_other_columns_that_look_like_marks() -> None:
    file = file_of(f"No.,Name,Age,Geography,Hist,Average\n1,{WREN},14,4,5,4.5\n2,{UNA},13,3,6,4.5")
    assert asked(read(file, {}, is_guided=True)) == ["E (Hist)"]
    assert asked(read(file, {}, is_guided=False)) == []


def test_a_list_of_marks_cannot_ignore_its_last_column() -> None:
    reading = read(file_of(f"Name,Year\n{WREN},9"), answers("marks:1!=-"), is_guided=False)
    assert list(reading.refused) == [("marks", "1!")]


@pytest.mark.parametrize("header", ["Year", "Grade"])
def test_a_remembered_column_is_asked_about_once(header: str) -> None:
    """Release 0.6.0 has saved the mapping. A feed or ``--reading`` gives it as answers, and is not asked."""
    file = file_of(f"Name,{header},Grade\n{WREN},9,4\n{UNA},9,3")
    old = answers("kind=subject_result column:1!A=name column:1!B=value")
    assert len(read_file(file, SCHOOL, {**old, **FORM}).rows) == 2
    first = read_file(file, SCHOOL, FORM, old)
    assert (asked(first), first.rows) == ([f"B ({header})", "C (Grade)"], [])
    for answer, true in (("B", ["9", "9"]), ("C", ["4", "3"])):
        saved = mapping_of(
            read_file(file, SCHOOL, {**FORM, ("marks", "1!"): answer}, old), file, SCHOOL, is_seen=True
        )
        assert [value for _, _, value in marks(read_file(file, SCHOOL, FORM, saved.answers))] == true


def test_the_options_that_repeat_an_answer_keep_the_term_in_the_header() -> None:
    file = file_of(f"Name,Год\n{WREN},5\n{UNA},4")
    reading = read_file(file, SCHOOL, {**FORM, **answers("column:1!A=name marks:1!=B")})
    assert marks(reading) == [(WREN, "year", "5"), (UNA, "year", "4")]


def test_a_column_that_was_ignored_while_empty_is_asked_about_again() -> None:
    autumn = file_of(f"Name,Autumn,Год\n{WREN},4,\n{UNA},3,")
    saved = mapping_of(read(autumn, answers("marks:1!=-"), is_guided=False), autumn, SCHOOL).answers
    summer = file_of(f"Name,Autumn,Год\n{WREN},4,5\n{UNA},3,4")
    assert asked(read_file(summer, SCHOOL, FORM, saved)) == ["C (Год)"]
    for answer, terms in (("C", {"t1", "year"}), ("-", {"t1"})):
        answered = read_file(summer, SCHOOL, {**FORM, ("marks", "1!"): answer}, saved)
        again = read_file(summer, SCHOOL, FORM, mapping_of(answered, summer, SCHOOL, is_seen=True).answers)
        assert (asked(again), {term for _, term, _ in marks(again)}) == ([], terms)
