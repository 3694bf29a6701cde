"""Suggests the meanings of columns and of words in them. A suggestion applies only if the user accepts it.

An unknown header costs the user one choice, and only in the first file that has it. So the list has the
headers that many programs use, and none that just makes one particular file work.

A header is *ambiguous* if it may mean marks, or else a year or a class: "Grade", "Year". Such a column is
never suggested as marks. A person is asked instead.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cache

from ledger.caches import erasable_cache
from ledger.schema.record_types import Kind
from pledger.adults import about_adults
from pledger.column_mapping.achievements import evidence_for, has_awards
from pledger.column_mapping.layout import Column, Layout
from pledger.column_mapping.marks import is_no_mark, mark_of
from pledger.column_mapping.questions import (
    NAME_FIELDS,
    PLACE,
    ROWS,
    SUBJECT,
    UNREAD,
    VALUE,
    Form,
    Key,
    Question,
    SchoolData,
    meanings_of,
)
from pledger.column_mapping.records import codes_of
from pledger.column_mapping.words import has_words, is_absence, plain, term_of, year_group_in
from pledger.drafts.kinds import CLASS_LIST, MARKS, importable
from pledger.drafts.names import level_in
from pledger.i18n import LANGUAGES, in_language
from pledger.spoken import texts

_PUPIL = "ученика?|учащ(?:ийся|егося|иеся)|обучающ(?:ийся|егося)|участника?|ребен(?:ок|ка)|students?|pupils?"
_SHORT_ADMISSION = "ad(?:m|mission)? ?no"
_HEADERS = {
    "name": f"{_PUPIL}|фио|ф и о|фамилия (?:и )?имя(?: отчество)?|фамилия и о|фамилия инициалы"
    "|name|full name|last first|eleve|nom",
    "surname": "фамилия|last name|family name|nachname",
    "first_name": "имя|given name|forename|prenom|vorname",
    "patronymic": "отчество",
    "local_id": f"личный номер|id|id number|number|admission number|upn|{_SHORT_ADMISSION}"
    r"|(?:номер |no )?(?:личного дела|л д)|личное дело(?: no)?|номер (?:по|в) алфавитной книге|идентификатор"
    r"|(?:\w+ )?(?:student|pupil) (?:id|no)|(?:sis|mis|sourced) id",
    "email": "e ?mail(?: address)?|(?:адрес )?(?:эл|электронн(?:ая|ой)) почт[аы]|почта",
    "class": "form|reg|home ?room|(?:form |reg |registration |tutor )+group"
    "|(?:reg|registration) forms?(?: s)?|(?:class|form) name|classe|klasse",
    "class_level": "параллель|year group|nc year|grade level",
    "letter": "литера",
    SUBJECT: "предметы?|дисциплина|course|fach",
    "term": "четверть|триместр|полугодие|semester",
    "school_year": "уч год|academic year",
    VALUE: "(?:итоговая )?(?:оценка|отметка)|итог|(?:final )?(?:grade|mark)",
    "date": "дата|date",
    "expires": "действител(?:ен|ьно) до|срок действия|expir(?:es|y|ation)(?: date| on)?|valid until",
    "document_no": "(?:document|certificate|diploma) (?:number|no)|номер (?:документа|диплома|сертификата)",
    "title": "мероприятие|олимпиада|конкурс|contest",
    "result": "награда|диплом|award",
    PLACE: "место|place",
}
"""Maps each meaning to a pattern of its usual headers, in addition to pledger's own labels."""
_PATTERNS = {name: re.compile(pattern) for name, pattern in _HEADERS.items()}
_ADMISSION = re.compile(
    r"date of (?:admission|entry|enroll?ment)|(?:admissions?|entry|enroll?ment|start) date|date admitted"
    r"|дата (?:зачисления|поступления|приема|прибытия|начала обучения)"
)
"""Matches the headers of the date in a class list. In a list of diplomas they mean another day."""
_YEAR_OF_STUDY = re.compile(r"(?:year|yr)(?: group.*)?")
"""Matches the headers of the year of study in a class list, if the cells are such years."""
_BARE_NUMBER = re.compile(r"номер|код|№|no\.?|ref(?:erence)?|code")
"""Matches the headers above the pupils' numbers, or else above the numbers of the rows."""
_WORD_FOR_PUPIL = re.compile(rf"^(?:{_PUPIL}|legal) | (?:{_PUPIL})$")
_DESCRIPTIVE = re.compile(
    r"(?:(?:nc )?(?:year|yr|y1|annee)(?: group)?|form|class|age|no|#|год(?: \w+ния)?|класс|возраст|№.*)\.?"
)
"""Matches the headers for a year of study, a class, an age, a calendar year or a row number."""
_ABOUT_MARKS = re.compile(r"\b(?:оценка|отметка|итог|годовая|mark|final|value)\b")


@cache
def _own_names() -> Mapping[str, frozenset[str]]:
    names = dict[str, set[str]]()
    for name, label in {**texts()["label"], "kind": "kind"}.items():
        labels = (in_language(label, language) for language in LANGUAGES)
        for text in (name, *labels, about_adults(label, "en")):
            names.setdefault(plain(text), set()).add(name)
    return {text: frozenset(found) for text, found in names.items()}


def own_meaning(header: str, kind: Kind) -> str:
    """Return the field whose own name or label equals a column's header, or ""."""
    names = _own_names().get(plain(header), frozenset())
    return _labelled(header, kind) or next((meaning for meaning in meanings_of(kind) if meaning in names), "")


def _labelled(header: str, kind: Kind) -> str:
    """Return the field whose signed name or label equals a column's header, or ""."""
    called = ((name, text) for name, label in kind.labels.items() for text in (name, *label.values()))
    return next((name for name, text in called if plain(text) == plain(header)), "")


@erasable_cache(maxsize=8192)
def meanings_called(header: str) -> frozenset[str]:
    """Return the fields that a column with this header may contain. A word like "pupil" is ignored."""
    said = " ".join(re.findall(r"\w+", plain(header))) if ":" not in header else ""
    forms = {said, _WORD_FOR_PUPIL.sub("", said)}
    usual = {name for form in forms for name, pattern in _PATTERNS.items() if pattern.fullmatch(form)}
    return frozenset(usual).union(*(_own_names().get(form, ()) for form in forms))


def is_ambiguous(header: Sequence[str], school: SchoolData) -> bool:
    """Return whether a header may mean marks, or else a year or a class. The cells do not count."""
    *above, last = header or [""]
    if _ABOUT_MARKS.search(plain(last)):
        return False
    is_year = term_of(last) == "year" and not any(map(school.subjects.find, above))
    return is_year or VALUE in meanings_called(last)


def _is_most(verdicts: Sequence[bool]) -> bool:
    return 2 * sum(verdicts) > len(verdicts)


def columns_to_confirm(layout: Layout, school: SchoolData, form: Form) -> list[Column]:
    """Return the ignored columns that may have marks, or nothing if there is no reason to ask.

    A reason is an ambiguous column that would otherwise be suggested or remembered as marks. A person who has
    chosen some marks is asked about any other such column too.
    """
    columns = list[Column]()
    has_reason = form.is_guided and bool(layout.mapping.having(VALUE))
    for column in layout.unexplained:
        is_headed = ("column", VALUE) in answers_in_header(column, school.kinds[MARKS], school)
        is_doubt = column.is_ambiguous and (form.is_suggesting or form.is_remembered)
        is_known = meanings_called(column.title) or _DESCRIPTIVE.fullmatch(plain(column.title))
        marks = [mark_of(text) for text in _cells([layout], column) if not is_no_mark(text)]
        has_marks = _is_most([mark is not None and "." not in mark.value for mark in marks])  # no averages
        if is_doubt or is_headed or (has_marks and not is_known):
            columns.append(column)
            has_reason |= is_doubt
    return columns if has_reason else []


def suggest(layouts: Sequence[Layout], school: SchoolData, form: Form) -> dict[Key, str]:
    """Return suggested answers for the known headers and headings that the user has not answered yet."""
    answers = form.answers
    kind = likely_kind(layouts, school, form)
    suggested = dict[Key, str]()
    for layout in layouts:
        grid = layout.grid
        mapping = layout.mapping
        taken = _settled_meanings(layout, form)
        found = _for_columns(layout.columns, kind, school)
        if form.is_guided and kind.is_achievement:
            found = _for_achievements(layout, layouts, found, school)
        found = _with_ids(found, layout, kind, school)
        found = _with_year_of_study(found, layout, kind)
        free = {
            column.about
            for column in layout.columns
            if not (column.meaning or column.is_left_out) and found.get(("column", column.about)) not in taken
        }
        suggested |= {
            key: value
            for key, value in found.items()
            if key[1] in free and not answers.get(("column", key[1])) and value not in school.unused
        }
        for rows in {rows[-1]: rows for rows in layout.lines.headings.values()}.values():
            cells = [text for row in rows for text in grid.texts(row)]
            suggested[mapping.headings, grid.about_row(rows[-1])] = _for_heading(
                cells, mapping.headings, school
            )
    return {key: value for key, value in suggested.items() if value and not answers.get(key)}


def _with_ids(found: dict[Key, str], layout: Layout, kind: Kind, school: SchoolData) -> dict[Key, str]:
    """Suggest local ids for a column "pupil" that has only those. Bare numbers may just count the rows.

    Admission numbers that the register lacks identify nobody, so they are suggested only for enrolling.
    """
    for column in () if kind.name == CLASS_LIST else layout.columns:
        if _is_admission(column) and school.pupils.by_id.keys().isdisjoint(_cells([layout], column)):
            found = {key: meaning for key, meaning in found.items() if key[1] != column.about}
    for column in () if "local_id" in found.values() else layout.columns:
        cells = _cells([layout], column) if plain(column.title) == "pupil" and not column.why else []
        if cells and all(text in school.pupils.by_id and not text.isdecimal() for text in cells):
            return found | {("column", column.about): "local_id"}
        if _BARE_NUMBER.fullmatch(plain(column.title)) and not column.why:
            cells = [text for text in _cells([layout], column) if text]
            if _are_pupil_numbers(cells, school, are_new=kind.name == CLASS_LIST):
                return found | {("column", column.about): "local_id"}
    return found


def _with_year_of_study(found: dict[Key, str], layout: Layout, kind: Kind) -> dict[Key, str]:
    """Suggest a class list's column "Year" with cells such as "9" or "Year 9", unless there are two."""
    if kind.name != CLASS_LIST or "class_level" in found.values():
        return found
    columns = [
        column
        for column in layout.columns
        if _YEAR_OF_STUDY.fullmatch(plain(column.title))
        and not (column.why or column.is_left_out)
        and all(map(year_group_in, _cells([layout], column)))
    ]
    return found | {("column", column.about): "class_level" for column in columns if len(columns) == 1}


def _are_pupil_numbers(cells: Sequence[str], school: SchoolData, *, are_new: bool) -> bool:
    """Return whether texts are numbers of pupils, and too large to count the rows."""
    if all(
        len(text.removesuffix(".")) <= len(str(2 * len(cells) + 10)) and text[0].isdecimal() for text in cells
    ):
        return False
    if are_new:
        return len(set(cells)) == len(cells) and all(any(map(str.isdecimal, text)) for text in cells)
    return all(text in school.pupils.by_id for text in cells)


def _spare_numbers(
    columns: Sequence[Column], found: Mapping[str, dict[str, str]]
) -> dict[str, dict[str, str]]:
    """Return an empty suggestion for "Adno" if it stands beside another number, such as "UPN"."""
    numbers = [column for column in columns if found.get(column.about) == {"column": "local_id"}]
    return {column.about: {} for column in numbers if len(numbers) > 1 and _is_admission(column)}


def _is_admission(column: Column) -> bool:
    return re.search(rf"\b{_SHORT_ADMISSION}\b", plain(column.title.replace(".", ""))) is not None


def _settled_meanings(layout: Layout, form: Form) -> set[str]:
    """Return the meanings that have a column already, or for which a person has said that there is none."""
    settled = {column.meaning for column in layout.mapping.columns} - {VALUE}
    for name, meanings in UNREAD.items():
        if form.is_guided and (layout.mapping.having(*meanings) or form.answer(name, *layout.grid.about)):
            settled.update(meanings)
    return settled


def likely_kind(layouts: Sequence[Layout], school: SchoolData, form: Form) -> Kind:
    """Return the kind for which columns are suggested: the chosen kind, or else the best for the headers."""

    def fit(kind: Kind) -> tuple[bool, int]:
        found = [value for layout in layouts for value in _for_columns(layout.columns, kind, school).values()]
        return VALUE in found, len(found)

    if chosen := school.kinds.get(form.answers.get(("kind", ""), "")):
        return chosen
    columns = (_cells([layout], column) for layout in layouts for column in layout.columns)
    lists_awards = form.is_guided and any(map(has_awards, columns))
    kinds = (school.kinds[name] for name in (CLASS_LIST, *importable(school.kinds)) if name in school.kinds)
    return max(kinds, key=lambda kind: (lists_awards and kind.is_achievement, fit(kind)))


def suggest_word(question: Question, kind: Kind, school: SchoolData) -> str:
    """Return the subject in a header, the year in a class's name, or the only value for a cell; else "".

    The value's label must have all words of the cell.
    """
    text = plain(question.word)
    if question.field == SUBJECT and question.scope.place and question.scope.word is None:
        return school.subjects.find(text)
    if question.field == "class_level":
        return level_in(text.removeprefix("year "))
    allowed = kind.schema["properties"].get(question.field, {}).get("enum", ())
    labels = codes_of(question.field, tuple(allowed))
    found = {code for label, code in labels.items() if set(text.split()) <= set(label.split())}
    return min(found) if len(found) == 1 and question.scope.is_word_in_column and has_words(text) else ""


def _for_columns(columns: Sequence[Column], kind: Kind, school: SchoolData) -> dict[Key, str]:
    """Return the answers that the headers suggest. Of two columns for one field, neither is suggested."""
    usable = (column for column in columns if not (column.why or column.is_left_out))
    found = {column.about: dict(answers_in_header(column, kind, school)) for column in usable}
    for column in columns if kind.name == MARKS else ():
        if column.is_ambiguous and ("column", VALUE) in found.get(column.about, {}).items():
            del found[column.about]
    results = [column for column in columns if found.get(column.about) == {"column": "result"}]
    if len(results) > 1 and {"column": "title"} not in found.values():  # "Award" beside "Result"
        found |= {column.about: {"column": "title"} for column in results if plain(column.title) == "award"}
    found |= _spare_numbers(columns, found)
    doubtful = _doubtful_meanings(list(found.values()))
    answers = dict[Key, str]()
    for about, said in found.items():
        if len(said) > 1 or said.get("column") not in doubtful:
            answers |= {(name, about): value for name, value in said.items()}
    return answers


def _for_achievements(
    layout: Layout, layouts: Sequence[Layout], exact: Mapping[Key, str], school: SchoolData
) -> dict[Key, str]:
    """Add to the ``exact`` suggestions. Of the tables with one header, the first gets those for all.

    The result is chosen afresh, because a column "Result" often has only the points.
    """
    alike = [other for other in layouts if other.like == layout.grid.key]
    columns = [column for column in layout.columns if not column.why]
    found = {about: meaning for (_, about), meaning in exact.items() if meaning not in ("result", PLACE)}
    found |= {column.about: column.meaning for column in layout.mapping.columns}
    _add_likely_meanings(found, columns, {column.about: _cells(alike, column) for column in columns}, school)
    return {("column", about): meaning for about, meaning in found.items() if alike}


def _add_likely_meanings(
    found: dict[str, str], columns: Sequence[Column], cells: Mapping[str, Sequence[str]], school: SchoolData
) -> None:
    """Extend ``found``, which has the meanings of the columns in a list of achievements."""
    if "surname" not in found.values():
        _choose(found, "name", {about: any(map(school.pupils.called, cells[about])) for about in cells})
    name_parts = [cells[about] for about in found if found[about] in NAME_FIELDS]
    names = [" ".join(parts) for parts in zip(*name_parts, strict=True)]
    titles = {column.about: column.title for column in columns}
    for meaning in ("result", "school", "class"):
        rated = {about: evidence_for(meaning, titles[about], cells[about], names, school) for about in cells}
        _choose(found, meaning, rated)
    if "result" not in found.values() and not any(map(has_awards, cells.values())):
        _choose(found, PLACE, {about: PLACE in meanings_called(titles[about]) for about in cells})
    if {"result", PLACE}.intersection(found.values()):  # an absence may be noted in place of the points
        _choose(found, ROWS, {about: any(map(is_absence, cells[about])) for about in cells})


def _choose(found: dict[str, str], meaning: str, ratings: Mapping[str, int]) -> None:
    """Give a meaning that no column has yet to the only free column with the best rating."""
    free = {about: rating for about, rating in ratings.items() if rating and about not in found}
    best = [about for about in free if free[about] == max(free.values())]
    if len(best) == 1 and meaning not in found.values():
        found[best[0]] = meaning


def _cells(layouts: Sequence[Layout], column: Column) -> list[str]:
    return [layout.grid.text(row, column.place) for layout in layouts for row in layout.lines.rows]


def _doubtful_meanings(found: Sequence[dict[str, str]]) -> set[str]:
    """Return the meanings for which columns compete. ``found`` has what each column's header suggests."""
    meanings = (said["column"] for said in found if said.keys() == {"column"})
    counts = Counter("result" if meaning == PLACE else meaning for meaning in meanings)
    doubtful = {meaning for meaning, count in counts.items() if count > 1}
    if "result" in doubtful:
        doubtful.add(PLACE)
    if counts["surname"] and counts["first_name"]:
        doubtful.add("name")
    if any(len(said) > 1 for said in found):
        doubtful.add(VALUE)  # beside subjects or terms, it may be their total
    return doubtful


def _for_heading(cells: Sequence[str], field: str, school: SchoolData) -> str:
    """Return the only pupil or subject that is a whole phrase of a heading, such as ``Pupil: Ada Byron``."""
    phrases = [phrase.strip() for text in cells for phrase in re.split("[:,;]", text)]
    pupils = {pupil.local_id for phrase in phrases for pupil in school.pupils.called(phrase)}
    found = {"pupil": pupils, SUBJECT: set(map(school.subjects.find, phrases)) - {""}}.get(field, set())
    return min(found) if len(found) == 1 else ""


def answers_in_header(column: Column, kind: Kind, school: SchoolData) -> Iterator[tuple[str, str]]:
    """Yield the meaning that a column's header suggests, and the subject and term that it names."""
    facts = {SUBJECT: [*map(school.subjects.find, column.header)], "term": [*map(term_of, column.header)]}
    lines = zip(column.header, *facts.values(), strict=True)
    is_known = all(
        subject or term or meanings_called(line) & {VALUE, SUBJECT} for line, subject, term in lines
    )
    named = {name: value for name, values in facts.items() for value in values if value}
    if kind.name == MARKS and is_known and named:
        yield from {"column": VALUE, **named}.items()
    elif column.header and (own := _labelled(column.header[-1], kind)):
        yield "column", own
    elif kind.name == CLASS_LIST and _ADMISSION.fullmatch(plain(column.title)):
        yield "column", "date"
    elif column.header and all(map(meanings_called, column.header)):
        called = meanings_called(column.header[-1])
        called |= {"category"} if SUBJECT in called and kind.is_achievement else set()
        yield from [("column", meaning) for meaning in meanings_of(kind) if meaning in called][:1]
