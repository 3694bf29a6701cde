"""Makes records of the rows of a table.

Each field comes from the nearest source: the row, the header of the column, the answer of a person, the lines
above, the name of the sheet.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from datetime import date

from ledger.records.record_types import ACHIEVEMENTS, Kind, school_year
from ledger.sentence import Sentence
from pledger.drafts.rows import NO_FAULTS, Row
from pledger.imports import columns, words
from pledger.imports.awards import KIND, is_absence, kind_named
from pledger.imports.columns import VALUE, Column, ColumnReader
from pledger.imports.marks import LETTERS, look_of_mark, mark_of
from pledger.imports.pupil_chooser import PupilChooser
from pledger.imports.questions import ATTENDANCE, CLASS_LIST, FACT, MARKS, RESULTS, FileFact, ReadingContext
from pledger.imports.subjects import NOTHING
from pledger.imports.table import TableReading
from pledger.imports.words import plain
from pledger.spoken import spoken

WRONG_DAYS = Sentence("the days do not add up")
_OF_MARKS = (*FACT, "scale", "result_type")


class RecordReader:
    """Reads the records of a table."""

    def __init__(self, table: TableReading, context: ReadingContext, chooser: PupilChooser) -> None:
        """Prepare to make records of the rows of ``table``; questions go to ``context``."""
        self._table, self._context, self._chooser = table, context, chooser
        self._abouts = dict[tuple[object, ...], Mapping[str, str] | None]()

    def odd_rows_of(self, reader: ColumnReader) -> Iterator[Row]:
        """Yield the rows with more or fewer cells than most rows, with a fault: a delimiter or a quote is
        missing."""
        sizes, block = self._table.grid.sizes, reader.block
        size_counts = Counter(sizes.get(number, 0) for number in (*block.header, *block.rows))
        usual, count = size_counts.most_common(1)[0]
        for number in block.rows if 2 * count >= size_counts.total() else ():
            size = sizes.get(number, 0)
            if size != usual and (number, None) not in self._table.notes:
                fault = self._table.notes[number, None] = Sentence(
                    "{cells} cells, but the other rows have {usual}: is a delimiter or a quote missing?",
                    size,
                    usual,
                )
                yield self._table.row(number, self._table.name_place, {}, {"": fault})

    def children_of(self, reader: ColumnReader) -> Iterator[Row]:
        """Yield a row for each child of a class list, with the fields of the enrolment."""
        kind, seen = self._context.school.kinds[CLASS_LIST], set[tuple[str, ...]]()
        personal = [column.place for column in reader.columns if column.why == columns.PERSONAL]
        for number in reader.block.rows:
            if (number, None) in self._table.notes:
                continue
            texts = self._table.grid.rows[number]
            child = self._table.name_of(number), *(texts[place] for place in personal or range(len(texts)))
            if child in seen:  # some files have a row for each language that a child learns
                self._table.notes[number, None] = Sentence("is in this list already")
                continue
            seen.add(child)
            class_name = self._chooser.class_of(number)
            if not class_name:
                self._context.ask("class")
                continue
            cells_by_field = {
                column.field: self._table.grid.filled[number][column.place]
                for column in reversed(reader.columns)
            }
            cells = {name: self._context.answers.get((name, ""), "") for name in ("date", "entry_type")} | {
                name: self._context.meaning(name, cells_by_field[name])
                for name in kind.fields
                if cells_by_field.get(name)
            }
            if None not in cells.values():
                names = {
                    "name": self._table.name_of(number),
                    "class": class_name,
                    "local_id": cells_by_field.get("local_id", ""),
                }
                yield self._table.row(
                    number, self._table.name_place, {**_without_empty(cells), **_without_empty(names)}
                )

    def records_of(self, reader: ColumnReader, number: int, kind: str, scale: str) -> Iterator[Row]:
        """Yield the records of a row: a record for each mark, or a single record of another kind."""
        fields = self._context.school.kinds[kind]
        faults = self._faults_of(number, reader, fields)
        if kind == MARKS:
            yield from self._marks_of(reader, number, scale, faults)
        elif faults:
            place = next(column.place for column in reader.columns if column.field in faults)
            yield self._table.row(number, place, {}, faults)
        elif kind not in ACHIEVEMENTS or self._is_achievement_of(kind, number, reader):
            names = [name for name in fields.fields if name not in ("org_id", "result_type", *ATTENDANCE)]
            cells = {name: self._field_value(name, number, None, reader, fields) for name in names}
            if kind == "attendance_summary" and None not in cells.values():
                cells |= self._attendance_of(number, reader, int(cells["days_possible"] or 0))
            if None not in cells.values() and NOTHING not in cells.values():
                own_columns = (self._column_of_field(name, None, reader) for name in RESULTS[kind])
                place = next((column.place for column in own_columns if column), self._table.name_place)
                pupil = self._table.pupils[number].local_id
                yield self._table.row(number, place, {"local_id": pupil, **_without_empty(cells)})

    def _is_achievement_of(self, kind: str, number: int, reader: ColumnReader) -> bool:
        """Return whether a row has an achievement of this kind. If not, note the reason beside the row."""
        cells = {column.field: self._table.grid.filled[number][column.place] for column in reader.columns}
        if (named := kind_named(cells.get(KIND, ""))) not in ("", kind):
            note = Sentence(
                "another kind ({kind}): import the file once for each kind", spoken("title", named)
            )
        elif is_absence(cells.get("result", "")):
            note = Sentence("{text}: not taken", cells["result"])
        else:
            return True
        self._table.notes[number, None] = note
        return False

    def _marks_of(
        self, reader: ColumnReader, number: int, scale: str, faults: Mapping[str, str]
    ) -> Iterator[Row]:
        pupil, texts = self._table.pupils[number].local_id, self._table.grid.rows[number]
        for column in reader.columns:
            text = texts[column.place]
            if column.field != VALUE or not self._is_decided(column):
                continue
            fault = self._table.grid.faults.get((number, column.place))
            if fault or (faults and look_of_mark(text) not in ("", "none")):
                yield self._table.row(
                    number, column.place, {VALUE: text}, {VALUE: fault} if fault else faults
                )
                continue
            if look_of_mark(text) in ("", "none") or (value := self._context.meaning(VALUE, text)) == NOTHING:
                continue
            about = self._mark_fields(reader, number, column)
            if value is None or about is None or not (about.get("scale") or scale):
                continue
            cells = {"local_id": pupil, "scale": scale, **about, VALUE: value}
            mark = mark_of(text)
            if mark is not None and mark.scale == "pass_fail":
                cells["scale"] = mark.scale
            is_letter = mark is not None and mark.scale == LETTERS != cells["scale"] and value == mark.value
            if mark is not None and is_letter and not reader.scales.holds(cells["scale"], mark):
                self._context.ask(VALUE, plain(text), text)
                continue
            yield self._table.row(number, column.place, cells)

    def _mark_fields(self, reader: ColumnReader, number: int, column: Column) -> Mapping[str, str] | None:
        """Return subject, term, school year and scale of a mark; None if a question is open.

        The result is stored, because most rows of a long list differ only in the pupil.
        """
        places = [own_fields.place for own_fields in reader.columns if own_fields.field in _OF_MARKS]
        cells, above = self._table.grid.filled[number], self._table.lines.above.get(number)
        key = column.place, id(reader), id(above), *(cells[place] for place in places)
        if key not in self._abouts:
            kind = self._context.school.kinds[MARKS]
            own_fields = [
                name for name in ("scale", "result_type") if self._column_of_field(name, column, reader)
            ]
            values = {
                name: self._field_value(name, number, column, reader, kind) for name in (*FACT, *own_fields)
            }
            is_open = None in values.values() or NOTHING in values.values()
            usual = {"result_type": "year" if values["term"] == "year" else "term"}
            self._abouts[key] = None if is_open else usual | _without_empty(values)
        return self._abouts[key]

    def _attendance_of(self, number: int, reader: ColumnReader, possible: int) -> dict[str, str | None]:
        """Return a pupil's days present, excused and unexcused. Missing numbers follow from the others.

        ``present`` is None if the numbers do not add up.
        """
        texts = {
            column.field: self._table.grid.rows[number][column.place] for column in reversed(reader.columns)
        }
        days = {
            name: int(text) if text.isdecimal() else 0
            for name in ATTENDANCE
            if (text := texts.get(name)) is not None
        }
        missed = days.get("missed", possible - days["present"] if "present" in days else None)
        if missed is not None and "unexcused" not in days:
            days["unexcused"] = missed - days.get("excused", 0)
        if missed is not None and "excused" not in days:
            days["excused"] = missed - days["unexcused"]
        if len(days.keys() & {"excused", "unexcused"}) < 2 or missed not in (
            None,
            days["excused"] + days["unexcused"],
        ):
            self._table.notes[number, None] = WRONG_DAYS
            return {"present": None}
        days["present"] = possible - days["excused"] - days["unexcused"]
        return {name: str(days[name]) for name in ("present", "excused", "unexcused")}

    def _faults_of(self, number: int, reader: ColumnReader, kind: Kind) -> Mapping[str, str]:
        """Return the faults of the cells that all records of a row share, by field."""
        if number not in self._table.faulty_rows:
            return NO_FAULTS
        return {
            column.field: fault
            for column in reader.columns
            if column.field in kind.fields
            and column.field != VALUE
            and (fault := self._table.grid.faults.get((number, column.place)))
        }

    def _is_decided(self, column: Column) -> bool:
        """Return whether a column of marks needs no more answers. Else ask the user whether its marks are
        final, or for its subject."""
        about = self._table.about(column)
        if column.asks == "final":
            self._context.ask("column", about, column.title, (VALUE, NOTHING))
        elif column.asks == "subject" and not column.says.get("subject_title"):
            word = column.word
            self._context.ask("subject_title", plain(word) if word else about, word)
        else:
            return True
        return False

    def _field_value(
        self, name: str, number: int, column: Column | None, reader: ColumnReader, kind: Kind
    ) -> str | None:
        """Return a field's value for a row: from the row's cell, else from a header, a title or an answer.

        Return "" if the field has no value, and None if a question is open.
        """
        own_column = self._column_of_field(name, column, reader)
        if own_column is not None:
            text = self._table.grid.filled[number][own_column.place]
            if not text and (name not in kind.required or kind.name in ACHIEVEMENTS):
                return ""
            if text:
                return self._context.meaning(name, text, own_column.header[-1] if own_column.header else "")
        if column is not None and (header_value := column.says.get(name)):
            return header_value
        if name == "term" and (subject := self._column_of_field("subject_title", column, reader)):
            terms = words.terms_in(self._table.grid.filled[number][subject.place])  # such as li-alg-q1
            if len(terms) == 1:
                return next(iter(terms))
        if answer := self._context.answer_for_table(name, self._table.number):
            return "" if answer == NOTHING and name not in kind.required else answer
        if name == "counted_in" and any(
            words.SESSIONS.search(plain(other.title)) for other in reader.columns
        ):
            return "half_days"
        called = "subject_title" if name == "category" else name
        said_above = self._table.lines.above.get(number, {}).get(called) or self._table.tab.get(called)
        if said_above and (column is not None or not said_above.value.startswith("?")):
            if said_above.value.startswith("?"):
                return self._context.meaning(name, said_above.value[1:])
            fact = FileFact(field=name, value=said_above.value, row=said_above.row, table=self._table.number)
            self._context.facts[fact] = None
            return said_above.value
        if name == "school_year" and (year := self._year_of_days(reader)):
            return year
        if name not in kind.required:
            return ""
        if column is not None and self._varies_by_column(name, column, reader):
            self._context.ask(name, self._table.about(column), column.title)
            return None
        pupils = frozenset(pupil.local_id for pupil in self._table.pupils.values())
        self._context.unsaid.setdefault(name, {}).setdefault(self._table.number, pupils)
        return None

    def _varies_by_column(self, name: str, column: Column, reader: ColumnReader) -> bool:
        """Return whether each column of marks may have a subject or term of its own."""
        if name == "subject_title":
            return any(existing.field == name for existing in reader.columns)
        other_columns = [
            neighbour.says
            for neighbour in reader.columns
            if neighbour is not column and neighbour.field == VALUE
        ]
        return name == "term" and any(
            says.get("subject_title") == column.says.get("subject_title") for says in other_columns
        )

    def _column_of_field(self, name: str, column: Column | None, reader: ColumnReader) -> Column | None:
        """Return the table's column that holds the field ``name`` for the marks in ``column``; None if no
        column does.

        If there are several columns of subjects, return the column directly to the left of the marks.
        """
        candidates = [candidate for candidate in reader.columns if candidate.field == name]
        if len(candidates) > 1 and column is not None and name == "subject_title":
            return next((candidate for candidate in candidates if candidate.place == column.place - 1), None)
        return candidates[0] if candidates else None

    def _year_of_days(self, reader: ColumnReader) -> str:
        """Return the school year of all days in the table; "" if there are no days, or days of two school
        years."""
        texts = [text for column in reader.columns if column.field == "date" for text in reader.texts(column)]
        texts += [
            text for column in reader.columns if column.why == columns.SINGLE_DAY for text in column.header
        ]
        years = {school_year(date.fromisoformat(day)) for text in texts for day in words.days_in(text)}
        return next(iter(years)) if len(years) == 1 else ""

    def scale_of(self, reader: ColumnReader) -> str:
        """Return the grading scale of some marks: a person's answer, or the school's only scale that fits.

        If several scales fit, or none, ask a person and return "".
        """
        mark_columns = [column for column in reader.columns if column.field == VALUE]
        texts = sum((reader.texts(column) for column in mark_columns), Counter[str]())
        if not mark_columns or any(column.field == "scale" for column in reader.columns):
            return ""
        if answer := self._context.answer_for_table("scale", self._table.number):
            return answer
        likely = self._context.school.scales.intersection(reader.scales.likely(texts))
        half_fitting = reader.scales.possible(texts, share=0.5)
        if len(half_fitting) == 1 and not reader.scales.possible(texts):  # the other cells are typing errors
            likely = self._context.school.scales.intersection(half_fitting)
        if len(likely) == 1:
            return next(iter(likely))
        self._context.ask("scale", "", "", half_fitting)
        return ""


def _without_empty(cells: Mapping[str, str | None]) -> dict[str, str]:
    return {name: text for name, text in cells.items() if text}
