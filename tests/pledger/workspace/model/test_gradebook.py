"""`pledger.workspace.model.gradebook`: which marks are missing, and which nobody expects."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import date

import hypothesis
import pytest
from hypothesis import strategies as st

from ledger.records.record import Record
from pledger.workspace.model.gradebook import (
    ClassMarks,
    GivenMark,
    Gradebook,
    NoMark,
    SchoolClass,
    given_mark,
)
from pledger.workspace.model.pupil import Movement, Pupil
from tests.support.memory_ledger import portfolio_of, record

YEAR = "2026/2027"


def pupil(name: str, *later: dict[str, str], is_declined: bool = False) -> Pupil:
    """Return a pupil who is in 7а since the first of September, with later movements."""
    return replace(in_class(name, "7а", "2026-09-01", *later), is_declined=is_declined)


def in_class(name: str, class_name: str, since: str = "2026-09-01", *later: dict[str, str]) -> Pupil:
    """Return a pupil who came into another class, or on another day."""
    first = {"school": "school-1", "class": class_name, "level": class_name[:-1], "since": since}
    movements = tuple(Movement(record=bytes(32), facts=facts) for facts in (first, *later))
    return Pupil(local_id=name, pseudonym=portfolio_of(name), name=name, movements=movements)


def marks(names: str, subjects: str, term: str, year: str = YEAR) -> list[Record]:
    """Return a mark for each pupil in each subject."""
    kind = "year" if term == "year" else "term"
    fields = {"term": term, "school_year": year, "result_type": kind}
    return [
        record(pseudonym=name, subject_title=subject, period=year, **fields)
        for name in names.split()
        for subject in subjects.split()
    ]


def given(records: Iterable[Record]) -> list[GivenMark]:
    return [mark for record in records if record.period == YEAR and (mark := given_mark(record))]


def class_marks(
    pupils: Sequence[Pupil],
    records: Iterable[Record],
    term: str,
    *,
    class_name: str = "7а",
    no_marks: Iterable[NoMark] = (),
) -> ClassMarks:
    """Return the table of a class for a term."""
    book = Gradebook(pupils=pupils, marks=given(records), year=YEAR, no_marks=frozenset(no_marks))
    end = next(term_end for term_end in book.term_ends() if term in term_end.terms)
    found = book.of_class(SchoolClass("school-1", class_name), end)
    assert found is not None
    return found


def test_empty_subjects_and_single_gaps_are_told_apart() -> None:
    pupils = [pupil("anna"), pupil("boris"), pupil("vera")]
    known = [*marks("anna boris vera", "algebra physics", "q1"), *marks("anna boris", "algebra", "q2")]
    found = class_marks(pupils, known, "q2")
    assert found.missing == {"algebra": 1, "physics": 3}
    assert found.begun == {"algebra"}
    assert [(row.pupil.name, sorted(row.missing)) for row in found.pupils] == [
        ("anna", ["physics"]),
        ("boris", ["physics"]),
        ("vera", ["algebra", "physics"]),
    ]
    assert not class_marks(pupils, known, "q1").missing


def test_the_first_term_with_marks_is_marked_as_first() -> None:
    """Nobody knows yet which subjects are taught."""
    pupils = [pupil("anna")]
    assert class_marks(pupils, marks("anna", "algebra", "q1"), "q1").is_first
    assert not class_marks(pupils, marks("anna", "algebra", "q1"), "q2").is_first


def test_a_newcomer_needs_no_marks_of_the_time_before() -> None:
    pupils = [pupil("anna"), pupil("boris"), in_class("vera", "7а", "2026-11-10")]
    known = marks("anna boris", "algebra", "q1")
    assert not class_marks(pupils, known, "q1").missing
    found = class_marks(pupils, [*known, *marks("anna boris", "algebra", "q2")], "q2")
    assert found.missing == {"algebra": 1}
    assert [row.since for row in found.pupils] == ["", "", "2026-11-10"]


def test_a_leaver_keeps_earlier_marks_and_stands_last() -> None:
    """A pupil who left in an earlier school year is not shown."""
    gone = pupil("anna", {"left": "2026-11-10, transferred"})
    former = pupil("old", {"left": "2026-08-30, transferred"})
    pupils, known = [gone, former, pupil("boris")], marks("anna boris", "algebra", "q1")
    assert [row.pupil.name for row in class_marks(pupils, known, "q1").pupils] == ["anna", "boris"]
    found = class_marks(pupils, known, "q2")
    assert [(row.pupil.name, row.left) for row in found.pupils] == [("boris", ""), ("anna", "2026-11-10")]
    assert (found.missing, found.size) == ({"algebra": 1}, 1)


def test_a_family_that_declined_has_no_gaps() -> None:
    """The node would refuse the marks."""
    pupils = [pupil("anna"), pupil("boris", is_declined=True)]
    assert not class_marks(pupils, marks("anna", "algebra", "q1"), "q1").missing


def test_a_child_who_was_enrolled_twice_stands_once_with_all_marks() -> None:
    pupils = [pupil("anna"), pupil("twin", {"alias_of": "anna"})]
    known = [*marks("anna", "algebra", "q1"), *marks("twin", "physics", "q1")]
    [found] = class_marks(pupils, known, "q1").pupils
    assert (found.pupil.name, sorted(found.marks)) == ("anna", ["algebra", "physics"])


def test_half_years_stand_beside_the_quarters_that_end_with_them() -> None:
    """The tenth class has no marks in October, and nobody misses them."""
    pupils = [pupil("anna"), in_class("olga", "10а")]
    book = Gradebook(pupils=pupils, marks=given(marks("anna", "algebra", "q1")), year=YEAR)
    assert [term_end.terms for term_end in book.term_ends()] == [
        ("q1",),
        ("q2", "h1"),
        ("q3",),
        ("q4", "h2"),
        ("year",),
    ]
    tenth = SchoolClass("school-1", "10а")
    assert book.of_class(tenth, book.term_ends()[0]) is None
    found = book.of_class(tenth, book.term_ends()[1])
    assert found is not None and found.term == "h1"


def test_a_class_with_trimesters_is_known_by_its_marks() -> None:
    book = Gradebook(pupils=[pupil("anna")], marks=given(marks("anna", "algebra", "t1")), year=YEAR)
    assert [term_end.terms for term_end in book.term_ends()] == [("t1",), ("t2",), ("t3",), ("year",)]


@pytest.mark.parametrize(
    ("day", "terms"),
    [
        ("2026-09-01", ("q1",)),
        ("2026-11-14", ("q1",)),
        ("2026-11-15", ("q2",)),
        ("2027-05-31", ("q4",)),
        ("2027-06-01", ("year",)),
        ("2027-08-31", ("year",)),
    ],
)
def test_the_term_of_a_day_is_that_whose_marks_are_due(day: str, terms: tuple[str, ...]) -> None:
    """Late marks come for two weeks; from June on the marks of the year are due."""
    book = Gradebook(pupils=[pupil("anna")], marks=[], year=YEAR)
    assert book.term_end_now(date.fromisoformat(day)).terms == terms


def test_marks_of_the_year_are_no_marks_of_the_last_quarter() -> None:
    known = [*marks("anna", "algebra physics", "q4"), *marks("anna", "algebra", "year")]
    assert class_marks([pupil("anna")], known, "year").missing == {"physics": 1}
    assert not class_marks([pupil("anna")], known, "q4").missing


def test_results_of_exams_and_other_years_fill_no_gap() -> None:
    exam = record(pseudonym="boris", subject_title="algebra", term="q1", result_type="exam_oge")
    known = [*marks("anna", "algebra", "q1"), exam, *marks("boris", "algebra", "q1", "2025/2026")]
    assert class_marks([pupil("anna"), pupil("boris")], known, "q1").missing == {"algebra": 1}


def test_a_mark_counts_in_the_class_of_its_term() -> None:
    """Boris moves to 7б in November, and both pupils are in 8а in the next September."""
    later = {"school": "school-1", "class": "8а", "since": "2027-09-01"}
    moved = pupil("boris", {"school": "school-1", "class": "7б", "since": "2026-11-15"}, later)
    pupils, known = [pupil("anna", later), moved], marks("anna boris", "algebra", "q1")
    assert [row.pupil.name for row in class_marks(pupils, known, "q1").pupils] == ["anna", "boris"]
    assert [row.pupil.name for row in class_marks(pupils, known, "q2").pupils] == ["anna"]
    known += marks("boris", "physics", "q2")
    assert [row.pupil.name for row in class_marks(pupils, known, "q2", class_name="7б").pupils] == ["boris"]


@pytest.mark.parametrize(
    ("day", "class_name"),
    [
        ("2026-11-05", "7б"),
        ("2026-11-20", "7б"),
        ("2026-12-17", "7б"),
        ("2026-12-18", "7а"),
        ("2027-01-04", "7а"),
    ],
)
@pytest.mark.parametrize("subjects", ["", "art"])
def test_a_term_has_the_class_of_its_closing_day_whatever_the_marks(
    day: str, class_name: str, subjects: str
) -> None:
    moved = pupil("anna", {"school": "school-1", "class": "7б", "since": day})
    book = Gradebook(pupils=[moved], marks=given(marks("anna", subjects, "q2")), year=YEAR)
    stay = book.stay_in(moved, "q2")
    assert stay and stay.school_class.name == class_name


def test_a_subject_that_begins_in_a_later_term_is_not_missing_before() -> None:
    known = marks("anna", "art", "q1") + marks("anna", "physics", "q2")
    missing = [dict(class_marks([pupil("anna")], known, term).missing) for term in ("q1", "q2", "q3")]
    assert missing == [{}, {"art": 1}, {"art": 1, "physics": 1}]


def test_a_pupil_s_move_adds_no_missing_marks_to_her_new_class() -> None:
    moved = pupil("anna", {"school": "school-1", "class": "7б", "since": "2026-11-20"})
    found = class_marks([moved, in_class("vera", "7б")], marks("anna", "latin", "q2"), "q2", class_name="7б")
    assert (found.subjects, found.missing) == (["latin"], {})


def test_a_school_that_begins_in_winter_has_the_marks_of_autumn() -> None:
    """Everybody was enrolled in December."""
    pupils = [in_class(name, "7а", "2026-12-01") for name in ("anna", "boris")]
    found = class_marks(pupils, marks("anna", "algebra", "q1"), "q1")
    assert (found.missing, [row.since for row in found.pupils]) == ({"algebra": 1}, ["", ""])


@pytest.mark.parametrize(("term", "missing"), [("q1", {"q2"}), ("", set())])
def test_a_mark_that_will_not_come_is_not_missing(term: str, missing: set[str]) -> None:
    pupils = [pupil("anna"), pupil("boris"), pupil("vera")]
    known = [mark for term in ("q1", "q2") for mark in marks("anna", "algebra", term)]
    noted = [NoMark(portfolio_of("boris"), "algebra", YEAR, term)]
    for own in ("q1", "q2"):
        _, boris, vera = class_marks(pupils, known, own, no_marks=noted).pupils
        assert (bool(boris.missing), bool(vera.missing)) == (own in missing, True)


def test_subjects_stand_as_the_lists_of_most_classes_have_them() -> None:
    pupils = [pupil("anna"), in_class("olga", "8а"), in_class("vera", "10а")]
    known = [*marks("anna olga", "russian algebra", "q1"), *marks("vera", "algebra russian", "h1")]
    book = Gradebook(pupils=pupils, marks=given(known), year=YEAR)
    assert book.subjects == ["russian", "algebra"]
    assert [school_class.name for school_class in book.classes] == ["7а", "8а", "10а"]


SCHOOL = [
    *(in_class(name, "7а") for name in ("anna", "boris")),
    *(in_class(name, "7б") for name in ("vera", "gleb")),
    pupil("dina", {"school": "school-1", "class": "7б", "level": "7", "since": "2026-12-01"}),
]
SOME_MARKS = st.lists(
    st.builds(
        GivenMark,
        st.sampled_from([one.pseudonym for one in SCHOOL]),
        st.sampled_from(["art", "algebra", "physics"]),
        st.sampled_from(["q1", "q2", "h1", "year"]),
    ),
    unique=True,
)


def tables_of(book: Gradebook) -> list[object]:
    tables = [book.of_class(name, end) for name in book.classes for end in book.term_ends()]
    return [book.classes, book.subjects, book.term_ends(), *tables]


@hypothesis.given(SOME_MARKS, SOME_MARKS, st.integers(0, 5), st.sampled_from([4, 5]))
def test_a_book_that_takes_over_from_an_earlier_one_shows_what_a_new_book_shows(
    first: list[GivenMark], added: list[GivenMark], withdrawn: int, pupils: int
) -> None:
    earlier = Gradebook(pupils=SCHOOL, marks=first, year=YEAR)
    tables_of(earlier)
    later = [*dict.fromkeys(first[withdrawn:] + added[:1])]
    new, reusing = (Gradebook(pupils=SCHOOL[:pupils], marks=later, year=YEAR) for _ in range(2))
    reusing.take_over(earlier)
    assert tables_of(reusing) == tables_of(new)


def test_a_new_mark_leaves_the_tables_of_other_classes_as_they_are() -> None:
    known = given(marks("anna vera gleb", "art", "q1"))
    earlier = Gradebook(pupils=SCHOOL, marks=known, year=YEAR)
    later = Gradebook(pupils=SCHOOL, marks=known + given(marks("boris", "art", "q1")), year=YEAR)
    before = [earlier.of_term(name, "q1") for name in earlier.classes]
    later.take_over(earlier)
    after = [later.of_term(name, "q1") for name in later.classes]
    assert [old is new for old, new in zip(before, after, strict=True)] == [False, True]
