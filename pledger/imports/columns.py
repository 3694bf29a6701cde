"""Finds out which field each column of a table contains.

The cells of a column decide first. The header decides where the cells are not clear. A column of marks is
taken without a question only if every word of the header is known. A person is asked about unknown words, and
about two columns with marks for the same fact. Each column that is left out has a reason (`Column.why`).
"""

from __future__ import annotations

import dataclasses
import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Literal, NamedTuple

from ledger.sentence import Sentence
from pledger.drafts.names import PupilFinder, loose
from pledger.imports import words
from pledger.imports.grid import Grid
from pledger.imports.lines import NAME_FIELDS, NAME_PARTS, Block, Lines, is_name
from pledger.imports.marks import Scales, look_of_mark, mark_of
from pledger.imports.subjects import NOTHING, Subjects
from pledger.imports.words import field_called, plain

VALUE = "value"
"""The field that holds a mark."""
WORDS_MAX = 12
"""Most different texts in a column that sorts rows into groups, such as "final" and "preliminary"."""
_MOST = 0.7
"""Share of the cells that must fit a field for the column to be of this field."""
_MARKS = 0.3
"""Share of the cells that must be marks for a column to be a column of marks."""
_OF_ALL = ("10", "20", "30", "40", "50", "60", "100")
"""Numbers that are often the highest possible mark. A column that repeats such a number in every row has no
marks."""
_COUNTERS = frozenset(["№", "№ п/п", "п/п", "№п/п", "n", "nr", "#", "no", "no."])
_BY_CELLS = (
    {*NAME_FIELDS, "class", "class_level", "letter"}
    | {"subject_title", "term", "school_year", "date"}
    | {"result"}
)
"""Fields that are recognized by the cells of a column. All other fields are recognized by the header alone.
"""

_DIGIT = re.compile(r"\d")

LEFT_OUT = Sentence("left out by you")
NO_HEADER = Sentence("no header")
PERSONAL = Sentence("personal data, not imported")
SINGLE_DAY = Sentence("marks of single days")
SINGLE_TASK = Sentence("marks of single tasks")
NOT_FINAL = Sentence("no final marks")
NO_MARKS = Sentence("no marks")
COUNTER = Sentence("row numbers")
HIGHEST = Sentence("the highest possible mark")


@dataclass(slots=True, kw_only=True)
class Column:
    """A column of a table, below a header."""

    place: int
    header: tuple[str, ...]
    """The texts of the header, from the top line down."""
    field: str = ""
    """The field that the cells contain: a field of a record, or a part of a name; "" if the column is left
    out."""
    says: dict[str, str] = dataclasses.field(default_factory=dict)
    """Facts about the marks that the header states: subject, term, school year."""
    why: str = ""
    """Why the column is left out."""
    asks: Literal["", "final", "subject"] = ""
    """The question that a person must answer: are these the final marks, or which subject are they for?"""
    word: str = ""
    """The word of the header that may be a subject."""

    @property
    def title(self) -> str:
        """The header as a single text."""
        return " / ".join(self.header)

    def take_marks(self, asks: Literal["", "final", "subject"] = "", word: str = "") -> None:
        """Import this column's cells as marks. ``asks`` and ``word`` state a question to answer first."""
        self.field, self.asks, self.word = VALUE, asks, word

    def take_as(self, field: str) -> None:
        """Import this column's cells as the values of a field."""
        self.field, self.why = field, ""

    def leave_out(self, why: str) -> None:
        """Exclude the column from the import, for the reason ``why``."""
        self.field, self.asks, self.why = "", "", why


class _Candidate(NamedTuple):
    """A column that may have final marks; ``rest`` holds the unknown words of its header."""

    column: Column
    rest: str
    is_final: bool
    fits_scale: bool = True
    """False if only the header says that the column has marks: too many cells fit no grading scale."""

    @property
    def subject(self) -> str:
        """The subject that the header names, or ""."""
        return self.column.says.get("subject_title", "")

    @property
    def term(self) -> str:
        """The term that the header names, or ""."""
        return self.column.says.get("term", "")

    @property
    def fact(self) -> tuple[str, str, str]:
        """Subject, term and school year of the column's marks. Only one column may have all three."""
        return self.subject, self.term, self.column.says.get("school_year", "")


@dataclass(kw_only=True)
class ColumnReader:
    """Finds out which fields the columns below a header contain."""

    grid: Grid
    lines: Lines
    block: Block
    pupils: PupilFinder
    subjects: Subjects
    scales: Scales
    used_scales: frozenset[str]
    said: Mapping[int, Mapping[str, str]]
    """Answers of a person, by the place of the column. ``column`` is a field, `VALUE` or `NOTHING`. Other
    keys are the subject, term and school year of the marks."""

    _texts: dict[int, Counter[str]] = dataclasses.field(default_factory=dict, repr=False)

    @cached_property
    def columns(self) -> list[Column]:
        """The columns from left to right, each with its field or the reason to leave it out."""
        columns = [Column(place=place, header=header) for place, header in enumerate(self._headers())]
        for place, name in zip(self.lines.names, _name_fields(self.lines.names), strict=True):
            called_field = field_called(columns[place].title)
            columns[place].field = (
                called_field if called_field in NAME_FIELDS and len(self.lines.names) > 1 else name
            )
        if self.lines.ids is not None:
            columns[self.lines.ids].field = "local_id"
        if self.lines.subject_column is not None:
            columns[self.lines.subject_column].field = "subject_title"
        for column in columns:
            answer = self.chosen_field(column)
            if answer == NOTHING:
                column.field, column.why = "", LEFT_OUT
            elif answer == VALUE:
                column.field = ""
            elif answer:
                column.field = answer
            elif not column.field:
                self._classify(column)
        return columns

    def chosen_field(self, column: Column) -> str:
        """Return the field that a person has chosen for a column, or ""."""
        return self.said.get(column.place, {}).get("column", "")

    def texts(self, column: Column) -> Counter[str]:
        """Return the different texts of a column, with the number of cells for each text."""
        if column.place not in self._texts:
            rows, place = self.grid.rows, column.place
            texts = self._texts[place] = Counter([rows[number][place] for number in self.block.rows])
            del texts[""]
        return self._texts[column.place]

    def _headers(self) -> list[tuple[str, ...]]:
        """Return for each column the texts of its header lines, from top to bottom and without repetitions.

        If the file has lost the merged cells, a header text also applies to the empty cells to the right.
        """
        lines = [list(self.grid.filled[number]) for number in self.block.header]
        if not self.grid.merged.intersection(self.block.header):
            for line, below in pairwise(lines):
                last = ""
                for place, text in enumerate(line):
                    last = text or last
                    if not text and below[place] and place not in self.lines.names:
                        line[place] = last
        places = range(self.grid.width)
        return [tuple(dict.fromkeys(line[place] for line in lines if line[place])) for place in places]

    # What the cells of a column contain

    def _classify(self, column: Column) -> None:
        """Set the field of a column from its header and cells, or the reason why the column is left out."""
        texts, header = self.texts(column), plain(column.title)
        if not texts:
            column.why = Sentence("empty")
        elif header in _COUNTERS or (not header and _counts_rows(texts)):
            column.why = COUNTER
        elif words.PERSONAL.search(header) and not self.subjects.find(header)[0]:
            column.why = PERSONAL
        elif self._is_about_day(column):
            column.why = SINGLE_DAY
        else:
            column.field = self._field_of(texts, header)
            if not column.field and _counts_rows(texts) and not _names_marks(header):
                column.why = COUNTER
            elif not column.field and not header and not any(look_of_mark(text) == "mark" for text in texts):
                column.why = NO_HEADER

    def _is_about_day(self, column: Column) -> bool:
        """Return whether the header names a day or a month, and no term."""
        if any(map(words.terms_in, (" ".join(column.header), *column.header))):
            return False
        return any(
            words.MONTH.fullmatch(plain(text)) or words.days_in(text) or words.SINGLE_DAY.fullmatch(text)
            for text in column.header
        )

    def _field_of(self, texts: Counter[str], header: str) -> str:
        """Return the field that the cells of a column contain; "" for marks and for unknown columns."""
        called, size = field_called(header), texts.total()

        def most(fits: Callable[[str], object]) -> bool:
            """Return whether most cells of the column pass the test ``fits``."""
            return sum(count for text, count in texts.items() if fits(text)) >= _MOST * size

        if called == "result_type" and most(lambda text: words.meaning_of(called, text)):
            return called
        if most(lambda text: len(words.terms_in(text)) == 1 and not words.unknown_in(plain(text))):
            return "term"
        if most(words.years_in):
            return "school_year"
        if most(words.days_in) and not words.NO_FINAL.search(header):
            return "date"
        if called == "date" and most(_DIGIT.search) and not words.NO_FINAL.search(header):
            return called  # a person says which days are meant
        if called == "class" and words.OTHER_CLASS.search(header):
            return ""
        if called == "class" and most(_is_short):
            return "class"
        if most(lambda text: loose(text) in self.pupils.classes and not text.isdecimal()):
            return "class"  # a number alone may be a mark: a small school has one class 5
        if called in ("class_level", "letter") and most(_is_short):
            return called
        if self.subjects.find(header)[0] and most(lambda text: look_of_mark(text) != "text"):
            return ""
        if most(
            lambda text: self.subjects.find(text)[0] and not words.unknown_in(self.subjects.find(text)[1])
        ):
            return "subject_title"
        if called == "subject_title" and most(lambda text: not text[0].isdecimal()):
            return called
        says_marks = words.terms_in(header) or words.MARK.search(header) or words.FINAL.search(header)
        if called in ("term", "school_year") and not says_marks and len(texts) <= WORDS_MAX:
            return called
        return "" if called in _BY_CELLS or says_marks else called

    # Marks

    def find_marks(self) -> None:
        """Choose the columns with final marks, and read subject, term and year from their headers."""
        candidates = [candidate for column in self.columns if (candidate := self._as_candidate(column))]
        candidates = _without_raw_scores(candidates)
        if any("task" in self.lines.above[number] for number in self.block.rows):
            _leave_out(candidates, SINGLE_TASK)
            return
        has_subject = any(column.field == "subject_title" for column in self.columns) or all(
            "subject_title" in self.lines.above[number] for number in self.block.rows
        )
        confirmed = [candidate for candidate in candidates if self.chosen_field(candidate.column) == VALUE]
        open_candidates = [candidate for candidate in candidates if candidate not in confirmed]
        if not any(candidate.subject for candidate in candidates) and (
            has_subject or any(mark.is_final or (mark.term and not mark.rest) for mark in candidates)
        ):
            self._find_final(open_candidates)
        else:
            self._find_subjects(open_candidates)
        for candidate in confirmed:
            candidate.column.take_marks()
        _leave_out(
            (rival for rival in open_candidates if confirmed and rival.column.asks == "final"), SINGLE_TASK
        )

    def _as_candidate(self, column: Column) -> _Candidate | None:
        """Return the column with the subject and term in its header if it may have final marks, else None."""
        answers = self.said.get(column.place, {})
        is_said = answers.get("column") == VALUE
        if column.field or (column.why and not is_said):
            return None
        if not column.header and self.block.header and not answers:
            column.why = NO_HEADER
            return None
        texts = self.texts(column)
        marks = Counter({text: count for text, count in texts.items() if mark_of(text)})
        other_texts = sum(count for text, count in texts.items() if look_of_mark(text) == "text")
        # "English Language" looks like the name of a teacher, but is a subject.
        lines = [
            _without_teacher(line)
            for line in column.header
            if not is_name(line) or not self.subjects.find(line)[1]
        ]
        header = plain(" / ".join(lines))
        subject, rest = self.subjects.find(header)
        terms = frozenset().union(*map(words.terms_in, (" ".join(column.header), *column.header)))
        years = words.years_in(header)
        header_facts = {
            "subject_title": subject,
            "term": _single_value(terms),
            "school_year": _single_value(years),
        }
        column.says = {
            name: value for name, value in (header_facts | {**answers}).items() if value and name != "column"
        }
        if named_by_hand := answers.get("subject_title"):
            subject, rest = named_by_hand, ""
        if is_said:
            return _Candidate(column, "", True)
        is_named, is_mostly_text = _names_marks(rest), marks.total() < _MARKS * (marks.total() + other_texts)
        fits_scale = not is_mostly_text and bool(self.scales.possible(marks))
        if not marks or (is_mostly_text and not is_named):
            column.why = NO_MARKS
        elif subject == NOTHING:
            column.why = LEFT_OUT
        elif words.NO_FINAL.search(rest):
            column.why = NOT_FINAL
        elif len(marks) == 1 and marks.total() > WORDS_MAX / 3 and next(iter(marks)) in _OF_ALL:
            column.why = HIGHEST
        elif not (fits_scale or is_named):
            column.why = NO_MARKS
        else:
            return _Candidate(column, words.unknown_in(rest), bool(words.FINAL.search(rest)), fits_scale)
        return None

    def _find_final(self, found: Sequence[_Candidate]) -> None:
        """In a table of a single subject, import only the columns that name a term or are called final."""
        ways: tuple[Callable[[_Candidate], object], ...] = (
            lambda candidate: candidate.term and not candidate.rest,
            lambda candidate: candidate.is_final and not candidate.rest,
            lambda candidate: candidate.is_final,
            lambda candidate: candidate.column.header and not candidate.rest,
            lambda candidate: True,
        )
        sure = next((taken for way in ways if (taken := list(filter(way, found)))), [])
        others = [candidate for candidate in found if candidate not in sure]
        yearly = [candidate for candidate in sure if candidate.term == "year"]
        finals = [final for final in others if final.is_final and not final.rest and not final.term]
        if (
            yearly and finals and len(sure) > 1
        ):  # marks before and after an exam: a person decides which mark is valid
            for candidate in (*yearly, *finals):
                candidate.column.says["term"] = "year"
            sure += finals
            others = [candidate for candidate in others if candidate not in finals]
        self._import_as_marks(sure)
        _leave_out(others, SINGLE_TASK)

    def _import_as_marks(self, found: Sequence[_Candidate]) -> None:
        """Import the columns as marks. Ask if two share subject and term, or a header is not understood."""
        subjects = [column.place for column in self.columns if column.field == "subject_title"]
        facts = [
            (*candidate.fact, _place_if_after_subject(candidate.column.place, subjects))
            for candidate in found
        ]
        count = Counter(facts)
        for candidate, fact in zip(found, facts, strict=True):
            is_alone = count[fact] == 1 or self._is_for_subgroup(candidate, found)
            is_clear = is_alone and candidate.column.header and not candidate.rest
            candidate.column.take_marks("" if is_clear else "final")

    def _is_for_subgroup(self, candidate: _Candidate, found: Iterable[_Candidate]) -> bool:
        """Return whether a column has the marks of a part of the class.

        This is so if no pupil also has a mark in another column for the same subject and term.
        """
        rows, place = self.grid.rows, candidate.column.place
        rivals = [rival.column.place for rival in found if rival.fact == candidate.fact]
        return bool(candidate.subject) and not any(
            rows[number][place] and rows[number][rival]
            for number in self.block.rows
            for rival in rivals
            if rival != place
        )

    def _find_subjects(self, found: Sequence[_Candidate]) -> None:
        """Choose a column of marks for each subject. Ask a person about a header without a known subject."""
        clear = [candidate for candidate in found if candidate.subject and not candidate.rest]
        self._take_subjects(clear)
        known_facts = {candidate.fact[:2] for candidate in clear}
        for candidate in found:
            column = candidate.column
            if candidate in clear:
                continue
            if candidate.subject and candidate.fact[:2] in known_facts:
                column.leave_out(Sentence("beside the marks of {subject}", candidate.subject))
            elif candidate.subject:
                column.take_marks("final")
            elif (
                not clear and not candidate.rest and column.header
            ):  # one question asks for the subject of the whole file
                column.take_marks("final" if len(found) > 1 else "")
            elif self.scales.likely(self.texts(column)):
                column.take_marks("subject", _unknown_header_line(candidate))
            else:
                column.leave_out(NO_MARKS)

    def _take_subjects(self, found: Sequence[_Candidate]) -> None:
        """Import as marks the columns whose header names a subject.

        Of two columns for the same subject and term, choose the column with marks in a scale that the school
        uses.
        """
        for candidate in found:
            rivals = [rival for rival in found if rival.fact == candidate.fact]
            if len(rivals) == 1 or self._is_for_subgroup(candidate, found):
                candidate.column.take_marks()
                continue
            in_own_scale = [rival for rival in rivals if self._is_in_own_scale(rival.column)]
            if len(in_own_scale) != 1:
                candidate.column.take_marks("final")
            elif candidate is in_own_scale[0]:
                candidate.column.take_marks()
            else:
                candidate.column.leave_out(Sentence("beside the marks of {subject}", candidate.subject))

    def _is_in_own_scale(self, column: Column) -> bool:
        """Return whether the marks of a column are in a scale that the school uses."""
        return not self.used_scales.isdisjoint(self.scales.likely(self.texts(column)))


def _name_fields(places: Sequence[int]) -> Sequence[str]:
    """Return the fields for the columns with names: the full name, or the parts of a name."""
    return ("name",) if len(places) == 1 else NAME_PARTS[: len(places)]


def _counts_rows(texts: Counter[str]) -> bool:
    """Return whether the cells are 1, 2, 3 and so on, each equally often. Marks do not look like this."""
    is_even = len(texts) > 1 and len(set(texts.values())) == 1
    return is_even and [*texts] == [str(number) for number in range(1, len(texts) + 1)]


def _names_marks(header: str) -> bool:
    """Return whether a `plain` header says that the column has marks, and has no unknown word."""
    return bool(words.MARK.search(header)) and not words.unknown_in(header)


def _without_raw_scores(found: Sequence[_Candidate]) -> list[_Candidate]:
    """Leave out each column that fits no scale, if a column that fits a scale can have the same marks."""
    scores = [
        candidate
        for candidate in found
        if not candidate.fits_scale
        and any(
            rival.fits_scale
            and rival.subject in ("", candidate.subject)
            and rival.term in ("", candidate.term)
            for rival in found
        )
    ]
    _leave_out(scores, NO_MARKS)
    return [candidate for candidate in found if candidate not in scores]


def _is_short(text: str) -> bool:
    """Return whether a text has at most 12 characters."""
    return len(text) <= 12


def _without_teacher(header: str) -> str:
    """Return a header without the name of a teacher in brackets."""
    return re.sub(r"\(([^()]*)\)", lambda found: "" if is_name(found[1]) else found[0], header)


def _single_value(values: Iterable[str]) -> str:
    """Return the only item of ``values``; "" if there are none or several."""
    values = list(values)
    return values[0] if len(values) == 1 else ""


def _place_if_after_subject(place: int, subject_places: Sequence[int]) -> int:
    """Return the column number ``place`` if the table has several columns of subjects and such a column
    stands directly to the left; else -1."""
    return place if len(subject_places) > 1 and place - 1 in subject_places else -1


def _leave_out(found: Iterable[_Candidate], why: str) -> None:
    """Exclude the candidates' columns from the import, for the reason ``why``."""
    for candidate in found:
        candidate.column.leave_out(why)


def _unknown_header_line(candidate: _Candidate) -> str:
    """Return the first line of a column's header with unknown words; else the whole header."""
    unknown = set(candidate.rest.split())
    unknown_lines = [
        line for line in candidate.column.header if unknown & set(words.unknown_in(plain(line)).split())
    ]
    return unknown_lines[0] if unknown_lines else candidate.column.title
