"""Describes how an imported file was interpreted, for the terminal and for the office's page."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import groupby

from cli.wording.answer import Part, Table
from pledger.column_mapping.grid import number_of
from pledger.column_mapping.layout import Column, Layout
from pledger.column_mapping.questions import Answers, Key, Question
from pledger.column_mapping.reading import Reading
from pledger.column_mapping.row_outcomes import Account
from pledger.column_mapping.saved import PERIOD
from pledger.drafts.names import sort_key
from pledger.i18n import headings, quoted, say, translated
from pledger.sheets.csv_text import LegacyText
from pledger.spoken import spoken, value_text
from pledger.workspace.importing.preview import Preview
from pledger.workspace.importing.questions import key_text, meaning_title, source_of, title_of, worded

_HIDDEN_FIELDS = ("org_id", "text_hash", "lang", "channel")
"""Fields that neither the file nor an answer can change."""
_MANY_VALUES = 40
_EXAMPLES = 5
"""Shown of many values that mostly occur once, such as document numbers. Among others, a rare one matters."""


def reading_parts(preview: Preview, *, with_records: bool) -> Iterator[Part]:
    """Yield the preview of an import: kind of record, table layouts, row counts, and values to sign."""
    reading = preview.reading
    if reading.kind:
        yield say("To record: {kind}", title_of(reading.kind))
    if preview.is_remembered:
        yield say("Using the column settings that you chose for an earlier file.")
    for layout in (table.layout for table in reading.tables):
        yield from table_parts(layout, reading)
    yield from map(translated, preview.account.date_orders)
    yield translated(preview.account.summary)
    yield from (f"  {line}" for line in left_out_lines(preview.account))
    if preview.values:
        yield say("To be signed:")
        yield from (f"  {line}" for line in value_lines(preview))
        yield from [records_table(preview)] if with_records else []


def table_parts(layout: Layout, reading: Reading) -> Iterator[Part]:
    """Yield a table's title as it is written, and each column with its header, first cell and meaning."""
    grid = layout.grid
    if len(reading.tables) > 1:
        yield f"{grid.about[0]} {grid.sheet.name}"
    if layout.why:
        yield say("not imported: {why}", translated(layout.why))
        return
    yield from map(quoted, titles_of(layout))
    yield rows_text(layout)
    first = next(iter(layout.lines.rows), 0)
    rows = [
        [
            grid.column_name(column.place),
            column.title,
            grid.text(first, column.place),
            column_text(column, reading.suggested),
        ]
        for column in layout.columns
    ]
    if layout.like == grid.key:
        yield Table(columns=headings(["column", "header", "value", "meaning"]), rows=rows)


def legacy_text(legacy: LegacyText) -> str:
    """Show the words of a file that is not Unicode, for a person to check."""
    return say(
        "The file is not UTF-8, and was read as {encoding}. Check these words: {words}",
        encoding=legacy.encoding,
        words=", ".join(legacy.words),
    )


def titles_of(layout: Layout) -> list[str]:
    """Return the rows above a table's header. They are only displayed; no value is taken from them."""
    top = min(layout.header, default=0)
    return [" ".join(layout.grid.texts(row)) for row in layout.grid.rows if row < top]


def rows_text(layout: Layout) -> str:
    """Return a line that gives the row numbers of a table's header and of its pupils."""
    grid = layout.grid
    lines = layout.lines
    ends = dict.fromkeys(map(grid.row_name, [*lines.rows[:1], *lines.rows[-1:]]))
    header = ", ".join(map(grid.row_name, layout.header))
    return say(
        "Row numbers of the header: {header}. Row numbers of the pupils: {rows}.",
        header=header or "–",
        rows="–".join(ends) or "–",
    )


def column_text(column: Column, suggested: Answers) -> str:
    """Describe how a column is used: its chosen meaning, a suggested meaning, or why it is ignored."""
    if column.why:
        return say("not imported: {why}", translated(column.why))
    if column.meaning:
        return _meaning_text({"column": column.meaning, **column.facts})
    said = {name: value for (name, about), value in suggested.items() if about == column.about}
    return say("suggested: {meaning}", _meaning_text(said)) if said else say("ignored")


def suggestion_lines(words: Mapping[Question, str], preview: Preview) -> Iterator[str]:
    """Yield a line for each word or heading of the file, with its suggested meaning."""
    for question, value in words.items():
        if question.field == "school":
            yield from (say("“{name}” → your organisation", name) for name in value.split("|"))
            continue
        choices = worded(question, preview.reading, preview.school, preview.today).choices
        meaning = (
            say("year of study {level}", value)
            if question.field == "class_level"
            else choices.get(value, value)
        )
        yield f"{source_of(question, preview.reading)} → {meaning}"


def _meaning_text(said: Mapping[str, str]) -> str:
    return ", ".join(
        meaning_title(text) if name == "column" else value_text(name, text, {}) for name, text in said.items()
    )


def left_out_lines(account: Account) -> Iterator[str]:
    """Yield a line for each reason for skipping rows or cells, with the rows or cells that it affects."""
    for table in account.tables:
        where = f"{table.file}: " if len(account.tables) > 1 else ""
        for why, rows in table.left_out.items():
            yield f"{where}{say('row {row}', _ranges(rows))}: {say(why)}"
        for why, cells in table.cells_left_out.items():
            yield f"{where}{', '.join(cells)}: {say(why)}"


def value_lines(preview: Preview, day_text: Callable[[str], str] = str) -> Iterator[str]:
    """Yield a line for each field that will be signed, with its values, then the period of each tab."""

    def text_of(name: str, value: str) -> str:
        return day_text(value) if name in ("date", "shown_on") else value_text(name, value, {})

    for name, counts in preview.values.items():
        if name == "result" and preview.plan:
            counts = counts + Counter({say("empty"): len(preview.plan.drafts) - counts.total()})
        if name not in _HIDDEN_FIELDS:
            are_unique = len(counts) > max(_MANY_VALUES, counts.total() // 2)
            shown = counts.most_common(_EXAMPLES if are_unique else None)
            texts = [
                text_of(name, value) + (f" (\N{MULTIPLICATION SIGN}{count})" if len(counts) > 1 else "")
                for value, count in sorted(shown, key=lambda pair: sort_key(pair[0]))
            ]
            if rest := len(counts) - len(shown):
                texts.append(say("and {count} more", rest, plural="and {count} more"))
            yield f"{spoken('label', name)}: {'; '.join(texts)}"
    if preview.plan and len({table.layout.grid.file for table in preview.reading.tables}) > 1:
        for tab, drafts in groupby(preview.plan.drafts, key=lambda draft: draft.file):
            period = {
                (name, draft.fields[name]) for draft in drafts for name in PERIOD if name in draft.fields
            }
            yield f"{tab}: {', '.join(text_of(*pair) for pair in sorted(period))}"


def records_table(preview: Preview) -> Table:
    """Return a table of the records to sign: source cell, pupil, and the fields that vary between records."""
    drafts = [draft for draft in (preview.plan.drafts if preview.plan else ()) if draft.kind != "notice"]
    names = [
        name for name, counts in preview.values.items() if len(counts) > 1 or counts.total() < len(drafts)
    ]
    pupils = {pupil.local_id: f"{pupil.name} {pupil.class_name}" for pupil in preview.school.pupils.pupils}
    for child in preview.enrolment.chosen if preview.enrolment else ():
        pupils[child.pupil.local_id] = f"{child.pupil.name} {child.row.cells['class']}"
    rows = [
        [
            draft.cell,
            draft.local_id,
            pupils.get(draft.local_id, ""),
            *(value_text(name, draft.fields.get(name, ""), {}) for name in names),
        ]
        for draft in drafts
    ]
    return Table(columns=["", *(spoken("label", name) for name in ("local_id", "name", *names))], rows=rows)


def refusal_text(refused: Mapping[Key, str], answers: Mapping[Key, str]) -> str:
    """Return a text that lists the user's invalid answers, each with the reason."""
    return "; ".join(f"{key_text(key)}={answers[key]}: {translated(why)}" for key, why in refused.items())


def _ranges(names: Sequence[str]) -> str:
    """Join consecutive row numbers into ranges: ``1–3, 7``."""
    runs = (
        [name for _, name in run]
        for _, run in groupby(enumerate(names), key=lambda pair: number_of(pair[1]) - pair[0])
    )
    return ", ".join("–".join(dict.fromkeys([run[0], run[-1]])) for run in runs)
