"""Both verifiers read roster formats 1 and 2 as FORMAT.md says, and show a record in the same words."""

from __future__ import annotations

import json
from typing import Any

import pytest

from ledger.governance.roster import parse_roster, roster_hash
from ledger.schema.program_kinds import patched
from tests.independent_verifier.test_excerpts import PLACE, Story, write
from tests.support.both_verifiers import agreed, codes
from tests.support.memory_ledger import World, record
from tests.support.roster_versions import small_schema

pytestmark = pytest.mark.slow
NUMBER = {"type": "integer", "minimum": 0, "maximum": 9}
ROW = {"type": "object", "additionalProperties": False, "properties": {"score": NUMBER}, "required": []}
ROWS = {"type": "array", "items": ROW, "minItems": 0, "maxItems": 1, "uniqueItems": False}


def vote(world: World, number: int, change: dict[str, Any]) -> None:
    """Add a version in which the kind ``notice`` has a field "own", and is changed by a merge patch."""
    schema = small_schema()
    schema["kinds"]["notice"]["schema"]["properties"]["own"] = NUMBER
    schema["kinds"]["notice"] = patched(schema["kinds"]["notice"], change)
    value = json.loads(world.roster.raw) | {
        "version": world.roster.version + 1,
        "prev": world.roster.hash.hex(),
    }
    value = patched(value, {"format": number if number > 1 else None}) | {"record_schema": schema}
    roster = parse_roster(json.dumps(value).encode())
    world.add_roster(roster, world.sign_roster(roster, roster.agencies))


@pytest.mark.parametrize(
    ("change", "formats"),
    [
        ({}, {1, 2}),
        ({"title": {"fr": "Avis"}}, {2}),
        ({"labels": {"own": {"en": "Own"}}}, {2}),
        ({"explanation": {"ru": None}}, {2}),
        ({"explanation": {"ru": "no Russian letter is in this"}}, {2}),
        ({"schema": {"properties": {"other": {"enum": ["First Class"]}}}}, {2}),
        ({"schema": {"properties": {"top_score": NUMBER}}}, {2}),
        ({"schema": {"properties": {"other": ROWS}}}, {2}),
        ({"labels": {}}, set()),
        ({"title": {"french": "Avis"}}, set()),
        ({"title": {"en": "x" * 121}}, set()),
        ({"labels": {"hours": {"en": "Rank"}}, "schema": {"properties": {"hours": NUMBER}}}, set()),
    ],
    ids=str,
)
def test_format_1_refuses_what_format_2_relaxes(change: dict[str, Any], formats: set[int]) -> None:
    for number in (1, 2):
        story = Story(record("notice", own=1))
        files = story.certified()
        vote(story.world, number, change)
        assert story.judges(files).verdict(story.proof) == (PLACE if number in formats else {"record.proof"})


def test_a_later_version_neither_rewords_nor_spoils_a_proof() -> None:
    story = Story(record("notice", own=1))
    for label in ("Old", "New"):
        vote(story.world, 2, {"labels": {"own": {"en": label}}})
    vote(story.world, 1, {"title": {"en": "Invalid in format 1"}})
    write(story.log, story.log.adopt(cards=story.log.pins()))
    judges = story.judges(story.certified())
    assert judges.verdict(story.proof) == PLACE
    assert judges.wording(story.proof) == ({}, {"own": {"en": "Old"}})


@pytest.mark.parametrize("value", [b"1", b"3", b"true", b'"2"', b"null"])
def test_the_only_number_of_a_format_is_2(value: bytes) -> None:
    world = World()
    raw = world.roster.raw.replace(b'"format": 2', b'"format": ' + value)
    files = {"roster/1.json": raw, "roster/1.note": world.signatures}
    assert codes(agreed(files, roster_hash(raw))) == {"roster.form"}


@pytest.mark.parametrize(("number", "expected"), [(1, set()), (2, {"roster.quorum"})])
def test_a_change_of_the_format_is_no_single_change(number: int, expected: set[str]) -> None:
    world = World(record_schema=small_schema(), format=1)
    staying = {name: f"{name} root" for name in ("centre", "district")}
    second = world.next_roster(staying, final_heads={"sport": world.logs["sport"].end()}, format=number)
    files = world.tree() | {"roster/2.note": world.sign_roster(second, staying)}
    assert codes(agreed(files, world.ledger_id)) == expected
