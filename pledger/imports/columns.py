"""Gives each column of a table a meaning, a question, or a reason for leaving it out.

A person's answer decides first, then a header with only known words, then cells with a single possible
meaning. A person is asked about a column with an unknown header that may have marks.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from datetime import timedelta
from functools import cache
from itertools import pairwise

from ledger.schema.record_types import ACHIEVEMENTS, school_year
from ledger.sentence import Sentence
from pledger.drafts.names import loose
from pledger.i18n import LANGUAGES, in_language
from pledger.imports import words
from pledger.imports.grid import Grid, numbers_of
from pledger.imports.layout import HIDDEN, LEFT_OUT, STRUCK, Column, Lines
from pledger.imports.marks import Scales, look_of_mark, mark_of
from pledger.imports.questions import (
    ATTENDANCE,
    CLASS_LIST,
    DAYS,
    LEAVERS,
    MARKS,
    NAME_FIELDS,
    ROWS,
    SUBJECT,
    VALUE,
    Dialogue,
    SchoolData,
    meanings_of,
)
from pledger.imports.subjects import NOTHING
from pledger.imports.titles import is_name
from pledger.imports.words import field_called, plain
from pledger.spoken import texts as spoken_texts

AWARDS = "achievement"
"""Stands for the kind of a list of achievements, which only a person or a column can name."""
SINGLE_DAY = Sentence("marks of single days")
_UNUSED = Sentence("not needed for these records")
_NOT_FINAL = Sentence("no final marks")
_MOST = 0.7
"""Share of the cells that must fit a field for the column to be of this field."""
_STATES_MAX = 12
"""Most different texts in a column that sorts rows into groups, such as "final" and "preliminary"."""
_ASKED_MAX = 12
"""If more columns may have marks and none names a subject, a single question asks which of them have."""
_COUNTERS = frozenset(["№", "№ п/п", "п/п", "№п/п", "n", "nr", "#", "no", "no."])
_SOURCES: Mapping[str, tuple[str, ...]] = {
    "title": ("title", "programme", "award", "event", SUBJECT),
    "result": ("bare_result", "award", "place", "result"),
    "category": ("category", SUBJECT, "event"),
    "date": ("last_day", "date"),
}
"""Fields of an achievement, to the contents of columns that can fill them, the best first."""
_NEEDED: Mapping[str, tuple[str, ...]] = {
    CLASS_LIST: ("class", "local_id"),
    ATTENDANCE: (*DAYS, "days_possible"),
    LEAVERS: ("date", "exit_type"),
}
"""The fields that the kinds besides marks and achievements look for in columns."""
_LOOKS: Mapping[str, Callable[[str], object]] = {
    "class": re.compile(r"\d\d?\W{0,2}[^\W\d]{1,2}\W?").fullmatch,
    "date": lambda text: words.days_in(text) or words.SLASHED_DAY.fullmatch(text),
}
"""Fields whose cells have a shape of their own."""


def kind_named(text: str) -> str:
    """Return the kind of achievement that a cell names by code or title, or ""."""
    return _kinds_by_name().get(plain(text), "") if text else ""


@cache
def _kinds_by_name() -> dict[str, str]:
    titles = spoken_texts()["title"]
    return {
        plain(name): kind
        for kind in ACHIEVEMENTS
        for name in (kind, *(in_language(titles[kind], language) for language in LANGUAGES))
    }


class ColumnFinder:
    """Classifies the content of a table's columns, and then maps the columns to the fields of a kind."""

    def __init__(self, grid: Grid, lines: Lines, school: SchoolData, dialogue: Dialogue) -> None:
        """Read the headers and cells of all columns with values."""
        self._grid, self._lines, self._school, self._dialogue = grid, lines, school, dialogue
        self._scales = Scales(school.kinds[MARKS])
        headers = self._headers()
        self._columns = [
            Column(place=place, header=headers[place], texts=self._texts_of(place)) for place in grid.columns
        ]
        self._contents = {column.place: self._content_of(column) for column in self._columns}
        """For each column a key of `words.COLUMNS`, "kind", "bare_result", or ""."""

    def likely_kinds(self, titles: str, facts: Collection[str]) -> list[str]:
        """Return the kinds that the table may have; a person is asked unless there is exactly one.

        ``titles`` is the text above the table, and ``facts`` are the fields stated there.
        """
        said = [self._said(column) for column in self._columns]
        found = {*self._contents.values(), *said}
        if not self._lines.who:
            return []
        if VALUE in said or self._dialogue.answer("marks", *self._grid.about):
            return [MARKS]
        marks = [column for column in self._columns if self._may_have_marks(column)]
        has_terms = "term" in found or any(words.terms_in(column.title) for column in marks)
        is_course = "programme" in found and found & {"hours", "last_day"}
        is_protocol = "place" in found and words.EVENT.search(titles)
        if found & {"kind", "bare_result"} or is_protocol or is_course:
            named = (kind_named(text) for column in self._containing("kind") for text in column.texts)
            return list(dict.fromkeys(named)) or [AWARDS]
        if not has_terms and found & {"title", "award"} and not any(self._subject_of(mark) for mark in marks):
            return [AWARDS]
        if "place" in found and marks and not has_terms and not any(map(self._subject_of, marks)):
            return [AWARDS, MARKS]
        if len(found & set(DAYS)) > 1 and not any(self._is_clear(column) for column in marks):
            headers = " ".join(column.title for column in self._columns)
            return [] if words.LESSONS.search(f"{headers} {titles}") else [ATTENDANCE]
        leaving = (*self._containing("left_on"), *self._containing("exit_type"))
        if not marks and any(column.texts.total() >= _MOST * len(self._lines.rows) for column in leaving):
            return [LEAVERS]
        has_class = bool(found & {"class", "class_level"}) or "class" in facts
        names = (self._lines.name_in(self._grid, row) for row in self._lines.rows)
        is_known = "name" in facts or any(map(self._school.pupils.called, names))
        if marks:
            is_stranger_list = has_class and not is_known and "local_id" not in found
            is_unclear = not any(map(self._is_clear, marks)) and not is_known
            return [MARKS, CLASS_LIST] if is_stranger_list or is_unclear else [MARKS]
        has_scores = any(self._why_no_marks(column) in (SINGLE_DAY, _NOT_FINAL) for column in self._scored())
        return [CLASS_LIST] if has_class and not has_scores else []

    def columns(self, kind: str, facts: Collection[str]) -> list[Column]:
        """Return the columns with their meanings for a kind. ``facts`` are fields that have another
        source."""
        meanings = meanings_of(self._school.kinds[kind])
        for column in self._columns:
            answer = self._said(column)
            if answer and answer not in (*meanings, NOTHING):
                about = self._grid.about_column(column.place)
                self._dialogue.refuse("column", [about], Sentence("these records have no such field"))
            elif answer == NOTHING:
                column.leave_out(LEFT_OUT)
            else:
                column.take(self._lines.who.get(column.place) or answer)
        if kind in ACHIEVEMENTS:
            self._choose_sources(facts)
        if kind == LEAVERS and not self._having("date") and (leaving := self._containing("left_on")):
            leaving[0].take("date")
        for column in self._open():
            content = self._contents[column.place]
            is_repeated = content != SUBJECT and any(other.meaning == content for other in self._columns)
            is_mark = kind == MARKS and self._may_have_marks(column)
            if content in meanings and not is_repeated and not is_mark and content not in NAME_FIELDS:
                column.take(content)
        if kind == MARKS:
            self._choose_marks(SUBJECT in facts or bool(self._having(SUBJECT)))
        else:
            self._refuse_second_sources()
            self._ask_about_similar(kind, facts)
        if kind == CLASS_LIST:
            self._ask_about_arrival()
        self._choose_filters(kind)
        for column in self._open():
            column.leave_out(
                self._why_unread(column) or (kind == MARKS and self._why_no_marks(column)) or _UNUSED
            )
        return self._columns

    def without_meanings(self, why: str) -> list[Column]:
        """Return the columns of a table that is left out for the reason ``why``, or else waits as a whole."""
        for column in self._columns:
            said = self._said(column)
            if why or said == NOTHING:
                column.leave_out(why or LEFT_OUT)
            elif meaning := self._lines.who.get(column.place) or said:
                column.take(meaning)
            else:
                column.wait()
        return self._columns

    def _said(self, column: Column) -> str:
        return self._dialogue.answer("column", self._grid.about_column(column.place))

    def _open(self) -> list[Column]:
        return [column for column in self._columns if column.is_open]

    def _having(self, meaning: str) -> list[Column]:
        return [column for column in self._columns if column.meaning == meaning]

    def _containing(self, content: str) -> list[Column]:
        return [column for column in self._open() if self._contents[column.place] == content]

    def _ask(self, column: Column, choices: Iterable[str]) -> None:
        """Ask for a column's meaning, unless an answer about the whole table or file applies."""
        answer = self._dialogue.answer("column", *self._grid.about)
        if answer == NOTHING:
            column.leave_out(LEFT_OUT)
        elif answer in choices:
            column.take(answer)
        else:
            column.wait()
            self._dialogue.ask("column", self._grid.about_column(column.place), column.title, choices)

    # What a column contains

    def _texts_of(self, place: int) -> Counter[str]:
        seen = self._grid.seen
        texts = Counter([seen[row].get(place, "") for row in self._lines.rows])
        del texts[""]
        return texts

    def _headers(self) -> dict[int, tuple[str, ...]]:
        """Return the texts above each column, from top to bottom and without repetitions.

        If the file has lost the merging of cells, a text also applies to the empty cells on the right.
        """
        grid = self._grid
        lines = [dict(grid.seen[row]) for row in self._lines.header]
        for line, below in () if grid.sheet.merged.keys() & self._lines.header else pairwise(lines):
            last = ""
            for place in grid.columns:
                last = "" if place in self._lines.who else line.get(place, last)
                if place in below and last:
                    line[place] = last
        return {at: tuple(dict.fromkeys(line[at] for line in lines if at in line)) for at in grid.columns}

    def _why_unread(self, column: Column) -> str:
        """Return why a column is left out of any kind of list; else ""."""
        texts, title = column.texts, column.title
        if column.place in self._grid.sheet.hidden_columns:
            return HIDDEN
        if any(self._grid.oddity(row, column.place) == "struck" for row in self._lines.header):
            return STRUCK
        if not texts:
            return Sentence("empty")
        is_counting = len(texts) > 1 and [*texts] == [str(number + 1) for number in range(len(texts))]
        if plain(title) in _COUNTERS or (is_counting and column.place < min(self._lines.who, default=0)):
            return "" if field_called(title) else Sentence("row numbers")
        is_personal = words.PERSONAL.search(title) and not (field_called(title) or self._subject_of(column))
        return Sentence("personal data, not imported") if is_personal else ""

    def _content_of(self, column: Column) -> str:
        """Return the type of a column's content, judged by the whole header or else by the cells."""
        if column.place in self._lines.who:
            return self._lines.who[column.place]
        if self._why_unread(column) or self._said(column):
            return ""
        called = field_called(column.title) or field_called(column.header[-1] if column.header else "")

        def most(fits: Callable[[str], object]) -> bool:
            size, misfits = column.texts.total(), 0
            for text, count in column.texts.items():
                misfits += 0 if fits(text) else count
                if misfits > (1 - _MOST) * size:
                    return False
            return True

        if called not in ("title", "category", "place") and not self._subject_of(column):
            if most(kind_named):
                return "kind"
            if most(is_bare_result):
                return "bare_result"
        if most(lambda text: len(words.terms_in(text)) == 1 and not words.unknown_in(plain(text))):
            return called if called == "result_type" or most(mark_of) else "term"
        if called == "term" and (len(column.texts) > _STATES_MAX or _terms_of(column)):
            return ""
        if most(words.days_in) and called in ("term", "school_year", "hours"):
            return "last_day"
        if called in ("title", "programme", "award", "event", SUBJECT):
            is_short = all(len(text) <= len("Miss") for text in column.texts)
            is_salutation = is_short and plain(column.title) == "title"
            return called if most(words.has_words) and not is_salutation else ""
        if called:
            return called
        if most(lambda text: words.years_in(text) and not words.days_in(text)):
            return "school_year"
        if most(lambda text: loose(text) in self._school.pupils.classes and not mark_of(text)):
            return "class"
        return SUBJECT if most(lambda text: self._school.subjects.find(text) not in ("", NOTHING)) else ""

    # Lists without marks

    def _choose_sources(self, facts: Collection[str]) -> None:
        """Give each field of an achievement the best of the columns that can fill it."""
        for name, sources in _SOURCES.items():
            found = [column for source in sources for column in self._containing(source)]
            if name == "title":  # a subject is only the title of a course
                is_course = bool(self._containing("hours"))
                is_answered = self._dialogue.answers.keys() & {(name, about) for about in self._grid.about}
                found = [
                    column
                    for column in found
                    if self._contents[column.place] == name
                    or (not is_answered and (is_course or self._contents[column.place] != SUBJECT))
                ]
            if name == "result":  # bare numbers may be points, places or marks
                numbers = [column for column in found if self._contents[column.place] == name]
                found = [column for column in found if column not in numbers or _has_words(column)]
                if self._choose_among_results():
                    continue
            if found and not self._having(name):
                found[0].take(name)
        for column in self._containing("result"):
            self._contents[column.place] = ""

    def _choose_among_results(self) -> bool:
        """Take the results below the names of subjects, or else ask if the first column with results may be
        the wrong one. Return whether that settles the results."""
        found = [
            column
            for column in self._open()
            if _has_words(column)
            and not self._why_unread(column)
            and all(is_bare_result(text) or look_of_mark(text) == "none" for text in column.texts)
        ]
        is_by_subject = all(map(self._subject_of, self._having("result")))
        for column in (*self._having("result"), *found):
            if (subject := self._subject_of(column)) not in ("", NOTHING) and is_by_subject:
                column.take("result")
                column.facts.update(category=subject)
        has_plain = any(map(self._containing, _SOURCES["result"]))
        for column in self._scored() if is_by_subject and not has_plain else ():  # points, places or marks
            if column.is_open and self._subject_of(column) not in ("", NOTHING):
                self._ask(column, ["result"])
                column.facts.update({"category": self._subject_of(column)} if column.meaning else {})
        if taken := self._having("result"):
            for column in found:
                if column.is_open and taken[0].facts and not self._subject_of(column):
                    column.wait()
                    self._dialogue.ask(SUBJECT, plain(column.title), column.title)
            return True
        is_doubtful = len(found) > 1 and not field_called(found[0].title)
        for column in found if is_doubtful else ():
            self._ask(column, ["result"])
        return is_doubtful

    def _refuse_second_sources(self) -> None:
        """Refuse an answer that gives a field a second column: nothing would be read from one of them."""
        for column in self._columns:
            same = self._having(column.meaning) if column.meaning not in ("", ROWS, *NAME_FIELDS) else []
            if column in same[1:] and self._said(column) and not all(other.facts for other in same):
                why = Sentence("another column has this field: import the file once for each of them")
                self._dialogue.refuse("column", [self._grid.about_column(column.place)], why)

    def _ask_about_arrival(self) -> None:
        """Ask about columns with days on which a child may have come after this September, or will come."""
        today = self._school.today
        earliest = min(f"{school_year(today)[:4]}-10-01", str(today + timedelta(days=1)))
        for column in () if self._having("date") else self._open():
            days = [day for text in column.texts for day in words.days_in(text)]
            is_late = self._contents[column.place] != "left_on" and any(
                earliest <= day <= f"{today.year}-12-31" for day in days
            )
            if is_late and "date" in words.fields_in(column.title) and not self._why_unread(column):
                self._ask(column, ["date"])

    def _ask_about_similar(self, kind: str, facts: Collection[str]) -> None:
        """Ask about columns whose cells or words suggest a field that the records need and lack."""
        for name in _NEEDED.get(kind, ("title", "result", "date")):
            if name in facts or self._having(name) or (name == "class" and self._having("class_level")):
                continue
            sources = {*_SOURCES.get(name, (name,)), *(("status",) if name == "result" else ())} - {SUBJECT}
            for column in self._open():
                is_alike = name in _LOOKS and all(map(_LOOKS[name], column.texts))
                if (is_alike or sources & {*words.fields_in(column.title)}) and not self._why_unread(column):
                    self._ask(column, [name])

    def _choose_filters(self, kind: str) -> None:
        """Choose the columns whose values say which rows count: a status, a role, or the sort of a mark."""
        sorting = [
            column
            for column in self._open()
            if 0 < len(column.texts) <= _STATES_MAX and _has_words(column) and not self._why_unread(column)
        ]
        for column in sorting:
            is_role = any(field_called(text) == "name" for text in column.texts) and len(column.texts) > 1
            is_status = "status" in words.fields_in(column.title) and (kind == MARKS or len(column.texts) > 1)
            is_sort = column.texts.total() == len(self._lines.rows) and _has_unclear_sorts(column)
            is_verdict = kind in ACHIEVEMENTS and _has_yes_and_no(column)
            if is_status or is_verdict or (is_sort and kind == MARKS) or (is_role and kind == CLASS_LIST):
                column.take(ROWS)
        if kind == MARKS and self._having(VALUE):
            key = [column for column in self._columns if column.meaning not in ("", VALUE)]
            facts = self._count_different(key)
            best = max(sorting, key=lambda column: self._count_different([*key, column]), default=None)
            if (
                best
                and SUBJECT not in self._lines.who.values()
                and 0.9 * self._count_different([*key, best]) > facts
            ):
                best.take(ROWS)

    def _count_different(self, columns: Sequence[Column]) -> int:
        """Return the number of rows with a mark that differ in these columns."""
        places, marks = [column.place for column in columns], {mark.place for mark in self._having(VALUE)}
        rows = (self._grid.seen[row] for row in self._lines.rows)
        return len({tuple(map(cells.get, places)) for cells in rows if not marks.isdisjoint(cells)})

    # Marks

    def _own_header(self, column: Column) -> str:
        """Return the header without the name of a teacher. "English Language" only looks like a name."""
        subjects = self._school.subjects
        header = column.header[:-1] if self._numeral_of(column) else column.header
        lines = (re.sub(r"\((\S+ (?:\w\. ?){1,2})\)", "", line) for line in header)
        return " / ".join(
            line for line in lines if not (is_name(line) and "." in line) or subjects.find(line)
        )

    def _numeral_of(self, column: Column) -> str:
        """Return a numeral that is the whole header, or stands below a subject, and may be that of a term.

        Tasks have numbers too. So digits count only beside the year's marks, and if they end before 5.
        """
        *above, last = column.header or [""]
        is_numeral = last in ("I", "II", "III", "IV")
        if last in ("1", "2", "3", "4"):
            others = [other.header[-1] for other in self._columns if other.header]
            is_numeral = "5" not in others and any("year" in words.terms_in(other) for other in others)
        if not is_numeral or _terms_of(column):
            return ""
        return last if not above or self._school.subjects.find(" / ".join(above)) else ""

    def _subject_of(self, column: Column) -> str:
        said = self._dialogue.answer(SUBJECT, self._grid.about_column(column.place))
        return said or self._school.subjects.find(self._own_header(column))

    def _is_clear(self, column: Column) -> bool:
        """Return whether every word in the header of a column of marks is known."""
        header = self._own_header(column)
        is_known = bool(header) and not words.has_words(words.unknown_in(plain(header)))
        return bool(self._subject_of(column) or self._numeral_of(column)) or (
            is_known and words.has_words(header)
        )

    def _scored(self) -> list[Column]:
        """Return the columns without a known content whose cells look like marks."""
        return [
            column
            for column in self._columns
            if not self._contents[column.place] and not self._why_unread(column) and _has_marks(column)
        ]

    def _why_no_marks(self, column: Column) -> str:
        """Return why a column has no final marks; "" if it may have them."""
        header, texts = column.header, column.texts
        if self._subject_of(column):
            return LEFT_OUT if self._subject_of(column) == NOTHING else ""
        is_day = any(
            words.MONTH.pattern.fullmatch(re.sub(r" 20\d\d$", "", plain(line)))
            or words.days_in(line)
            or words.SINGLE_DAY.fullmatch(line)
            for line in header
        )
        if is_day and not _terms_of(column):
            return SINGLE_DAY
        if words.NO_FINAL.search(column.title):
            return _NOT_FINAL
        if len(texts) == 1 and texts.total() > 4 and re.fullmatch("[1-6]0|100", next(iter(texts))):
            return Sentence("the highest possible mark")
        is_named = self._is_clear(column) and bool(words.MARK.search(column.title) or _terms_of(column))
        is_own = all(map(self._school.own_mark, texts))
        return "" if is_named or is_own or _has_marks(column) else Sentence("no marks")

    def _may_have_marks(self, column: Column) -> bool:
        if self._said(column) or self._why_unread(column) or self._why_no_marks(column):
            return False
        content = self._contents[column.place]
        is_level = content == "class_level" and len(column.texts) > 1 and plain(column.title) == "grades"
        return content in ("", "result") or is_level

    def _choose_marks(self, has_subject: bool) -> None:
        """Choose the columns with final marks. ``has_subject`` is set if a title or a column names it."""
        answer = self._dialogue.answer("marks", *self._grid.about)
        listed = [column for column in self._open() if column.place in numbers_of(answer)]
        if answer and not listed and not self._having(VALUE):
            self._dialogue.refuse("marks", self._grid.about, Sentence("this table has no values there"))
        for column in listed:
            column.take(VALUE)
        chosen = self._having(VALUE)
        found = [column for column in self._open() if self._may_have_marks(column)]
        for column in (*chosen, *found):
            column.facts.update(self._header_facts(column))
        if answer:
            _leave_out(found, LEFT_OUT)
            return
        for column in found:
            if "term" not in column.facts and (numeral := self._numeral_of(column)):
                column.wait()
                self._dialogue.ask("term", plain(numeral), numeral)
        clear = [column for column in found if self._is_clear(column) and column.is_open]
        by_subject = any(SUBJECT in column.facts for column in (*chosen, *found))
        is_bulk = self._dialogue.answer("column", *self._grid.about)
        if len(found) - len(clear) > _ASKED_MAX and not (by_subject or chosen or is_bulk):
            for column in found:
                column.wait()
            self._dialogue.ask("marks", self._grid.about[0], self._grid.sheet.name)
            return
        termed = [column for column in clear if "term" in column.facts or words.FINAL.search(column.title)]
        if termed and not by_subject:
            _leave_out((column for column in clear if column not in termed), _NOT_FINAL)
        for column in found:
            if not column.is_open:
                continue
            if column in clear and (SUBJECT in column.facts or not by_subject or has_subject):
                self._take_or_ask(column, [other for other in (*chosen, *clear) if not other.why], chosen)
            elif column in clear:
                column.leave_out(_NOT_FINAL)  # a total of all subjects
            elif (
                has_subject and not by_subject and (termed or chosen) and not words.FINAL.search(column.title)
            ):
                column.leave_out(Sentence("marks of single tasks"))
            elif column.header and not has_subject and (by_subject or not (clear or chosen)):
                self._ask_for_subject(column)
            else:
                self._ask(column, [VALUE])
        if not self._having(VALUE) and not any(column.is_asked for column in found):
            self._dialogue.ask("marks", self._grid.about[0], self._grid.sheet.name)

    def _ask_for_subject(self, column: Column) -> None:
        """Ask which subject the unknown line of a header means, so that the answer holds in later files
        too."""
        unknown = [line for line in column.header if words.unknown_in(plain(line))]
        word = unknown[0] if len(unknown) == 1 else column.title
        if self._dialogue.answer("column", *self._grid.about) or self._school.subjects.find(word):
            self._ask(column, [VALUE])
        else:
            column.wait()
            self._dialogue.ask(SUBJECT, plain(word), word)

    def _header_facts(self, column: Column) -> dict[str, str]:
        years = words.years_in(column.title)
        terms = _terms_of(column)
        if numeral := self._numeral_of(column):
            terms = frozenset(
                [self._dialogue.answer("term", self._grid.about_column(column.place), plain(numeral))]
            )
        found = {SUBJECT: {self._subject_of(column)}, "term": terms, "school_year": years}
        return {
            name: value for name, values in found.items() if len(values) == 1 for value in values if value
        }

    def _take_or_ask(self, column: Column, others: Sequence[Column], chosen: Sequence[Column]) -> None:
        """Take a column with a known header, unless another column may have a pupil's mark for the same
        fact."""
        rivals = [other for other in others if other is not column and self._are_rivals(column, other)]
        fitting = [rival for rival in (column, *rivals) if self._is_in_used_scale(rival)]
        fitting = fitting or [rival for rival in (column, *rivals) if _has_marks(rival)]
        if any(rival in chosen for rival in rivals) or (len(fitting) == 1 and fitting[0] is not column):
            column.leave_out(Sentence("another column has these marks"))
        elif rivals and len(fitting) != 1:
            self._ask(column, [VALUE])
        else:
            column.take(VALUE)

    def _are_rivals(self, column: Column, other: Column) -> bool:
        """Return whether a pupil has marks in both columns, and nothing says that they are two facts.

        A final mark without a term may be the year's mark after an examination.
        """
        subjects = [subject.place for subject in self._having(SUBJECT)]
        left, right = sorted((column.place, other.place))
        if len(subjects) > 1 and any(left < place < right for place in subjects):
            return False
        one, two = ({"term": "year"} | own.facts for own in (column, other))
        rows = (self._grid.sheet.rows[row] for row in self._lines.rows)
        return one == two and any(left in cells and right in cells for cells in rows)

    def _is_in_used_scale(self, column: Column) -> bool:
        if scale := self._dialogue.answer("scale", *self._grid.about_sheet):
            return scale in self._scales.possible(column.texts)
        return not self._school.scales.isdisjoint(self._scales.likely(column.texts))


def _terms_of(column: Column) -> frozenset[str]:
    return frozenset[str]().union(*map(words.terms_in, (" ".join(column.header), *column.header)))


def _has_unclear_sorts(column: Column) -> bool:
    """Return whether a column calls some marks not final, and others by words that say nothing about that."""
    others = [text for text in column.texts if not words.NOT_FINAL.search(text)]
    is_unclear = any(not (words.MARK.search(text) or words.FINAL.search(text)) for text in others)
    return is_unclear and len(others) < len(column.texts)


def _has_yes_and_no(column: Column) -> bool:
    """Return whether a column says yes for some pupils, and no for the others."""
    others = [plain(text) for text in column.texts if not words.YES.fullmatch(plain(text))]
    return 0 < len(others) < len(column.texts) and all(map(words.NO_RESULT.fullmatch, others))


def _has_words(column: Column) -> bool:
    return any(re.search(r"[^\W\d_]{3}", text) for text in column.texts)


def _has_marks(column: Column) -> bool:
    """Return whether at least a third of the cells are marks, of those that are no sign for a missing
    mark."""
    looks = Counter[str]()
    for text, count in column.texts.items():
        looks[look_of_mark(text)] += count
    return 0 < 3 * looks["mark"] >= looks["mark"] + looks["text"]


def is_bare_result(text: str) -> bool:
    """Return whether a text is a result and nothing else: ``Диплом II степени``, but no title of an award."""
    rest = words.BESIDE_RESULT.without(words.RESULT.without(plain(text)))
    return bool(words.RESULT.search(text)) and not words.has_words(rest)


def _leave_out(columns: Iterable[Column], why: str) -> None:
    for column in columns:
        column.leave_out(why)
