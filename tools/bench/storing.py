"""Measures how much disk a record takes at its node: leaf, encrypted body, key and indexes.

The figure is the growth of both databases, so the size of an empty node does not count.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path

from ledger.records.record import Record
from node.service.node import Node
from tests.support.agencies import Agency, found_agencies
from tests.support.memory_ledger import HOUR
from tools.bench import filled
from tools.bench.importing import PUPIL_RECORDS, enrolment, mark
from tools.bench.measuring import Measurement, Size

RECORDS: dict[Size, int] = {"quick": 200, "full": 10_000}
COMMIT_ENTRIES = 64
"""Entries in a commit, as when 64 clerks work at the same time."""


def prepare(scratch: Path, size: Size) -> None:
    """Found an agency for each line, and enrol the pupils."""
    records = [record for pupil in range(RECORDS[size] // PUPIL_RECORDS) for record in enrolment(f"p{pupil}")]
    for entry_records in (1, 100):
        agency = found_agencies(scratch / f"by-{entry_records}")["district"]
        with closing(filled.found(agency)) as node:
            _append(agency, node, records, 100)


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the sizes with one record in an entry, and with a hundred."""
    for entry_records, name, goal in ((1, "one record", 800), (100, "100 records", 400)):
        yield Measurement(
            name=f"disk, {name} an entry",
            unit="bytes a record",
            ours=partial(_growth, scratch / f"by-{entry_records}", entry_records, RECORDS[size]),
            goal=goal,
            at_least=False,
            rounds=1,
        )


def _growth(folder: Path, entry_records: int, count: int) -> float:
    """Append marks, and return the bytes by which the databases grow for each."""
    agency = filled.reopened(folder)["district"]
    before = _database_bytes(agency)
    marks = [mark(f"p{number // PUPIL_RECORDS}", number % PUPIL_RECORDS) for number in range(count)]
    with closing(agency.node()) as node:
        _append(agency, node, marks, entry_records)
    return (_database_bytes(agency) - before) / count


def _database_bytes(agency: Agency) -> int:
    return sum(path.stat().st_size for path in (agency.directory / "data").glob("*.db*"))


def _append(agency: Agency, node: Node, records: Sequence[Record], entry_records: int) -> None:
    size = node.own.sequencer.state.size
    entries = [
        agency.seal(agency.entry(records[start : start + entry_records], number=size + start))
        for start in range(0, len(records), entry_records)
    ]
    for start in range(0, len(entries), COMMIT_ENTRIES):
        for answer in node.own.sequencer.commit(entries[start : start + COMMIT_ENTRIES], HOUR):
            assert isinstance(answer, bytes), answer
