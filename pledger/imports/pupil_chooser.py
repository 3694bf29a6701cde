"""Finds the pupil of each row in a table. If a row can mean several pupils, a person decides."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable
from itertools import combinations

from ledger.sentence import Sentence
from pledger.drafts.names import KnownPupil, is_called, loose
from pledger.imports import columns, words
from pledger.imports.questions import LATER, ReadingContext, UnsurePupil
from pledger.imports.subjects import NOTHING
from pledger.imports.table import TableReading
from pledger.imports.words import plain

_DECIDING = ("class", "class_level", "letter", "school_year", "org_id")
"""Fields that help to choose between several pupils with the same name."""
_CLASS_MIN = 3
"""Least number of pupils from one class that show which class a title means."""


class PupilChooser:
    """Finds the pupils of a table."""

    def __init__(self, table: TableReading, context: ReadingContext) -> None:
        """Prepare to match the rows of ``table`` to pupils of the class register."""
        self._table, self._context = table, context
        rows_with_names = [
            number for number, role in table.lines.roles.items() if role in ("pupil", "stranger")
        ]
        self._is_mixed = 2 * len(table.lines.pupils) < len(rows_with_names)
        self._meant_classes = dict[str, str]()
        self._decided = dict[tuple[object, ...], tuple[tuple[KnownPupil, ...], str]]()

    def choose(self, numbers: Container[int]) -> None:
        """Store the pupil of each row in ``numbers``. Ask a person if a row's pupil is unclear."""
        table, lines = self._table, self._table.lines
        rows_of_pupil = Counter(
            pupils[0].local_id
            for number, pupils in lines.pupils.items()
            if len(pupils) == 1 and number in numbers
        )
        is_long = self._table.is_long(lines.pupils) or lines.subject_column is not None
        names = dict[str, set[str]]()
        for number, pupils in lines.pupils.items():
            if len(pupils) == 1 and lines.names:
                names.setdefault(pupils[0].local_id, set()).add(table.name_of(number))
        several = {
            local_id
            for local_id, written_names in names.items()
            if any(not is_called(name, other_name) for name, other_name in combinations(written_names, 2))
        }
        main_class, counted = self._main_class(), self._namesake_numbers() if is_long else {}
        unsure = dict[str, tuple[list[int], tuple[KnownPupil, ...], str]]()
        for number in lines.roles:
            if number not in numbers or (number, None) in table.notes:
                continue
            pupils, why = self._possible_pupils(number, main_class)
            is_twice = not is_long and len(pupils) == 1 and rows_of_pupil[pupils[0].local_id] > 1
            if is_twice or (not why and pupils[0].local_id in several):
                why = Sentence("is listed twice: are these two children?")
            name = table.name_of(number) or " ".join(pupil.name for pupil in pupils[:1])
            row_key = plain(name) + counted.get(number, "") if is_long else number
            about = f"{self._table.number}!{row_key}"
            answer = self._context.answers.get(("pupil", about), "")
            if answer in self._context.school.pupils.by_id:
                table.pupils[number] = self._context.school.pupils.by_id[answer]
            elif answer == NOTHING:
                table.notes[number, None] = columns.LEFT_OUT
            elif why:
                unsure.setdefault(about, ([], pupils, why))[0].append(number)
                table.notes[number, None] = why
            else:
                table.pupils[number] = pupils[0]
        self._context.unsure += (
            UnsurePupil(
                about=about,
                name=table.name_of(rows[0]),
                table=self._table.number,
                rows=tuple(rows),
                pupils=pupils or tuple(self._context.school.pupils.near(table.name_of(rows[0]))),
                why=why,
                is_later=self._context.answers.get(("pupil", about)) == LATER,
            )
            for about, (rows, pupils, why) in unsure.items()
        )

    def _namesake_numbers(self) -> dict[int, str]:
        """Return the running number of the pupil, such as `` № 4``, for rows with a name that two pupils
        share."""
        place = next((column.place for column in self._table.columns if column.why == columns.COUNTER), None)
        if place is None:
            return {}
        counters = dict[str, dict[int, str]]()
        for number in self._table.lines.pupils:
            counters.setdefault(self._table.name_of(number), {})[number] = self._table.grid.filled[number][
                place
            ]
        return {
            number: f" № {count}"
            for counts in counters.values()
            if 1 < len(set(counts.values())) <= len(counts) / 2
            for number, count in counts.items()
        }

    def _possible_pupils(self, number: int, main_class: str) -> tuple[tuple[KnownPupil, ...], str]:
        """Return the pupils whom a row can mean, and the reason for a question ("" if there is no doubt).

        Rows that name the pupil in the same way share the stored result.
        """
        lines, cells = self._table.lines, self._table.grid.filled[number]
        places_by_field = self._table.places_of(number)
        places = (*lines.names, lines.ids, *map(places_by_field.get, _DECIDING))
        key = id(lines.above.get(number)), *(cells[place] for place in places if place is not None)
        if key not in self._decided:
            self._decided[key] = self._narrow_pupils(number, main_class)
        return self._decided[key]

    def _narrow_pupils(self, number: int, main_class: str) -> tuple[tuple[KnownPupil, ...], str]:
        """Reduce the possible pupils of a row by local id, class, school, and pupils who have left.

        Return the remaining pupils, and the reason for a question ("" if there is no doubt).
        """
        pupils = self._table.lines.pupils.get(number, ())
        if not pupils:
            return (), Sentence("not in the class register: who is it?")
        name, ids = self._table.name_of(number) if self._table.lines.names else "", self._table.lines.ids
        is_by_id = ids is not None and self._table.grid.rows[number][ids] == pupils[0].local_id
        if is_by_id and name and not is_called(pupils[0].name, name):
            return pupils, Sentence(
                "{local_id} is {name} in the class register", pupils[0].local_id, pupils[0].name
            )
        class_name, year = self.class_of(number), self._year_of(number)
        if class_name and not is_by_id:
            fitting = tuple(
                pupil
                for pupil in pupils
                if pupil.was_in(class_name, year)
                or loose(pupil.class_name) == self._registered_class(class_name)
            )
            if not fitting:
                return pupils, Sentence("the class register has this name in another class: who is it?")
            pupils = fitting
        if len(pupils) > 1:
            fitting = tuple(pupil for pupil in pupils if not pupil.has_left)
            pupils = fitting or pupils
        if len(pupils) > 1 and not class_name:
            pupils = tuple(pupil for pupil in pupils if loose(pupil.class_name) == main_class) or pupils
        if len(pupils) > 1 and (office := self._cell_of_field(number, "org_id")):
            pupils = tuple(pupil for pupil in pupils if pupil.school == office) or pupils
        if len(pupils) > 1:
            return pupils, Sentence("which of {count} pupils?", len(pupils))
        if self._is_mixed and not (class_name or is_by_id):
            return pupils, Sentence("most rows are from other schools: is this your pupil?")
        if pupils[0].has_left and self._context.school.kinds[self._context.kind].basis == "notice":
            return pupils, Sentence("has left the school: do you mean this pupil?")
        return pupils, ""

    def _cell_of_field(self, number: int, name: str) -> str:
        """Return the cell of a row in the first column of a field; "" if the table has no column of the
        field."""
        place = self._table.places_of(number).get(name)
        return "" if place is None else self._table.grid.filled[number][place]

    def class_of(self, number: int) -> str:
        """Return the class that the row, a title, the sheet's name or a person states; "" if the class is
        unknown."""
        level = self._cell_of_field(number, "class_level")
        if class_name := self._cell_of_field(number, "class") or (
            level and level + self._cell_of_field(number, "letter")
        ):
            return class_name
        title_fact = self._table.lines.above.get(number, {}).get("class") or self._table.tab.get("class")
        return self._context.answers.get(("class", "")) or (title_fact.value if title_fact else "")

    def _year_of(self, number: int) -> str:
        """Return the school year of a row; "" if the year is unknown."""
        if year_text := self._cell_of_field(number, "school_year"):
            return next(iter(words.years_in(year_text)), "")
        above = self._table.lines.above.get(number, {})
        title_fact = above.get("school_year") or self._table.tab.get("school_year")
        return title_fact.value if title_fact else self._context.answers.get(("school_year", ""), "")

    def _registered_class(self, class_name: str) -> str:
        """Return the class in the class register that corresponds to a class of the list.

        Return "" if the list has too few known pupils of this class, or pupils of several classes.
        """
        if class_name not in self._meant_classes:
            numbers = [number for number in self._table.lines.pupils if self.class_of(number) == class_name]
            classes = self._classes(numbers)
            is_sure = len(classes) >= _CLASS_MIN and len(set(classes.values())) == 1
            self._meant_classes[class_name] = next(iter(classes.values())) if is_sure else ""
        return self._meant_classes[class_name]

    def _classes(self, numbers: Iterable[int]) -> dict[str, str]:
        """Return the class of each pupil whom a row in ``numbers`` names without doubt, by local id."""
        sure = (pupils[0] for number in numbers if len(pupils := self._table.lines.pupils[number]) == 1)
        return {pupil.local_id: loose(pupil.class_name) for pupil in sure}

    def _main_class(self) -> str:
        """Return the single class that the whole list is about, or "".

        All pupils who are certain must be in the class, and the list must have most pupils of the class.
        """
        class_by_id = self._classes(self._table.lines.pupils)
        classes = set(class_by_id.values())
        size = sum(loose(pupil.class_name) in classes for pupil in self._context.school.pupils.pupils)
        return next(iter(classes)) if len(classes) == 1 and len(class_by_id) >= 0.7 * size else ""
