"""Finds the columns of a list of achievements: awards, courses, projects, certificates.

All kinds of achievement have the same fields, so the columns do not say which kind a list has: a person is
asked, unless a column names the kind. Texts are taken as the cells have them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from operator import itemgetter

from ledger.records.record_types import ACHIEVEMENTS
from ledger.sentence import Sentence
from pledger.i18n import LANGUAGES, in_language
from pledger.imports import words
from pledger.imports.columns import PERSONAL, Column, ColumnReader
from pledger.imports.words import WordList, plain
from pledger.spoken import texts

KIND = "kind"
"""The column that names the kind of each row."""
ANOTHER_COLUMN = Sentence("another column says this")
_MOST = 0.7
"""Share of the cells that must be results for a column to be recognised without its header."""
_CATEGORY_WORDS_MAX = 4
"""A longer header uses the word "category" or "subject" in another sense."""
_SALUTATION_CHARS_MAX = 4
"""A column "Title" with no longer texts has Mr and Miss."""

_HEADERS: Mapping[str, WordList] = {
    meaning: WordList(headers)
    for meaning, headers in {
        "title": """title, название, достижени*, мероприяти*, конкурс*, олимпиад*, соревновани*, проект*,
            тема, вид документа, тип документа об образовании, contest, competition, achievement, project,
            activity, qualification, certificate type""",
        "programme": """программа, программа обучения, курс, наименование программы*, кружок, programme,
            program, course""",
        "event": "event, discipline, sport, вид спорта, спорт, дисциплина",
        "award": "award, awards, prize, награда, приз, диплом, грамота",
        "category": "category, subject*, section, категория, номинация, предмет*, ступень*",
        "place": "place, position, rank, platz, место",
        "result": "result, outcome, grade, medal, badge, результат*, итог, степень*, медаль, знак*, значок",
        "level": "level, уровень, этап",
        "awarded_by": """awarded by, issued by, awarding*, organiser, organizer, provider, организатор*,
            исполнитель, центр, кем выдан*, кто выдал, кто наградил""",
        "last_day": """completed on, end date, completion date, date completed, окончен, завершен,
            дата окончания, дата завершения""",
        "hours": "hours, часов, часы",
        "document_no": """document no, document number, certificate no, certificate number, order no, приказ,
            номер документа, № документа, номер диплома, № диплома, номер приказа, № приказа""",
    }.items()
}
"""What a column may contain, to the words of its header. The longest words in a header win."""
_SOURCES: Mapping[str, tuple[str, ...]] = {
    KIND: (KIND,),
    "title": ("title", "programme", "award", "event"),
    "result": ("bare_results", "award", "place", "result"),
    "category": ("category", "event"),
    "date": ("last_day", "date"),
    **{name: (name,) for name in ("level", "awarded_by", "hours", "document_no")},
}
"""Field to the contents of columns that can fill the field, the best first."""

_RESULT_WORDS = WordList(
    """победител*, призер*, лауреат*, дипломант*, гран при, участник*, участие, похвальн*, золот*, серебр*,
    бронз*, степен*, место, winner, prizewinner, runner up, participant, finalist, gold, silver, bronze"""
)
_BESIDE_RESULTS = WordList(
    "диплом, грамота, сертификат, знак, медаль, абсолютн*, i, ii, iii, е, й, award, medal, badge, certificate"
)
_PLACE_NUMBER = re.compile(r"[0-9]{1,4}(?:[-–][0-9]{1,4})?|[IVX]{1,4}")
_DASHES = re.compile("[-–—]*")


def has_awards(reader: ColumnReader, titles: str) -> bool:
    """Return whether a table lists achievements. ``titles`` is the text above the table."""
    found = _columns_by_content(reader).keys()
    if found & {KIND, "bare_results"} or ("place" in found and words.SPORT.search(plain(titles))):
        return True
    if any(column.field == "term" or words.terms_in(column.title) for column in reader.columns):
        return False
    if "programme" in found and found & {"hours", "last_day"}:
        return True
    return bool(found & {"title", "award"} or ("event" in found and found & {"place", "date"}))


def find_awards(reader: ColumnReader) -> None:
    """Set the fields of the columns of a list of achievements. A person's choices stay."""
    found = _columns_by_content(reader)
    chosen = {reader.chosen_field(column) for column in reader.columns}
    for columns in found.values():
        for column in columns:
            column.leave_out(ANOTHER_COLUMN)
    for name, sources in _SOURCES.items():
        free = (column for source in sources for column in found.get(source, ()) if not column.field)
        if name not in chosen and (best := next(free, None)):
            best.take_as(name)


def kind_named(text: str) -> str:
    """Return the kind of achievement that a cell names by its code or its title; "" if it names none."""
    for kind in ACHIEVEMENTS:
        titles = (in_language(texts()["title"][kind], language) for language in LANGUAGES)
        if plain(text) in map(plain, (kind, *titles)):
            return kind
    return ""


def kinds_named(readers: Iterable[ColumnReader]) -> list[str]:
    """Return the kinds that the tables name in a column, in the order of the rows."""
    cells = (
        text
        for reader in readers
        for column in reader.columns
        if column.field == KIND
        for text in reader.texts(column)
    )
    return list(dict.fromkeys(filter(None, map(kind_named, cells))))


def line_in(name: str, text: str, header: str) -> str:
    """Return the line that a cell gives the field ``name``: the cell's own text, or "" for a dash.

    A bare number under the header "Place" would mean nothing on a certificate, so it gets the header's word.
    """
    if _DASHES.fullmatch(text):
        return ""
    place = _HEADERS["place"].search(plain(header))
    if name == "result" and place and _PLACE_NUMBER.fullmatch(text):
        return f"{place[0].capitalize()} {text}" if place[0].isascii() else f"{text} {place[0]}"
    return text


def is_absence(result: str) -> bool:
    """Return whether the text in a column of results says that the pupil did not take part."""
    said = plain(result)
    return not _DASHES.fullmatch(said) and bool(words.NO_MARK.fullmatch(said) or words.GONE.fullmatch(said))


def _columns_by_content(reader: ColumnReader) -> dict[str, list[Column]]:
    """Group the columns by what they contain. Columns about the pupil and a person's choices are left out."""
    found = dict[str, list[Column]]()
    of_pupil = (*reader.lines.names, reader.lines.ids)
    for column in reader.columns:
        is_open = column.place not in of_pupil and not reader.chosen_field(column) and reader.texts(column)
        if is_open and (content := _content_of(column, reader)):
            found.setdefault(content, []).append(column)
    return found


def _content_of(column: Column, reader: ColumnReader) -> str:
    """Return what a column contains, as `_SOURCES` names it; "" if it is nothing of an achievement."""
    cells, header = reader.texts(column), plain(column.title)
    matches = (
        (len(match[0]), content) for content, known in _HEADERS.items() if (match := known.search(header))
    )
    called = max(matches, key=itemgetter(0), default=(0, ""))[1]
    if column.field == "date":
        return "last_day" if called == "last_day" else "date"
    if column.field == "class" or (column.why == PERSONAL and called != "document_no"):
        return ""
    if all(map(kind_named, cells)) and called != "title":
        return KIND
    results = sum(count for text, count in cells.items() if _is_bare_result(text))
    is_named_result = results and words.field_called(header) == "result" and called != "award"
    if (results >= _MOST * cells.total() or is_named_result) and not reader.subjects.find(header)[0]:
        return called if called in ("title", "category", "place") else "bare_results"
    if called in ("title", "programme", "award", "event"):
        has_words = any(len(text) > _SALUTATION_CHARS_MAX or text.isupper() for text in cells)
        return called if has_words and any(map(str.isalpha, "".join(cells))) else ""
    if called == "result" and words.MARK.search(header.replace("результат", "").replace("result", "")):
        return called if "grade" in header else ""  # points are no result
    if called == "category" and len(header.split()) > _CATEGORY_WORDS_MAX:
        return ""
    return called or ("category" if column.field == "subject_title" else "")


def _is_bare_result(text: str) -> bool:
    """Return whether a text is a result and nothing else: ``Диплом II степени``, but no title of an award."""
    rest, count = _RESULT_WORDS.pattern.subn("", plain(text))
    return count > 0 and not any(map(str.isalpha, _BESIDE_RESULTS.pattern.sub("", rest)))
