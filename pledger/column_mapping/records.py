"""Builds the records of an imported table, and notes the outcome of each row.

Every signed value comes from a column that the user has mapped, from an answer for this import, or from the
class register. To guarantee that, `make_records` is not given titles, tab names, ignored columns, earlier
imports or a clock, and this module does not import the suggestions.

A field's value comes from the most specific source: an answer about the row or its heading, an answer about
the column of marks, the row's own cell, an answer about the sheet or the file. If there is no source, the row
waits for an answer. A waiting row is still read to its end, so that all its questions are asked together.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache, cached_property

from ledger.records.portfolio import expected_period
from ledger.schema.record_types import (
    AS_SCALE,
    OWN_SCALE,
    Kind,
    ends_in,
    has_classes,
    result_type_of,
    starts_in,
)
from ledger.sentence import Sentence
from pledger.column_mapping import words
from pledger.column_mapping.grid import Grid
from pledger.column_mapping.layout import LEFT_OUT, STRUCK, Column, ColumnMapping
from pledger.column_mapping.marks import Mark, Scales, is_excused, is_no_mark, mark_of
from pledger.column_mapping.pupils import Mention, PupilChooser
from pledger.column_mapping.questions import (
    DAYS,
    IS_NUMBER,
    LATER,
    NAME_FIELDS,
    NUMBERS,
    ONE_NAME,
    OWN_LAYOUT,
    PLACE,
    ROWS,
    SUBJECT,
    VALUE,
    Form,
    Key,
    Question,
    SchoolData,
    UnsurePupil,
    lacking_fields,
    required_of,
)
from pledger.column_mapping.scopes import format_scope, parse_scope, word_scope
from pledger.column_mapping.subjects import NOTHING
from pledger.column_mapping.words import plain
from pledger.drafts.cells import cell_fault
from pledger.drafts.kinds import ATTENDANCE, CLASS_LIST, EMAIL, MARKS, importable
from pledger.drafts.names import class_after, is_patronymic, is_school_class, level_in, loose
from pledger.drafts.rows import NO_FAULTS, SCHOOL_FIELDS, YES, Row
from pledger.i18n import LANGUAGES, in_language
from pledger.spoken import WORDS_IN_RUSSIA, spoken, texts

_BESIDE_MARK = (SUBJECT, "term", "school_year", "scale", "result_type")
"""The fields of a mark other than its value."""
_FAULTS: Mapping[str, str] = {
    "no_result": Sentence("a formula without a stored result: open the file in a spreadsheet, and save it"),
    "error": Sentence("the cell contains a spreadsheet error: type the value itself"),
    "time": Sentence("the cell is formatted as a time: type the text, or format the column as text"),
    "long_number": Sentence(
        "the number is too large for a spreadsheet: format the column as text, and type it again"
    ),
    "format": Sentence(
        "the cell's number format is not understood: format the cell as text, and type what it should show"
    ),
    "unsure": Sentence(
        "conditional formatting or a style may strike out or change this cell: clear the cell's formatting "
        "in a spreadsheet, and delete what should not be recorded"
    ),
    "quote": Sentence(
        'a quotation mark is not closed, or text follows it: write "" for each quotation mark in a cell'
    ),
}
_ROUNDED = Sentence("the number in this cell is not the one that it shows: type the number that is meant")
_NO_MARK = Sentence("no mark")
_DASHES = "-–—"
_NAME_PARTS = ("surname", "first_name")
_DIGIT = re.compile("[0-9]")
_PLACE_NUMBER = re.compile(r"[0-9]{1,4}(?:[-–][0-9]{1,4})?|[IVX]{1,4}")


@dataclass(kw_only=True)
class RowOutcomes:
    """The outcome of each row of a table: imported, waiting for an answer, or skipped."""

    records: dict[int, list[Row]] = field(default_factory=dict)
    """The records of each row that is taken."""
    orders: dict[str, str] = field(default_factory=dict)
    """By the name of a column without an answer about its dates: the `words.only_order` that fits them."""
    asked: set[int] = field(default_factory=set)
    """Rows that wait for an answer. Some of their marks may be in ``records`` already."""
    held: list[Row] = field(default_factory=list)
    """The incomplete records of the waiting rows. They only raise questions, and are never signed."""
    left_out: dict[int, str] = field(default_factory=dict)
    """Rows without a record, each with the reason."""
    notes: dict[tuple[int, int], str] = field(default_factory=dict)
    """Cells in a column of marks that give no record, by row and column, each with the reason."""
    excused: list[Mapping[str, str]] = field(default_factory=list)
    """The local id, subject, school year and term of each cell that `is_excused`."""
    pupils: dict[int, str] = field(default_factory=dict)
    """Maps each row to the local id of its pupil."""
    unsure: list[UnsurePupil] = field(default_factory=list)

    def drop(self, row: int, record: Row, why: str) -> None:
        """Remove a record from a row, for the reason ``why``.

        Without a reason, mark the row as waiting for an answer.
        """
        self.records[row].remove(record)
        if not why:
            self.asked.add(row)
        if not self.records[row]:
            del self.records[row]
            if row not in self.asked:
                self.left_out[row] = why


class _Waiting(Exception):
    """A question must be answered before the record can be made."""


class _LeftOut(Exception):
    """The row or cell gives no record. The argument is the reason."""


def make_records(sheet: Grid, mapping: ColumnMapping, form: Form, register: SchoolData) -> RowOutcomes:
    """Return the records of a ``sheet``, which has only the pupils' rows and the mapped columns.

    Whatever is missing becomes a question in ``form``.
    """
    return _RecordMaker(sheet, mapping, form, register).read()


def record_at(
    grid: Grid, row: int, place: int, cells: Mapping[str, str], faults: Mapping[str, str] = NO_FAULTS
) -> Row:
    """Return a `Row` with these values that remembers which cell of the table it came from."""
    number, cell = grid.place_of(row, place)
    return Row(number, cells, faults, grid.file, cell, grid.sheet_number)


def kind_named(text: str, kinds: Iterable[Kind]) -> str:
    """Return the kind of record that a cell names by code or title, or ""."""
    named = (kind.name for kind in kinds if plain(text) in _names_of(kind.name, *kind.title.values()))
    return next(named, "") if text else ""


@cache
def _names_of(kind: str, *titles: str) -> frozenset[str]:
    return frozenset(map(plain, (kind, *titles)) if titles else codes_of("title", (kind,)))


@cache
def codes_of(name: str, codes: tuple[str, ...]) -> Mapping[str, str]:
    """Map each allowed code of the field ``name``, and its label in each language, to the code.

    With the name ``title`` the codes are kinds of records.
    """
    titles = texts()["title"] if name == "title" else texts()["word"].get(name, {})
    labels = (
        (code, in_language(titles[code], language))
        for code in codes
        if code in titles
        for language in LANGUAGES
    )
    russian = ((code, text["ru"]) for code, text in WORDS_IN_RUSSIA.get(name, {}).items() if code in codes)
    return {plain(text): code for code, text in (*labels, *russian, *zip(codes, codes, strict=True))}


def parse_cell(name: str, text: str, kind: Kind, school: SchoolData) -> str:
    """Parse a whole cell as a value of the field ``name``; return "" if it is invalid or ambiguous."""
    part = kind.schema["properties"].get(name, {})
    if name == SUBJECT:
        return school.subjects.find(text)
    if text in part.get("enum", ()):
        return text
    if "enum" in part:
        codes = codes_of(name, tuple(part["enum"]))
        return codes.get(plain(text)) or codes.get(words.term_of(text) if name == "term" else "", "")
    if name == "school_year" or part.get("format") == "date":
        values = words.years_in(text) if name == "school_year" else _days_for(kind, text)
        return min(values) if len(values) == 1 else ""
    if name == "class_level" and not text.isdecimal() and (group := words.year_group_in(text)):
        return group
    if part.get("type") == "integer" or name in DAYS:
        return text if text.isdecimal() else ""
    return text


def _days_for(kind: Kind, text: str) -> tuple[str, ...]:
    """Return the dates in a text. One of either century stays as it is, to be refused with that reason."""
    return words.days_in(text, kind.earliest_year) or ((text,) if words.days_in(text) else ())


class _RecordMaker:
    """Makes the records of one kind from a table."""

    def __init__(self, grid: Grid, mapping: ColumnMapping, form: Form, school: SchoolData) -> None:
        self._grid = grid
        self._mapping = mapping
        self._form = form
        self._school = school
        self._kind = school.kinds[form.answer("kind", "")]
        self._importable = importable(school.kinds).values()
        self._required = required_of(self._kind)
        self._signed_fields = {*self._kind.fields, PLACE}
        self._has_free_result = "enum" not in self._kind.schema["properties"].get("result", {})
        self._no_values = (NOTHING, LATER) if self._kind.name == CLASS_LIST else (NOTHING,)
        """Only a class list can postpone a field. Elsewhere "later" is an ordinary word."""
        self._made = RowOutcomes()
        self._scales = Scales(school.kinds[MARKS])

        self._columns = {column.meaning: mapping.having(column.meaning) for column in mapping.columns}
        self._marks = mapping.having(VALUE, "result", PLACE)
        """The columns in which each cell gives a record."""
        self._places_beside_mark = [column.place for column in mapping.having(*_BESIDE_MARK)]
        main = (*mapping.having("title", *DAYS), *mapping.name_columns, *mapping.columns)
        self._main_places = [column.place for column in main]
        """The first of these columns has the cell that stands for a row's record in messages."""

        self._answered = {about for _, about in form.answers}
        self._parsed: dict[tuple[str, str, int], str] = {}
        self._mark_fields: dict[tuple[object, ...], dict[str, str]] = {}
        self._is_held = False
        """Whether the record that is being made waits for an answer."""

    def read(self) -> RowOutcomes:
        made = self._made
        rows = list[int]()
        is_mapped = self._ask_for_missing()
        for row in self._grid.rows:
            try:
                if not is_mapped:
                    raise _Waiting
                self._check_counts(row)
                rows.append(row)
            except _Waiting:
                made.asked.add(row)
            except _LeftOut as out:
                made.left_out[row] = out.args[0]
        free = [row for row in rows if row not in self._mapping.held]
        certain = set(free if self._kind.name == CLASS_LIST else self._with_pupils(free))
        likely = {row for unsure in made.unsure if unsure.pupils for row in unsure.rows}
        for row in sorted(certain | likely | (set(rows) & self._mapping.held)):
            self._read_row(row, is_held=row not in certain)
        return made

    def _ask_for_missing(self) -> bool:
        """Ask for all required fields that have no source. Return whether pupils and marks have columns."""
        grid = self._grid
        form = self._form
        given = {(name, about) for (name, about), value in form.answers.items() if value}
        sources = {
            *self._columns,
            self._mapping.headings,
            *(name for name, about in given if about in grid.about_sheet),
        }
        who = NAME_FIELDS if self._kind.name == CLASS_LIST else (*NAME_FIELDS, *NUMBERS)
        has_pupils = not sources.isdisjoint(who) or self._mapping.headings == "pupil"
        has_marks = self._kind.name != MARKS or bool(self._marks)
        if not has_pupils:
            form.ask(Question("names", grid.about[0]))
        if not has_marks and form.ask(Question("marks", grid.about[0]), "") == NOTHING:
            form.refuse("marks", grid.about, Sentence("at least one column must contain marks"))

        sources.add(VALUE)
        if self._marks:
            sources.add("result")
        for name in lacking_fields(self._kind, sources):
            self._ask_for_field(name, given)
        return has_pupils and has_marks

    def _ask_for_field(self, name: str, given: set[Key]) -> None:
        """Ask for a field in each column of marks, in the sheet, or in the whole file.

        ``given`` has the keys of the user's answers.
        """
        is_by_column = any(name in (*mark.facts, *mark.unshared) for mark in self._marks)
        may_be_subjects = len(self._marks) > 1 and not self._marks[0].facts
        if is_by_column or (name == SUBJECT and may_be_subjects):
            for mark in self._marks:
                if name not in mark.facts:
                    self._form.ask(Question(name, mark.own, mark.title))
        else:
            is_by_sheet = any(other == name and parse_scope(about).is_table for other, about in given)
            self._form.ask(Question(name, self._grid.about[0] if is_by_sheet else ""))

    # Which rows count

    def _is_open(self, question: Question, why: str, *wider: str) -> bool:
        """Ask a yes/no question, and return whether it is unanswered. A no raises `_LeftOut` with ``why``."""
        answer = self._form.ask(question, *wider)
        if answer not in ("", YES):
            raise _LeftOut(why)
        return not answer

    def _is_word_open(self, row: int, column: Column) -> bool:
        """Ask whether to import the rows that have this row's text, or no text, in a column.

        Yes is a likely answer, unless the result is missing, or the text would be signed as a free result.
        All places that are numbers share one question.
        """
        if row in self._mapping.held:
            return False  # the answer would be remembered, though the row may be another school's
        text = self._grid.text(row, column.place) or NOTHING
        is_likely = column.meaning == ROWS or (not self._has_free_result and text.strip(_DASHES))
        question = Question(ROWS, word_scope(column.about, plain(text)), text, (YES,) if is_likely else ())
        is_number = column.meaning == PLACE and _PLACE_NUMBER.fullmatch(text)
        if is_number and not self._form.answer(ROWS, question.about):
            question = Question(ROWS, word_scope(column.about, "numbers"), "1, 2, 3…")
        wider = () if self._needs_own_tick(row, column) else self._grid.about
        return self._is_open(question, Sentence("{text}: left out", text), plain(text), *wider)

    def _needs_tick(self, row: int, column: Column) -> bool:
        """Return whether a person has to say that a row's result is to be recorded.

        Without a result, a contestant may have been absent, but a graduate has a degree without a class.
        """
        if self._own_answer("line", row) or (self._kind.is_lasting and self._lacks_result(row, column)):
            return False
        text = self._grid.text(row, column.place)
        is_denial = (words.is_failure(text) or words.is_absence(text)) and self._has_free_result
        is_covered = self._stated("words") in ((YES,) if is_denial else (YES, OWN_LAYOUT))
        return not is_covered or self._needs_own_tick(row, column)

    def _needs_own_tick(self, row: int, column: Column) -> bool:
        """Return whether a row lacks its result, so that an answer about all rows does not cover it.

        A row that names its kind is meant as a record. Feeds and ``--reading`` are not checked.
        """
        form = self._form
        is_checked = form.is_unseen or form.is_guided or form.is_remembered
        is_meant = self._stated("result") or self._cell(row, "kind")
        return self._lacks_result(row, column) and is_checked and not is_meant

    def _lacks_result(self, row: int, column: Column) -> bool:
        return column.meaning in ("result", PLACE) and not self._grid.text(row, column.place).strip(_DASHES)

    def _check_counts(self, row: int) -> None:
        """Raise `_LeftOut` if a row is to be skipped, and `_Waiting` if the user must decide first."""
        if self._kind.name == MARKS and not any(self._grid.text(row, mark.place) for mark in self._marks):
            raise _LeftOut(_NO_MARK)
        if self._own_answer("line", row):
            return
        if self._cell(row, "org_id") not in ("", self._school.unit) and not self._school.is_issuer:
            raise _LeftOut(Sentence("from another organisation"))
        if (named := kind_named(self._cell(row, "kind"), self._importable)) not in ("", self._kind.name):
            title = spoken("title", named)
            raise _LeftOut(
                Sentence("a different kind of record ({kind}): import the file once for each kind", title)
            )
        for column in self._columns.get(ROWS, ()):
            if self._is_word_open(row, column):
                raise _Waiting
        who = self._mapping.name_columns or self._mapping.having(*NUMBERS)
        if who and not (self._mapping.name_in(self._grid, row) or self._number_in(row)):
            self._check_empty(who[0], is_implied=False)

    def _check_empty(self, column: Column, *, is_implied: bool = True) -> None:
        """Raise `_Waiting` until a person has said whether an empty cell repeats the cell above it.

        ``is_implied`` says whether pledger's own headers answer that.
        """
        wider = [""] if is_implied or self._form.answer("repeat", "") != OWN_LAYOUT else []
        if not self._form.ask(Question("repeat", column.about, column.title), *wider):
            raise _Waiting

    def _with_pupils(self, rows: list[int]) -> list[int]:
        """Return the rows with a certain pupil, and note the uncertain rows."""
        made = self._made
        mapping = self._mapping
        telling = mapping.having(
            SUBJECT, "term", "school_year", "result_type", "title", "category", "date", *self._kind.labels
        )
        facts = {
            row: (mapping.above.get(row), *(self._grid.text(row, column.place) for column in telling))
            for row in rows
        }
        mentions = {row: self._mention(row) for row in rows}
        chooser = PupilChooser(self._grid, mentions, self._school, self._form, is_mixed=mapping.is_mixed)
        chosen, made.unsure = chooser.choose(facts, needs_notice=self._kind.basis == "notice")
        made.asked.update(row for unsure in made.unsure for row in unsure.rows)
        made.left_out |= {row: LEFT_OUT for row, local_id in chosen.items() if local_id == NOTHING}
        made.pupils = {row: local_id for row, local_id in chosen.items() if local_id != NOTHING}
        return list(made.pupils)

    def _number_in(self, row: int) -> str:
        return next(filter(None, (self._cell(row, name) for name in NUMBERS)), "")

    def _mention(self, row: int) -> Mention:
        name = self._mapping.name_in(self._grid, row) or self._stated("name")
        classes = [self._class_in(row), self._cell(row, "class_level"), self._cell(row, "letter")]
        classes.append(class_after(name))
        needs_year = any(classes) and (self._school.pupils.called(name) or self._number_in(row))
        in_heading = self._own_answer("pupil", row) if self._mapping.headings == "pupil" else ""
        schools = [self._cell(row, name) for name in ("school", "org_id") if name in self._columns]
        return Mention(
            name=name,
            local_id=self._cell(row, "local_id") or in_heading,
            second_number=self._cell(row, "second_number"),
            classes=tuple(filter(None, classes)),
            school_year=self._year_from("school_year", row) if needs_year else "",
            dated_in=self._year_from("date", row) if needs_year else "",
            school=self._cell(row, "org_id"),
            lacks_school=bool(schools) and not any(schools),
        )

    def _class_in(self, row: int) -> str:
        level = self._cell(row, "class_level")
        letter = self._cell(row, "letter")
        return (
            self._own_answer("class", row)
            or self._cell(row, "class")
            or (level and letter and level + letter)
            or self._stated("class")
            or level
        )

    def _year_from(self, name: str, row: int) -> str:
        """Return the school year that a field gives a row, or "". Its record will report a fault."""
        mark = self._marks[0] if len({one.facts.get(name) for one in self._marks}) == 1 else None
        try:
            value = self._value(name, row, mark) if name == self._kind.period_from else ""
            return (value and expected_period(self._kind, {name: value})) or ""
        except _Waiting, _LeftOut, ValueError:
            return ""

    # The records of a row

    def _read_row(self, row: int, *, is_held: bool) -> None:
        made = self._made
        cells = self._grid.seen[row]
        why = Sentence("empty")
        is_single = self._kind.name != MARKS and len(self._marks) == 1
        marks: list[Column | None] = [mark for mark in self._marks if is_single or mark.place in cells]
        for mark in marks if self._marks else [None]:
            self._is_held = is_held
            try:
                record = self._record_of(row, mark)
                if self._is_held:
                    made.held.append(record)
                    raise _Waiting
                made.records.setdefault(row, []).append(record)
            except _Waiting:
                made.asked.add(row)
            except _LeftOut as out:
                why = out.args[0]
                made.notes |= {(row, mark.place): why} if mark else {}
        if row not in made.records and row not in made.asked:
            made.left_out[row] = why

    def _record_of(self, row: int, mark: Column | None) -> Row:
        grid = self._grid
        place = mark.place if mark else self._main_places[0]
        if self._kind.name != MARKS and len(self._marks) > 1 and not grid.text(row, place).strip(_DASHES):
            raise _LeftOut(Sentence("empty"))
        if faults := dict(self._faults(row, mark)):
            shown = {
                name: grid.text(row, place) if mark and name == mark.meaning else self._cell(row, name)
                for name in faults
            }
            return record_at(grid, row, place, shown, faults)
        if self._kind.name == CLASS_LIST:
            return record_at(grid, row, place, self._enrolment(row))._replace(
                surname=self._cell(row, "surname")
            )
        if mark and self._kind.name == MARKS:
            fields = self._mark(row, mark)
        else:
            if mark and self._needs_tick(row, mark):
                self._is_held |= self._is_word_open(row, mark)
            names = [name for name in self._kind.fields if name not in (*SCHOOL_FIELDS, *DAYS)]
            fields = self._fields(row, mark, names)
        if self._kind.name == ATTENDANCE:
            days = self._days(row, fields.get("days_possible", ""))
            if days is None:
                return record_at(
                    grid, row, place, {}, {"": Sentence("attendances and absences do not add up")}
                )
            fields |= days
        return record_at(grid, row, place, {"local_id": self._made.pupils.get(row, ""), **fields})

    def _faults(self, row: int, mark: Column | None) -> Iterator[tuple[str, str]]:
        """Yield the fields whose cells are invalid in any record, each with the reason."""
        grid = self._grid
        for column in self._mapping.columns:
            text = grid.seen[row].get(column.place)
            is_other = mark and column.meaning == mark.meaning and column is not mark
            if not text or column.meaning == ROWS or is_other:
                continue
            oddity = grid.oddity(row, column.place)
            if oddity == "struck" and not self._own_answer("line", row):
                raise _LeftOut(STRUCK)
            is_signed = column.meaning in self._signed_fields or self._kind.name == CLASS_LIST
            if oddity == "formula" and is_signed:
                self._is_held |= self._is_open(
                    Question("formulas", "", grid.place_of(row, column.place)[1]), Sentence("a formula")
                )
            if oddity == "rounded" and column.meaning in self._kind.decimals:
                yield column.meaning, _ROUNDED
            if fault := _FAULTS.get(oddity) or (text.strip(_DASHES) and cell_fault(text)):
                yield column.meaning, fault

    def _mark(self, row: int, column: Column) -> dict[str, str]:
        """Return the fields of a mark."""
        text = self._grid.text(row, column.place)
        answer = self._answer_for_mark(row, column, text)
        if answer == NOTHING:
            raise _LeftOut(LEFT_OUT)
        if not answer and is_no_mark(text) and not self._school.own_mark(text):
            if is_excused(text) and not self._is_held:
                fields = self._without_questions._fields(row, column, _BESIDE_MARK)
                self._made.excused.append({"local_id": self._made.pupils[row], **fields})
            raise _LeftOut(_NO_MARK)

        written = answer or text
        mark = mark_of(written)
        fields = self._fields_beside_mark(row, column)
        scale = fields.get("scale", OWN_SCALE)
        if scale == OWN_SCALE or (answer and mark is None):
            return fields | {VALUE: self._school.own_mark(written) or written}
        if self._scales.holds(scale, Mark(written)):
            return fields | {VALUE: written}
        if mark is not None and (answer or not self._scales.holds(AS_SCALE, Mark(written))):
            if mark.scale == "pass_fail":
                return fields | {VALUE: mark.value, "scale": mark.scale}
            if not mark.scale or answer or self._scales.holds(scale, mark):
                return fields | {VALUE: mark.value}
        self._form.ask(Question(VALUE, plain(text), text, tuple(self._scales.marks(scale))))
        raise _Waiting

    @cached_property
    def _without_questions(self) -> _RecordMaker:
        """A maker with the same answers whose questions reach nobody, for cells that give no record."""
        return _RecordMaker(self._grid, self._mapping, Form(self._form.answers), self._school)

    def _answer_for_mark(self, row: int, column: Column, text: str) -> str:
        """Return the user's answer for a mark's cell, or else for all cells with its ``text``, or ""."""
        grid = self._grid
        answer = self._form.answer(VALUE, format_scope(grid.key, grid.place_of(row, column.place)[1]))
        if not answer and plain(text) in self._answered and self._form.answer(VALUE, plain(text)):
            return self._form.ask(Question(VALUE, plain(text), text))
        return answer

    def _fields_beside_mark(self, row: int, column: Column) -> dict[str, str]:
        """Return all fields of a mark but its value. They are cached, because most rows repeat them."""
        grid = self._grid
        texts = [grid.text(row, place) for place in self._places_beside_mark]
        answered_row = row if grid.about_row(row) in self._answered else None
        key = column.place, self._mapping.above.get(row), answered_row, *texts
        fields = self._mark_fields.get(key)
        if fields is None:
            fields = self._fields(row, column, _BESIDE_MARK)
            fields.setdefault("result_type", result_type_of(fields.get("term", "")))
            if not self._is_held:
                self._mark_fields[key] = fields
        return fields

    def _enrolment(self, row: int) -> dict[str, str]:
        """Return name, class and local id of a child, and the fields of the enrolment."""
        fields = {name: self._new_number(row, name) for name in NUMBERS}
        fields["name"] = self._own_answer("name", row) or self._name_of(row)
        if has_classes(self._school.kinds):
            fields |= self._enrolment_in_class(row)
        else:
            fields["class"] = self._class_in(row)  # to be refused, and not dropped in silence
            fields |= self._fields(row, None, ["entry_type", "date"])
        email = {EMAIL: self._cell(row, EMAIL).strip(_DASHES)} if EMAIL in self._columns else {}
        return {name: text for name, text in fields.items() if text} | email  # an empty address counts

    def _new_number(self, row: int, meaning: str) -> str:
        """Return a number of a child. Ask about a word such as "n/a", if most rows have digits there."""
        text = self._cell(row, meaning)
        if not text or _DIGIT.search(text) or text in self._school.pupils.by_id:
            return text
        [column, *_] = self._columns[meaning]
        if column.place not in self._places_with_digits:
            return text
        answer = self._form.ask(
            Question(IS_NUMBER, word_scope(column.about, plain(text)), text), plain(text), ""
        )
        self._is_held |= not answer
        return text if answer == YES else ""

    @cached_property
    def _places_with_digits(self) -> set[int]:
        """The columns of numbers in which at least half of the different texts have a digit."""
        places = (column.place for column in self._mapping.having(*NUMBERS))
        texts = {place: {self._grid.text(row, place) for row in self._grid.rows} - {""} for place in places}
        return {
            at for at, own in texts.items() if 2 * sum(bool(_DIGIT.search(one)) for one in own) >= len(own)
        }

    def _enrolment_in_class(self, row: int) -> dict[str, str]:
        """Return the class of a child, and the fields of the enrolment with the year of study."""
        class_name = self._class_in(row)
        if not class_name and (columns := self._mapping.having("class", "class_level")):
            self._check_empty(columns[0])
            raise _LeftOut(Sentence("the pupil's class is missing"))
        if not class_name:
            raise _Waiting
        names = [name for name in self._kind.fields if name not in SCHOOL_FIELDS]
        level = "class_level"
        if not (self._cell(row, level) or self._own_answer(level, row) or self._stated(level)):
            names.remove(level)
        fields = {"class": class_name, **self._fields(row, None, names)}
        if level not in names:
            fields[level] = self._level_of(class_name, fields.get("date", ""))
        if fields.get(level) == NOTHING:
            raise _LeftOut(LEFT_OUT)
        if not fields.get(level):
            raise _Waiting
        return fields

    def _level_of(self, class_name: str, day: str) -> str:
        """Return a class's year of study on a day. Ask for it unless the class register knows it.

        A group may keep its name as it moves up. So the register speaks for one school year, from August on,
        unless the name states the year too. While the day is an open question, the year is not asked.
        """
        question = Question("class_level", plain(class_name), class_name)
        level, year = self._school.pupils.levels.get(loose(class_name), ("", ""))
        is_of_year = f"{starts_in(year)}-08" <= day < f"{ends_in(year)}-08" if day else self._is_held
        if level and (is_of_year or level == level_in(class_name)) and not self._form.answer(*question.key):
            return level
        if self._school.is_kindergarten and not is_school_class(class_name):
            return self._form.answer(*question.key) or "0"
        return self._form.ask(question)

    def _name_of(self, row: int) -> str:
        """Return a child's name. Ask about a missing part, and an implausible middle name such as "n/a"."""
        name = self._mapping.name_in(self._grid, row)
        known = self._school.pupils.by_id.get(self._number_in(row))
        parts = self._filled_name_parts if " " in name or "name" in self._columns else _NAME_PARTS
        is_partial = any(not self._cell(row, part) for part in parts)
        if name and is_partial and not (known and known.name == name):
            self._is_held |= self._is_open(Question(ONE_NAME, self._grid.about_row(row), name), LEFT_OUT, "")
        middle = self._cell(row, "patronymic")
        is_foreign = middle.istitle() and not re.search("[а-я/]", middle)
        if not middle or is_patronymic(middle) or is_foreign:
            return name
        answer = self._form.ask(Question("patronymic", plain(middle), middle))
        self._is_held |= not answer
        return name if answer == YES else name.removesuffix(middle).strip()

    @cached_property
    def _filled_name_parts(self) -> list[str]:
        """Of surname and first name, those that have a column which is not empty."""
        rows = self._grid.rows
        return [part for part in _NAME_PARTS if any(self._cell(row, part) for row in rows)]

    def _days(self, row: int, possible: str) -> dict[str, str] | None:
        """Return the days present, excused and unexcused; None if they do not add up.

        An empty cell is not 0. Its number must follow from the other numbers, or else a person is asked.
        """
        stated = self._stated_days(row)
        if not all(text.isdecimal() for text in (possible, *stated.values())):
            return None
        total = int(possible)
        days = self._with_absences(row, stated, total)
        missed = days["excused"] + days["unexcused"]
        days.setdefault("missed", missed)
        days.setdefault("present", total - missed)
        adds_up = days["missed"] == missed and days["present"] + missed == total
        if not adds_up or min(days.values()) < 0:
            return None
        return {name: str(days[name]) for name in ("present", "excused", "unexcused")}

    def _stated_days(self, row: int) -> dict[str, str]:
        """Return the days that a row or the user states; leave the row out if it is not filled in."""
        stated = {name: text for name in DAYS if (text := self._value(name, row, None))}
        mapped = self._columns.keys() & DAYS
        is_blank = not any(self._cell(row, name) or self._own_answer(name, row) for name in mapped)
        if mapped and (mapped.isdisjoint(stated) or (is_blank and "present" in mapped)):
            raise _LeftOut(Sentence("attendance is not filled in"))
        return stated

    def _with_absences(self, row: int, stated: Mapping[str, str], total: int) -> dict[str, int]:
        """Return the ``stated`` days with both kinds of absence; ask if these cannot be calculated."""
        days = {name: int(text) for name, text in stated.items()}
        if "present" in days:
            days.setdefault("missed", total - days["present"])
        lacking = [name for name in ("excused", "unexcused") if name not in days]
        if not lacking:
            return days
        if "missed" in days and (len(lacking) == 1 or days["missed"] == 0):
            rest = days["missed"] - days.get("excused", 0) - days.get("unexcused", 0)
            return days | dict.fromkeys(lacking, rest)

        empty_columns = (self._columns.keys() & DAYS) - stated.keys()
        about = self._grid.about_row(row) if empty_columns else ""
        needed = lacking[:1] if "missed" in days else lacking
        answers = [self._form.ask(Question(name, about)) for name in needed]
        raise _LeftOut(LEFT_OUT) if any(answers) else _Waiting

    # The value of a field

    def _fields(self, row: int, mark: Column | None, names: Iterable[str]) -> dict[str, str]:
        """Return the fields that have a value. Hold the record back if a field waits for an answer."""
        fields = dict[str, str]()
        for name in names:
            try:
                fields[name] = self._value(name, row, mark)
            except _Waiting:
                self._is_held = True
        return {name: text for name, text in fields.items() if text}

    def _value(self, name: str, row: int, mark: Column | None) -> str:
        """Return a field's value from its most specific source.

        Without a value, return "" if the field is optional or its cell is empty.
        """
        value = self._own_answer(name, row) or (mark.facts.get(name, "") if mark else "")
        if mark and name in mark.unshared:
            answer = self._form.ask(Question(name, mark.own, mark.title), self._grid.about[0])
            if not (value := value or answer):
                raise _Waiting
        source = mark if name == "result" else self._source(name, mark)
        if not value and source and (text := self._grid.text(row, source.place)):
            value = self._meaning(name, text, source)
        if value == self._form.answers.get((name, "")):
            self._form.answer(name, "")  # an answer that the cell confirms counts as used
        value = value or self._stated(name)
        if not value and name in self._required:
            if source is None:
                raise _Waiting
            self._check_empty(source)
        if value == NOTHING and name in self._required:
            raise _LeftOut(LEFT_OUT)
        return "" if value in self._no_values else value

    def _own_answer(self, name: str, row: int) -> str:
        """Return the user's answer for the field ``name`` in this row, or in the heading above it."""
        about = self._grid.about_row(row)
        answer = self._form.answer(name, about) if about in self._answered else ""
        is_in_heading = not answer and name == self._mapping.headings
        return self._form.answer(name, self._mapping.above[row]) if is_in_heading else answer

    def _stated(self, name: str) -> str:
        return self._form.answer(name, *self._grid.about_sheet)

    def _source(self, name: str, mark: Column | None) -> Column | None:
        """Return the column of a field. Of several, choose the nearest to the left of the marks."""
        found = self._columns.get(name, ())
        if not found:
            return None
        left = [column for column in found if mark and column.place <= mark.place]
        return left[-1] if left else found[0]

    def _cell(self, row: int, meaning: str) -> str:
        found = self._columns.get(meaning)
        text = self._grid.text(row, found[0].place) if found else ""
        return text if text.strip(_DASHES) else ""

    def _meaning(self, name: str, text: str, column: Column) -> str:
        """Convert a cell's text to a field's value: use the user's answer for this text, or else parse it."""
        key = name, text, column.place
        if not text.strip(_DASHES):
            return ""
        if key not in self._parsed:
            is_own = name in column.unshared or self._form.answer(name, word_scope(column.own, plain(text)))
            question = Question(name, word_scope(column.own if is_own else column.about, plain(text)), text)
            is_answered = self._form.answer(name, question.about, plain(text))
            value = "" if is_answered else self._parse(name, text, column)
            self._parsed[key] = value or self._form.ask(question, plain(text))
        if not self._parsed[key]:
            raise _Waiting
        return self._parsed[key]

    def _order_in(self, column: Column, text: str) -> str:
        """Return whether "day" or "month" comes first in a column. Ask, unless only one order fits it."""
        orders = self._made.orders
        name = self._grid.column_name(column.place)
        if name not in orders and not self._form.answer("order", column.about, ""):
            orders[name] = words.only_order(self._grid.text(row, column.place) for row in self._grid.rows)
        if order := orders.get(name) or self._form.ask(Question("order", column.about, text), ""):
            return order
        raise _Waiting

    def _parse(self, name: str, text: str, column: Column) -> str:
        if column.meaning == PLACE and _PLACE_NUMBER.fullmatch(text):
            return in_language(Sentence("Place {number}", text), self._school.language)
        is_date = self._kind.schema["properties"].get(name, {}).get("format") == "date"
        if is_date and (slashed := words.SLASHED_DAY.fullmatch(text)):
            text = words.dotted(slashed, self._order_in(column, text))
        is_as_written = (
            name == SUBJECT and words.has_words(text) and self._stated("words") in (YES, OWN_LAYOUT)
        )
        return parse_cell(name, text, self._kind, self._school) or (text if is_as_written else "")
