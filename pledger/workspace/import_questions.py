"""Puts the questions about an imported file into words, and lists the possible answers.

No answer is preselected.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date
from typing import Literal, TypeAlias

from ledger.records.line import line_problem
from ledger.records.record_types import Kind, check_fields, school_year
from ledger.sentence import Sentence
from pledger.drafts.curricula import curricula
from pledger.drafts.values import value_of
from pledger.errors import Usage
from pledger.i18n import current, say, translated
from pledger.imports.columns import VALUE
from pledger.imports.marks import Scales
from pledger.imports.questions import (
    CLASS_LIST,
    EMPTY,
    MARKS,
    RESULTS,
    YES,
    Question,
    ReadingContext,
    SchoolData,
)
from pledger.imports.reading import Reading
from pledger.imports.subjects import NOTHING
from pledger.spoken import spoken, texts

Sort: TypeAlias = Literal["select", "date", "number", "text"]
YEARS = 3
"""Number of school years to choose from."""
OWN_WORD = "="
"""The answer "this word is a subject of its own"."""
_YES_OR_NO = ("column", "rows", "final", "table")
"""Questions with the answers yes and no."""
_OF_FILE: Mapping[str, Sentence] = {
    "subject_title": Sentence("Which subject is it?"),
    "title": Sentence("What is its title, as the diploma or certificate has it?"),
    "counted_in": Sentence("In what is attendance counted in this file?"),
    "school_year": Sentence("Which school year is it?"),
    "date": Sentence("On which day was it?"),
    "term": Sentence("Which term is it?"),
    "level": Sentence("At which level was it held?"),
    "scale": Sentence("Which marks does the school give here?"),
    "class": Sentence("Which class is it?"),
    "days_possible": Sentence("How many school days did the term have?"),
    "kind": Sentence("What is in this file?"),
    "school": Sentence("Which of these is your school?"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class AskedQuestion:
    """A question in words, with the possible answers."""

    question: Question
    text: str
    sort: Sort = "select"
    choices: Mapping[str, str] = field(default_factory=dict)
    """Value of each possible answer to the text that people see."""
    proposed: Sequence[str] = ()
    """Values that were typed for earlier files."""


def asked_of(reading: Reading, school: SchoolData, today: date) -> list[AskedQuestion]:
    """Return all open questions about an imported file, in words and with the possible answers."""
    kind = school.kinds[reading.kind or MARKS]
    return [_word_question(question, reading, school, kind, today) for question in reading.questions]


def title_of(kind: str) -> str:
    """Return the title for a file with records of the given kind."""
    return say("A class list") if kind == CLASS_LIST else spoken("title", kind)


def answer_to(asked: AskedQuestion, typed: str, kind: Kind) -> tuple[str, str]:
    """Check a typed answer to an import question; return it as a value, and an error message.

    The message is empty for a valid answer.
    """
    question, name = asked.question, asked.question.field
    if asked.sort == "select":
        fault = "" if typed in asked.choices else say("choose one of the answers")
        return (question.word if typed == OWN_WORD else typed), fault
    value, fault = value_of(typed, kind.schema["properties"].get(name, {}))
    faults = [text for field, text in check_fields(kind, {name: value}) if field.startswith(name)]
    problem = fault or next(iter(faults), "")
    return str(value), translated(problem) if name in kind.fields else ""


def answer_in_advance(name: str, text: str, school: SchoolData, today: date) -> str:
    """Return the value that ``--set name=text`` means. The text is read like a typed answer or a cell.

    Raise `Usage` if the field has a fixed list of values, and the text means none of the values.
    """
    if name in _YES_OR_NO:
        choices = _yes_no_choices(name)
        return _chosen(text, choices) or _chosen(text, dict(zip(choices, (YES, "no"), strict=True))) or text
    kinds = [kind for kind in RESULTS if kind in school.kinds and name in school.kinds[kind].fields]
    values = [
        ReadingContext(school=school, answers={}, kind=kind).parse_cell(name, text, "") for kind in kinds
    ]
    choices = fact_choices(name, MARKS, school, today) if name == "kind" else {}
    for kind in kinds:
        if "enum" in school.kinds[kind].schema["properties"][name]:
            choices |= fact_choices(name, kind, school, today)
    if text in ("", NOTHING) and name != "kind":
        return text
    if not choices:
        return next(filter(None, values), text)
    if value := _chosen(text, choices) or next((value for value in values if value in choices), ""):
        return value
    raise Usage("--set {name}={text}: choose one of {choices}", name, text, listed(choices))


def listed(choices: Mapping[str, str]) -> str:
    """Return the possible answers in a single line, each with its meaning."""
    return "; ".join(value if value == title else f"{value}: {title}" for value, title in choices.items())


def _chosen(text: str, choices: Mapping[str, str]) -> str:
    """Return the choice that has ``text`` as value or as title, in any letter case; else ""."""
    fitting = (
        value for value, title in choices.items() if text.casefold() in (value.casefold(), title.casefold())
    )
    return next(fitting, "")


def _yes_no_choices(name: str) -> dict[str, str]:
    """Return the answers to a question of `_YES_OR_NO`."""
    return {VALUE if name == "column" else YES: say("yes"), NOTHING: say("no")}


def _word_question(
    question: Question, reading: Reading, school: SchoolData, kind: Kind, today: date
) -> AskedQuestion:
    """Put an open question about an imported file into the user's language, with the answers to choose
    from."""
    name = question.field
    if name == "mark":
        text = say(
            "{name} has two marks for one subject and term. Which is right?", _name(school, question.word)
        )
        marks = {choice: choice.replace("=", ": ") for choice in question.choices}
        return AskedQuestion(question=question, text=text, choices={**marks, NOTHING: say("no")})
    if name in _YES_OR_NO:
        return AskedQuestion(question=question, text=_yes_no_text(question), choices=_yes_no_choices(name))
    choices = _choices(question, school, kind, today)
    if name == VALUE or (choices and (question.about or name == "subject_title")):
        choices = {**choices, NOTHING: say("do not import it")}
    part = kind.schema["properties"].get(name, {})
    typed: Sort = "number" if part.get("type") == "integer" else "text"
    if part.get("format") == "date":
        typed = "date"
    return AskedQuestion(
        question=question,
        text=_value_question_text(question, reading),
        sort="select" if choices else typed,
        choices=choices,
        proposed=school.used.get(name, ()),
    )


def _column(question: Question) -> str:
    place = question.about.partition("!")[2]
    if question.word:
        return say("column {column} «{word}»", place, question.word)
    return say("column {column}", place)


def _yes_no_text(question: Question) -> str:
    if question.field == "column":
        return say("Does {column} have the final marks?", _column(question))
    if question.field == "rows":
        return say("Do the rows with «{word}» count?", question.word)
    if question.field == "final":
        return say("The title says «{word}». Are these the final marks all the same?", question.word)
    return say("Do the marks of the sheet «{word}» count?", question.word)


def _value_question_text(question: Question, reading: Reading) -> str:
    name, word = question.field, question.word
    table, mark, place = question.about.partition("!")
    if question.about == EMPTY:
        return say("What does an empty cell mean in «{field}»?", word or spoken("label", name))
    if place:
        return say("{column}: {question}", _column(question), translated(_OF_FILE[name]))
    if mark:
        sheet = reading.tables[int(table) - 1].grid.sheet or table
        return say("Sheet «{sheet}»: {question}", sheet, translated(_OF_FILE[name]))
    if word and name == "subject_title":
        return say("Which subject is «{word}»?", word)
    if question.about:
        return say("What does «{word}» mean?", word)
    general = Sentence("What is the {field} for all records?", spoken("label", name))
    return translated(_OF_FILE.get(name, general))


def _choices(question: Question, school: SchoolData, kind: Kind, today: date) -> dict[str, str]:
    """Return the answers offered for a question about an import, as value to label; none if the answer must
    be typed."""
    name = question.field
    if name == "subject_title":
        return subject_choices(question.word, school)
    if name == "kind":
        return {kind: title_of(kind) for kind in question.choices or RESULTS if kind in school.kinds}
    if name == "school_year":
        first = int(school_year(today)[:4])
        return {year: year for ago in range(YEARS) if (year := f"{first - ago}/{first - ago + 1}")}
    if name == "class":
        return {name: name for name in sorted(school.pupils.classes.values())}
    if name == "school":
        return {choice: choice for choice in question.choices}
    if name == VALUE:
        return {mark: mark for scale in sorted(school.scales) for mark in Scales(kind).marks(scale)}
    words = question.choices or kind.schema["properties"].get(name, {}).get("enum", ())
    titles = texts()["word"].get(name, {})
    return {word: translated(titles.get(word, word)) for word in words}


def fact_choices(name: str, kind_name: str, school: SchoolData, today: date) -> dict[str, str]:
    """Return the values that a person can choose for a field of the whole file."""
    kind = school.kinds[kind_name]
    return _choices(Question(name), school, kind, today)


def subject_choices(word: str, school: SchoolData) -> dict[str, str]:
    """Return the subjects that a person can choose for a word. Subjects of the school come first."""
    used = school.subjects.used
    spoken_here = [
        language
        for language, subjects in curricula().items()
        if language == current() or any(name in used for names in subjects for name in names)
    ]
    own_first = sorted(curricula(), key=lambda language: language != current())
    languages = spoken_here if word or used else own_first
    further = (names[0] for language in languages for names in curricula()[language])
    own_subject = {OWN_WORD: say("a separate subject: {word}", word)} if not line_problem(word) else {}
    return {**own_subject, **{name: name for name in used}, **{name: name for name in further}}


def _name(school: SchoolData, local_id: str) -> str:
    """Return the name of a pupil, or the local id if the pupil is unknown."""
    known = school.pupils.by_id.get(local_id)
    return known.name if known else local_id
