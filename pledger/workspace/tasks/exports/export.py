"""Writes a workspace's live records as CSV or XLSX, for `pledger.workspace.tasks.exports.hand_out`.

A table has a row for each record, and the columns of `pledger.column_mapping.downloads`. Headers and the
words for codes are in the user's language, and other values are as they were signed. A workbook has a sheet
for each topic, and a CSV file one table.
"""

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from typing import Any, Literal

lazy import xlsxwriter

from ledger.records.record import SALT_BYTES, Record
from ledger.records.state import Use
from ledger.schema.record_types import Kind, has_classes
from pledger.base.sheet_parts import continued
from pledger.column_mapping.downloads import FIRST_COLUMNS, RECORD_ID, header_of, title_of_kind
from pledger.drafts.cells import is_formula
from pledger.drafts.names import loose
from pledger.drafts.rows import SCHOOL_FIELDS
from pledger.errors import Usage
from pledger.i18n import current, in_language, translated
from pledger.spoken import texts, value_text
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.download_notes import RecordFile
from pledger.workspace.tasks.families.certificates import Certificate
from pledger.workspace.tasks.reading import CurrentView
from pledger.workspace.view.topics import TOPICS, topic_of
from pledger.workspace.view.workspace_view import WorkspaceView

type FileFormat = Literal["csv", "xlsx"]
type Cell = str | int
type Held = tuple[Pupil, Record]


_COLUMN_CHARS_MAX = 40
CERTIFICATE_COLUMNS = ("number", "name", "title", "link", "problem", "advice", "record", "email")
"""These headings are the same in every language, because a mail merge names them."""
_CELL_START = re.compile(r"(?:^|(?<=[,;\t\r\n]))(?=\W)")


def has_topic(held: Iterable[Held], topic: str) -> bool:
    """Return whether a file for a topic, or else for all topics, would have any of these records."""
    return any(topic_of(record) in ([topic] if topic else TOPICS) for _, record in held)


def records_of_pupils(view: CurrentView, pupils: Sequence[Pupil], year: str = "") -> list[Held]:
    """Return the pupils' records that may be exported, from a school year or else from all years."""
    found = view.in_year(pupils, year or None, use=Use.EXPORT)
    return [(pupil, held.record) for pupil in pupils for held in found[pupil.pseudonym]]


def within_class(view: WorkspaceView, held: Iterable[Held], class_name: str, year: str) -> list[Held]:
    """Return the records that belong in a class's download for a school year. Each belongs in one class's.

    A record of that year goes by the class that its row shows, and any other by the pupil's present class.
    """
    return [
        (pupil, record)
        for pupil, record in held
        for own in [_class_at(view, pupil, record) if record.period == year else ""]
        if loose(own or pupil.class_name) == loose(class_name)
    ]


def format_records(
    view: CurrentView, held: Iterable[Held], file_format: FileFormat, topic: str = ""
) -> RecordFile:
    """Return a file with the records of a topic, or else of all topics; raise `Usage` if there are none."""
    by_topic = {name: list[Held]() for name in TOPICS if topic in ("", name)}
    for pupil, record in held:
        if (name := topic_of(record)) in by_topic:
            by_topic[name].append((pupil, record))
    chosen = [pair for pairs in by_topic.values() for pair in pairs]
    if not chosen:
        raise Usage("there are no such records on this computer, so no file was made")
    if file_format == "csv":
        data = format_csv(_table_of(chosen, view))
    else:
        data = format_xlsx({name: _table_of(pairs, view) for name, pairs in by_topic.items() if pairs})
    return RecordFile(data=data, hashes=[record.hash for _, record in chosen])


def _table_of(held: Sequence[Held], view: WorkspaceView) -> list[list[Cell]]:
    """Return the header and a row for each record. Fields that no record has get no column."""
    titles = {
        kind: translated(title_of_kind(kind)) for kind in dict.fromkeys(record.kind for _, record in held)
    }
    used = {name for _, record in held for name in record.fields}.difference(SCHOOL_FIELDS)
    fields = dict.fromkeys(
        name for kind in titles for name in view.record_schema.kinds[kind].fields if name in used
    )
    columns = [name for name in FIRST_COLUMNS if name != "class" or has_classes(view.record_schema.kinds)]
    headers = map(header_of, (*columns, *fields, RECORD_ID))
    rows: list[list[Cell]] = [[in_language(header, current()) for header in headers]]
    firsts = dict[object, list[Cell]]()
    values = dict[bytes, list[Cell]]()
    for pupil, record in held:  # a pupil's marks of a term begin alike, and a class's marks repeat
        when = record.period, str(record.fields.get("date")), str(record.fields.get("term"))
        if (whose := (pupil.pseudonym, record.pseudonym, record.kind, when)) not in firsts:
            cells = pupil.local_id, pupil.name, _class_at(view, pupil, record), titles[record.kind]
            first = dict(zip(FIRST_COLUMNS, cells, strict=True))
            firsts[whose] = [first[name] for name in columns]
        if (what := record.shown_part[:-SALT_BYTES]) not in values:
            kind = view.record_schema.kinds[record.kind]
            values[what] = [_cell_of(name, record.fields, kind) for name in fields]
        rows.append([*firsts[whose], *values[what], record.hash.hex()])
    return rows


def _cell_of(name: str, fields: Mapping[str, Any], kind: Kind) -> Cell:
    """Return a field as people read it. A mark stays as it is, unless it is "pass" or "fail"."""
    value = fields.get(name, "")
    if isinstance(value, int):
        return value
    if name in kind.decimals and current() == "ru":  # a Russian spreadsheet opens 5.5 as the fifth of May
        return str(value).replace(".", ",")
    is_code = fields["scale"] == "pass_fail" if name == "value" and value else name in texts()["word"]
    return value_text(name, value, fields) if is_code else str(value)


def _class_at(view: WorkspaceView, pupil: Pupil, record: Record) -> str:
    """Return the pupil's class on the day of a record, or else in its term; "" if no record tells."""
    line = next((stay for stay in view.children.stays(pupil) if stay.pseudonym == record.pseudonym), pupil)
    if "date" not in record.fields:
        return view.class_in(line, record.period, record.fields.get("term", "year"))
    stay = view.school_without_marks(record.period).stay_on(line, date.fromisoformat(record.fields["date"]))
    return stay.school_class.name if stay else ""


def format_certificates(certificates: Sequence[Certificate]) -> RecordFile:
    """Return the table for a mail merge."""
    rows = [
        (row.number, row.name, row.title, row.link, row.problem, row.advice, row.record_id[:16], row.email)
        for row in certificates
    ]
    hashes = [bytes.fromhex(row.record_id) for row in certificates]
    return RecordFile(data=format_csv([CERTIFICATE_COLUMNS, *rows]), hashes=hashes)


def format_csv(rows: Iterable[Sequence[Cell]]) -> bytes:
    """Return CSV as the spreadsheets of the current language open it. No cell can run as a formula."""
    text = io.StringIO()
    writer = csv.writer(text, delimiter=";" if current() == "ru" else ",", quoting=csv.QUOTE_ALL)
    writer.writerows([_without_formula(str(cell)) for cell in row] for row in rows)
    return text.getvalue().encode("utf-8-sig")


def _without_formula(text: str) -> str:
    """Put an apostrophe before a formula, also before one that follows a delimiter within the text.

    A spreadsheet that expects another delimiter ignores the quotes, and begins a cell there.
    """
    return _CELL_START.sub(lambda start: "'" if is_formula(text[start.end() :].lstrip()) else "", text)


def format_xlsx(tables: Mapping[str, Sequence[Sequence[Cell]]]) -> bytes:
    """Return a workbook with a sheet for each topic, or several if it needs them. Texts are stored as texts.

    Rejected library: openpyxl writes each sheet to a temporary file, which would leave names on the disk.
    """
    stream = io.BytesIO()
    with xlsxwriter.Workbook(stream, {"in_memory": True, "use_zip64": True}) as workbook:
        as_text = workbook.add_format({"num_format": "@"})
        as_header = workbook.add_format({"bold": True})
        for topic, (header, *body) in tables.items():
            for title, rows in continued(translated(TOPICS[topic]), body):
                sheet = workbook.add_worksheet(title)
                sheet.freeze_panes(1, 0)
                for place, cells in enumerate(zip(header, *rows, strict=True)):
                    width = max(map(len, map(str, set(cells))))
                    sheet.set_column(place, place, min(width + 2, _COLUMN_CHARS_MAX))
                    sheet.write_string(0, place, cells[0], as_header)
                    _write_column(sheet, place, cells[1:], as_text)
    return stream.getvalue()


def _write_column(sheet: Any, column: int, cells: Sequence[Cell], style: Any) -> None:
    """Write numbers, and texts that never become formulas, below a column's header."""
    for row, cell in enumerate(cells, start=1):
        if isinstance(cell, int):
            sheet.write_number(row, column, cell)
        elif cell:
            is_like_xml = cell.endswith("</r>")  # the library would write such a text unescaped
            sheet.write_string(row, column, f"{cell} " if is_like_xml else cell, style)
