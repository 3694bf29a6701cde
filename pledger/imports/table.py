"""Holds a table of a file with lines and columns, and the reasons why rows or cells are left out."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from pledger.drafts.names import KnownPupil
from pledger.drafts.rows import NO_FAULTS, Row
from pledger.imports.columns import Column, ColumnReader
from pledger.imports.grid import Grid
from pledger.imports.lines import Lines, TitleFact
from pledger.imports.questions import FACT
from pledger.imports.words import plain

_LONG = (0.6, 0.75)
"""If the share of different pupils among the rows is at most this, pupils have several rows each. The first
number is for tables without a column of subject, term or year, the second for tables with such a column."""


@dataclass(kw_only=True)
class TableReading:
    """A table with columns and pupils, and the reasons why cells are left out."""

    number: int
    grid: Grid
    lines: Lines
    tab: Mapping[str, TitleFact]
    """Facts that the name of the sheet states."""
    blocks: Sequence[ColumnReader]
    """The columns of each block; a block is the rows below one header."""
    pupils: dict[int, KnownPupil] = field(default_factory=dict)
    """Row to its pupil, if the pupil is certain."""
    notes: dict[tuple[int, int | None], str] = field(default_factory=dict)
    """Why a cell, or a whole row (column None), is left out."""
    is_taken: bool = False
    _names: dict[int, str] = field(default_factory=dict, repr=False)

    def name_of(self, number: int) -> str:
        """Return the pupil's name as the row writes it."""
        if number not in self._names:
            self._names[number] = self._read_name(number)
        return self._names[number]

    def _read_name(self, number: int) -> str:
        """Join the name cells of a row; without columns of names return the local id."""
        cells, ids = self.grid.filled[number], self.lines.ids
        if self.lines.names:
            return " ".join(filter(None, (cells[place] for place in self.lines.names)))
        return cells[ids] if ids is not None else ""

    @property
    def columns(self) -> Iterator[Column]:
        """The columns below every header of the table."""
        return (column for block in self.blocks for column in block.columns)

    @cached_property
    def _by_row(self) -> Mapping[int, Sequence[Column]]:
        """The columns that apply to each row, by row number."""
        return {number: block.columns for block in self.blocks for number in block.block.rows}

    @cached_property
    def _places(self) -> Mapping[int, Mapping[str, int]]:
        """For each row number, the position of the first column of each field."""
        by_block = [
            {column.field: column.place for column in reversed(block.columns)} for block in self.blocks
        ]
        pairs = zip(self.blocks, by_block, strict=True)
        return {number: places for block, places in pairs for number in block.block.rows}

    def places_of(self, number: int) -> Mapping[str, int]:
        """Return the position of the first column of each field, under the header that applies to a row."""
        return self._places.get(number, {})

    @property
    def name_place(self) -> int:
        """The place of the column that names the pupil."""
        return self.lines.names[0] if self.lines.names else self.lines.ids or 0

    @property
    def main_columns(self) -> Sequence[Column]:
        """The columns below the header that has the most rows."""
        most = max(self.blocks, key=lambda block: len(block.block.rows), default=None)
        return most.columns if most else ()

    def columns_of(self, number: int) -> Sequence[Column]:
        """Return the columns below the header that applies to a row."""
        return self._by_row.get(number, ())

    @cached_property
    def faulty_rows(self) -> frozenset[int]:
        """Numbers of the rows with a cell that no field accepts, for example a formula."""
        return frozenset(number for number, _ in self.grid.faults)

    def about(self, column: Column) -> str:
        """Return the key by which questions refer to a column: table number and letters, such as ``1!C``."""
        return f"{self.number}!{self.grid.column_name(column.place)}"

    def is_long(self, numbers: Collection[int]) -> bool:
        """Return whether the rows ``numbers`` have far fewer pupils than rows, as with a row a mark."""
        pupil_keys = set[str]()
        for number in numbers:
            pupils = self.lines.pupils.get(number, ())
            pupil_keys.add(pupils[0].local_id if len(pupils) == 1 else plain(self.name_of(number)))
        return len(pupil_keys) <= _LONG[any(column.field in FACT for column in self.columns)] * len(numbers)

    def row(
        self, number: int, place: int, cells: Mapping[str, str], faults: Mapping[str, str] = NO_FAULTS
    ) -> Row:
        """Build the `Row` for a record from its ``cells``, with the address of its source in the sheet."""
        row, column = self.grid.cell_of(number, place)
        return Row(row, cells, faults, file=self.grid.file, cell=f"{column}{row}", table=self.number)
