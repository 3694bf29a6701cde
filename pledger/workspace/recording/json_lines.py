"""Reads facts from JSON Lines, for ``append -`` and for feeds."""

from __future__ import annotations

import json
from decimal import Decimal

from ledger.sentence import Sentence
from pledger.drafts.cells import FILE_BYTES_MAX
from pledger.drafts.facts import Fact
from pledger.errors import no_list

NO_ROWS = Sentence("the source contains no rows to import")


def parse_lines(data: bytes, source: str) -> dict[int, Fact]:
    """Return the facts in JSON Lines by line number. Raises `ListMalformed`, also if there are none."""
    if len(data) > FILE_BYTES_MAX:
        raise no_list(source, Sentence("the source is larger than {size} MiB", FILE_BYTES_MAX // 2**20))
    if not data.strip():
        raise no_list(source, NO_ROWS)
    lines = enumerate(data.splitlines(), start=1)
    return {number: _parse_fact(line, number, source) for number, line in lines if line.strip()}


def _parse_fact(line: bytes, number: int, source: str) -> Fact:
    """Parse a line of JSON with exactly the keys pupil, kind and fields: a feed cannot confirm warnings."""
    try:
        value = json.loads(
            line.decode("utf-8-sig"), object_pairs_hook=_without_repeated_names, parse_float=Decimal
        )
    except (ValueError, ArithmeticError, RecursionError):
        value = None
    match value:
        case {"pupil": str(pupil), "kind": str(kind), "fields": dict(fields), **rest} if not rest:
            return Fact(pupil, kind, fields)
    text = Sentence("line {number} is not a JSON object with exactly the keys pupil, kind and fields", number)
    raise no_list(source, text, row=number)


def _without_repeated_names(pairs: list[tuple[str, object]]) -> dict[str, object]:
    members = dict(pairs)
    if len(members) != len(pairs):
        raise ValueError
    return members
