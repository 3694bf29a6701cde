"""Writes a workspace's live records as CSV or XLSX. The node is not asked.

A table has one topic and a row for each record. Headers and values are the codes of the record schema, which
the import reads in every language. A workbook has a sheet for each topic, and a CSV file a single topic.
"""

from __future__ import annotations

import csv
import hashlib
import io
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Literal, TypeAlias

from ledger.records.record import Record
from ledger.records.record_types import RecordSchema, is_achievement
from ledger.sentence import Sentence
from pledger.drafts.cells import is_formula
from pledger.drafts.rows import LOCAL_ID, UNIT_FIELD
from pledger.errors import Usage
from pledger.i18n import current, translated
from pledger.workspace.download_notes import note_download
from pledger.workspace.gradebook import stay_on
from pledger.workspace.pupil import Pupil
from pledger.workspace.session import Session
from pledger.workspace.view import WorkspaceView

FileFormat: TypeAlias = Literal["csv", "xlsx"]
Cell: TypeAlias = str | int
Held: TypeAlias = tuple[Pupil, Record]

TOPICS: Mapping[str, Sentence] = {
    "marks": Sentence("Marks"),
    "achievements": Sentence("Achievements"),
    "attendance": Sentence("Attendance"),
    "enrolments": Sentence("Enrolments"),
    "leavers": Sentence("Leavers"),
}
"""The code and the title of each table."""

_TOPIC_OF_KIND = {
    "subject_result": "marks",
    "attendance_summary": "attendance",
    "enrolment": "enrolments",
    "transfer": "leavers",
}
_SCHOOL_FIELDS = (UNIT_FIELD, "from_org")
_COLUMN_CHARS_MAX = 40


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordFile:
    """The content of a download."""

    data: bytes
    hashes: Sequence[bytes]
    """Hashes of the records in the file."""
    other_topics: Sequence[str]
    """Topics with records that are not in the file."""


def topic_of(record: Record) -> str:
    """Return the table of a record; "" for slips, notices and the like, which no download has."""
    return "achievements" if is_achievement(record.fields) else _TOPIC_OF_KIND.get(record.kind, "")


def records_of_pupils(seen: WorkspaceView, pupils: Sequence[Pupil], year: str = "") -> list[Held]:
    """Return the pupils' live records that are not hidden, from a school year or else from all years."""
    found = seen.in_year(pupils, year or None)
    return [(pupil, held.record) for pupil in pupils for held in found[pupil.pseudonym]]


def format_records(
    held: Iterable[Held], record_schema: RecordSchema, file_format: FileFormat, topic: str = ""
) -> RecordFile:
    """Return a file with the records of a topic. Without a topic CSV has the first, and XLSX has all.

    Raises `Usage` if the file would have no record.
    """
    by_topic = {name: list[Held]() for name in TOPICS}
    for pupil, record in held:
        by_topic.get(topic_of(record), []).append((pupil, record))
    present = [name for name in TOPICS if by_topic[name]]
    chosen = [name for name in present if topic in ("", name)][: 1 if file_format == "csv" else None]
    if not chosen:
        raise Usage("there are no such records on this computer, so no file was made")
    tables = {name: _table_of(by_topic[name], record_schema) for name in chosen}
    return RecordFile(
        data=format_csv(tables[chosen[0]]) if file_format == "csv" else format_xlsx(tables),
        hashes=[record.hash for name in chosen for _, record in by_topic[name]],
        other_topics=[name for name in present if name not in chosen],
    )


def remember(session: Session, name: str, file: RecordFile) -> None:
    """Note that a file leaves the workspace, so that a later erasure can name it."""
    day = session.now().astimezone().date().isoformat()
    note_download(session.store, name, day, hashlib.sha256(file.data).digest(), file.hashes)


def _table_of(held: Sequence[Held], record_schema: RecordSchema) -> list[list[Cell]]:
    """Return the header and a row for each record. Fields that no record has get no column."""
    kinds = dict.fromkeys(record.kind for _, record in held)
    used = {name for _, record in held for name in record.fields}.difference(_SCHOOL_FIELDS)
    fields = [
        *dict.fromkeys(name for kind in kinds for name in record_schema.kinds[kind].fields if name in used)
    ]
    fields = ["kind", *fields] if is_achievement(held[0][1].fields) else fields
    rows: list[list[Cell]] = [[LOCAL_ID, "name", "class", *fields]]
    for pupil, record in held:
        values = {**record.fields, "kind": record.kind}
        who = pupil.local_id, pupil.name, _class_at(pupil, record)
        rows.append([*who, *(_cell_of(values.get(name, "")) for name in fields)])
    return rows


def _cell_of(value: object) -> Cell:
    return value if isinstance(value, int) else str(value)


def _class_at(pupil: Pupil, record: Record) -> str:
    """Return the pupil's class on the day of a record, or else in the spring of its school year."""
    day = date.fromisoformat(record.fields.get("date") or f"{record.period[-4:]}-05-31")
    stay = stay_on(pupil, day)
    return stay.school_class.name if stay else ""


def format_csv(rows: Iterable[Sequence[Cell]]) -> bytes:
    """Return CSV as the spreadsheets of the current language open it. No cell can run as a formula.

    Every cell is quoted, so a spreadsheet that expects the other delimiter finds no cell inside a text.
    """
    text = io.StringIO()
    writer = csv.writer(text, delimiter=";" if current() == "ru" else ",", quoting=csv.QUOTE_ALL)
    writer.writerows([_without_formula(str(cell)) for cell in row] for row in rows)
    return text.getvalue().encode("utf-8-sig")


def _without_formula(text: str) -> str:
    return f"'{text}" if is_formula(text.lstrip()) else text


def format_xlsx(tables: Mapping[str, Sequence[Sequence[Cell]]]) -> bytes:
    """Return a workbook with a sheet for each topic. Every text is stored as a text.

    Rejected library: openpyxl writes each sheet to a temporary file, which would leave names on the disk.
    """
    import xlsxwriter  # few runs write a workbook

    stream = io.BytesIO()
    with xlsxwriter.Workbook(stream, {"in_memory": True}) as workbook:
        as_text, as_header = workbook.add_format({"num_format": "@"}), workbook.add_format({"bold": True})
        for topic, rows in tables.items():
            sheet = workbook.add_worksheet(translated(TOPICS[topic]))
            sheet.freeze_panes(1, 0)
            for place, cells in enumerate(zip(*rows, strict=True)):
                sheet.set_column(
                    place, place, min(max(len(str(cell)) for cell in cells) + 2, _COLUMN_CHARS_MAX)
                )
                for number, cell in enumerate(cells):
                    if isinstance(cell, int):
                        sheet.write_number(number, place, cell)
                    elif cell:
                        text = (
                            f"{cell} " if cell.endswith("</r>") else cell
                        )  # else the library takes it for XML
                        sheet.write_string(number, place, text, as_text if number else as_header)
    return stream.getvalue()
