"""The independent verifier, sections 7.3 and 14.2 (step 5) of docs/FORMAT.md: a record fits its kind.

It leaves out the field rules of docs/PROTOCOL.md.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from jsonschema import Draft202012Validator, FormatChecker, ValidationError, validators

from tests.independent_verifier.formats import is_text, words

WITHDRAWALS = [{"reason_code": code} for code in words("entered_in_error misfiled decision_changed court")]
LETTERS = "A-Za-zÀ-ÖØ-öø-žȘ-țΆΈ-ΊΌΎ-ΡΣ-ώЀ-ҁҊ-ӿḀ-ỹ"
SIGNS = re.escape(""".,:;!?¡¿…'’‘"«»“”„()[]&+*#№§%°ºª×½£€$₽®™♭♯/–—-""")
NOT_IN_A_LINE = r"[0-9](?:[ ().–—-]{0,2}[0-9]){9}|://|[Ww]{3}\.|[A-Za-z]\.[A-Za-z]{2,6}/"
FORMATS = FormatChecker(["date"])


@FORMATS.checks("line")
def is_line(value: Any) -> bool:
    word = f"[0-9{LETTERS}{SIGNS}]+"
    return is_text(value, f"{word}( {word})*") and not re.search(NOT_IN_A_LINE, value)


def match_whole(validator: Any, pattern: str, value: Any, schema: Any) -> Iterator[ValidationError]:
    """Replace the library's check, whose ``$`` also matches before a last line feed."""
    if not is_text(value, pattern):
        yield ValidationError(pattern)


Validator = validators.extend(Draft202012Validator, {"pattern": match_whole})


def fits(record: dict[str, Any], leaf: dict[str, Any], roster: dict[str, Any]) -> bool:
    kind = roster["record_schema"]["kinds"].get(record["kind"])
    if kind is None:
        return False
    schema = Validator(kind["schema"], format_checker=FORMATS)
    if record["fields"] not in WITHDRAWALS and not schema.is_valid(record["fields"]):
        return False
    variant = kind.get("variant")
    is_variant = variant and record["fields"].get(variant["field"]) in variant["values"]
    writers = variant["writers"] if is_variant else kind["writers"]
    is_system = leaf["who"].is_system(leaf["author"])
    may_write = any((role == "system") == is_system for role, _ in writers)
    return may_write and is_period(record["period"], record["fields"].get(kind["period_from"]))


def is_period(period: str, dated: str | None) -> bool:
    """``dated`` is the value of the field that ``period_from`` names: a school year, or a date."""
    if not is_text(period, "20[0-9]{2}/20[0-9]{2}"):
        return False
    first, second = map(int, period.split("/"))
    if dated is None or "/" in dated:
        return second == first + 1 and dated in (None, period)
    return second == first + 1 and f"{first}-09-01" <= dated < f"{second}-09-01"
