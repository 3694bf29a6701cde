"""Holds the reading of a table: where the pupils are, what each column means, and which facts hold.

A person's answers can set every part of a `Layout`. `lines`, `columns` and `titles` guess the parts that have
no answer. Records are made from the layout alone, and never from a header or a title.
"""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.imports.grid import Grid

BY_ANSWER = Sentence("your answer")
LEFT_OUT = Sentence("left out by you")
HIDDEN = Sentence("hidden in the file")
STRUCK = Sentence("struck out")


class SheetFact(NamedTuple):
    """The value of a field for several records, and where it comes from, in words."""

    value: str
    source: str


@dataclass(slots=True, kw_only=True)
class Column:
    """A column with values, and with a meaning, an open question, or a reason for being left out."""

    place: int
    header: tuple[str, ...]
    """The texts of the header, from the top line down."""
    texts: Counter[str]
    """The different texts in the pupils' rows, with their numbers."""
    meaning: str = ""
    """One of `pledger.imports.questions.meanings_of`."""
    is_asked: bool = False
    why: str = ""
    facts: dict[str, str] = dataclasses.field(default_factory=dict)
    """For a column of marks or results: subject, term and other fields of all its records."""

    @property
    def title(self) -> str:
        """The header as a single text."""
        return " / ".join(self.header)

    @property
    def is_open(self) -> bool:
        """Whether nothing is decided about the column yet."""
        return not (self.meaning or self.is_asked or self.why)

    def take(self, meaning: str) -> None:
        """Give the column a meaning; "" leaves it open."""
        self.meaning = meaning

    def leave_out(self, why: str) -> None:
        """Leave the column out for a reason."""
        self.why = why

    def wait(self) -> None:
        """Note that a question about the column is open."""
        self.is_asked = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Lines:
    """The rows of a table."""

    who: Mapping[int, str]
    """The columns that say whose row it is, with their meanings. Parts of a name are in their order."""
    header: tuple[int, ...]
    rows: Sequence[int]
    """The rows of pupils, from the first to the last."""
    skipped: Mapping[int, str]
    """All other rows with values, each with the reason."""
    titles: Sequence[int]
    """The skipped rows that may state facts about the rows below them."""
    doubtful: frozenset[int] = frozenset()
    """Rows among those of the pupils that do not look like them."""

    def name_in(self, grid: Grid, row: int) -> str:
        """Return the name as a row writes it; "" if the table has no columns of names."""
        cells = grid.seen[row]
        parts = (cells.get(place) for place, meaning in self.who.items() if meaning not in _NO_NAMES)
        return " ".join(filter(None, parts))


_NO_NAMES = ("local_id", "subject_title")


@dataclass(frozen=True, slots=True, kw_only=True)
class Section:
    """Rows below the same titles."""

    about: str
    """The name of the first title in answers, such as ``1!12``."""
    title: str
    facts: Mapping[str, str]
    """The facts that differ between the sections of the table; "" if this section does not state one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """The whole reading of a table."""

    grid: Grid
    lines: Lines
    columns: Sequence[Column]
    facts: Mapping[str, SheetFact]
    """Facts about all records of the table."""
    sections: Mapping[int, Section]
    """The section of each pupil's row."""
    why: str = ""
    """Why the whole table is left out."""
    is_asked: bool = False
    """Whether the whole table waits for an answer."""

    def having(self, *meanings: str) -> list[Column]:
        """Return the columns with any of ``meanings``."""
        return [column for column in self.columns if column.meaning in meanings]
