"""Asks about the ignored columns that sort the rows into a few groups, such as "Active" and "Deceased".

Such a column may say that a row is not to be recorded. Only a person knows what its words mean, so the rule
looks at the shape of the column, unless its header is known to describe the person. The answer about each
word is remembered. A word that is new in a later file holds back only its own rows.

A column with marks in only a few rows may override the marks that are read, so these rows are asked about.
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from ledger.sentence import Sentence
from pledger.column_mapping.layout import Column, Layout
from pledger.column_mapping.marks import mark_of
from pledger.column_mapping.maxima import names_maximum
from pledger.column_mapping.questions import NUMBERS, ROWS, VALUE, Form, Question, SchoolData
from pledger.column_mapping.records import RowOutcomes
from pledger.column_mapping.scopes import parse_scope, word_scope
from pledger.column_mapping.subjects import NOTHING
from pledger.column_mapping.words import days_in, has_words, is_name, plain, term_of
from pledger.drafts.rows import YES

_EXAM = re.compile(r"(?:exam|экз)\w*\.?(?: (?:mark|grade|оценка|отметка))?")
GROUPS_MAX = 8
"""A column with more different texts describes the pupils, and does not sort them."""
_MARKS_MAX = 2
"""Pass and fail, or 0 and 1, are groups. A column with more different marks is a column of marks."""
_NUMBER = re.compile(r"-?\d+(?:[.,]\d+)? ?%?")
_LABEL = re.compile(r"[01]|[^\d@.]{1,40}\.?")
_TINY = 4
"""In a list of this many pupils, each may be in a group of her own."""
_Place = tuple[Layout, RowOutcomes, int]
"""A row with its table."""


def left_out_groups(layout: Layout, form: Form) -> dict[int, str]:
    """Return the rows that the user has left out by a word in an ignored column, each with the reason."""
    left_out = dict[int, str]()
    for column in layout.ignored:
        if NOTHING not in _answers_about(column, form):
            continue
        for row in layout.lines.rows:
            text = _text(layout, row, column)
            is_out = form.answer(ROWS, word_scope(column.about, plain(text)), column.about) == NOTHING
            if is_out and not form.answer("line", layout.grid.about_row(row)):
                left_out[row] = Sentence("{text}: left out", f"{column.title} {text}".strip())
    return left_out


def ask_about_groups(
    tables: Sequence[tuple[Layout, RowOutcomes]], school: SchoolData, form: Form
) -> dict[Question, str]:
    """Hold back the rows of each group that has no answer. Return all groups, each with its answer or "".

    The question comes last, when it is known which columns are ignored and which rows would be recorded.
    """
    form.answer(ROWS, "")  # a script gives the same options, whether or not today's file has groups
    if not any(made.records or left_out_groups(layout, form) for layout, made in tables):
        return {}
    answers = dict[Question, str]()
    for column, groups in _sorting_columns(tables, school, form):
        for word, places in groups.items():
            layout, _, row = places[0]
            text = _text(layout, row, column)
            question = Question(ROWS, word_scope(column.about, word), text, (YES,), column.title, len(places))
            answers[question] = form.ask(question, column.about, word, *layout.grid.about)
            for layout, made, row in places if answers[question] != YES else ():
                why = answers[question] and Sentence("{text}: left out", text)
                is_decided = form.answer("line", layout.grid.about_row(row))
                for record in () if is_decided else list(made.records.get(row, ())):
                    made.drop(row, record, why)
    return answers


def _sorting_columns(
    tables: Sequence[tuple[Layout, RowOutcomes]], school: SchoolData, form: Form
) -> Iterator[tuple[Column, Mapping[str, Sequence[_Place]]]]:
    """Yield each ignored column that sorts the rows, with the rows of each `plain` word.

    Tables with the same header count as one table.
    """
    columns = dict[str, Column]()
    groups = defaultdict[str, dict[str, list[_Place]]](dict)
    overriding = set[str]()
    for layout, made in tables:
        rows = _rows_to_sort(layout, made, form)
        for column in layout.ignored:
            columns.setdefault(column.about, column)
            answers = _answers_about(column, form)
            if column.place in layout.personal and NOTHING not in answers:
                continue
            if _may_override(layout, column, rows, school):
                overriding.add(column.about)
            is_filter = NOTHING in answers or column.about in overriding
            found = groups[column.about]
            for row in rows:
                found.setdefault(plain(_text(layout, row, column)), []).append((layout, made, row))
                if len(found) > GROUPS_MAX and not is_filter:
                    break
    for about, column in columns.items():
        answers = _answers_about(column, form)
        fewest = 1 if answers else 2
        is_few = fewest <= len(groups[about]) <= GROUPS_MAX
        if NOTHING in answers or (is_few and _are_groups(column, groups[about])):
            yield column, groups[about]
        elif about in overriding:
            yield column, {word: places for word, places in groups[about].items() if word != NOTHING}


def _rows_to_sort(layout: Layout, made: RowOutcomes, form: Form) -> list[int]:
    strangers = {row for unsure in made.unsure for row in unsure.rows}
    faulty = {row for row, records in made.records.items() if all(one.faults for one in records)}
    return sorted({*made.records, *made.asked, *left_out_groups(layout, form)} - strangers - faulty)


def _may_override(layout: Layout, column: Column, rows: Sequence[int], school: SchoolData) -> bool:
    """Return whether an ignored column has marks in at most half of the rows, and nothing else.

    Lessons, exams, subjects, terms and maxima may be sparse too, but their headers tell them apart.
    """
    is_lesson = days_in(column.title) or not (column.header and has_words(column.header[-1]))
    is_named = any(school.subjects.find(one) or term_of(one) or names_maximum(one) for one in column.header)
    if is_lesson or is_named or _EXAM.fullmatch(plain(column.title)) or not layout.mapping.having(VALUE):
        return False
    texts = [text for row in rows if (text := _text(layout, row, column)) != NOTHING]
    return 0 < 2 * len(texts) <= len(rows) and all(map(mark_of, texts))


def _are_groups(column: Column, groups: Mapping[str, Sequence[_Place]]) -> bool:
    """Return whether a few different texts are labels, and not marks, amounts or each pupil's own details."""
    if any(_NUMBER.fullmatch(word) and word not in ("0", "1") for word in groups):
        return False
    if len({mark_of(word) for word in groups} - {None}) > _MARKS_MAX:
        return False
    sizes = {word: len({_pupil_in(one, row) for one, _, row in places}) for word, places in groups.items()}
    texts = [_text(layout, row, column) for (layout, _, row), *_ in groups.values()]
    total = sum(sizes.values())
    if all(_LABEL.fullmatch(text) for text in texts):
        return max(sizes.values()) > 1 or (total <= _TINY and not all(map(is_name, texts)))
    # Dates and remarks set rows apart only if most rows agree, as in a column for the day of leaving.
    usual = [size for word, size in sizes.items() if word == NOTHING or has_words(word)]
    return any(2 * size >= total and (size > 1 or NOTHING in sizes) for size in usual)


def _pupil_in(layout: Layout, row: int) -> tuple[str, ...]:
    numbers = (layout.grid.text(row, column.place) for column in layout.mapping.having(*NUMBERS))
    return layout.mapping.name_in(layout.grid, row), *numbers


def _text(layout: Layout, row: int, column: Column) -> str:
    """Return the text of a cell. An empty cell and a dash are one group."""
    text = layout.grid.text(row, column.place)
    return text if text.strip("-–—") else NOTHING


def _answers_about(column: Column, form: Form) -> set[str]:
    """Return the answers about a column and its words. An answer about a word that is absent is no error."""
    scope = parse_scope(column.about)[:2]
    abouts = (about for name, about in form.answers if name == ROWS and parse_scope(about)[:2] == scope)
    return {form.answer(ROWS, about) for about in abouts} - {""}
