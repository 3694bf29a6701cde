"""Finds the layout of each table in an imported file from the user's answers, and builds the records.

`read_file` is not interactive. A command or a page shows the open questions and calls `read_file` again with
the answers. Each answer is either applied, or listed in `Reading.refused` with the reason.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from typing import NamedTuple

from ledger.schema.record_types import Kind
from ledger.sentence import Sentence
from pledger.column_mapping.achievements import is_usual_result, own_spellings
from pledger.column_mapping.grid import Grid, numbers_of
from pledger.column_mapping.groups import ask_about_groups, left_out_groups
from pledger.column_mapping.layout import (
    HIDDEN,
    LEFT_OUT,
    STRUCK,
    Column,
    ColumnMapping,
    Layout,
    is_in_header,
)
from pledger.column_mapping.lines import ADULTS, LineFinder
from pledger.column_mapping.marks import Scales
from pledger.column_mapping.maxima import ask_about_maxima
from pledger.column_mapping.personal import describes_person
from pledger.column_mapping.pupils import is_mostly_unknown
from pledger.column_mapping.questions import (
    CONFIRMED,
    EXACT,
    IGNORE,
    NUMBERS,
    OWN_LAYOUT,
    PLACE,
    ROWS,
    SUBJECT,
    UNREAD,
    VALUE,
    Answers,
    Form,
    Key,
    Question,
    SchoolData,
    UnsurePupil,
    lacking_fields,
    meanings_of,
)
from pledger.column_mapping.records import RowOutcomes, kind_named, make_records, record_at
from pledger.column_mapping.scopes import format_scope
from pledger.column_mapping.subjects import NOTHING
from pledger.column_mapping.suggestions import (
    answers_in_header,
    columns_to_confirm,
    likely_kind,
    own_meaning,
    suggest,
    suggest_word,
)
from pledger.column_mapping.tables import NO_VALUES, Table, tables_of
from pledger.column_mapping.words import is_absence, is_failure, plain
from pledger.drafts.cells import ROWS_MAX
from pledger.drafts.kinds import CLASS_LIST, MARKS, SCHOOL_LISTS, importable
from pledger.drafts.names import loose
from pledger.drafts.rows import YES, Row
from pledger.errors import no_list
from pledger.sheets.reader import FileSheets

_UNMAPPED = Sentence("all columns are ignored")
_NONE: Answers = frozendict()
_REPEATABLE = (VALUE, SUBJECT, ROWS, "name")
"""The meanings that several columns of a table may have."""
_NO_SCHOOL = frozenset(["", "-", "–", "—"])


@dataclass(kw_only=True)
class TableReading(RowOutcomes):
    """A table's layout, and the outcome of each row."""

    layout: Layout


@dataclass(frozen=True, slots=True, kw_only=True)
class Reading:
    """The result of interpreting a file: its tables with their records, and the questions and answers."""

    kind: str
    """The kind of the records; "" until a person has named it."""
    tables: Sequence[TableReading]
    questions: Sequence[Question]
    """The questions without an answer."""
    refused: Mapping[Key, str]
    """Invalid answers, each with the reason."""
    unused: frozenset[Key]
    """Answers that have changed nothing so far."""
    answers: Answers
    """All answers that were applied, including accepted suggestions and those implied by pledger's own
    headers."""
    asked: Sequence[Question] = ()
    """All questions that the file has raised, with or without an answer."""
    suggested: Answers = field(default_factory=dict)
    """Suggested meanings for unmapped columns with known headers. They apply only once the user accepts them.
    """
    groups: Mapping[Question, str] = field(default_factory=dict)
    """The groups into which ignored columns sort the rows, each with its answer or ""."""
    is_guided: bool = False
    """See `Form.is_guided`."""
    is_lasting: bool = False
    """Whether the records are diplomas."""

    @property
    def excused(self) -> list[Mapping[str, str]]:
        """The marks of which the file says that they will not be given."""
        return [cells for table in self.tables for cells in table.excused]

    @property
    def rows(self) -> list[Row]:
        """The records that would be made."""
        return [record for table in self.tables for records in table.records.values() for record in records]

    @property
    def unsure(self) -> list[UnsurePupil]:
        """The rows for which the user must choose the pupil."""
        return [unsure for table in self.tables for unsure in table.unsure]

    @property
    def unexplained(self) -> list[str]:
        """The letters and headers of the columns that stop an import whose preview nobody sees."""
        return [title for one in self.questions if one.field == IGNORE for title in one.choices]

    def ignore_answers(self, name: str) -> dict[Key, str]:
        """Return the answers to the setting ``name`` that list the unexplained columns, such as ``A,C-F``."""
        layouts = [table.layout for table in self.tables]
        return {
            (name, format_scope(first.like) if len(layouts) > 1 else ""): first.grid.column_names(places)
            for first in layouts
            if (places := {column.place for column in _unexplained(first, layouts)})
        }

    @property
    def open_filter(self) -> dict[Question, str]:
        """The answers that a person's filter starts with. An adult's role stays open."""
        words = [one for one in self.questions if one.field == ROWS and one.word.lower() not in ADULTS]
        return {one: YES if self._starts_ticked(one) else NOTHING for one in words}

    def _starts_ticked(self, word: Question) -> bool:
        """Return whether a filter starts with a word. Each institute has its own words for its classes."""
        if self.kind in ("", *SCHOOL_LISTS) or word in self.groups:
            return True
        is_usual = not is_failure(word.word) if self.is_lasting else is_usual_result(word.word)
        return not is_absence(word.word) and (bool(word.choices) or is_usual)

    @property
    def mapped(self) -> set[str]:
        """The fields that come from columns or headings, or that a person has given for single columns."""
        mappings = [table.layout.mapping for table in self.tables if not table.layout.why]
        fields = {
            name
            for mapping in mappings
            for column in mapping.columns
            for name in (column.meaning, *column.facts)
        }
        return fields | {mapping.headings for mapping in mappings if mapping.headings}


def read_file(
    file: FileSheets,
    school: SchoolData,
    given: Answers,
    remembered: Answers = _NONE,
    *,
    is_guided: bool = False,
    is_unseen: bool = False,
) -> Reading:
    """Interpret a school's file with the answers ``given`` for it, and those of an earlier import."""
    answers = {**remembered, **given}
    is_guided = is_guided and answers.get(("columns", "")) != EXACT
    form = Form(answers, is_guided=is_guided, is_unseen=is_unseen, is_remembered=bool(remembered))
    found = list(tables_of(file, school, form))
    for about in _unconfirmed_columns(found, remembered):
        answers.pop(("column", about), None)
    form.answers = {**_implied_answers(found, school, answers), **answers, **given}
    layouts = _layouts(found, school, form)
    # Two passes: the headings are known only when the columns are.
    while form.answer("columns", "") == EXACT and (suggested := suggest(layouts, school, form)):
        form.answers = {**form.answers, **suggested}
        layouts = _layouts(found, school, form)
    kind = form.ask(Question("kind"))
    if kind and kind not in importable(school.kinds):
        form.refuse("kind", [""], Sentence("this kind of record cannot be imported from a list"))
    _refuse_joins(layouts, form)
    if any(layout.mapping.columns and not layout.why for layout in layouts):
        layouts = [_without_unmapped(*pair, form) for pair in zip(found, layouts, strict=True)]
    schools = _own_schools(layouts, school, form)
    if kind != CLASS_LIST and _is_mixed(layouts, school):
        layouts = [replace(layout, mapping=replace(layout.mapping, is_mixed=True)) for layout in layouts]
    _check_mark_count(layouts, file.name)
    _ask_about_unexplained(layouts, form)
    tables = [_read_table(*pair, schools, school, form) for pair in zip(found, layouts, strict=True)]
    groups = ask_about_groups([(table.layout, table) for table in tables], school, form)
    _hold_doubtful_records(tables, kind, school, form)
    return Reading(
        kind=kind if kind in school.kinds else "",
        tables=tables,
        questions=list(form.questions.values()),
        refused=form.refused,
        unused=frozenset(key for key in answers.keys() - form.used if answers[key]),
        answers=form.answers,
        asked=list(form.asked.values()),
        suggested=suggest(layouts, school, form),
        groups=groups,
        is_guided=form.is_guided,
        is_lasting=kind in school.kinds and school.kinds[kind].is_lasting,
    )


def _hold_doubtful_records(tables: Sequence[TableReading], kind: str, school: SchoolData, form: Form) -> None:
    for table in tables if kind == MARKS else ():
        ask_about_maxima(table.layout, table, Scales(school.kinds[MARKS]), form)
    if kind != CLASS_LIST:
        _keep_one_record_of_each_fact(tables, kind, form)


def _check_mark_count(layouts: Sequence[Layout], file: str) -> None:
    """Raise `ListMalformed` for more records than a file may have rows. Each mark of a row gives a record."""
    count = 0
    for layout in layouts:
        places = set() if layout.why else {column.place for column in layout.mapping.having(VALUE)}
        count += sum(len(places & layout.grid.seen[row].keys()) for row in layout.lines.rows)
    if count > ROWS_MAX:
        raise no_list(file, Sentence("the file has more than {most} marks: split it into parts", ROWS_MAX))


def _ask_about_unexplained(layouts: Sequence[Layout], form: Form) -> None:
    if not (form.is_unseen and form.answer("kind", "")):
        return
    for layout in layouts:
        if columns := _unexplained(layout, layouts):
            question = Question(IGNORE, format_scope(layout.like), choices=_titles(layout.grid, columns))
            form.questions[question.key] = question  # also if an answer has named other columns


def _unexplained(first: Layout, layouts: Sequence[Layout]) -> list[Column]:
    """Return the unexplained columns of all imported tables that use the mapping of the table ``first``."""
    alike = (one for one in layouts if one.like == first.grid.key and one.mapping.columns and not one.why)
    places = {column.place for layout in alike for column in layout.unexplained}
    return [column for column in first.columns if column.place in places]


def _unconfirmed_columns(tables: Sequence[Table], remembered: Answers) -> set[str]:
    ambiguous = {about for table in tables for about in table.ambiguous}
    marks = (about for about in ambiguous if remembered.get(("column", about)) == VALUE)
    return {about for about in marks if (CONFIRMED, about) not in remembered}


class Suggestions(NamedTuple):
    """The suggested answers that a person sees, and accepts together."""

    columns: Answers
    words: Mapping[Question, str]
    """For the words and headings that need an answer once the ``columns`` are accepted."""

    @property
    def answers(self) -> dict[Key, str]:
        """All suggestions by their keys."""
        return {**self.columns, **{question.key: value for question, value in self.words.items()}}


def suggestions_for(reading: Reading, file: FileSheets, school: SchoolData) -> Suggestions:
    """Return the suggestions for a file. To find its words, read it as if the columns were accepted."""
    form = Form(reading.answers, is_guided=reading.is_guided)
    kind = likely_kind([table.layout for table in reading.tables], school, form)
    suggested = reading.suggested
    columns = {key: value for key, value in suggested.items() if ("column", key[1]) in suggested}
    if columns:
        reading = read_file(file, school, {**reading.answers, **columns, ("kind", ""): kind.name})
    words = {
        question: value
        for question in reading.questions
        if (value := reading.suggested.get(question.key) or suggest_word(question, kind, school))
    }
    for question in reading.questions:
        if question.field == "school" and form.is_guided:
            schools = _schools_in([table.layout for table in reading.tables], school)
            if own := set(own_spellings(schools, school.title)).intersection(question.choices):
                words[question] = "|".join(sorted(own))
    return Suggestions(columns, words)


def _implied_answers(tables: Sequence[Table], school: SchoolData, answers: Answers) -> dict[Key, str]:
    """Return the answers that are implied by a file in pledger's own layout.

    Such a file has only pledger's own headers, and all required fields. A title above them changes nothing.
    """
    tables = [table for table in tables if table.has_pupils and not table.grid.sheet.is_hidden]
    if not tables or any(len(table.header) != 1 for table in tables):
        return {}
    named = answers.get(("kind", ""))
    kinds = (kind for name, kind in importable(school.kinds).items() if name == (named or name))
    given = {name for (name, _), value in answers.items() if value}
    fitting = list[dict[Key, str]]()
    for kind in kinds:
        columns = [_own_columns(table, kind, given) for table in tables]
        if all(columns):
            said = {("kind", ""): kind.name, ("repeat", ""): OWN_LAYOUT}
            if "title" not in given:  # the list of a single contest also has those who were absent
                said["words", ""] = OWN_LAYOUT
            fitting.append(said | {key: meaning for found in columns for key, meaning in found.items()})
    return fitting[0] if len(fitting) == 1 else {}


def _own_columns(table: Table, kind: Kind, given: set[str]) -> dict[Key, str]:
    """Map each column to the field that its header names, but only if that makes complete records.

    ``given`` are the fields that need no column.
    """
    grid = table.grid
    meanings = {place: own_meaning("".join(texts), kind) for place, texts in table.headers.items()}
    places = [place for place, meaning in meanings.items() if meaning == "kind"]
    rows = [row for row in grid.rows if row > table.header[0]]
    kinds = {kind_named(grid.text(row, place), [kind]) for place in places for row in rows}
    is_whole = all(meanings.values()) and not lacking_fields(kind, {*meanings.values(), *given})
    fields = [meaning for meaning in meanings.values() if meaning not in _REPEATABLE]
    if not is_whole or len(set(fields)) < len(fields) or (kinds and kind.name not in kinds):
        return {}
    return {("column", grid.about_column(place)): meaning for place, meaning in meanings.items()}


def _layouts(tables: Sequence[Table], school: SchoolData, form: Form) -> list[Layout]:
    """Return each table with the mapping that the answers give. Tables with one header share the mapping."""
    layouts = list[Layout]()
    firsts = dict[object, Table]()
    for table in tables:
        grid = table.grid
        first = firsts.setdefault(tuple(table.headers.items()) if table.header else grid.key, table)
        like = first.grid
        columns = list(_columns(table, first, school, form))
        mapped = [column for column in columns if column.meaning]
        for column in mapped:
            if form.answer("repeat", column.own, column.about) == YES:
                grid = grid.filled_down(column.place)
        order = numbers_of(form.answer("names", grid.about[0], *like.about))
        mapped.sort(key=lambda column: order.index(column.place) if column.place in order else 0)
        headings = form.answer("headings", grid.about[0], *like.about)
        mapping = ColumnMapping(columns=mapped, headings="" if headings == NOTHING else headings)
        lines = LineFinder(grid, table.header, mapping, school, form).lines()
        layouts.append(
            Layout(
                grid=grid,
                header=table.header,
                like=like.key,
                columns=columns,
                mapping=mapping,
                lines=lines,
                why=_why_table_left_out(grid, form),
                personal=frozenset(_personal_places(grid, columns, lines.rows, school, form)),
            )
        )
    return layouts


def _personal_places(
    grid: Grid, columns: Sequence[Column], rows: Sequence[int], school: SchoolData, form: Form
) -> Iterator[int]:
    """Yield the places of the ignored columns that describe the person, and are no field of the kind."""
    kind = school.kinds.get(form.answer("kind", ""))
    for column in columns:
        if kind and not column.meaning and not any(answers_in_header(column, kind, school)):
            cells = (grid.text(row, column.place) for row in rows)
            if describes_person(column.title, cells, may_have_marks=kind.name != CLASS_LIST):
                yield column.place


def _why_table_left_out(grid: Grid, form: Form) -> str:
    """Return why a whole table is left out, or ""."""
    answer = form.answer("table", *grid.about)
    if answer == NOTHING:
        return LEFT_OUT
    return HIDDEN if grid.sheet.is_hidden and not answer else ""


def _columns(table: Table, first: Table, school: SchoolData, form: Form) -> Iterator[Column]:
    """Yield each column with the field that the user chose for it, and fixed values like the subject."""
    grid = table.grid
    like = first.grid
    kind = school.kinds.get(form.answer("kind", ""))
    listed = _listed_columns(table, like, form)
    taken = set[str]()
    for place, header in table.headers.items():
        abouts = grid.about_column(place), like.about_column(place)
        said = NOTHING if listed.get(place) == NOTHING else form.answer("column", *abouts)
        why = _why_hidden(table, place, form)
        if why or said == NOTHING:
            meaning = ""
        elif any(("column", about) in form.answers for about in abouts):
            meaning = said
        else:
            meaning = listed.get(place, "")

        column = Column(
            place=place,
            about=abouts[1],
            own=abouts[0],
            header=header,
            meaning=meaning,
            why=why,
            is_ambiguous=abouts[1] in first.ambiguous,
            is_left_out=not meaning and bool(said or form.answer(IGNORE, abouts[1])),
        )
        if kind and meaning in (VALUE, "result", PLACE):
            column = _with_facts(column, kind, school, form)
        if said and (fault := _column_fault(column, kind, taken)):
            form.refuse("column", abouts, fault)
        if exclusive := _exclusive_field(column):
            taken.add(exclusive)
        is_of_tab = meaning == SUBJECT and school.subjects.find(grid.sheet.name)
        yield replace(column, unshared=[meaning]) if is_of_tab else column


def _listed_columns(table: Table, like: Grid, form: Form) -> dict[int, str]:
    """Return the meaning of each column that the user has listed as names, as marks, or as left out."""
    abouts = table.grid.about[0], *like.about
    listed = {place: NOTHING for about in abouts for place in numbers_of(form.answer(IGNORE, about))}
    for name, meaning in (("names", "name"), ("marks", VALUE)):
        answer = form.answer(name, *abouts)
        places = [place for place in numbers_of(answer) if place in table.headers]
        listed |= dict.fromkeys(places, meaning)
        if answer and not places and (name, answer) != ("marks", NOTHING):
            form.refuse(name, abouts, NO_VALUES)
    return listed


def _column_fault(column: Column, kind: Kind | None, taken: set[str]) -> str:
    """Return why a column cannot have its meaning, or "". Earlier columns fill the ``taken`` fields."""
    if column.meaning and kind and column.meaning not in meanings_of(kind):
        return Sentence("this kind of record has no such field")
    if _exclusive_field(column) in taken:
        return Sentence("another column is already used for this field: ignore one of the two")
    return ""


def _exclusive_field(column: Column) -> str:
    """Return a column's field if no second column may fill that field, or else ""."""
    if column.facts or column.unshared or column.meaning in _REPEATABLE:
        return ""
    return "result" if column.meaning == PLACE else column.meaning


def _with_facts(column: Column, kind: Kind, school: SchoolData, form: Form) -> Column:
    """Add the fields given for a column. Another table's answer holds only if the header names it."""
    facts = dict[str, str]()
    unshared = list[str]()
    # No suggestion has named the subject and the term of an ambiguous column.
    is_from_header = form.is_suggesting or not form.answer("column", column.own, column.about)
    named = dict(answers_in_header(column, kind, school)) if column.is_ambiguous and is_from_header else {}
    for name in (name for name in kind.fields if name not in (VALUE, "result")):
        scopes = [column.own, plain(column.title)] if column.header else [column.own]
        first = form.answers.get((name, column.about)) if column.about != column.own else ""
        if first and is_in_header(name, first, column.header, school):
            scopes.insert(1, column.about)
        elif first and not form.answer(name, *scopes[1:]):
            unshared.append(name)
        if value := form.answer(name, *scopes) or named.get(name):
            facts[name] = value
    return replace(column, facts=facts, unshared=unshared)


def _why_hidden(table: Table, place: int, form: Form) -> str:
    grid = table.grid
    if place in grid.sheet.hidden_columns and form.answer("hidden", *grid.about) != YES:
        return HIDDEN
    return STRUCK if any(grid.oddity(row, place) == "struck" for row in table.header) else ""


def _without_unmapped(table: Table, layout: Layout, form: Form) -> Layout:
    """Skip a table whose columns are all ignored. If it lists pupils, ask the user to confirm."""
    grid = layout.grid
    if layout.why or layout.mapping.columns or form.answer("table", *grid.about):
        return layout
    if table.has_pupils:
        form.ask(Question("table", grid.about[0], grid.sheet.name or grid.key))
    return replace(layout, why=_UNMAPPED)


def _refuse_joins(layouts: Sequence[Layout], form: Form) -> None:
    """Refuse terms for OneRoster's line items while these stand for subjects: a column has one meaning."""
    why = Sentence(
        "OneRoster keeps subjects and terms in other files, which cannot be joined to this file. Export a "
        "single table with columns for both, or import one term at a time"
    )
    for layout in layouts:
        for column in layout.mapping.having(SUBJECT):
            for row in layout.lines.rows if column.title == "lineItemSourcedId" else ():
                if (item := plain(layout.grid.text(row, column.place))) and form.answer("term", item):
                    form.refuse("term", [item], why)


def _schools_in(layouts: Sequence[Layout], school: SchoolData) -> dict[str, bool]:
    """Return for each school named in the file whether any of its rows has a name from the register."""
    schools = dict[str, bool]()
    for layout in layouts:
        for column, row in product(layout.mapping.having("school"), layout.lines.rows):
            if (name := layout.grid.text(row, column.place)) not in _NO_SCHOOL:
                pupils = school.pupils.called(layout.mapping.name_in(layout.grid, row))
                schools[name] = schools.get(name) or bool(pupils)
    return schools


def _own_schools(layouts: Sequence[Layout], school: SchoolData, form: Form) -> dict[str, bool]:
    """Return for each school named in the file whether it is the user's school. Only a person knows.

    Names that differ only in spaces and punctuation are one choice. Schools with known pupils come first.
    """
    names = _schools_in(layouts, school)
    if not names:
        return {}
    answer = form.answer("school", "")
    own = {loose(plain(name)): name for name in answer.split("|") if name not in _NO_SCHOOL}
    ordered = sorted(names, key=lambda name: (not names[name], name))
    choices = {loose(plain(name)): name.replace("|", " ") for name in ordered} | own
    form.ask(Question("school", choices=tuple(choices.values())))
    is_own = {name: name == answer or loose(plain(name)) in own for name in names if answer}
    if own and not any(is_own.values()):
        form.refuse("school", [""], Sentence("no row of the file names this organisation"))
    return is_own


def _is_mixed(layouts: Sequence[Layout], school: SchoolData) -> bool:
    """Return whether the tables that name no schools list mostly strangers, before any filter is applied."""
    known = dict[str, bool]()
    for layout in layouts:
        mapping = layout.mapping
        columns = mapping.having(*NUMBERS)
        for row in () if layout.why or mapping.having("school", "org_id") else layout.lines.rows:
            if name := mapping.name_in(layout.grid, row):
                is_numbered = any(layout.grid.text(row, one.place) in school.pupils.by_id for one in columns)
                known[name] = is_numbered or bool(school.pupils.called(name))
    return is_mostly_unknown(known.values())


def _read_table(
    table: Table, layout: Layout, schools: Mapping[str, bool], school: SchoolData, form: Form
) -> TableReading:
    """Set aside the rows that are skipped or need an answer, and build the records of the other rows."""
    grid = layout.grid
    lines = layout.lines
    mapping = layout.mapping
    kind = form.answer("kind", "")
    if layout.why:
        return TableReading(
            layout=layout, left_out={**lines.skipped, **dict.fromkeys(lines.rows, layout.why)}
        )
    is_unclear = kind == CLASS_LIST and not table.is_sure
    if is_unclear:
        form.ask(Question("header", grid.about[0], " ".join(grid.texts(layout.header[0]))))
    if is_unclear or kind not in importable(school.kinds) or form.refused:
        return TableReading(layout=layout, left_out=dict(lines.skipped), asked=set(lines.rows))
    rows, others = (
        _sort_out(layout, schools, form) if mapping.columns else ([], RowOutcomes(asked=set(lines.rows)))
    )
    if mapping.columns and not all([*_ask_about_unread(layout, school.kinds[kind], school, form)]):
        others.asked.update(rows)
        rows = []
    may_be_shifted = ("short", grid.about[0]) in form.questions
    held = set() if may_be_shifted else others.asked.difference(lines.doubtful)
    cells = grid.part({*rows, *held}, {column.place for column in mapping.columns})
    sheet = replace(cells, sheet=replace(cells.sheet, name=""))
    above = {row: grid.about_row(heading[-1]) for row, heading in lines.headings.items()}
    made = make_records(sheet, replace(mapping, above=above, held=frozenset(held)), form, school)
    empty = {row: Sentence("empty") for row in rows if row not in sheet.seen}
    return TableReading(
        layout=layout,
        records=dict(sorted({**others.records, **made.records}.items())),
        asked=(others.asked - made.left_out.keys()) | made.asked,
        held=made.held,
        left_out={**lines.skipped, **others.left_out, **empty, **made.left_out},
        notes=made.notes,
        orders=made.orders,
        excused=made.excused,
        pupils=made.pupils,
        unsure=made.unsure,
    )


def _ask_about_unread(layout: Layout, kind: Kind, school: SchoolData, form: Form) -> Iterator[str]:
    """Ask about ignored columns with marks, the result or the school. Yield each answer, or "" if open."""
    grid = layout.grid
    about = format_scope(layout.like)
    if form.is_unseen:
        yield from ("" for name, _ in form.questions if name == IGNORE)  # one column holds back all tables
    elif kind.name == MARKS and (columns := columns_to_confirm(layout, school, form)):
        yield form.ask(Question("marks", about, choices=_titles(grid, columns)), grid.about[0], "")
    if not kind.is_achievement:
        return
    ignored = (column.place for column in layout.ignored if column.place not in layout.personal)
    unread = tuple(
        grid.column_name(at) for at in ignored if any(grid.text(row, at) for row in layout.lines.rows)
    )
    for name, meanings in UNREAD.items():
        form.answer(name, about, "")  # a script may repeat a person's answer
        is_read = layout.mapping.having(*meanings) or layout.mapping.headings in meanings
        if form.is_guided and unread and not is_read:
            yield form.ask(Question(name, about, choices=unread), "")


def _titles(grid: Grid, columns: Sequence[Column]) -> tuple[str, ...]:
    return tuple(f"{grid.column_name(one.place)} ({one.title})".removesuffix(" ()") for one in columns)


def _sort_out(layout: Layout, schools: Mapping[str, bool], form: Form) -> tuple[list[int], RowOutcomes]:
    """Return the rows from which records are made, and the outcome of the others."""
    rows = list[int]()
    asked = set[int]()
    left_out = left_out_groups(layout, form)
    faulty = dict[int, list[Row]]()
    sheet = layout.grid.sheet
    place = layout.mapping.columns[0].place
    sizes = Counter(sheet.sizes.get(row, 0) for row in (*layout.header, *layout.lines.rows))
    usual = max(sizes, key=sizes.__getitem__, default=0)
    header_size = max((sheet.sizes.get(row, 0) for row in layout.header), default=0)
    for row in [row for row in layout.lines.rows if row not in left_out]:
        verdicts = [verdict for verdict in _verdicts(layout, row, usual, schools, form) if verdict != YES]
        size = sheet.sizes.get(row, 0)
        is_too_long = usual < size != header_size and max(sheet.rows[row]) > usual
        if reason := next(filter(None, verdicts), ""):
            left_out[row] = reason
        elif verdicts:
            asked.add(row)
        elif is_too_long and not form.answer("line", layout.grid.about_row(row)):
            fault = Sentence(
                "this row has {cells} cells, but the other rows have {usual}: is a delimiter or a quote "
                "missing?",
                cells=size,
                usual=usual,
            )
            faulty[row] = [record_at(layout.grid, row, place, {}, {"": fault})]
        else:
            rows.append(row)
    return rows, RowOutcomes(records=faulty, asked=asked, left_out=left_out)


def _verdicts(layout: Layout, row: int, usual: int, schools: Mapping[str, bool], form: Form) -> Iterator[str]:
    """Yield the result of each check of a row: `YES` to import it, a reason to skip it, "" if open."""
    grid = layout.grid
    meaning = layout.mapping.headings
    if heading := layout.lines.headings.get(row):
        text = " · ".join(" ".join(grid.texts(line)) for line in heading[-3:])
        answer = form.ask(Question(meaning, grid.about_row(heading[-1]), text))
        yield LEFT_OUT if answer == NOTHING and meaning in ("pupil", "class") else answer and YES
    if form.answer("line", grid.about_row(row)):
        return
    for column in layout.mapping.having("school"):
        name = grid.text(row, column.place)
        if name in _NO_SCHOOL:
            continue
        if name in schools:
            yield YES if schools[name] else Sentence("from another organisation")
        else:
            yield ""
    if grid.sheet.sizes.get(row, 0) < usual:
        answer = form.ask(Question("short", grid.about[0], grid.row_name(row)), "")
        yield Sentence("a cell is missing") if answer == NOTHING else answer
    if row in layout.lines.doubtful:
        answer = form.ask(Question("line", grid.about_row(row), " ".join(grid.texts(row))), *grid.about)
        yield LEFT_OUT if answer == NOTHING else answer


def _keep_one_record_of_each_fact(tables: Sequence[TableReading], kind: str, form: Form) -> None:
    """Drop duplicate records. If two marks for the same fact differ, ask the user which to keep."""
    by_fact = dict[object, list[tuple[TableReading, int, Row]]]()
    for table in tables:
        for row, records in table.records.items():
            for record in records:
                if not record.faults:
                    fact = tuple(cell for cell in record.cells.items() if cell[0] not in (VALUE, "scale"))
                    by_fact.setdefault(fact, []).append((table, row, record))
    for same in (same for same in by_fact.values() if len(same) > 1):
        choices = {f"{record.address}={record.cells.get(VALUE)}": record for _, _, record in same}
        first = kept = same[0][2]
        answer = YES
        if kind == MARKS and len({record.cells[VALUE] for record in choices.values()}) > 1:
            about = format_scope(first.table, first.cell)
            subject = first.cells[SUBJECT]
            answer = form.ask(Question("mark", about, first.cells["local_id"], tuple(choices), subject))
            if answer not in (*choices, "", NOTHING):
                form.refuse("mark", [about], Sentence("choose one of the answers"))
                answer = ""
        for table, row, record in same:
            if record is (kept if answer == YES else choices.get(answer)):
                continue
            why = Sentence("the same as {cell}", first.address) if answer == YES else LEFT_OUT
            table.drop(row, record, why if answer else "")
