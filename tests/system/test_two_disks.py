"""Whoever has the disks of two agencies does not find out who at the one is who at the other.

The thief has both databases and no key. It is the worst case for the pupils: both agencies imported the very
same lists, and the thief knows which of their classes belong together, as sizes and hours can tell. Then the
pupils of each class are matched by whatever stands about them. By chance one of each class is matched
rightly, however large the class is; `attack` returns what does better.
"""

from __future__ import annotations

import hashlib
import itertools
import os
import random
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from datetime import date
from math import sqrt
from pathlib import Path
from typing import Any

import pytest

from cli.imports.reader import parse_sheets
from cli.imports.rows import Writer, make_records
from ledger.records.entry import RECORDS_MAX, PrivateBodies, sign_private
from ledger.records.record import Record, make_record
from ledger.records.record_types import default_schema_json, parse_record_schema
from ledger.records.rights import new_portfolio
from node.api import routes
from node.protocol.submission import Submission
from node.sequencer import admission
from node.store import records as store
from node.store.datakeys import KeyStore
from node.store.records import StoredBody
from tests.support.agencies import YEAR, Agency, found_agencies
from tests.support.list_files import judge
from tests.support.memory_ledger import DAY, HOUR, key, record

RECORD_SCHEMA = parse_record_schema(default_schema_json())
OF_CLASS = 25
MARKED = ("Алгебра", "Физика", "История")
SIGMAS = 6
"""Beyond chance: once in some million runs a good node is taken for a bad one."""
BLOCK = 8
"""Bytes that two disks do not have in common by accident."""

Classes = list[list[bytes]]
"""For each pupil, in the order of the class list, the pseudonym or what stands for it on a disk."""
Random = Callable[[int], bytes]
List = Callable[[Sequence[bytes], Random], list[Record]]
"""What is recorded of a class."""


# The agencies.


def drawn(classes: int) -> Classes:
    """Names of portfolios as a school draws them."""
    return [[new_portfolio("school-1", os.urandom) for _ in range(OF_CLASS)] for _ in range(classes)]


def enrolled(some: Sequence[bytes], salts: Random) -> list[Record]:
    """Notice and enrolment of each, in the order of the class list."""
    said = record("notice", shown_on="2024-09-01"), record("enrolment", date="2024-09-01")
    return [made_of(one, pupil, salts) for pupil in some for one in said]


def marked(some: Sequence[bytes], salts: Random) -> list[Record]:
    """A term's marks as a clerk imports them: a subject after the other, each in the order of the list."""
    rows = [f"7-{row};{YEAR};q1;{code};ru5;{3 + row % 3};term" for code in MARKED for row in range(len(some))]
    text = "\n".join(("local_id;school_year;term;subject_code;scale;value;result_type", *rows))
    pseudonyms = {f"7-{row}": pupil for row, pupil in enumerate(some)}
    writer = Writer(
        record_schema=RECORD_SCHEMA, unit="school-1", pseudonyms=pseudonyms, today=date(2026, 9, 4)
    )
    found = judge(parse_sheets(text.encode(), "marks.csv")[0], writer=writer)
    assert found.problems == []
    return make_records(found.records, salts)


def certified(some: Sequence[bytes], salts: Random) -> list[Record]:
    """Documents whose numbers are of another length for each pupil."""
    letters = "kQ7xZ2mVt9RbLw4PdYc8HsJn5GfTa3E"  # of which nothing is left out by packing them
    numbers = [letters[:length] for length in range(1, len(some) + 1)]
    said = [record("certificate", type="diploma", date="2024-09-01", document_no=one) for one in numbers]
    return [made_of(*one, salts) for one in zip(said, some, strict=True)]


def counted(some: Sequence[bytes], salts: Random) -> list[Record]:
    """As many documents as the pupil's number on the list."""
    said = [
        record("certificate", type="diploma", date="2024-09-01", document_no=str(one)) for one in range(9)
    ]
    return [made_of(one, pupil, salts) for at, pupil in enumerate(some) for one in said[: at % 9]]


def made_of(said: Record, pupil: bytes, salts: Random) -> Record:
    """What a record says, of a pupil."""
    fields, basis = said.fields, said.basis
    return make_record(
        subject=pupil,
        kind=said.kind,
        period=YEAR,
        fields=fields,
        basis=basis,
        salts=(salts(16), salts(16)),
    )


def fill(agency: Agency, pupils: Classes, *lists: List, salts: Random = os.urandom) -> Classes:
    """Let a real node take each class with these lists; return by what it finds each pupil again."""
    node, clerk = agency.node(), key(f"{agency.name} clerk")
    head = {"ledger_id": agency.world.ledger_id, "agency": agency.name, "created_day": DAY}
    posted = [agency.grant()]
    for records in (make(some, salts) for some in pupils for make in (enrolled, *lists)):
        bodies = PrivateBodies(padding_seed=os.urandom(32), records=records)
        entry = sign_private(bodies, signer=clerk, **head)  # type: ignore[arg-type]
        posted.append(Submission(entry=entry, private=bodies))
    answers = routes.answer_submissions(node, [agency.seal(one) for one in posted], HOUR)
    assert {one.status for one in answers} == {200}
    tags = [[node.requests.release.data_keys.subject_tag(one) for one in some] for some in pupils]
    node.close()
    return tags


# The thief.

Facts = dict[str, list[int | bytes]]
"""By column, what stands there about one pupil, in the order of the log."""


def stolen(agency: Agency) -> dict[bytes, Facts]:
    """All that a disk says of each pupil: by the tag that its rows have in common."""
    disk = sqlite3.connect(agency.log_path)
    disk.row_factory = sqlite3.Row
    found: dict[bytes, Facts] = defaultdict(lambda: defaultdict(list))
    for rows in (
        "SELECT * FROM portfolio JOIN record USING (place) ORDER BY place, identity",
        "SELECT subject, data_key AS summary_key, sealed AS summary FROM summaries",
    ):
        for row in disk.execute(rows):
            for column, value in dict(row).items():
                found[row["subject"]][column].append(value)
    disk.close()
    return found


def traits(facts: Facts) -> Iterator[tuple[str, float]]:
    """Numbers by which pupils can be put in an order."""
    for column, values in facts.items():
        yield f"{column}: how many", len(values)
        sizes = [len(one) if isinstance(one, bytes) else one % RECORDS_MAX for one in values]
        numbers = [int.from_bytes(one[:BLOCK]) if isinstance(one, bytes) else one for one in values]
        for name, some in (("size or position", sizes), ("value", numbers)):
            yield f"{column}: {name}, first", some[0]
            yield f"{column}: {name}, least", min(some)
            yield f"{column}: {name}, sum", sum(some)


def blocks(facts: Facts) -> set[int | bytes]:
    """What may be the same on another disk."""
    found: set[int | bytes] = set()
    for values in facts.values():
        for one in values:
            found |= (
                {one[at : at + BLOCK] for at in range(0, len(one), BLOCK)}
                if isinstance(one, bytes)
                else {one}
            )
    return found


def attack(disks: Sequence[dict[bytes, Facts]], tags: Sequence[Classes]) -> dict[str, int]:
    """Return by what more pupils are matched rightly than by chance, and how many."""
    hits: dict[str, int] = defaultdict(int)
    for ours, theirs in zip(*tags, strict=True):
        sides = [[disk[tag] for tag in some] for disk, some in zip(disks, (ours, theirs), strict=True)]
        ranked = [[dict(traits(facts)) for facts in side] for side in sides]
        for trait in ranked[0][0]:
            orders = [_in_order([one[trait] for one in side]) for side in ranked]
            hits[trait] += sum(one == other for one, other in zip(*orders, strict=True))
        known = [[blocks(facts) for facts in side] for side in sides]
        for at, one in enumerate(known[0]):
            alike = [len(one & other) + random.random() / 2 for other in known[1]]
            hits["the same bytes"] += alike.index(max(alike)) == at
    chance = len(tags[0])
    return {trait: count for trait, count in hits.items() if count > chance + SIGMAS * sqrt(chance)}


def _in_order(values: Sequence[float]) -> list[int]:
    """The pupils from the least value to the greatest; equal ones as chance has it."""
    return sorted(range(len(values)), key=lambda at: (values[at], random.random()))


@pytest.mark.parametrize("classes", [8, pytest.param(80, marks=[pytest.mark.slow, pytest.mark.long])])
def test_two_disks_match_no_pupils(classes: int, tmp_path: Path) -> None:
    """Two thousand of them, each at both agencies."""
    agencies = found_agencies(tmp_path, ("district", "sport")).values()
    tags = [fill(agency, drawn(classes), marked) for agency in agencies]
    disks = [stolen(agency) for agency in agencies]
    assert [len(disk) for disk in disks] == [classes * OF_CLASS] * 2
    assert attack(disks, tags) == {}


# The same attack on nodes that hide less.


def tag_without_a_key(_: KeyStore, *parts: bytes) -> bytes:
    """A hash that anybody can compute."""
    return hashlib.sha256(b"".join(parts)).digest()[:BLOCK]


def leak(name: str, patch: pytest.MonkeyPatch) -> dict[str, Any]:
    """Take one protection away; return what the lists have for it."""
    if name == "tags":
        patch.setattr(KeyStore, "subject_tag", tag_without_a_key)
        patch.setattr(KeyStore, "identity_tag", tag_without_a_key)
    if name == "order":
        places = itertools.count()
        patch.setattr(
            admission, "StoredBody", lambda one, _, *rest: StoredBody(one, next(places) % RECORDS_MAX, *rest)
        )
    if name == "sizes":
        patch.setattr(store, "PADDING_STEP_BYTES", 1)
    return {"salts": bytes} if name == "salts" else {}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "lists", "found"),
    [
        ("tags", [marked], "the same bytes"),
        ("salts", [marked], "the same bytes"),
        ("order", [marked], "place: size or position, sum"),
        ("sizes", [certified], "sealed: size or position, sum"),
        # No protection is taken away: a disk does tell of how many records each pupil has.
        ("nothing", [counted], "place: how many"),
    ],
)
def test_the_attack_finds_what_a_node_would_leak(
    name: str, lists: list[List], found: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One pseudonym for both agencies is no secret then, nor is the place on a list."""
    pupils, options = drawn(8), leak(name, monkeypatch)
    agencies = found_agencies(tmp_path, ("district", "sport")).values()
    tags = [fill(agency, pupils, *lists, **options) for agency in agencies]
    assert found in attack([stolen(agency) for agency in agencies], tags)
