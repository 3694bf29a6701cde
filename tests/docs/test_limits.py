"""Tests that the table of limits has the figures of the code."""

from cli.commands.school import import_dialog, receipt
from cli.office.pages import verify
from cli.office.web import state
from ledger import json_reader, toml_reader
from ledger.governance import roster
from ledger.proofs import sample, saved_file
from ledger.tlog import note
from node import rate_limits
from node.api import routes
from pledger.audit import policy_file
from pledger.base import keyfile
from pledger.drafts import cells
from pledger.protocol import letterhead, upload
from pledger.sheets import limits, reader
from pledger.workspace.store import folder, scans
from pledger.workspace.sync.colleagues import file as colleagues_file
from pledger.workspace.tasks.recording import json_lines
from tests.docs.named_tests import ROOT

UNITS = {"": 1, "KiB": 2**10, "MiB": 2**20}
LIMITS = {
    "size of the file": cells.FILE_BYTES_MAX,
    "unpacked size of XLSX and ODS": limits.UNPACKED_BYTES_MAX,
    "sheets": limits.SHEETS_MAX,
    "rows with values in all sheets, with the headers": cells.ROWS_MAX,
    "rows of a sheet with the empty ones, and lines of CSV": limits.LINES_MAX,
    "columns with values in a sheet": limits.COLUMNS_MAX,
    "cells: rows times columns, added over the sheets": limits.CELLS_MAX,
    "marks in all rows": cells.ROWS_MAX,
    "characters in an imported cell": cells.CELL_CHARS_MAX,
    "nested tags in XLSX and ODS": limits.XML_DEPTH_MAX,
    "nested tags in a web page": limits.HTML_DEPTH_MAX,
    "memory for reading the file, except on macOS": reader.MEMORY_BYTES_MAX,
    "seconds of processor time for reading the file": reader.TIME_S_MAX,
    "size of the input": cells.FILE_BYTES_MAX,
    "lines": cells.ROWS_MAX,
    "size of a line": json_lines.LINE_BYTES_MAX,
    "levels of nesting in a line": json_reader.DEPTH_MAX,
    "facts or pupils": cells.ROWS_MAX,
    "size of a TOML file": toml_reader.BYTES_MAX,
    "size of `staff.toml`": folder.SETTINGS_BYTES_MAX,
    "size of `office.toml`": state.BYTES_MAX,
    "dots in a key": toml_reader.DOTS_MAX,
    "keys of a table, or items of a list": toml_reader.MEMBERS_MAX,
    "levels of tables and lists": json_reader.DEPTH_MAX,
    "size of a roster or a record schema": roster.ROSTER_BYTES_MAX,
    "size of an award, a certificate or a family's saved file": saved_file.FILE_BYTES_MAX,
    "values and keys, counted as the characters `,` `:` `[` `{`": json_reader.VALUES_MAX,
    "levels of objects and lists": json_reader.DEPTH_MAX,
    "saved column mapping (`--reading`)": import_dialog.READING_BYTES_MAX,
    "records in an auditor's sample": sample.RECORDS_MAX,
    "unpacked size of a sample": sample.BYTES_MAX,
    "an agency's file of grants": saved_file.FILE_BYTES_MAX,
    "key file": keyfile.FILE_BYTES_MAX,
    "passphrase file": keyfile.PASSPHRASE_BYTES_MAX,
    "signatures of a roster": note.NOTE_BYTES_MAX,
    "list of outside witnesses": policy_file.POLICY_BYTES_MAX,
    "receipt for `prove --receipt`": receipt.PROOF_BYTES_MAX,
    "a colleague's file": colleagues_file.BYTES_MAX,
    "dossier that is checked in the office": verify.DOSSIER_BYTES_MAX,
    "scan that a workspace keeps; of a larger scan it keeps the checksum": scans.BYTES_MAX,
    "emblem on diplomas, a PNG or JPEG": letterhead.EMBLEM_BYTES_MAX,
    "pixels on a side of an emblem": letterhead.EMBLEM_PIXELS_MAX,
    "size of the request": routes.REQUEST_BYTES_MAX,
    "size of the saved file, or of its proof": upload.STRANGER_BYTES_MAX,
    "checks a second from one address": rate_limits.ASKER_CHECKS.per_second,
    "checks at once from one address": rate_limits.ASKER_CHECKS.burst,
}


def test_the_table_has_the_limits_of_the_code() -> None:
    lines = (ROOT / "docs/reference/LIMITS.md").read_text().splitlines()
    stated = {}
    for row in [line for line in lines if line.startswith("|")][2:]:
        _, _, what, limit, _ = map(str.strip, row.split("|"))
        number, _, unit = limit.partition(" ")
        stated[what] = int(number.replace(",", "")) * UNITS[unit]
    assert stated == LIMITS
