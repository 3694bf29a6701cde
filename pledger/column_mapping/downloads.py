"""Defines the columns of an exported table of records (a *download*), and refuses to import such a table.

A download shows the ledger on one day. Its records may have been withdrawn or corrected since, and an import
could sign them again. The header alone identifies a download, in every language and release.

Rejected: a checksum in each row, to import only the edited rows. It was a second way to correct records, and
the hash confirmed a guess about the pupil's name.
"""

from __future__ import annotations

from ledger.sentence import Sentence
from pledger.drafts.rows import LOCAL_ID
from pledger.errors import no_list
from pledger.i18n import LANGUAGES, in_language
from pledger.sheets.reader import FileSheets, read_sheets
from pledger.spoken import text as english_text

KIND = "kind"
FIRST_COLUMNS = (LOCAL_ID, "name", "class", KIND)
"""The columns with which each table of a download begins. The record's fields follow."""

_HEADERS = {
    KIND: Sentence("Kind of record"),
    "class_level": Sentence("Year group"),
}
"""Headers that differ from the labels of forms. In Russian, class and level have the same label."""


def header_of(name: str) -> str:
    """Return the English header of a field's column."""
    return _HEADERS.get(name) or english_text("label", name) or name


def title_of_kind(kind: str) -> str:
    """Return the English text of a cell in the column `KIND`."""
    return english_text("title", kind) or kind


def read_list(data: bytes, file: str, encoding: str) -> FileSheets:
    """Return the sheets of a file that a person or a feed imports. ``file`` is its name in messages.

    Raises `ListMalformed` if the file cannot be read, or if any of its sheets is a download.
    """
    sheets = read_sheets(data, file, encoding)
    if _is_download(sheets):
        text = Sentence("the file was downloaded from pledger, so its records have been signed before")
        raise no_list(file, text).with_advice("list.download")
    return sheets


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
