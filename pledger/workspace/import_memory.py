"""Remembers the answers to questions about imported files, so that nobody has to answer twice.

The meaning of a word is valid for all files, such as a subject. The meaning of a column is valid
only for files with exactly the same headers. Questions about terms, school years, days and pupils are asked
for each file. The memory is encrypted with the staff key, like the outbox, because a header may contain the
name of a pupil.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from pledger.imports.questions import Answers
from pledger.imports.reading import Reading
from pledger.workspace.sealed import SealedStore, SealedValue

USED_MAX = 1000
"""Most values to remember for a field. A sports federation records thousands of contests."""
_OF_WORDS = ("subject_title", "title", "category", "awarded_by", "school")
"""Fields whose words mean the same in all files, and whose values are proposed again."""
_OF_COLUMNS = ("column", "subject_title")


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportMemory:
    """The answers to questions about earlier files."""

    words: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Field to word to meaning."""
    used: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Field to the values that were recorded, the newest last."""
    columns: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Digest of a file's headers to the answers about the columns."""

    def answers(self, reading: Reading) -> dict[tuple[str, str], str]:
        """Return the remembered answers about the columns of a file, from files with the same headers."""
        column_answers = self.columns.get(headers_of(reading), {})
        return {
            (name, about): value
            for key, value in column_answers.items()
            for name, _, about in (key.partition(" "),)
        }

    def after(self, reading: Reading, said: Answers) -> ImportMemory:
        """Return a copy that also remembers the answers and values of a file that was just imported."""
        words = {name: dict(meanings) for name, meanings in self.words.items()}
        columns = dict[str, str]()
        for (name, about), value in said.items():
            if "!" in about and name in _OF_COLUMNS:
                columns[f"{name} {about}"] = value
            elif about and "!" not in about and name in _OF_WORDS:
                words.setdefault(name, {})[about] = value
        used = dict(self.used)
        for name in (*_OF_WORDS, "scale"):
            new_values = dict.fromkeys(row.cells[name] for row in reading.rows if name in row.cells)
            used[name] = tuple(dict.fromkeys((*used.get(name, ()), *new_values)))[-USED_MAX:]
        all_columns = {**self.columns, headers_of(reading): columns} if columns else self.columns
        return replace(self, words=words, used=used, columns=all_columns)

    def without(self, reading: Reading) -> ImportMemory:
        """Return a copy that forgets the remembered answers about columns for files with the headers of
        ``reading``."""
        name = headers_of(reading)
        return replace(self, columns={key: said for key, said in self.columns.items() if key != name})


def headers_of(reading: Reading) -> str:
    """Return a digest of all headers in a file. Digits are ignored, so a new date makes no difference."""
    lines = [
        [re.sub(r"\d+", "0", cell) for cell in table.grid.rows[number]]
        for table in reading.tables
        for number, role in table.lines.roles.items()
        if role == "header"
    ]
    return hashlib.sha256(json.dumps(lines).encode()).hexdigest()


_MEMORY = SealedValue("import_memory", ImportMemory)


def read_import_memory(store: SealedStore) -> ImportMemory:
    """Return the user's answers to questions about earlier imports."""
    return _MEMORY.read(store)


def write_import_memory(store: SealedStore, memory: ImportMemory) -> None:
    """Store the user's answers to questions about imports, durable on return."""
    _MEMORY.write(store, memory)
