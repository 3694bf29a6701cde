"""Finds the facts that the titles of a table state: term, school year, day, class, subject, level, pupil.

A title holds for the rows below. A title between pupils ends the facts that it may have replaced, even if not
understood: then a person is asked.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from functools import lru_cache

from ledger.schema.record_types import school_year
from ledger.sentence import Sentence
from pledger.drafts.names import loose
from pledger.imports import words
from pledger.imports.grid import Grid
from pledger.imports.layout import BY_ANSWER, Lines, Section, SheetFact
from pledger.imports.questions import SUBJECT, Dialogue, SchoolData
from pledger.imports.words import field_called, plain

_WORD = r"[^\W\d_](?:[^\W\d_]|['’`\-](?=[^\W\d_]))*"
_FULL_NAME = re.compile(rf"{_WORD}(?:(?:, ?| ){_WORD}\.?|(?<=\.)[^\W\d_]\.?){{1,6}}")
_CLASS = re.compile(r"(?<![\w.,/])(1[0-2]|0?[1-9])\s*[\-–«\"„_ ]?\s*([^\W\d_])(?![^\W_])[»\"”]?")
_CLASS_WORD = re.compile(r"(?<!\w)(?:класс[ае]?|class|klasse|form|группа)(?!\w)")
_PHRASE_END = re.compile(r"[,;|:]| [-–—] ")
_LABEL = re.compile(
    r"(?:предмет|дисциплина|subject|matiere|fach|vak|przedmiot)\s*:\s*([^;|:]+?)(?: \S+:|$| \|)"
)
_SHARED = ("term", "school_year", "date", "level", "result_type")
"""Facts that a title of the sheet states also for a table that has titles of its own."""


@lru_cache(maxsize=65536)
def is_name(text: str) -> bool:
    """Return whether a text has the shape of a full name: two words with capitals, and perhaps particles."""
    parts = re.split(r"[ ,.]+", text.rstrip("."))
    particles = [part for part in parts if part.islower()]
    is_capitalised = len(parts) - len(particles) > 1 and all(len(part) <= len("оглы") for part in particles)
    return is_capitalised and _FULL_NAME.fullmatch(text) is not None


def pupil_in(texts: Sequence[str], school: SchoolData) -> str:
    """Return the name in a title such as ``Ученик: Сказкина Алёна``, or ""."""
    pieces = [piece.strip() for piece in re.split(r"[:,;(|]", " ".join(texts))]
    if len(pieces) < 2 or len(texts) > 2 or (len(texts) == 2 and ":" not in texts[0]):
        return ""
    known = next((piece for piece in pieces if school.pupils.called(piece)), "")
    return known or (pieces[1] if field_called(pieces[0]) == "name" and is_name(pieces[1]) else "")


def facts_in(texts: Sequence[str], school: SchoolData) -> dict[str, str]:
    """Return the facts that the cells of a title state. Two terms, classes or subjects count as none."""
    text = " ".join(texts)
    terms, days = words.terms_in(text), words.days_in(text)
    classes = {loose(level + letter): level + letter for level, letter in _CLASS.findall(text)}
    if not (_CLASS_WORD.search(plain(text)) or _CLASS.fullmatch(text)):
        classes = {look: name for look, name in classes.items() if look in school.pupils.classes}
    exams = [kind for kind in words.meanings_in("result_type", text) if kind.startswith("exam")]
    found = {
        "term": terms,
        "school_year": words.years_in(text) or ({year_of(day) for day in days} if terms else ()),
        "date": days,
        "class": [school.pupils.classes.get(look, name) for look, name in classes.items()],
        "level": words.meanings_in("level", text) if words.EVENT.search(text) else (),
        "result_type": exams,
        SUBJECT: set(_subjects_in(" | ".join(texts).replace(": |", ":"), school)),
        "name": [pupil_in(texts, school)],
    }
    return {name: value for name, values in found.items() if len(values) == 1 for value in values if value}


def year_of(day: str) -> str:
    """Return the school year of an ISO date. August belongs to the year that begins."""
    return school_year(date(int(day[:4]) - (day[5:7] < "08"), 12, 1))


def _subjects_in(text: str, school: SchoolData) -> Iterator[str]:
    """Yield the subjects that are whole phrases of a title, unless a phrase beside them may belong to
    them."""
    if label := _LABEL.search(plain(text)):
        yield school.subjects.find(label[1])
        return
    phrases = [_CLASS_WORD.sub("", plain(_CLASS.sub("", phrase))) for phrase in _PHRASE_END.split(text)]
    phrases = [phrase for phrase in phrases if words.has_words(phrase)]
    for at, phrase in enumerate(phrases):
        beside = (other for other in phrases[max(at - 1, 0) : at + 2] if other is not phrase)
        if (subject := school.subjects.find(phrase)) and all(map(_is_about_list, beside)):
            yield subject


def _is_about_list(phrase: str) -> bool:
    """Return whether a phrase is certainly no part of a subject's name."""
    known = (words.MARK, words.FINAL, words.PERSONAL, words.EVENT)
    return bool(re.search(r"\d", phrase) or words.terms_in(phrase) or field_called(phrase) == SUBJECT) or any(
        word_list.search(phrase) for word_list in known
    )


def read_titles(
    grid: Grid, lines: Lines, school: SchoolData, dialogue: Dialogue
) -> tuple[dict[str, SheetFact], dict[int, Section]]:
    """Return the facts that the file states for a whole table, and the section of each pupil's row."""
    on_tab = facts_in([grid.sheet.name], school) if grid.sheet.name else {}
    facts = {name: SheetFact(value, Sentence("name of the sheet")) for name, value in on_tab.items()}
    has_own = any(_may_be_subject(grid, row, school) for row in lines.titles if grid.titles)
    for title in grid.titles:
        stated = facts_in(title.split(" | "), school)
        names = (
            stated.keys() if grid.is_turned else stated.keys() & {*_SHARED, *(() if has_own else [SUBJECT])}
        )
        facts |= {name: SheetFact(stated[name], Sentence("title")) for name in names}
    gaps = _gaps(grid, lines, school)
    stated_in = {start: _facts_of(grid, titles, school, dialogue) for start, titles in gaps.items()}
    for in_titles in stated_in.values() if len(gaps) == 1 else ():
        for name in _contradicted(on_tab, in_titles):
            del facts[name], in_titles[name]
    varying = set[str]().union(*list(stated_in.values())[1:])
    top = {tuple(grid.texts(row)) for row in next(iter(gaps.values()), ())}
    by_start = dict[int, dict[str, SheetFact]]()
    for start, titles in gaps.items():
        if by_start:
            is_new = any(
                tuple(grid.texts(row)) not in top and _may_be_subject(grid, row, school) for row in titles
            )
            ended = {"name", *varying, *((SUBJECT,) if is_new else ())}
            ended |= {"class"} if is_new and not stated_in[start] else set()
            facts = {name: fact for name, fact in facts.items() if name not in ended}
        facts = by_start[start] = facts | stated_in[start]
    names = set[str]().union(*by_start.values())
    values = {name: {own[name].value if name in own else "" for own in by_start.values()} for name in names}
    common = {name: fact for name, fact in facts.items() if len(values.get(name, "?")) == 1}
    sections, section = dict[int, Section](), Section(about=grid.about[0], title="", facts={})
    for row in lines.rows:
        if row in gaps and len(gaps) > 1:
            own = {name: fact.value for name, fact in by_start[row].items()}
            section = Section(
                about=grid.about_row(gaps[row][-1] if gaps[row] else row),
                title=" ".join(grid.texts(gaps[row][-1])) if gaps[row] else "",
                facts={name: own.get(name, "") for name in {*names, SUBJECT} - common.keys()},
            )
        sections[row] = section
    return common, sections


def _contradicted(on_tab: Mapping[str, str], in_titles: Mapping[str, SheetFact]) -> list[str]:
    """Return the facts in which the name of a sheet and its titles differ, as they do in a copied sheet."""
    return [
        name
        for name in on_tab.keys() & in_titles.keys() & {"term", "school_year", SUBJECT}
        if in_titles[name].source != BY_ANSWER and in_titles[name].value != on_tab[name]
    ]


def _gaps(grid: Grid, lines: Lines, school: SchoolData) -> dict[int, list[int]]:
    """Return the first row of each section, with the titles above it.

    If subjects stand as headings in the column of names, any text there that is no name may be another.
    """
    gaps, waiting, titles = dict[int, list[int]](), list[int](), set(lines.titles)
    if any(school.subjects.find(lines.name_in(grid, row)) and len(grid.texts(row)) > 1 for row in titles):
        names = {row: lines.name_in(grid, row) for row in lines.rows}
        titles |= {row for row, name in names.items() if not (is_name(name) or school.pupils.called(name))}
    for row in grid.rows:
        if row in titles:
            waiting.append(row)
        if row not in lines.skipped and (waiting or not gaps):
            gaps[row], waiting = waiting, []
    return gaps


def _facts_of(
    grid: Grid, titles: Sequence[int], school: SchoolData, dialogue: Dialogue
) -> dict[str, SheetFact]:
    """Return the facts that neighbouring titles state, or that a person has given for their rows."""
    facts = dict[str, SheetFact]()
    for row in titles:
        is_unseen = row in grid.sheet.hidden_rows or "struck" in grid.sheet.oddities.get(row, {}).values()
        texts = (
            []
            if is_unseen
            else [text for text in grid.texts(row) if not re.fullmatch(r"\d+(?:[.,]\d+)?", text)]
        )
        source = Sentence("row {row}", grid.row_name(row))
        facts |= {name: SheetFact(value, source) for name, value in facts_in(texts, school).items()}
        facts |= {
            name: SheetFact(dialogue.answer(name, about), BY_ANSWER)
            for name, about in dialogue.answers
            if about == grid.about_row(row) and name not in ("line", "pupil")
        }
    return facts


def _may_be_subject(grid: Grid, row: int, school: SchoolData) -> bool:
    """Return whether a title has words beside a class, a term and a year."""
    text = _CLASS_WORD.sub("", plain(_CLASS.sub("", " ".join(grid.texts(row)))))
    return words.has_words(text) and not words.is_total(text) and not pupil_in(grid.texts(row), school)
