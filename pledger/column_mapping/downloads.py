"""Defines the columns of an exported table of records (a *download*), and refuses to import such a table.

A download shows the ledger on one day. Its records may have been withdrawn or corrected since, and an import
could sign them again. The header alone identifies a download, in every language and release.

Rejected: a checksum in each row, to import only the edited rows. It was a second way to correct records, and
the hash confirmed a guess about the pupil's name.
"""

import re
from collections.abc import Mapping
from dataclasses import replace

from ledger.sentence import Sentence
from pledger.drafts.rows import LOCAL_ID
from pledger.errors import no_list
from pledger.i18n import LANGUAGES, Language, in_language
from pledger.sheets.reader import FileSheets, read_sheets
from pledger.sheets.sheet import Sheet
from pledger.spoken import text as english_text

KIND = "kind"
FIRST_COLUMNS = (LOCAL_ID, "name", "class", KIND)
"""The columns with which each table of a download begins. The record's fields follow."""
RECORD_ID = "record_id"
"""The last column. It has all 64 hex digits: a spreadsheet would take some shorter ids for numbers."""

_WHOLE_ID = re.compile("[0-9a-f]{64}", re.IGNORECASE)
_HEADERS = {
    KIND: Sentence("Kind of record"),
    RECORD_ID: Sentence("Record ID"),
    "class_level": Sentence("Year group"),
}
"""Headers that differ from the labels of forms. In Russian, class and level have the same label."""
_ID_HEADERS = {in_language(_HEADERS[RECORD_ID], language).casefold() for language in LANGUAGES}


def header_of(name: str) -> str:
    """Return the English header of a field's column."""
    return _HEADERS.get(name) or english_text("label", name) or name


def title_of_kind(kind: str) -> str:
    """Return the English text of a cell in the column `KIND`."""
    return english_text("title", kind) or kind


def read_list(data: bytes, file: str, encoding: str, language: Language) -> FileSheets:
    """Return the sheets of a file that a person or a feed imports. ``file`` is its name in messages.

    Raises `ListMalformed` if the file cannot be read, or if any of its sheets is a download.
    """
    sheets = read_sheets(data, file, encoding, language)
    if _is_download(sheets):
        text = Sentence("the file was downloaded from pledger, so its records have been signed before")
        raise no_list(file, text).with_advice("list.download")
    return replace(sheets, sheets=list(map(_without_record_ids, sheets.sheets)))


def check_encoding_named(file: FileSheets, encoding: str) -> None:
    """Raise `ListMalformed` if a file that nobody looks at is not Unicode, and has no named ``encoding``."""
    if file.legacy and not encoding:
        text = Sentence(
            "the file is not UTF-8, and a wrong encoding would garble the names: name its encoding, which "
            "may be {encoding}, or save it as CSV UTF-8",
            file.legacy.encoding,
        )
        raise no_list(file.name, text).with_advice("list.unnamed_encoding")


def record_id_column(cells: Mapping[int, str]) -> int | None:
    """Return the column of `RECORD_ID`, if a row is a download's header in any language."""
    return next((column for column, text in cells.items() if text.casefold() in _ID_HEADERS), None)


def _without_record_ids(sheet: Sheet) -> Sheet:
    """Remove a download's ids from rows that a person has copied into a list. They are no pupils' numbers.

    A column with that header and without such ids is the school's own, and stays.
    """
    column = next(filter(None, map(record_id_column, sheet.rows.values())), None)
    if not column or not any(_WHOLE_ID.fullmatch(cells.get(column, "")) for cells in sheet.rows.values()):
        return sheet
    rows = {row: {at: cells[at] for at in cells if at != column} for row, cells in sheet.rows.items()}
    return replace(sheet, rows={row: cells for row, cells in rows.items() if cells})


def _is_download(file: FileSheets) -> bool:
    """Return whether any row has the header of `KIND`, and all `FIRST_COLUMNS` but at most one.

    A person may have added a title, moved the columns, or deleted the names.
    """
    fields = {
        in_language(header_of(name), language): name for name in FIRST_COLUMNS for language in LANGUAGES
    }
    for sheet in file.sheets:
        for cells in sheet.rows.values():
            found = {fields[text] for text in cells.values() if text in fields}
            if KIND in found and len(found) >= len(FIRST_COLUMNS) - 1:
                return True
    return False
