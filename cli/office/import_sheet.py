"""Prepares the sheet of an imported file for the page: cells, planned records, and the node's verdicts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import groupby

from cli.office.drawing import field_name, word
from cli.terminal.advice import problem_text
from pledger.drafts.rows import Draft
from pledger.i18n import say, translated
from pledger.imports.columns import VALUE, Column
from pledger.imports.lines import NAME_FIELDS
from pledger.imports.questions import CLASS_LIST, RESULTS
from pledger.imports.table import TableReading
from pledger.imports.words import plain
from pledger.spoken import value_text
from pledger.workspace.enrolment import ListedChild
from pledger.workspace.file_import import Preview

FIRST_ROWS = 25
"""Number of rows without doubts that are shown at first. A row with a checkbox is always shown."""
Places = Mapping[tuple[str, str], str]
"""File and cell, as in `Draft.where`, to a text about the cell."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Heading:
    """The heading of a column, or of neighbouring columns that are ignored for the same reason."""

    about: str
    """The first column, such as ``1!C``."""
    letters: str
    span: int
    title: str
    more: str
    sort: str
    """``who``, ``take``, ``ask``, ``says`` or ``not``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SheetCell:
    """A cell as the page shows it, with remarks."""

    text: str
    sort: str
    """A value of `Heading.sort`; ``known`` for a value in the ledger, ``bad`` for a value that cannot be
    recorded."""
    notes: Sequence[str] = ()
    meaning: str = ""
    """The value that is recorded, if the cell has a different text."""
    span: int = 1
    """Number of columns that a title covers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SheetRow:
    """A row as the page shows it, with a remark."""

    about: str
    """Table and row, such as ``1!12``."""
    name: str
    sort: str
    """``title``, ``header``, ``pupil`` or ``out``."""
    cells: Sequence[SheetCell]
    note: str = ""
    chosen_pupil: str = ""
    """The pupil whom the user has chosen for the row."""
    child: ListedChild | None = None
    """The child in a row of a class list."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SheetTable:
    """A table as the page shows it."""

    title: str
    headings: Sequence[Heading]
    rows: Sequence[SheetRow]
    hidden: int
    """Number of hidden rows. Nothing in them is in doubt, or left to choose."""
    is_taken: bool


@dataclass(frozen=True, kw_only=True)
class CellVerdicts:
    """The verdicts on all cells of a file."""

    taken: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """File and cell to the value that will be recorded."""
    known: frozenset[tuple[str, str]] = frozenset()
    wrong: Mapping[tuple[str, str], Sequence[str]] = field(default_factory=dict)
    is_open: bool = False
    """Whether an open question keeps the file from being read."""
    children: Mapping[str, ListedChild] = field(default_factory=dict)


def cells_of(preview: Preview) -> CellVerdicts:
    """Return the verdict on each cell: to be signed, in the ledger already, or wrong."""
    plan, wrong = preview.plan, dict[tuple[str, str], list[str]]()
    if plan is None:
        return CellVerdicts(is_open=True)
    for problem in plan.problems:
        wrong.setdefault(problem.where, []).append(problem_text(problem))
    pairs = list(plan.foreseen.pairs()) if plan.foreseen else []
    wrong |= {
        draft.where: [say("recorded differently")] for draft, verdict in pairs if verdict.word == "conflict"
    }
    children = preview.enrolment.children if preview.enrolment else ()
    return CellVerdicts(
        taken={draft.where: _result_of(draft) for draft in plan.drafts},
        known=frozenset(draft.where for draft, verdict in pairs if verdict.word == "recorded"),
        wrong=wrong,
        children={f"{child.row.file} {child.row.cell}": child for child in children},
    )


def _result_of(draft: Draft) -> str:
    """Return the pupil's result in a record, or "took part" for a record without a result."""
    name = next(iter(RESULTS.get(draft.kind, ())), "")
    return value_text(name, draft.fields[name], {}) if name in draft.fields else say("took part")


def _shows_meaning(text: str, meaning: str) -> bool:
    """Return whether a cell's text already contains the value that will be recorded, so needs no remark."""
    return not meaning or plain(meaning) in plain(text).replace(",", ".")


def tables_of(preview: Preview, *, shows_all: bool) -> list[SheetTable]:
    """Return the tables of a file. A long table is cut to the first rows, and all with a remark or
    checkbox."""
    cells = cells_of(preview)
    return [
        _sheet_table(table, preview.reading.kind, cells, shows_all=shows_all)
        for table in preview.reading.tables
    ]


def _sheet_table(table: TableReading, kind: str, cells: CellVerdicts, *, shows_all: bool) -> SheetTable:
    """Build a table of the import's preview. Without ``shows_all``, later rows without remarks are hidden."""
    rows = [_sheet_row(table, number, kind, cells) for number in sorted(table.grid.rows)]
    sure, shown = 0, list[SheetRow]()
    for row in rows:
        is_sure = row.sort == "pupil" and not row.note and not any(cell.notes for cell in row.cells)
        may_hide = is_sure and not (row.child and (row.child.has_tick or row.child.text))
        sure += may_hide
        if shows_all or not may_hide or sure <= FIRST_ROWS:
            shown.append(row)
    return SheetTable(
        title=table.grid.sheet,
        headings=list(_headings(table, table.main_columns)),
        rows=shown,
        hidden=len(rows) - len(shown),
        is_taken=table.is_taken,
    )


def _headings(table: TableReading, columns: Sequence[Column]) -> Iterator[Heading]:
    """Yield the headings of the columns. Neighbours that are ignored for the same reason share a heading."""
    for (sort, why), group in groupby(columns, key=lambda column: _sort_of(table, column)):
        same = list(group)
        for some in [same] if sort == "not" else [[column] for column in same]:
            names = [table.grid.column_name(column.place) for column in some]
            yield Heading(
                about=f"{table.number}!{names[0]}",
                letters=names[0] if len(names) == 1 else f"{names[0]}–{names[-1]}",
                span=len(some),
                title=say("not taken") if sort == "not" else _title(some[0]),
                more=why if sort == "not" else _term_line(some[0]),
                sort=sort,
            )


def _sort_of(table: TableReading, column: Column) -> tuple[str, str]:
    """Return how a column is used (`Heading.sort`), and the reason if the column is ignored."""
    if column.place in table.lines.names:
        return "who", ""
    if not column.field or not table.is_taken:
        return "not", translated(column.why)
    if column.field == VALUE:
        return ("ask" if column.asks and not column.says.get("subject_title") else "take"), ""
    return "says", ""


def _title(column: Column) -> str:
    """Return a column's heading in the import's preview: the subject for marks, else the label of its
    field."""
    if column.field == VALUE:
        return column.says.get("subject_title") or column.word or say("Mark")
    return say("Pupil") if column.field in NAME_FIELDS else field_name(column.field)


def _term_line(column: Column) -> str:
    """Return the term of a column with marks, for the second line of the heading."""
    return word(column.says["term"], "term") if column.field == VALUE and "term" in column.says else ""


def _sheet_row(table: TableReading, number: int, kind: str, cells: CellVerdicts) -> SheetRow:
    """Build a row of the import's preview: its cells with verdicts and remarks, and the chosen pupil."""
    role = table.lines.roles.get(number, "out")
    columns = table.columns_of(number)
    shown, grid = list[SheetCell](), table.grid
    for place, text in enumerate(grid.rows[number]):
        row, letters = grid.cell_of(number, place)
        where = grid.file, f"{letters}{row}"
        sort = _sort_of(table, columns[place])[0] if columns else "says"
        notes = list(cells.wrong.get(where, ()))
        if sort in ("take", "ask", "says") and columns:
            is_open = cells.is_open and bool(text) and (number, None) not in table.notes
            sort = _verdict_on(where, cells, is_open=is_open) or ("says" if sort == "says" else "not")
        meaning = "" if _shows_meaning(text, cells.taken.get(where, "")) else cells.taken[where]
        shown.append(SheetCell(text=text, sort="bad" if notes else sort, notes=notes, meaning=meaning))
    if role in ("title", "group"):
        shown = list(_titles(shown))
    first = table.lines.names[0] if table.lines.names else 0
    row, letters = grid.cell_of(number, first)
    return SheetRow(
        about=f"{table.number}!{number}",
        name=grid.row_name(number),
        sort={"stranger": "pupil", "group": "title"}.get(role, role),
        cells=shown,
        note=translated(table.notes.get((number, None), "")) if role in ("pupil", "stranger") else "",
        chosen_pupil=_chosen_pupil(table, number),
        child=cells.children.get(f"{grid.file} {letters}{row}") if kind == CLASS_LIST else None,
    )


def _verdict_on(where: tuple[str, str], cells: CellVerdicts, *, is_open: bool) -> str:
    """Return "take" for a cell to sign, "known" if it is recorded already, "ask" if undecided, else ""."""
    if where in cells.taken:
        return "take"
    if where in cells.known:
        return "known"
    return "ask" if is_open else ""


def _chosen_pupil(table: TableReading, number: int) -> str:
    """Return the pupil whom the user has chosen for a row with an unclear name."""
    pupil = table.pupils.get(number)
    return (
        f"→ {pupil.name} {pupil.class_name}" if pupil and len(table.lines.pupils.get(number, ())) != 1 else ""
    )


def _titles(cells: Sequence[SheetCell]) -> Iterator[SheetCell]:
    """Yield the texts in a row of titles. Each text also covers the empty cells to the right."""
    starts = [place for place, cell in enumerate(cells) if cell.text or place == 0]
    for place, after in zip(starts, [*starts[1:], len(cells)], strict=True):
        yield replace(cells[place], sort="says", span=after - place)
