"""Decodes the bytes of a text file and splits CSV text into rows of cells.

A row that cannot be split has a fault, and splitting continues with the next row.

The encoding is UTF-8, UTF-16 (known by the byte order mark), or the encoding of a spreadsheet: windows-1251
in Russia, windows-1250 and windows-1252 west of Russia. Any bytes can be decoded with a spreadsheet's
encoding, and most results are nonsense. So the text is accepted only if it looks like a language, and a word
of the text is shown for a person to check. Users must name any further encoding.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import count
from types import MappingProxyType
from typing import NamedTuple

from ledger.sentence import Sentence
from pledger.drafts.cells import clean
from pledger.errors import no_list

ENCODINGS = (
    *("utf-8", "utf-16", "windows-1251", "windows-1250", "windows-1252", "koi8-r", "cp866", "mac-cyrillic"),
)
"""Values of the option ``--encoding``."""

_MARKS = ((b"\xef\xbb\xbf", "utf-8"), (b"\xff\xfe", "utf-16-le"), (b"\xfe\xff", "utf-16-be"))
_RUSSIAN = "windows-1251"
_ODD = re.compile(
    r"[^\x01-\x7fА-Яа-яЁё«»–—…№“”„°§\xa0’]|[а-яё][А-ЯЁ]|[»”…–—№][а-яё]|[A-Za-z][А-Яа-яЁё][A-Za-z]"
)
"""Matches text that no Russian text contains: other signs (cp866), пРИВЕТ (koi8-r), —идоров (mac-cyrillic),
Mьller (accents)."""
_WORD = re.compile("[А-Яа-яЁё]+[А-Яа-яЁё ]{0,30}")
_CENTRAL, _WESTERN = "windows-1250", "windows-1252"
_OF_CENTRAL = re.compile("[³¹£¯¥Ÿšž]")
"""Characters that windows-1252 shows for Polish, Czech and Slovak letters."""
_ACCENTED = re.compile(r"[^\W\d_]*[^\W\d_a-zA-Z][^\W\d_]*")
_ACCENTS_MAX = 0.2
"""Largest share of accented letters in a text. A Russian text in the wrong encoding has only accented
letters."""
_LINE_END = re.compile(rb"\r\n|\n|\r")


@dataclass(frozen=True, slots=True)
class DecodedText:
    """A decoded text without the byte order mark, and a remark for the user ("" if there is none)."""

    text: str
    remark: str = ""


def decode(data: bytes, file: str, encoding: str = "") -> DecodedText:
    """Decode the bytes of a text file by its byte order mark, else by ``encoding``, else as UTF-8 or by a
    guess.

    Raises `ListMalformed` if the bytes are not text in the encoding; the error names the row and what to do.
    """
    for mark, name in _MARKS:
        if data.startswith(mark):
            _check_same(encoding, name, file)
            return DecodedText(_decode_strictly(data[len(mark) :], name, file))
    if encoding:
        return DecodedText(_decode_strictly(data, encoding, file))
    if b"\0" in data[:2000]:
        raise no_list(
            file, Sentence("the text cannot be read: try --encoding utf-16, or save it as CSV UTF-8")
        )
    try:
        return DecodedText(data.decode())
    except UnicodeDecodeError as error:
        return _decode_by_guess(data, error.start, file)


def _check_same(encoding: str, marked: str, file: str) -> None:
    """Raise `ListMalformed` if the named encoding contradicts the byte order mark of the file."""
    if encoding and not marked.startswith(encoding):
        raise no_list(
            file,
            Sentence("begins with the mark of {marked}: leave --encoding {encoding} out", marked, encoding),
        )


def _decode_strictly(data: bytes, encoding: str, file: str) -> str:
    """Return the text in this encoding. Raises `ListMalformed` at the first byte that does not fit."""
    try:
        return data.decode(encoding).removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        bad = data[error.start : error.start + 8].hex(" ")
        text = Sentence(
            "not {encoding} from here on: name its encoding with --encoding, or save it as CSV UTF-8",
            encoding,
        )
        raise no_list(file, text, row=_row_of(data, error.start), value=bad) from None


def _decode_by_guess(data: bytes, start: int, file: str) -> DecodedText:
    """Decode bytes that are not UTF-8 in the Russian, Western or Central European encoding that fits."""
    row, text, encoding, word = _row_of(data, start), data.decode(_RUSSIAN, errors="replace"), _RUSSIAN, _WORD
    if _ODD.search(text):
        text = data.decode(_WESTERN, errors="replace")
        encoding, word = _CENTRAL if _OF_CENTRAL.search(text) else _WESTERN, _ACCENTED
        text = data.decode(encoding, errors="replace")
        accents = sum(not sign.isascii() for sign in text)
        if "\ufffd" in text or accents > _ACCENTS_MAX * sum(map(str.isalpha, text)):
            wrong = Sentence(
                "not UTF-8 text from here on: save it as CSV UTF-8, or try --encoding koi8-r, cp866 or utf-16"
            )
            raise no_list(file, wrong, row=row, value=data[start : start + 8].hex(" "))
    sample = word.search(text)
    place = Sentence("{row}, where it says {word}", row, repr(sample[0].strip())) if sample else str(row)
    return DecodedText(
        text,
        Sentence(
            "{file}: not UTF-8, read as {encoding}; look at row {place}. If that is wrong, name "
            "the encoding with --encoding",
            file,
            encoding,
            place,
        ),
    )


def _row_of(data: bytes, at: int) -> int:
    """Return the number of the row (from 1) that contains the byte at a position."""
    return len(_LINE_END.findall(data, 0, at)) + 1


DELIMITERS = (";", ",", "\t")
COLUMNS_MAX = 200
"""Most columns in a row. A school journal has a column for each lesson of a year."""
ROW_CHARS_MAX = 10_000
"""Most characters in a row. Twenty columns of 40 characters have 800. A much longer row has lost its line
ends or a quote."""

_QUOTE = Sentence(
    'a quotation mark is not closed, or text follows it: write "" for each quotation mark in a cell'
)
_SEPARATOR_LINE = re.compile(r"sep=([;,\t])(?:\r\n|\n|\r|$)", re.IGNORECASE)
"""Matches the line ``sep=;`` that some spreadsheets write above the headers and do not show."""


class CsvLine(NamedTuple):
    """A row of a file: number in the spreadsheet, cells, and faults.

    ``fault`` says why the row could not be split. ``faults`` has the faults of single cells by their place,
    counted from 0: in a workbook, for example, a cell can be a formula.
    """

    number: int
    cells: list[str]
    fault: str = ""
    faults: Mapping[int, str] = MappingProxyType({})


def declared_delimiter(text: str) -> tuple[str, int]:
    """Return the delimiter that a ``sep=`` line names, and the position where the list begins.

    Without a ``sep=`` line return "" and 0.
    """
    match = _SEPARATOR_LINE.match(text)
    return (match[1], match.end()) if match else ("", 0)


def split_text(text: str, delimiter: str, start: int = 0) -> Iterator[CsvLine]:
    """Yield the rows of a text, beginning at the character ``start``."""
    lines = io.StringIO(text, newline="")
    lines.seek(start)
    reader = csv.reader(lines, delimiter=delimiter, strict=True)
    cleaned = set[str]()
    for number in count(1):
        begin, is_split, fault = lines.tell(), True, ""
        try:
            cells = next(reader)
        except StopIteration:
            return
        except csv.Error:
            is_split, fault = False, _QUOTE
            cells = text[begin : lines.tell()].splitlines()[:1]
        is_long = lines.tell() - begin > ROW_CHARS_MAX
        if is_long:
            fault = Sentence(
                "a row of more than {count} characters: is a line end or a quote missing?", ROW_CHARS_MAX
            )
        elif len(cells) > COLUMNS_MAX:
            fault = Sentence("more than {count} cells", COLUMNS_MAX)
        if not cleaned.issuperset(cells):  # thousands of cells repeat a few hundred texts
            cells = [cell if cell in cleaned else clean(cell) for cell in cells]
            cleaned.update(cells)
        yield CsvLine(number, cells, fault)
        if is_long and not is_split:
            return  # the reader stopped inside a cell, so the next lines would not be rows
