"""Reads workbooks (XLSX) as rows of cells, as `pledger.imports.csv_text` reads text.

A workbook is an archive of XML parts. The names of the parts differ between programs, and only relations say
which part is a sheet. Names are compared without regard to case (ECMA-376, part 2).

A few bytes can unpack to gigabytes, so the unpacked size of each part is counted. Document types are refused,
so entities in XML cannot expand.

Rejected library: openpyxl refuses workbooks that Excel opens, because of a style without a fill or a part
name in capital letters.
"""

from __future__ import annotations

import datetime
import io
import posixpath
import re
import zipfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, reduce
from typing import NamedTuple
from urllib.parse import unquote
from xml.parsers import expat

from ledger.sentence import Sentence
from pledger.drafts.cells import clean
from pledger.errors import no_list
from pledger.imports.sheet import (
    FIRST_DAYS,
    Merge,
    Sheet,
    SheetCells,
    Value,
    boolean_value,
    date_value,
    error_value,
    no_sheet_error,
    number_value,
    reporting_damage,
    shown_format,
)

PARTS_MAX = 2_000
"""Most parts of an archive. A workbook with pictures has some hundred."""
UNPACKED_BYTES_MAX = 128 * 1024 * 1024
"""Largest size of all unpacked parts. 50,000 rows of twenty columns are 60 MB of XML."""

_PACKINGS = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
_UNPACK_STEP = 1024 * 1024

Attributes = dict[str, str]


class Relation(NamedTuple):
    """A reference from one part to another part: the role (``worksheet``) and the path."""

    role: str
    path: str


class Package:
    """The parts of an archive. Each part is unpacked on request, and the total size is limited."""

    def __init__(self, archive: zipfile.ZipFile, file: str) -> None:
        """Index a workbook's ZIP archive; raise `ListMalformed` for too many or doubled files."""
        self._archive, self._file, self._left = archive, file, UNPACKED_BYTES_MAX
        self._parts = {_normal_path(part.filename): part for part in archive.infolist()}
        if len(archive.infolist()) > PARTS_MAX or len(self._parts) < len(archive.infolist()):
            raise no_list(
                file,
                Sentence("an archive with too many or repeated parts, not a workbook"),
            )

    def __contains__(self, path: str) -> bool:
        return _normal_path(path) in self._parts

    def unpack(self, path: str) -> bytes:
        """Unpack a file of the archive. Raises `ListMalformed` if all files together are too large."""
        part = self._parts[_normal_path(path)]
        if part.compress_type not in _PACKINGS:
            raise NotImplementedError(Sentence("packed in a way that no spreadsheet uses"))
        pieces = []
        with self._archive.open(part) as stream:
            while piece := stream.read(_UNPACK_STEP):
                pieces.append(piece)
                self._left -= len(piece)
                if self._left < 0:
                    raise no_list(
                        self._file,
                        Sentence(
                            "unpacks to over {unpacked_bytes_max} MiB: is it a list?",
                            UNPACKED_BYTES_MAX // 2**20,
                        ),
                    )
        return b"".join(pieces)

    def relations(self, path: str = "") -> dict[str, Relation]:
        """Return the references from a file of the archive to other files, by id; "" means the archive."""
        folder, name = posixpath.split(path)
        relations: dict[str, Relation] = {}

        def start(tag: str, attributes: Attributes) -> None:
            """Store the role and the path of a ``Relationship`` element."""
            if tag == "Relationship":
                target = posixpath.join("/", folder, unquote(attributes["Target"]))
                role = attributes["Type"].rpartition("/")[2]
                relations[attributes["Id"]] = Relation(role, posixpath.normpath(target))

        source = posixpath.join(folder, "_rels", f"{name}.rels")
        if source in self:
            read_xml(self.unpack(source), start)
        return relations


def read_xml(
    xml: bytes,
    start: Callable[[str, Attributes], None],
    end: Callable[[str], None] = lambda _: None,
    text: Callable[[str], None] = lambda _: None,
) -> None:
    """Read XML and call ``start``, ``end`` and ``text`` for the tags and texts. Tags have no prefix.

    Raises `ValueError` for a document type, because a document type could declare entities.
    """
    parser = expat.ParserCreate()
    parser.buffer_text = True
    parser.StartElementHandler = lambda tag, attributes: start(tag.rpartition(":")[2], attributes)
    parser.EndElementHandler = lambda tag: end(tag.rpartition(":")[2])
    parser.CharacterDataHandler = text
    parser.StartDoctypeDeclHandler = _refuse_doctype
    parser.Parse(xml, True)


def _refuse_doctype(*_: object) -> None:
    """Raise `ValueError`, because the XML declares a document type."""
    raise ValueError("it declares a document type")


def _normal_path(path: str) -> str:
    """Return a path in the form in which names of parts are compared."""
    return path.replace("\\", "/").strip("/").lower()


_WORKBOOK = "officeDocument"
_SHARED_PARTS = ("sharedStrings", "styles")
_OTHERS = (
    ("xl/workbook.bin", Sentence("a binary workbook (XLSB)")),
    ("content.xml", Sentence("an OpenDocument file")),
    ("word/document.xml", Sentence("a Word document")),
)
_REFERENCE = re.compile("([A-Z]{1,3})([1-9][0-9]{0,6})")
_AREA = re.compile("([A-Z]{1,3})([1-9][0-9]{0,6}):([A-Z]{1,3})([1-9][0-9]{0,6})")
_ESCAPED = re.compile("_x([0-9A-Fa-f]{4})_")
_YES = ("1", "true")


@dataclass(frozen=True, slots=True, kw_only=True)
class _WorkbookTables:
    """A workbook's shared texts, number formats and first day, which the cells of all sheets refer to."""

    texts: Mapping[str, str]
    formats: Sequence[str]
    """The number format of each cell style: the number of a built-in format, or the code of a format."""
    first_day: datetime.date
    """The day from which dates are counted."""


class Workbook:
    """A workbook. Sheets are read on request."""

    def __init__(self, data: bytes, file: str) -> None:
        """Open an XLSX file and read texts, formats and sheet names; raise `ListMalformed` if invalid."""
        self._file = file
        with reporting_damage(file):
            self._package = Package(zipfile.ZipFile(io.BytesIO(data)), file)
            path = next(
                (
                    relation.path
                    for relation in self._package.relations().values()
                    if relation.role == _WORKBOOK
                ),
                "",
            )
            other_kind = next((other_kind for name, other_kind in _OTHERS if name in self._package), "")
            if other_kind or path not in self._package:
                other_kind = other_kind or Sentence("a ZIP archive, not a workbook")
                raise no_list(
                    file,
                    Sentence("{what}: save the list as XLSX or CSV UTF-8, and import that", other_kind),
                )
            self._read_shared(path)

    def _read_shared(self, path: str) -> None:
        """Read all parts that are not sheets: the list of sheets, shared texts, and styles."""
        parts = self._package.relations(path)
        roles = {
            role: self._package.unpack(place)
            for role, place in parts.values()
            if role in _SHARED_PARTS and place in self._package
        }
        first_day = FIRST_DAYS[0]
        self.sheets: dict[str, str] = {}
        """The path of each sheet by its name, in the order of the tabs."""
        hidden: set[str] = set()

        def start(tag: str, attributes: Attributes) -> None:
            """Note the workbook's date system, and the name, path and visibility of each sheet."""
            nonlocal first_day
            if tag == "workbookPr" and attributes.get("date1904") in _YES:
                first_day = FIRST_DAYS[1]
            if tag == "sheet":
                sheet_attributes = {key.rpartition(":")[2]: clean(value) for key, value in attributes.items()}
                self.sheets[sheet_attributes["name"]] = parts[sheet_attributes["id"]].path
                if sheet_attributes.get("state", "visible") != "visible":
                    hidden.add(sheet_attributes["name"])

        read_xml(self._package.unpack(path), start)
        self.visible = [name for name in self.sheets if name not in hidden]
        texts, styles = roles.get("sharedStrings"), roles.get("styles")
        self._shared = _WorkbookTables(
            texts=_read_texts(texts) if texts else {},
            formats=_read_formats(styles) if styles else [],
            first_day=first_day,
        )

    def read(self, sheet: str) -> Sheet:
        """Return the sheet with this name. Raises `ListMalformed` if the sheet is missing or damaged."""
        path = self.sheets.get(sheet, "")
        if path not in self._package:
            raise no_sheet_error(self._file, sheet, self.sheets)
        reader = _SheetReader(self._shared, self._file)
        with reporting_damage(self._file):
            read_xml(self._package.unpack(path), reader.start, reader.end, reader.text)
        return reader.cells.sheet()


def _read_texts(xml: bytes) -> dict[str, str]:
    """Parse the workbook's table of shared strings; return the texts by their numbers."""
    texts: dict[str, str] = {}
    pieces: list[str] = []
    is_text = False

    def start(tag: str, _: Attributes) -> None:
        """Note whether the element contains text."""
        nonlocal is_text
        is_text = tag == "t"

    def end(tag: str) -> None:
        """Store the collected text at the end of a shared string."""
        nonlocal is_text
        is_text = False
        if tag == "si":
            texts[str(len(texts))] = _unescaped(pieces)
            pieces.clear()

    read_xml(xml, start, end, lambda text: pieces.append(text) if is_text else None)
    return texts


def _unescaped(pieces: Sequence[str]) -> str:
    """Return a text with codes like ``_x000D_`` replaced by characters."""
    text = "".join(pieces)
    return clean(_ESCAPED.sub(lambda found: chr(int(found[1], 16)), text) if "_x" in text else text)


def _read_formats(xml: bytes) -> list[str]:
    """Return the number format of each cell style."""
    codes: dict[str, str] = {}
    formats: list[str] = []
    is_of_cells = False

    def start(tag: str, attributes: Attributes) -> None:
        """Note a custom number format, or add the format of a cell style."""
        nonlocal is_of_cells
        if tag == "numFmt":
            codes[attributes["numFmtId"]] = shown_format(attributes["formatCode"])
        elif tag == "xf" and is_of_cells:
            number = attributes.get("numFmtId", "0")
            formats.append(codes.get(number, number))
        elif tag in ("cellXfs", "cellStyleXfs"):
            is_of_cells = tag == "cellXfs"

    read_xml(xml, start)
    return formats


class _SheetReader:
    """Receives the XML of a sheet tag by tag, and collects the cells."""

    def __init__(self, shared: _WorkbookTables, file: str) -> None:
        """Start an empty sheet. ``shared`` has the workbook's texts and formats."""
        self._shared, self.cells = shared, SheetCells(file)
        self._row = self._column = 0
        self._cell: Attributes = {}
        self._pieces: list[str] = []
        self._is_text = self._is_formula = False

    def start(self, tag: str, attributes: Attributes) -> None:
        """Begin a row, cell, value or formula at an opening XML tag, or note a merged area."""
        if tag == "c":
            self._enter_cell(attributes)
        elif tag in ("v", "t"):
            self._is_text = True
        elif tag == "f":
            self._is_formula = True
        elif tag == "row":
            self._enter_row(attributes)
        elif tag == "mergeCell" and (area := _AREA.fullmatch(attributes.get("ref", ""))):
            left, right = _number_of(area[1]) - 1, _number_of(area[3]) - 1
            self.cells.merges.append(Merge(int(area[2]), left, int(area[4]), right))

    def text(self, data: str) -> None:
        """Collect the text of the current cell's value."""
        if self._is_text:
            self._pieces.append(data)

    def end(self, tag: str) -> None:
        """Store the current cell's value when the cell's XML element ends."""
        self._is_text = False
        if tag == "c" and (self._pieces or self._is_formula):
            value = self._value()
            value = value.of_formula() if self._is_formula else value
            self.cells.put(self._row, self._column - 1, value)

    def _enter_row(self, attributes: Attributes) -> None:
        """Begin a row. Raises `ValueError` if the rows are not in order."""
        number = int(attributes.get("r", self._row + 1))
        if number <= self._row:
            raise ValueError(f"row {number}")
        self._row, self._column = number, 0
        if attributes.get("hidden") in _YES:
            self.cells.hidden_rows.add(number)

    def _enter_cell(self, attributes: Attributes) -> None:
        """Begin a cell. Raises `ValueError` if the cells are not in order."""
        column = self._column + 1
        if place := attributes.get("r"):
            reference = _REFERENCE.fullmatch(place)
            if reference is None or int(reference[2]) != self._row or _number_of(reference[1]) < column:
                raise ValueError(f"cell {place[:12]!r}")
            column = _number_of(reference[1])
        self._column, self._cell = column, attributes
        self._pieces, self._is_formula = [], False

    def _value(self) -> Value:
        """Return the value of the current cell, by its type."""
        text = "".join(self._pieces)
        match self._cell.get("t", "n"):
            case "s" if text:
                return Value(self._shared.texts[text])
            case "n" if text:
                style = int(self._cell.get("s", 0))
                form = self._shared.formats[style] if style < len(self._shared.formats) else "0"
                return number_value(float(text), form, self._shared.first_day)
            case "d":
                return date_value(text)
            case "b":
                return boolean_value(text in _YES)
            case "e":
                return error_value(text)
            case _:
                return Value(_unescaped(self._pieces))


@cache
def _number_of(letters: str) -> int:
    """Return the number of a column, counted from 1: 28 for ``AB``."""
    return reduce(lambda number, letter: number * 26 + ord(letter) - ord("A") + 1, letters, 0)
