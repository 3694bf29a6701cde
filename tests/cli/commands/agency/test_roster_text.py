"""A voter reads every change of a roster, in words."""

import json
import re
from collections.abc import Callable
from typing import Any

import pytest

from cli.commands.agency.roster_text import describe_changes
from ledger.governance.roster import _AgencyJson, parse_roster
from tests.support.memory_ledger import World

FIRST = World(("district", "sport"), opened=False).roster
END = {"era": 3, "size": 77, "root": "cd" * 32, "next_era": 5}
Change = Callable[[dict[str, Any]], object]


def kind(value: dict[str, Any], name: str = "subject_result") -> Any:
    return value["record_schema"]["kinds"][name]


def add_agency(value: dict[str, Any]) -> None:
    value["agencies"].append(
        {"id": "lyceum", "title": "Lyceum", "root_key": "ab" * 32, "url": "http://l.example"}
    )
    value["recovery_key"] = None


def remove_agency(value: dict[str, Any]) -> None:
    value["agencies"].pop()
    value |= {"final_heads": {"sport": END}, "recovery_key": "ab" * 32}


def replace_root_key(value: dict[str, Any]) -> None:
    value["agencies"][1]["root_key"] = "ab" * 32
    value["final_heads"] = {"sport": END}


CHANGES: dict[str, tuple[Change, list[str]]] = {
    "nothing": (lambda value: None, ["Nothing changes"]),
    "joins": (add_agency, ["Add agency lyceum: Lyceum, http://l.example", "Drop the recovery key"]),
    "leaves": (remove_agency, ["Remove agency sport", "era 3", "77", "holder alone"]),
    "root key": (replace_root_key, ["root key of agency sport", "era 5", "era 3", "77"]),
    "title": (lambda value: value["agencies"][0].update(title="Other"), ["read Other instead"]),
    "address": (lambda value: value["agencies"][0].update(url="http://d.example"), ["http://d.example"]),
    "order": (lambda value: value["agencies"].reverse(), ["order: sport, district"]),
    "recovery key": (lambda value: value.update(recovery_key="ab" * 32), ["holder and one agency"]),
    "last day": (lambda value: value.update(last_write_day=1), ["until 1970-01-02"]),
    "reader": (lambda value: kind(value)["readers"].pop(), ["No longer let clerk read subject_result"]),
    "writer": (
        lambda value: kind(value)["variant"]["writers"].append(["clerk", "teaching"]),
        ["Let clerk write subject_result / variant, for the purpose teaching"],
    ),
    "order of readers": (lambda value: kind(value)["readers"].reverse(), ["readers (order)"]),
    "retention": (lambda value: kind(value).update(retention_months=7), ["7 instead of 240", "destroys"]),
    "flag": (lambda value: kind(value).update(school_bound=False), ["school_bound: no instead of yes"]),
    "field": (
        lambda value: kind(value)["schema"]["properties"].update(sitting={"enum": ["first", "second"]}),
        ["Add a field to subject_result: sitting (sitting, optional): one of first, second"],
    ),
    "choice": (
        lambda value: kind(value, "project")["schema"]["properties"]["level"]["enum"].append("world"),
        ['project / level / choices: add "world"'],
    ),
    "what a kinds file cannot say": (
        lambda value: value["record_schema"]["kinds"].update(
            club=kind(value, "project") | {"past_dates": []}
        ),
        ['club / past_dates: remove "date"'],
    ),
    "law": (
        lambda value: value["record_schema"]["acts"]["273-fz"].update(number="1\u200b"),
        [r'273-fz / number: "1\u200b" instead of'],
    ),
    "kind": (
        lambda value: value["record_schema"]["kinds"].update(club_award=kind(value, "contest_award")),
        ['"Olympiad or contest"', "(club_award)", "Read by: guardian", "Kept for 10 years", "renew --widen"],
    ),
}
"""A change of the roster's JSON, and what the voter must read about it."""


def changed(change: Change) -> dict[str, Any]:
    value: dict[str, Any] = json.loads(FIRST.raw) | {"version": 2, "prev": FIRST.hash.hex()}
    change(value)
    return value


@pytest.mark.parametrize("name", CHANGES)
def test_each_change_is_said_without_json_and_hashes(name: str) -> None:
    change, expected = CHANGES[name]
    said = "\n".join(describe_changes(FIRST, parse_roster(json.dumps(changed(change)).encode())))
    assert [words for words in expected if words not in said] == [], said
    unquoted = re.sub(r'"(\\.|[^"])*"', "", said)  # the pattern of a field has brackets
    assert not re.search(r"[0-9a-f]{16}|[{}\[\]]|\b(null|true|false|prev)\b", unquoted)


def test_an_agency_has_no_member_without_a_sentence() -> None:
    """`describe_changes` names these one by one. A further member needs its own sentence there."""
    assert _AgencyJson.__struct_fields__ == ("id", "title", "root_key", "url")
