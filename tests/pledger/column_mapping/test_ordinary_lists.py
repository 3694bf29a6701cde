"""An ordinary list gets no question that cannot change a record, and a dangerous list still stops.

The files in ``tests/vectors/exports`` have invented pupils, in layouts like those of twenty school systems.
"""

import csv
from dataclasses import replace
from pathlib import Path

import pytest

from pledger.column_mapping.reading import Reading, read_file
from pledger.column_mapping.row_outcomes import account_of
from pledger.drafts.names import KnownPupil, PupilFinder
from pledger.sheets.csv_text import read_csv
from pledger.sheets.reader import FileSheets
from tests.support.list_files import answers
from tests.support.list_vectors import LISTS, YEAR, school_of

ORDINARY, EXPORTS = LISTS.with_name("ordinary"), LISTS.with_name("exports")
NOBODY = school_of({"register": "empty"})
PUPILS = [
    KnownPupil(number, name, ((YEAR, class_name),))
    for number, name, class_name, _ in list(csv.reader((ORDINARY / "class.csv").read_text().splitlines()))[1:]
]
SCHOOL = replace(NOBODY, pupils=PupilFinder(PUPILS))
CLASS = "kind=enrolment columns=exact entry_type=new class_level=9 date=2026-09-01"
MARKS = f"kind=subject_result columns=exact scale=pt100 school_year={YEAR} term=t1"


def read(text: str, form: str) -> Reading:
    """Read a file, or a text with several lines, as a script does."""
    text = text if "\n" in text else (ORDINARY / f"{text}.csv").read_text()
    file = FileSheets(name="list", sheets=[read_csv(text)])
    reading = read_file(file, NOBODY if "enrolment" in form else SCHOOL, answers(form), is_unseen=True)
    account_of(reading.tables).check()
    return reading


def asked(reading: Reading) -> set[str]:
    return {f"{one.field} {one.word or ', '.join(one.choices)}" for one in reading.questions}


def values(reading: Reading, *names: str) -> list[tuple[str, ...]]:
    return [tuple(row.cells.get(name, "") for name in names) for row in reading.rows]


@pytest.mark.parametrize(
    ("file", "form", "count"),
    [("gender", CLASS, 25), ("census", CLASS, 25), ("full-name", CLASS, 3), ("room-number", MARKS, 6)],
)
def test_an_ordinary_list_needs_no_answer(file: str, form: str, count: int) -> None:
    reading = read(file, form)
    assert (asked(reading), len(reading.rows)) == (set(), count)


@pytest.mark.parametrize(
    ("file", "form", "question"),
    [
        ("keep-status", f"{CLASS} ignore-columns=E", "rows Deceased"),
        ("keep-half-left", f"{CLASS} ignore-columns=E", "rows Former"),
        ("keep-teacher", f"{CLASS} ignore-columns=E", "rows Coach"),
        ("keep-leaving-day", f"{CLASS} ignore-columns=E", "rows 18/12/2026"),
        ("keep-target", f"{MARKS} ignore-columns=D", "rows Target"),
        ("keep-comment", f"{MARKS} ignore-columns=D", "rows did not sit"),
        ("blank-first-name", CLASS, "one-name Nettlefold"),
        ("ID,Surname,Forename,Class\n4101,,Ada,9B\n4102,,Tom,9B\n", CLASS, "one-name Ada"),
        ("fractions-of-one", MARKS, "out-of Mathematics"),
        ("name-once", MARKS, "repeat Name"),
        ("Name,Class,Parent\nAda Quill,9B,no\nTom Reed,9B,yes\n", CLASS, "ignore-columns C (Parent)"),
        ("Name,Class,Leaving house\nAda Quill,9B,Oak\n", CLASS, "ignore-columns C (Leaving house)"),
        ("Name,History,Home language\nOswin Moonbeam,70,64\n", MARKS, "ignore-columns C (Home language)"),
    ],
)
def test_a_dangerous_list_stops(file: str, form: str, question: str) -> None:
    assert question in asked(read(file, form))


@pytest.mark.parametrize("size", [5, 60])
def test_an_override_holds_back_its_own_rows(size: int) -> None:
    rows = (f"p01,Subject {n},{40 + n},{90 - n if n % 5 == 0 else ''}" for n in range(size))
    text = "\n".join(["Pupil number,Subject,Mark,Override", *rows])
    form = f"{MARKS} ignore-columns=D words=yes"
    assert len(read(text, form).rows) == size - size // 5
    assert "rows 90" in asked(read(text, form))
    assert len(read(text, f"{form} rows:1!D=yes").rows) == size


def test_a_word_among_numbers_is_a_number_only_if_a_person_says_so() -> None:
    text = "Pupil number,Name,Class\n2001,Ada Quill,9B\nn/a,Tom Reed,9B\n2003,Ivo Storey,9B\n"
    assert asked(read(text, CLASS)) == {"is-number n/a"}
    assert values(read(text, f"{CLASS} is-number=-"), "local_id") == [("2001",), ("",), ("2003",)]
    assert values(read(text, f"{CLASS} is-number=yes"), "local_id")[1] == ("n/a",)
    assert not asked(read("Pupil number,Name,Class\naquill,Ada Quill,9B\ntreed,Tom Reed,9B\n", CLASS))


def test_each_new_question_has_a_way_on() -> None:
    assert len(read("blank-first-name", f"{CLASS} one-name=yes").rows) == 4
    assert len(read("blank-first-name", f"{CLASS} one-name=-").rows) == 2
    assert values(read("fractions-of-one", f"{MARKS} out-of:1!C:1=yes"), "value")[0] == ("0.85",)
    for column in "AB":
        marks = values(read("name-once", f"{MARKS} repeat:1!{column}=yes"), "local_id", "value")
        assert marks[:4] == [("p01", "71"), ("p01", "64"), ("p01", "58"), ("p02", "88")]


@pytest.mark.parametrize(("numbers", "taken"), [("4107 4115", ["4107", "4115"]), ("1 2", ["", ""])])
def test_a_bare_header_gives_the_pupils_numbers_unless_it_counts_the_rows(
    numbers: str, taken: list[str]
) -> None:
    first, second = numbers.split()
    reading = read(f"Номер;ФИО;Класс\n{first};Котова Ия;9б\n{second};Ершов Лев;9б\n", CLASS)
    assert not asked(reading) and [number for (number,) in values(reading, "local_id")] == taken


@pytest.mark.parametrize("written", ["9", "9.0", "Year 9", "Y9", "9 класс"])
def test_a_year_of_study_is_read_as_schools_write_it(written: str) -> None:
    reading = read(f"Name,Class,Year\nAda Quill,Oak,{written}\n", CLASS.replace("class_level=9", ""))
    assert values(reading, "class_level") == [("9",)]


def test_the_day_of_admission_is_not_the_day_of_an_award() -> None:
    text = "Name,Title,Result,Start date,Document number\nOswin Moonbeam,Cup,Gold,2026-09-01,A17\n"
    reading = read(text, "kind=contest_award columns=exact rows=yes")
    assert "document_no" in reading.mapped and "date" not in reading.mapped


def test_a_column_that_is_left_out_does_not_compete_with_another() -> None:
    text = "Name,Form,Class name\nAda Quill,9B,Oak\n"
    assert values(read(text, f"{CLASS} ignore-columns=C"), "class") == [("9B",)]


#: The columns that a script is asked about. Most of them can change a record: a status, a second number, a
#: group that may be the class, or a grade that may be the year of study.
ASKED_IN_EXPORTS = {
    "clever": "School_id, Grade",
    "isams": "Id, UPN",
    "mesh": "Форма обучения",
    "moodle": "Groups",
    "navigator": "Группа, Статус",
    "oneroster": "enabledUser, orgSourcedIds, role, grades",
    "powerschool": "Enroll_Status",
    "school-data-sync": "School SIS ID, Grade, Status, Graduation Year",
    "sims": "Adno",
}


@pytest.mark.parametrize("path", sorted(EXPORTS.glob("*.csv")), ids=lambda path: path.stem)
def test_an_export_gives_all_its_pupils_and_few_questions(path: Path) -> None:
    order = "month" if path.stem == "powerschool" else "day"
    text, form = path.read_text(), f"{CLASS} class=9B order={order} rows=yes"
    unknown = [one for question in read(text, form).questions for one in question.choices]
    assert ", ".join(one.partition(" ")[2][1:-1] for one in unknown) == ASKED_IN_EXPORTS.get(path.stem, "")

    ignored = ",".join(one.partition(" ")[0] for one in unknown)
    reading = read(text, f"{form} ignore-columns={ignored}")
    assert not asked(reading) and len(reading.rows) == 18
    lines = text.splitlines()
    for row in reading.rows:
        line = lines[row.number - 1]
        assert len(row.cells["name"].split()) >= 2 and row.cells["class_level"] == "9"
        assert all(word in line for word in [*row.cells["name"].split(), row.cells.get("local_id", "")])
