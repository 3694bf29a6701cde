"""Draws kinds files, their records, and later versions of the files.

Names and texts come from the program's own sources, because those are the likeliest to be mistaken.
"""

import copy
import csv
import datetime
import io
import json
import re
import tomllib
from collections.abc import Mapping, Sequence
from itertools import cycle
from pathlib import Path
from typing import Any

from hypothesis import assume
from hypothesis import strategies as st

from ledger.schema.kinds_file import NUMBER_MAX, compile_kinds
from ledger.schema.program_kinds import shipped_text
from ledger.schema.record_types import Kind
from pledger.i18n import LANGUAGES, in_language
from pledger.spoken import texts

Table = dict[str, Any]
ROOT = Path(__file__).parents[2]
KINDS_MAX = 49
EXAMPLE: Table = tomllib.loads(shipped_text("example.toml"))


def _found(pattern: str, *globs: str) -> list[str]:
    paths = (path for glob in globs for path in ROOT.glob(glob))
    return sorted({word for path in paths for word in re.findall(pattern, path.read_text(encoding="utf-8"))})


_SOURCES = ("pledger/**/*.py", "pledger/*.toml", "cli/**/*.py", "cli/**/*.html", "node/pages/*.js")
_IN_QUOTES = '"([a-z][a-z0-9_]{0,39})"'
ALL_NAMES = _found(_IN_QUOTES, *_SOURCES)
IMPORT_NAMES = _found(_IN_QUOTES, "pledger/column_mapping/*.py", "pledger/workspace/importing/*.py")
ATTRIBUTES = [
    "constructor",
    "length",
    "prototype",
    "items",
    "keys",
    "values",
    "get",
    "copy",
    "self",
    "x" * 40,
]
LABELS = sorted(
    {in_language(text, language) for text in texts()["label"].values() for language in LANGUAGES}
    | {"Grade", "Place", "Total", "Form", "Note", "Student", "Number", "Award", "Оценка", "Место", "Ü" * 120}
)
LINES = [
    *("Piano", "A", "A-", "A+", "5", "05", "1,3", "1.50", "1/2", "1-2", "1E5", "50%", "10:30", "2026-05-13"),
    *("absent", "не явился", "no", "yes", "later", "today", "n/a", "None", "TRUE", "Total", "Итого", "Title"),
    *("Büro", "Buro", "Ω mega", 'Le "Grand", prix; 2', "R&D", "ab" * 32, "Ж" * 120),
]
"""Texts that every door has to keep as they are."""
CHOICES = [
    *LINES,
    1,
    10,
    "5 Jan",
    "07.янв",
    "01.02.2026",
    "=1+1",
    "+1",
    "-",
    "a",
    "А",
    "pass",
    "school",
    "Вuro",
]

names = st.sampled_from(ALL_NAMES) | st.sampled_from(IMPORT_NAMES) | st.sampled_from(ATTRIBUTES)
_words = st.sampled_from(LABELS) | st.sampled_from(_found('"([A-Z][a-z ]{2,30})"', *_SOURCES))
_languages = st.sampled_from(["en", "ru", "fr", "fil"])
_texts = _words | st.dictionaries(_languages, _words, min_size=1)
_choices = st.fixed_dictionaries({"choices": st.lists(st.sampled_from(CHOICES), min_size=1, max_size=7)})
_ranges = [{"range": bounds} for bounds in ([1, 5], [0, NUMBER_MAX], [1.0, 7.0], [0.125, 999_999.875])]
_forms = _choices | st.sampled_from([{}, {"date": True}, *_ranges])
_rights = st.lists(st.sampled_from(["examiner", "coach for admission", "deputy_head"]), unique=True)


@st.composite
def _kinds(draw: st.DrawFn, labels: Table) -> Table:
    own = draw(st.lists(st.sampled_from(sorted(labels)), unique=True, max_size=17))
    fields = {name: {"label": labels[name], **draw(_forms)} for name in own}
    fields |= draw(st.dictionaries(st.sampled_from(["result", "category"]), _choices))
    for field in fields.values():
        field["required"] = draw(st.booleans())
    optional = {
        "unique": st.lists(st.sampled_from(["title", "date", *fields]), min_size=1, unique=True),
        "written_by": _rights.map(lambda more: ["clerk", "feed", *more]),
        "read_by": _rights.map(lambda more: ["clerk", *more]),
        "basis": st.sampled_from(["law", "notice"]),
        "only_by_keeper": st.booleans(),
    }
    kind = draw(
        st.fixed_dictionaries({"title": _texts, "kept_years": st.integers(1, 100)}, optional=optional)
    )
    return kind | {"explanation": "What was achieved, and nothing else.", "fields": fields}


@st.composite
def files(draw: st.DrawFn) -> Table:
    """Draw a file, which often has mistakes. Many kinds repeat a few tables, under the longest names."""
    labels = draw(st.dictionaries(names, _texts, min_size=1, max_size=20))
    tables = draw(st.lists(_kinds(labels), min_size=1, max_size=3))
    count = draw(st.sampled_from([len(tables)] * 5 + [KINDS_MAX]))
    called = draw(st.lists(names, min_size=count, max_size=count, unique=True))
    if count > 3:
        called = [f"{name}_".ljust(40, "x")[:40] for name in called]
    kinds = {name: copy.deepcopy(table) for name, table in zip(called, cycle(tables), strict=False)}
    return EXAMPLE | {"language": draw(_languages), "school": draw(st.booleans()), "kinds": kinds}


def toml_of(file: Table) -> bytes:
    return "\n".join(f"{_inline(key)} = {_inline(value)}" for key, value in file.items()).encode()


def _inline(value: object) -> str:
    """Write a value in TOML, many times faster than tomlkit does."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_inline(key)} = {_inline(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_inline, value)) + "]"
    return str(value) if isinstance(value, datetime.date | datetime.time) else json.dumps(value)


def mended(file: Table, present: Table | None = None) -> tuple[Table, Table]:
    """Take out of a file what its mistakes name, until it is accepted. Return the file and its schema."""
    file = copy.deepcopy(file)
    while True:
        schema, mistakes = compile_kinds(toml_of(file), present)
        if not mistakes:
            return file, schema
        before = copy.deepcopy(file)
        for mistake in mistakes:
            assert re.match(r"kinds(\.\w|: a ledger has room)", mistake), mistake
            assume(mistake.startswith("kinds."))
            _take_out(file["kinds"], re.split("[: ]", mistake)[0].split(".")[1:])
        # A new title may equal that of a kind which only the present schema has.
        assume(file != before or not (present and all("has this title too" in one for one in mistakes)))
        assert file != before, f"the file has none of these keys: {mistakes}"
        assume(file["kinds"])


def _take_out(kinds: Table, path: Sequence[str]) -> None:
    kind = kinds.get(path[0], {})
    match path[1:]:
        case ["fields", name, "choices"] if len(kind.get("fields", {}).get(name, {}).get("choices", ())) > 1:
            kind["fields"][name]["choices"].pop()
        case ["fields", name, *_]:
            kind.get("fields", {}).pop(name, None)
        case ["unique"] if "unique" in kind:
            del kind["unique"]
        case _:
            kinds.pop(path[0], None)


@st.composite
def later_files(draw: st.DrawFn, file: Table) -> Table:
    """Draw a file for a vote: some kinds with other labels, forms and key fields, and perhaps a new kind."""
    labels = draw(st.dictionaries(names, _texts, min_size=1, max_size=2))
    for kind in file["kinds"].values():
        labels |= {name: field["label"] for name, field in kind["fields"].items() if "label" in field}
    kinds = {}
    for name in list(file["kinds"])[:3]:
        other = draw(_kinds(labels))
        keys = draw(st.sets(st.sampled_from(sorted(other))))
        kinds[name] = file["kinds"][name] | {key: other[key] for key in keys | {"fields"}}
    if len(file["kinds"]) < KINDS_MAX:
        kinds[draw(names)] = draw(_kinds(labels))
    return file | {"kinds": kinds}


def _values(part: Mapping[str, Any]) -> st.SearchStrategy[Any]:
    if "enum" in part:
        return st.sampled_from(part["enum"])
    if part["type"] == "integer":
        return st.integers(part["minimum"], part["maximum"])
    if part.get("format") == "decimal":
        least, most = part["formatMinimum"], part["formatMaximum"]
        return st.decimals(least, most, places=len(least.split(".")[1])).map(str)
    if part.get("format") == "date":
        return st.dates(datetime.date(2000, 9, 1), datetime.date(2026, 12, 1)).map(str)
    return st.sampled_from([line for line in LINES if len(line) <= part["maxLength"]])


def records(kind: Kind) -> st.SearchStrategy[Table]:
    """Draw the fields of a valid record: all that the file describes, and the title and the date."""
    parts = kind.schema["properties"]
    optional = [name for name in (*kind.labels, "result", "category") if name not in kind.required]
    drawn = st.fixed_dictionaries(
        {name: _values(parts[name]) for name in kind.required},
        optional={name: _values(parts[name]) for name in optional},
    )
    return drawn.map(_expiring_after_its_date) if parts.get("expires", {}).get("format") == "date" else drawn


def _expiring_after_its_date(fields: Table) -> Table:
    return fields | {"expires": max(fields["expires"], fields["date"])} if "expires" in fields else fields


def rows_of(kind: Kind, facts: Sequence[tuple[str, Table]], language: str = "") -> list[list[Any]]:
    """Return a list of pupils' records. Its headers are the fields' names, or their labels in a language."""
    fields = [name for name in kind.fields if any(name in one for _, one in facts)]
    header = ["local_id", *fields]
    if language:
        own = {name: label.get(language, min(label.values())) for name, label in kind.labels.items()}
        header = [own.get(name) or in_language(texts()["label"][name], language) for name in header]
    return [header, *([pupil, *(one.get(name) for name in fields)] for pupil, one in facts)]


def csv_of(rows: Sequence[Sequence[Any]]) -> bytes:
    text = io.StringIO()
    csv.writer(text).writerows(rows)
    return text.getvalue().encode()
