"""Saves a file's column mapping, to reuse it for files with exactly the same header.

A saved mapping says what the columns and the words in them mean. It omits school year, term and subject
unless a header names them, because they may differ in the next file. It never refers to a pupil or to a
single row.
"""

import hashlib
import json
import re
from collections.abc import Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace

from pledger.column_mapping.layout import Layout, is_in_header, named_by
from pledger.column_mapping.questions import (
    CONFIRMED,
    IGNORE,
    IS_NUMBER,
    OUT_OF,
    ROWS,
    SUBJECT,
    VALUE,
    Answers,
    Form,
    Key,
    SchoolData,
)
from pledger.column_mapping.reading import Reading, read_file
from pledger.column_mapping.scopes import parse_scope
from pledger.column_mapping.tables import tables_of
from pledger.drafts.rows import YES
from pledger.sheets.csv_text import ENCODINGS
from pledger.sheets.reader import FileSheets

PERIOD = ("school_year", "term", "date")
"""The fields that give the date or period of a record."""
_ENCODING = "text-encoding", ""
"""The key of the line with the encoding. No field has a hyphen, and release 0.8.0 ignores the line."""
_FORMAT = 2
"""The version of the saved format. Release 0.1.0 wrote no version."""
_OF_TABLES = ("turned", "split", "header")
_OF_FILES = (*_OF_TABLES, "kind", "scale", "counted_in", "names", "headings", "school", "formulas", "short")
"""Answers about a sheet or the file that describe the export format of the school's software."""
_OF_WORDS = (ROWS, OUT_OF, IS_NUMBER, VALUE, SUBJECT, "term", "scale", "class_level", "result_type")
"""The fields for which the meanings of words are saved for the next file, beside an achievement's choices."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedMapping:
    """The answers that apply to all files with the same header."""

    headers: str
    """The digest of the file's headers, from `headers_of`."""
    lines: tuple[tuple[str, str, str], ...]
    """Each answer as setting, scope and value."""
    is_old: bool = False
    """Whether release 0.1.0 has saved it, with all fields that were filled in then."""

    @property
    def answers(self) -> dict[Key, str]:
        """The answers by their keys, without the years of study of classes, which earlier releases saved."""
        lines = (line for line in self.lines if line[:2] != _ENCODING and not _is_about_one_year(*line))
        return {line[:2]: line[2] for line in lines}

    @property
    def encoding(self) -> str:
        """The encoding of files that are not Unicode; "" if nobody has named it or seen it."""
        return next((line[2] for line in self.lines if line[:2] == _ENCODING and line[2] in ENCODINGS), "")


def headers_of(file: FileSheets, school: SchoolData, answers: Answers) -> str:
    """Return a digest of the exact headers in a file; "" if it has none."""
    tables = list(tables_of(file, school, Form(answers)))
    firsts = dict[str, str]()
    for table in tables:
        firsts.setdefault(json.dumps([*table.headers.items()]), table.grid.key)
    return _digest(firsts) if any(table.header for table in tables) else ""


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()


def find_saved(saved: Sequence[SavedMapping], file: FileSheets, school: SchoolData) -> SavedMapping | None:
    """Return the last mapping in ``saved`` that matches the headers of a file, or None."""
    digests = dict[object, str]()
    for mapping in reversed(saved):
        cuts = tuple(line for line in mapping.lines if line[0] in _OF_TABLES)
        if cuts not in digests:
            digests[cuts] = headers_of(file, school, mapping.answers)
        if mapping.is_old and mapping.headers == _old_headers_of(file, school):
            return _migrated(mapping, file, school)
        if mapping.headers == digests[cuts] != "":
            return mapping
    return None


def is_about_rows(key: Key) -> bool:
    """Return whether an answer is about single rows or pupils, and so cannot be reused for another file."""
    name, about = key
    is_row = parse_scope(about).is_row_or_cell
    return name in ("pupil", "enrol", "mark", "line", "last", "name") or (is_row and name != "column")


def mapping_of(
    reading: Reading, file: FileSheets, school: SchoolData, *, is_seen: bool = False, encoding: str = ""
) -> SavedMapping:
    """Return the user's answers about a file that can be reused for the next file with the same header.

    ``is_seen`` says that a person has seen the preview, and so has left out the columns that it ignores.
    ``encoding`` was named for the file, and is kept even if this file has not needed it.
    """
    answers = reading.answers
    kind = school.kinds.get(reading.kind)
    with_choices = {name for name, _ in kind.choices()} if kind and kind.is_achievement else set()
    kept = {key: value for key, value in answers.items() if _is_of_mapping(key, with_choices)}
    kept[_ENCODING] = file.legacy.encoding if file.legacy else encoding
    kept |= {group.key: answer for group, answer in reading.groups.items()}
    for layout in (table.layout for table in reading.tables):
        kept |= _left_out_notes(layout, is_seen=is_seen)
        for column in layout.mapping.columns:
            kept["column", column.about] = column.meaning
            if column.is_ambiguous and column.meaning == VALUE:
                kept[CONFIRMED, column.about] = YES
            for name, value in column.facts.items():
                if name in ("scale", "result_type") or is_in_header(name, value, column.header, school):
                    kept[name, column.own] = value
    lines = tuple((*key, value) for key, value in kept.items() if value)
    return SavedMapping(headers=headers_of(file, school, answers), lines=lines)


def _left_out_notes(layout: Layout, *, is_seen: bool) -> dict[Key, str]:
    seen = layout.unexplained if is_seen and not layout.why else ()
    return {(IGNORE, one.about): YES for one in layout.columns if one.is_left_out or one in seen}


def _is_of_mapping(key: Key, with_choices: Set[str]) -> bool:
    """Return whether an answer describes the file's layout or the meaning of a word, and so can be reused."""
    name, about = key
    scope = parse_scope(about)
    if scope.is_word_in_column:
        return name in _OF_WORDS or name in with_choices
    if scope.word:
        return name in (ROWS, VALUE)  # any other word may be a header's
    return name in ("repeat", "order") if scope.place else name in _OF_FILES


def _is_about_one_year(name: str, about: str, value: str) -> bool:
    """Return whether an answer gives a group's year of study, unless a cell such as "Year 7" states it."""
    if name != "class_level":
        return False
    scope = parse_scope(about)
    return not scope.is_word_in_column or value not in re.findall(r"\d+", scope.word or "")


def _old_headers_of(file: FileSheets, school: SchoolData) -> str:
    """Return the digest of release 0.1.0: of the first header in each sheet, without its digits."""
    firsts = (table for table in tables_of(file, school, Form({("turned", ""): "-"})) if table.grid.is_first)
    lines = ([sorted(table.grid.sheet.rows[row].items()) for row in table.header] for table in firsts)
    return _digest(
        [[[(at, re.sub(r"\d+", "0", text)) for at, text in line] for line in own] for own in lines]
    )


def _migrated(old: SavedMapping, file: FileSheets, school: SchoolData) -> SavedMapping:
    """Upgrade a mapping of release 0.1.0.

    This adds the subjects and periods, which 0.1.0 read from the headers in each run.
    """
    columns = (
        column for table in read_file(file, school, old.answers).tables for column in table.layout.columns
    )
    named = (
        (name, column.about, value)
        for column in columns
        for name, value in named_by(column.header, school)
        if column.meaning == VALUE and name not in column.facts and (name, "") not in old.answers
    )
    return replace(old, lines=(*old.lines, *named))


def format_saved(saved: SavedMapping) -> bytes:
    """Return a mapping as JSON: ``format``, ``headers``, and ``answers`` as lists of three texts."""
    value = {"format": _FORMAT, "headers": saved.headers, "answers": saved.lines}
    return f"{json.dumps(value, ensure_ascii=False, indent=1)}\n".encode()


def parse_saved(data: bytes) -> SavedMapping | None:
    """Parse the output of `format_saved`, also that of release 0.1.0; return None for any other bytes."""
    with suppress(ValueError, TypeError, RecursionError):
        match json.loads(data):
            case {"headers": str(headers), "answers": list(answers), **rest}:
                lines = tuple((str(name), str(about), str(value)) for name, about, value in answers)
                if rest in ({}, {"format": _FORMAT}):
                    return SavedMapping(headers=headers, lines=lines, is_old=not rest)
    return None
