"""Knows the two limits that roster format 4 lifts: lines in three alphabets, and dates from 2000 on.

A kind is *narrow* under an earlier format. Its records keep the verdicts of the earlier releases.
"""

import copy
from collections.abc import Container

from ledger.json_reader import Json, shown
from ledger.schema.fields import Fields, Problem
from ledger.schema.line import beyond_first_alphabets
from ledger.sentence import Sentence

NARROW_FIRST_YEAR = 2000
WIDE_FIRST_YEAR = 1900
NARROW_DAYS = "^20[0-9]{2}-[0-9]{2}-[0-9]{2}$"
WIDE_DAYS = "^(?:19|20)[0-9]{2}-[0-9]{2}-[0-9]{2}$"
"""The pattern of the dates that can be old, from format 4 on. An achievement's retention limits them."""

_AFTER_A_VOTE = Sentence("{reason}, which this ledger accepts only after a vote of its agencies")


def after_a_vote(reason: str) -> str:
    """Return the refusal of something that a vote for format 4 would allow."""
    return Sentence(_AFTER_A_VOTE, reason)


def needs_vote(refusal: str) -> bool:
    """Return whether `after_a_vote` has made a refusal."""
    return isinstance(refusal, Sentence) and refusal.template == _AFTER_A_VOTE


def alphabet_problem(fields: Fields) -> Problem | None:
    """Return the first field with a character that only format 4 allows. No pattern matches such a one."""
    for name, value in fields.items():
        if sign := beyond_first_alphabets(_text_in(value)):
            reason = Sentence("{value} has the character {sign}", value=shown(value), sign=sign)
            return name, after_a_vote(reason)
    return None


def _text_in(value: Json) -> str:
    """Return all texts of a value, also those in a list, as one text."""
    if isinstance(value, dict | list):
        return "".join(map(_text_in, value.values() if isinstance(value, dict) else value))
    return value if isinstance(value, str) else ""


def is_admission(kind: str, fields: Container[str]) -> bool:
    """Return whether a kind is an enrolment that states no class, but only the day on which a person came."""
    return kind == "enrolment" and "class_level" not in fields


def with_days(record_schema: dict[str, Json], pattern: str) -> dict[str, Json]:
    """Return a copy of a record schema in which the usual dates have this pattern, where they can be old.

    Those are the dates of all achievements, and of an enrolment that `is_admission`.
    """
    changed = copy.deepcopy(record_schema)
    for name, kind in changed["kinds"].items():
        parts = kind["schema"]["properties"]
        for part in parts.values() if {"title", "date"} <= parts.keys() or is_admission(name, parts) else ():
            if part.get("pattern") in (NARROW_DAYS, WIDE_DAYS):
                part["pattern"] = pattern
    return changed


def has_wide_days(record_schema: dict[str, Json]) -> bool:
    """Return whether a kind of a record schema has a date that may be before 2000."""
    return with_days(record_schema, NARROW_DAYS) != record_schema
