"""Detects a file's format from the content, and reads the sheets. This is the program of the child process.

The readers limit rows and cells, but neither time nor memory. Other modules call
`pledger.sheets.reader.read_sheets`, which does.
"""

import io
import os
import re
import sys
import zipfile
from dataclasses import dataclass, field, replace

import msgspec

from ledger.errors import Malformed
from ledger.sentence import Sentence, pack
from pledger.base.system import forbid_core_dumps, limit_own_process
from pledger.drafts.cells import clean
from pledger.errors import ListMalformed, no_list
from pledger.i18n import Language
from pledger.sheets.csv_text import LegacyText, decode, read_csv
from pledger.sheets.limits import UNPACKED_BYTES_MAX, Tally
from pledger.sheets.sheet import Sheet
lazy from pledger.sheets.ods import read_ods
lazy from pledger.sheets.web_page import read_page
lazy from pledger.sheets.xls import read_xls
lazy from pledger.sheets.xlsx import Workbook
lazy from pledger.sheets.xml_2003 import read_xml_2003

_ARCHIVE = b"PK\x03\x04"
_OLD_WORKBOOKS = (
    b"\xd0\xcf\x11\xe0",
    b"\x09\x00\x04\x00",
    b"\x09\x02\x06\x00",
    b"\x09\x04\x06\x00",
    b"\x09\x08",
)
"""First bytes of XLS files: with the compound file container, and the older formats without it."""
_PAGE = re.compile(r"\s*<(?:!--|!doctype|\?xml|[a-z][\w:.-]*[\s>])", re.IGNORECASE)
_HTML = re.compile(r"<(?:!doctype )?html\b|\A\s*<(?:head|body|meta|title|script|div|p|h\d)\b", re.IGNORECASE)
_XML_2003 = re.compile(r"(?>\s+|<\?.*?\?>|<!--.*?-->)*+<(?:\w+:)?Workbook\b", re.DOTALL)
_CTF = re.compile(r"<CTfile\b")
_JSON = re.compile(r'\s*[\[{][\s\[{]*"')
_FOREIGN = (
    (b"%PDF", "a PDF"),
    (b"{\\rtf", Sentence("a text document (RTF)")),
    (b"\x1f\x8b", Sentence("a compressed archive")),
    (b"7z\xbc\xaf", Sentence("a compressed archive")),
    (b"Rar!", Sentence("a compressed archive")),
    (b"PK\x05\x06", Sentence("an empty ZIP archive")),
    (b"\x89PNG", Sentence("a picture")),
    (b"\xff\xd8\xff", Sentence("a picture")),
)
_FOREIGN_PARTS = {
    "xl/workbook.bin": Sentence("a binary workbook (XLSB)"),
    "word/document.xml": Sentence("a Word document"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadResult:
    """What the child process that parses a file returns: the sheets, or an error.

    Its messages are serialised with `ledger.sentence.pack`.
    """

    sheets: list[Sheet] = field(default_factory=list)
    legacy: LegacyText | None = None
    problem: str = ""
    """Why the file cannot be read as a list; ``row`` and ``value`` say where."""
    row: int | None = None
    value: str = ""
    advice_code: str = ""


def outcome_of(data: bytes, file: str, encoding: str, language: Language) -> bytes:
    """Return the `ReadResult` of reading a file, as JSON. ``file`` is its name in messages."""
    try:
        sheets, legacy = _read(data, file, encoding, language)
        sheets = [replace(sheet, name=clean(sheet.name)) for sheet in sheets]
        if any(map(_lacks_roles, sheets)):
            what = Sentence("a OneRoster list of users that does not tell pupils from parents and staff")
            raise _export_error(file, what)
        _check_size(sheets)
        return msgspec.json.encode(ReadResult(sheets=sheets, legacy=legacy))
    except ListMalformed as error:
        [problem] = error.problems
        return msgspec.json.encode(
            ReadResult(
                problem=pack(problem.text),
                row=problem.row,
                value=problem.value,
                advice_code=error.advice_code,
            )
        )
    except Malformed as error:
        return msgspec.json.encode(ReadResult(problem=pack(str(error))))
    except MemoryError, SystemError:  # a library that gets no memory may raise either
        os._exit(1)  # without memory, Python can loop for ever while it passes an exception on
    except Exception:  # noqa: BLE001 - on damaged input, libraries raise even AssertionError
        text = Sentence("the file is damaged, or protected by a password: save it again as XLSX")
        return msgspec.json.encode(ReadResult(problem=pack(text)))


def _check_size(sheets: list[Sheet]) -> None:
    tally = Tally()
    for sheet in sheets:
        tally.begin_sheet(sheet.name)
        tally.add(len(sheet.columns), len(sheet.rows))


def _read(data: bytes, file: str, encoding: str, language: Language) -> tuple[list[Sheet], LegacyText | None]:
    """Return the sheets of a file, and any encoding other than Unicode. Libraries are loaded when needed."""
    for magic, what in _FOREIGN:
        if data.startswith(magic):
            raise _foreign_error(file, what)
    if data.startswith(_ARCHIVE):
        return _read_archive(zipfile.ZipFile(io.BytesIO(data)), file), None
    if data.startswith(_OLD_WORKBOOKS):
        return read_xls(data, lambda texts: decode(texts, file, encoding, language))
    decoded = decode(data, file, encoding, language)
    return _read_text(decoded.text, file), decoded.legacy


def _read_text(text: str, file: str) -> list[Sheet]:
    if _JSON.match(text):
        raise no_list(file, Sentence("the file is JSON, not a table")).with_advice("list.json")
    if not _PAGE.match(text):
        return [read_csv(text)]
    if _CTF.search(text):
        raise _export_error(file, Sentence("a Common Transfer File (CTF)"))
    if _XML_2003.match(text):
        return list(read_xml_2003(text))
    if (sheet := read_page(text)) is None:
        if not _HTML.search(text):
            raise _export_error(file, Sentence("XML data"))
        raise _foreign_error(file, Sentence("a web page without a table"))
    return [sheet]


def _read_archive(archive: zipfile.ZipFile, file: str) -> list[Sheet]:
    if sum(part.file_size for part in archive.infolist()) > UNPACKED_BYTES_MAX:
        raise Malformed(
            "the file unpacks to more than {size} MiB: save it as CSV UTF-8, or split it into parts",
            UNPACKED_BYTES_MAX // 2**20,
        )
    names = archive.namelist()
    if "content.xml" in names:
        styles = archive.read("styles.xml") if "styles.xml" in names else b""
        return list(read_ods(archive.read("content.xml"), styles))
    if (workbook := Workbook(archive)).is_workbook:
        return list(workbook.sheets())
    if any(b"sourcedId" in archive.open(name).read(20) for name in names if name.endswith(".csv")):
        raise _export_error(file, Sentence("a OneRoster archive, whose tables refer to each other"))
    known = (what for name, what in _FOREIGN_PARTS.items() if name in names)
    raise _foreign_error(file, next(known, Sentence("a ZIP archive")))


def _foreign_error(file: str, what: str) -> ListMalformed:
    return no_list(file, Sentence("the file is {what}, not a list: save it as XLSX or CSV UTF-8", what))


def _lacks_roles(sheet: Sheet) -> bool:
    """Return whether a sheet lists the users of OneRoster 1.2, which keeps the roles in another file."""
    header = set(sheet.rows.get(1, {}).values())
    return header >= {"sourcedId", "givenName", "familyName"} and "role" not in header


def _export_error(file: str, what: str) -> ListMalformed:
    text = Sentence(
        "the file is {what}. It cannot be imported: export the pupils or their marks from your system as a "
        "single table, in XLSX or CSV",
        what,
    )
    return no_list(file, text)


def main() -> None:
    """Read a file from standard input, and write a `ReadResult`. Exit with an error if memory runs out.

    The arguments are the limits of memory in bytes, and of processor time in seconds. The first line of the
    input is JSON with the file's name, its encoding and the language: other users could read arguments, and
    the name may be a child's.
    """
    forbid_core_dumps()
    limit_own_process(int(sys.argv[1]), int(sys.argv[2]))
    request = msgspec.json.decode(sys.stdin.buffer.readline(), type=tuple[str, str, Language])
    sys.stdout.buffer.write(outcome_of(sys.stdin.buffer.read(), *request))


if __name__ == "__main__":
    main()
