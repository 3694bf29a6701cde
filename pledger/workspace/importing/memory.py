"""Remembers the answers to questions about imported files, so that nobody has to answer twice.

The meaning of a word is valid for all files, such as a subject. The meaning of a column is valid
only for files with exactly the same headers. Questions about terms, school years, days and pupils are asked
for each file. The memory is encrypted with the staff key, like the outbox, because a header may contain the
name of a pupil.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from pledger.imports.questions import Answers
from pledger.imports.reading import Reading
from pledger.imports.saved import is_about_rows
from pledger.workspace.store.encrypted import SealedStore, SealedValue

USED_MAX = 1000
"""Most values to remember for a field. A sports federation records thousands of contests."""
_OF_WORDS = ("subject_title", "title", "category", "awarded_by", "school")
"""Fields whose words mean the same in all files, and whose values are proposed again."""
_OF_COLUMNS = ("column", "repeat", "rows", "names", "marks", "header")


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportMemory:
    """The answers to questions about earlier files."""

    words: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Field to word to meaning."""
    used: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Field to the values that were recorded, the newest last."""
    columns: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """Digest of a file's headers to the answers about the columns."""

    def answers(self, headers: str) -> dict[tuple[str, str], str]:
        """Return the remembered answers about the layout of files with these ``headers``."""
        pairs = ((key.partition(" "), value) for key, value in self.columns.get(headers, {}).items())
        return {(name, about): value for (name, _, about), value in pairs}

    def after(self, reading: Reading, headers: str, said: Answers) -> ImportMemory:
        """Return a copy that also remembers the answers and values of a file that was just imported."""
        words = {name: dict(meanings) for name, meanings in self.words.items()}
        columns = dict[str, str]()
        for (name, about), value in said.items():
            is_of_column = name in _OF_COLUMNS or (name == "subject_title" and about[-1:].isalpha())
            if "!" in about and is_of_column and not is_about_rows((name, about)):
                columns[f"{name} {about}"] = value
            elif about and "!" not in about and name in _OF_WORDS:
                words.setdefault(name, {})[about] = value
        used, rows = dict(self.used), [row for row in reading.rows if not row.faults]
        for name in (*_OF_WORDS, "scale"):
            new_values = dict.fromkeys(row.cells[name] for row in rows if name in row.cells)
            used[name] = tuple(dict.fromkeys((*used.get(name, ()), *new_values)))[-USED_MAX:]
        all_columns = self.columns
        if columns and headers:
            all_columns = {**all_columns, headers: {**all_columns.get(headers, {}), **columns}}
        return replace(self, words=words, used=used, columns=all_columns)

    def without(self, headers: str) -> ImportMemory:
        """Return a copy that forgets the answers about the layout of files with these ``headers``."""
        return replace(self, columns={key: said for key, said in self.columns.items() if key != headers})


_MEMORY = SealedValue("import_memory", ImportMemory)


def read_import_memory(store: SealedStore) -> ImportMemory:
    """Return the user's answers to questions about earlier imports."""
    return _MEMORY.read(store)


def write_import_memory(store: SealedStore, memory: ImportMemory) -> None:
    """Store the user's answers to questions about imports, durable on return."""
    _MEMORY.write(store, memory)
