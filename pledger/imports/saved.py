"""Saves how a file was read, so that further files with the same headers are read without a person."""

from __future__ import annotations

import hashlib
import json
import re
from contextlib import suppress
from dataclasses import dataclass, field

from pledger.imports.grid import Grid
from pledger.imports.lines import read_lines
from pledger.imports.questions import WORDING, Answers, Dialogue, Key, SchoolData
from pledger.imports.reader import FileSheets
from pledger.imports.reading import Reading

_TOP = range(1, 100)
"""The rows in which the header is searched."""
_OF_ROWS = ("pupil", "enrol", "mark", "line", "last", "name")
"""Answers that hold only for the rows of one file."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedReading:
    """The layout of a file as answers. It names no pupil and no single row."""

    headers: str = ""
    """The `headers_of` the file."""
    answers: Answers = field(default_factory=dict)


def headers_of(file: FileSheets, school: SchoolData) -> str:
    """Return a digest of the headers that are guessed in a file, whatever a person answers.

    Digits are ignored, so a new date makes no difference. Return "" if a sheet has no header.
    """
    headers = list[object]()
    for sheet in file.sheets:
        grid = Grid(key="1", file=file.name, sheet=sheet).part(_TOP, range(1, 2**31))
        rows = read_lines(grid, school, Dialogue({})).header if grid.rows else ()
        cells = [sorted(grid.sheet.rows[row].items()) for row in rows]
        headers.append([[(place, re.sub(r"\d+", "0", text)) for place, text in line] for line in cells])
    return hashlib.sha256(json.dumps(headers).encode()).hexdigest() if any(headers) else ""


def is_about_rows(key: Key) -> bool:
    """Return whether an answer is about single rows or pupils, and so cannot hold for another file."""
    name, about = key
    is_row = re.fullmatch(r"[\d.]+![A-Z]*\d+", about) is not None
    return name in _OF_ROWS or (is_row and name != "column")


def saved_reading(reading: Reading, headers: str, answers: Answers) -> SavedReading:
    """Return the answers, and as further answers what was guessed: the kind, the columns, and the scale.

    Facts from titles and headers are not saved: the next file may be about the next term.
    """
    guessed = {("kind", ""): reading.kind} if reading.kind else {}
    for table in reading.tables:
        grid = table.layout.grid
        guessed |= {("column", grid.about_column(one.place)): one.meaning for one in table.layout.columns}
        if scale := table.layout.facts.get("scale"):
            guessed |= {} if ("scale", "") in answers else {("scale", grid.about[0]): scale.value}
    kept = {key: value for key, value in {**guessed, **answers}.items() if value and not is_about_rows(key)}
    kept = {key: value for key, value in kept.items() if key[0] != WORDING}  # a title may have a surname
    return SavedReading(headers=headers, answers=kept)


def format_saved(saved: SavedReading) -> bytes:
    """Return a saved reading as JSON: ``headers``, and ``answers`` as lists of three texts."""
    answers = [[*key, value] for key, value in saved.answers.items()]
    text = json.dumps({"headers": saved.headers, "answers": answers}, ensure_ascii=False, indent=1)
    return f"{text}\n".encode()


def parse_saved(data: bytes) -> SavedReading | None:
    """Parse the output of `format_saved`; return None for any other bytes."""
    with suppress(ValueError, TypeError, RecursionError):
        match json.loads(data):
            case {"headers": str(headers), "answers": list(answers)}:
                said = {(str(name), str(about)): str(value) for name, about, value in answers}
                return SavedReading(headers=headers, answers=said)
    return None
