"""Reads the sheets of an XLSX workbook.

A workbook is an archive of XML parts. The names of the parts differ between programs, and only relations say
which part is a sheet. Names are compared without regard to case (ECMA-376, part 2).

Rejected libraries: openpyxl refuses workbooks that Excel opens, because of a style without a fill or a part
name in capital letters. python-calamine does not tell number formats, errors, or struck-out text.
"""

from __future__ import annotations

import posixpath
import re
import zipfile
from collections.abc import Iterator
from urllib.parse import unquote

from lxml import etree

from pledger.sheets.limits import Tally, check_cells
from pledger.sheets.sheet import BUILT_IN_FORMATS, FIRST_DAYS, Sheet, Shown, column_of, shown_number
from pledger.sheets.xml_stream import Element, read_elements

_CELL = re.compile("([A-Z]{1,3})([1-9][0-9]{0,6})")
_ESCAPED = re.compile("_x([0-9A-Fa-f]{4})_")
_ROW_START = re.compile(rb"<(?:x:)?row\b")
_VALUE = re.compile(rb"</(?<!></)(?:x:)?[vt]>(?:</(?:x:)?is>)?</(?:x:)?c>")
"""Matches the end of a cell with a value. Microsoft's library writes the prefix."""
_YES = ("1", "true")
_COLUMNS_MAX = 16_384
"""Number of columns that the format has."""


class Workbook:
    """An archive that may be a workbook. The methods raise errors of any class if it is damaged."""

    def __init__(self, archive: zipfile.ZipFile) -> None:
        """Index the parts of the archive, and find the part that lists the sheets."""
        self._archive = archive
        self._parts = {_normal_path(name): name for name in archive.namelist()}
        if len(self._parts) < len(archive.namelist()):
            raise ValueError("repeated parts")
        self._path = dict(self._relations("").values()).get("officeDocument", "")
        self._first_day = FIRST_DAYS[0]
        self._texts: dict[str, Shown] = {}
        self._styles: list[tuple[str, bool]] = []
        """For each cell style: the number format, and whether the font is struck out."""

    @property
    def is_workbook(self) -> bool:
        """Whether the archive has a main part in XML that lists sheets."""
        return self._path.endswith(".xml") and any(True for _ in self._elements(self._path, "sheet"))

    def sheets(self) -> Iterator[Sheet]:
        """Yield all sheets in the order of their tabs."""
        relations = self._relations(self._path)
        tabs = list(self._tabs(relations))
        paths = dict(relations.values())
        if (shared := paths.get("sharedStrings", "")) in self._parts:
            check_cells(self._archive.read(self._parts[shared]).count(b"</si>"))
        texts = self._elements(shared, "si")
        self._texts = {str(number): _text_of(item) for number, item in enumerate(texts)}
        self._read_styles(paths.get("styles", ""))
        if any(item.get("date1904") in _YES for item in self._elements(self._path, "workbookPr")):
            self._first_day = FIRST_DAYS[1]
        for path, sheet in tabs:
            self._read_cells(path, sheet)
            yield sheet

    def _tabs(self, relations: dict[str, tuple[str, str]]) -> Iterator[tuple[str, Sheet]]:
        """Yield the path of each sheet, and the sheet without cells. Raises `Malformed` at a limit."""
        tally = Tally()
        for item in self._elements(self._path, "sheet"):
            said = {str(name).rpartition("}")[2]: str(value) for name, value in item.items()}
            _, path = relations[said["id"]]
            tally.begin_sheet(said["name"])
            tally.add_markup(self._archive.read(self._parts[path]), _ROW_START, _VALUE)
            yield path, Sheet(name=said["name"], is_hidden=said.get("state", "visible") != "visible")

    def _elements(self, path: str, *tags: str) -> Iterator[Element]:
        """Yield the elements with ``tags`` from an XML file in the archive, if that file exists."""
        if path in self._parts:
            with self._archive.open(self._parts[path]) as stream:
                yield from read_elements(stream, *(f"{{*}}{tag}" for tag in tags))

    def _relations(self, path: str) -> dict[str, tuple[str, str]]:
        """Return role and path of each part that a part refers to, by id; "" means the archive."""
        folder, name = posixpath.split(path)
        return {
            item.get("Id", ""): (
                item.get("Type", "").rpartition("/")[2],
                _normal_path(posixpath.join("/", folder, unquote(item.get("Target", "")))),
            )
            for item in self._elements(posixpath.join(folder, "_rels", f"{name}.rels"), "Relationship")
        }

    def _read_styles(self, path: str) -> None:
        codes = dict(BUILT_IN_FORMATS)
        struck = list[bool]()
        for group in self._elements(path, "numFmts", "fonts", "cellXfs"):
            for item in group.iterfind("{*}numFmt"):
                codes[int(item.get("numFmtId", "0"))] = item.get("formatCode", "")
            struck += map(_is_struck, group.iterfind("{*}font"))
            for item in group.iterfind("{*}xf"):
                font = int(item.get("fontId", "0"))
                code = codes.get(int(item.get("numFmtId", "0")), "")
                self._styles.append((code, font < len(struck) and struck[font]))

    def _read_cells(self, path: str, sheet: Sheet) -> None:
        row = 0
        areas = list[tuple[int, int, int, int]]()
        for item in self._elements(path, "row", "col", "mergeCell"):
            tag = etree.QName(item).localname
            is_hidden = item.get("hidden") in _YES or float(item.get("ht") or item.get("width") or 1) == 0
            if tag == "row":
                number = int(item.get("r") or row + 1)
                if number <= row:
                    raise ValueError(f"row {number}")
                row = number
                self._read_row(item, row, sheet)
                if is_hidden:
                    sheet.hidden_rows.add(row)
            elif tag == "col" and is_hidden:
                last = min(int(item.get("max", "0")), _COLUMNS_MAX)
                sheet.hidden_columns.update(range(int(item.get("min", "1")), last + 1))
            elif len(corners := _CELL.findall(item.get("ref", ""))) == 2:
                (left, top), (right, bottom) = corners
                areas.append((int(top), column_of(left), int(bottom), column_of(right)))
        sheet.merge(areas)

    def _read_row(self, element: Element, row: int, sheet: Sheet) -> None:
        column = 0
        for cell in element.iterfind("{*}c"):
            column += 1
            if name := cell.get("r"):
                place = _CELL.fullmatch(name)
                if place is None or int(place[2]) != row or column_of(place[1]) < column:
                    raise ValueError(f"cell {name[:12]!r}")
                column = column_of(place[1])
            if len(cell):
                sheet.put(row, column, *self._shown(cell))

    def _shown(self, cell: Element) -> Shown:
        """Return a cell's displayed text, and a flag such as "formula", "error" or "struck" ("" if none)."""
        parts = {str(part.tag).rpartition("}")[2]: part for part in cell}
        stored = (parts["v"].text or "") if "v" in parts else ""
        style = int(cell.get("s") or 0)
        code, is_struck = self._styles[style] if style < len(self._styles) else ("", False)
        shown: Shown = stored, ""
        match cell.get("t", "n"):
            case "s" if stored:
                shown = self._texts[stored]
            case "inlineStr" if "is" in parts:
                shown = _text_of(parts["is"])
            case "n" if stored:
                shown = shown_number(float(stored), code, self._first_day)
            case "n" if "f" in parts:
                shown = "=", "no_result"
            case "d":
                shown = stored.partition("T")[0], ""
            case "b":
                shown = ("TRUE" if stored in _YES else "FALSE"), ""
            case "e":
                shown = stored, "error"
        text, oddity = shown
        if is_struck:
            return text, "struck"
        return text, "formula" if "f" in parts and oddity in ("", "rounded") else oddity


def _text_of(item: Element) -> Shown:
    """Return a cell's text without struck-out parts and without Japanese phonetic guides (furigana)."""
    runs = [(item.findtext("{*}t") or "", False)]
    runs += [(run.findtext("{*}t") or "", _is_struck(run.find("{*}rPr"))) for run in item.iterfind("{*}r")]
    kept = "".join(text for text, is_struck in runs if not is_struck).strip()
    text = _ESCAPED.sub(_escaped_character, kept or "".join(text for text, _ in runs))
    return text, "" if kept else "struck"


def _escaped_character(match: re.Match[str]) -> str:
    """Return the character for a code such as ``_x000D_``. A lone surrogate becomes "?"."""
    return chr(int(match[1], 16)).encode(errors="replace").decode()


def _is_struck(font: Element | None) -> bool:
    strike = None if font is None else font.find("{*}strike")
    return strike is not None and strike.get("val", "1") in _YES


def _normal_path(path: str) -> str:
    return posixpath.normpath(path.replace("\\", "/")).strip("/").lower()
