"""Defines the layout of an imported table: the chosen meaning of each column, and the pupils' rows."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from ledger.sentence import Sentence
from pledger.column_mapping.grid import Grid
from pledger.column_mapping.questions import NAME_FIELDS, SUBJECT, SchoolData
from pledger.column_mapping.words import plain, terms_in, years_in

LEFT_OUT = Sentence("left out by you")
HIDDEN = Sentence("hidden in the file")
STRUCK = Sentence("struck out")


@dataclass(frozen=True, slots=True, kw_only=True)
class Column:
    """A column with values. It is ignored until a person gives it a meaning."""

    place: int
    about: str
    """The name of the column in answers, such as ``1!C``. Tables with the same header share its meaning."""
    own: str
    """The name of the column in answers about this table alone."""
    header: tuple[str, ...]
    """The texts of the header, from the top line down."""
    meaning: str = ""
    """One of `pledger.column_mapping.questions.meanings_of`."""
    facts: Mapping[str, str] = field(default_factory=dict)
    """For a column of marks or results: subject, term and other fields of all its records."""
    unshared: Sequence[str] = ()
    """Fields for which the answers about the first table's column, or about its words, do not hold."""
    why: str = ""
    """Why the column cannot have a meaning."""
    is_ambiguous: bool = False
    """Whether its header may also mean a year or a class. It then has marks only if a person says so."""
    is_left_out: bool = False
    """Whether an answer says that it is ignored."""

    @property
    def title(self) -> str:
        """The header as a single text."""
        return " / ".join(self.header)


def is_in_header(name: str, value: str, header: Sequence[str], school: SchoolData) -> bool:
    """Return whether a header names a column's subject, term or other value."""
    is_written = re.search(rf"(?<!\w){re.escape(plain(value))}(?!\w)", plain(" / ".join(header)))
    return (name, value) in named_by(header, school) or (bool(is_written) and value != "year")


def named_by(header: Sequence[str], school: SchoolData) -> Iterator[tuple[str, str]]:
    """Yield the subject, term and school year that a column's header names."""
    found = {
        SUBJECT: set(map(school.subjects.find, header)) - {""},
        "term": set[str]().union(*map(terms_in, (" ".join(header), *header))),
        "school_year": years_in(" / ".join(header)),
    }
    return ((name, value) for name, values in found.items() if len(values) == 1 for value in values)


@dataclass(frozen=True, kw_only=True)
class ColumnMapping:
    """The columns to which a person has given a meaning."""

    columns: Sequence[Column]
    """If several columns hold the same part of a name, they are listed in the order in which to join them."""
    headings: str = ""
    """The field that the headings between the pupils give, or ``pupil``; "" if they are ignored."""
    held: frozenset[int] = frozenset()
    """The rows that wait for their school or heading. They are read only to find further questions."""
    above: Mapping[int, str] = field(default_factory=dict)
    """Maps each row to the scope of the heading above it, such as ``1!12``."""
    is_mixed: bool = False
    """Whether the file lists mostly children who are not in the class register."""

    def having(self, *meanings: str) -> list[Column]:
        """Return the columns with any of ``meanings``."""
        return [column for column in self.columns if column.meaning in meanings]

    @cached_property
    def name_columns(self) -> list[Column]:
        """The columns with the parts of a name, in the order of the parts."""
        return [column for meaning in NAME_FIELDS for column in self.having(meaning)]

    def name_in(self, grid: Grid, row: int) -> str:
        """Return the pupil's name as it is written in a row; "" if the table has no columns of names."""
        parts = (grid.text(row, column.place) for column in self.name_columns)
        return " ".join(part for part in parts if part.strip("-–—"))


@dataclass(frozen=True, slots=True, kw_only=True)
class Lines:
    """The rows of a table, divided into pupils' rows and skipped rows."""

    rows: Sequence[int]
    """The rows of pupils, from the first to the last."""
    skipped: Mapping[int, str]
    """All other rows with values, each with the reason."""
    headings: Mapping[int, Sequence[int]] = field(default_factory=dict)
    """Maps each pupil's row to the rows of the heading above it, if the user has given headings a meaning."""
    doubtful: frozenset[int] = frozenset()
    """Rows of a class list that may not be pupils, such as a teacher's signature line."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """A table with its header, columns and rows."""

    grid: Grid
    header: tuple[int, ...]
    like: str
    """The key of the file's first table with the same header. This table uses that table's column mapping."""
    columns: Sequence[Column]
    mapping: ColumnMapping
    lines: Lines
    why: str = ""
    """Why the whole table is left out."""
    personal: frozenset[int] = frozenset()
    """The places of the columns without a meaning that are known to describe the person."""

    @property
    def ignored(self) -> list[Column]:
        """The columns that a person sees in the file, and that have no meaning."""
        return [column for column in self.columns if not (column.meaning or column.why or self.why)]

    @property
    def unexplained(self) -> list[Column]:
        """The filled columns that are ignored, although no answer says so, and are not `personal`.

        A dash fills no cell.
        """
        return [
            column
            for column in self.columns
            if not (column.meaning or column.why or column.is_left_out or column.place in self.personal)
            and any(self.grid.text(row, column.place).strip("-–—") for row in self.lines.rows)
        ]
