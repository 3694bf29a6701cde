"""Measures imports from the CSV file to the certified entries, with a clerk, a node and two witnesses.

The time begins when the workspace is open, and ends when all three agencies have certified the last entry.
Most lines begin only when the file has been read. Nodes publish every 50 ms, so that little time is spent in
waiting for them. The node has 600,000 further records before the first import, and replicates them
to both witnesses.
"""

import gc
import importlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import cache, partial
from itertools import count, islice
from pathlib import Path
from typing import Any

from cli.commands.school import import_dialog
from cli.commands.school.import_list import import_command
from cli.main import GC_THRESHOLDS
from cli.terminal import output
from ledger.entry import RECORDS_MAX
from ledger.records.record import Basis, Record, make_record
from node.records.intake.admission import Admission
from pledger.workspace.importing import preview as file_import
from pledger.workspace.model.pupil import Movement, Pupil
from pledger.workspace.store.database import DATABASE_FILE
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.register import Register, write_register
from pledger.workspace.sync import delivery
from pledger.workspace.tasks.recording import plan as precheck
from tests.support.agencies import REPOSITORY, Agency, Nodes, RunningNode, found_agencies, wait_for
from tests.support.clerks import clerk_of
from tests.support.memory_ledger import HOUR, key, portfolio_of, seed
from tests.support.rest import at_rest
from tests.support.staff_workspace import PASSPHRASE
from tools.bench import filled, libsodium
from tools.bench.measuring import Measurement, Size

ROWS: dict[Size, int] = {"quick": 512, "full": 20_480}
"""Rows of a list, and pupils in the class register."""
FACTS: dict[Size, int] = {"quick": 500, "full": 10_000}
"""Marks that a program appends, and that the clerk imports for comparison."""
FILLED: dict[Size, int] = {"quick": 2_000, "full": 600_000}
"""Records of further pupils, which the node has before the first import."""
ROUNDS = 3
"""Imports of each shape. An import takes several seconds."""
PUPIL_RECORDS = 25
"""Records of each of these further pupils."""
GRADUATE, GRADUATE_RECORDS = "graduate", 500
"""A pupil at the end of school."""
AGENCIES = ("district", "centre", "sport")
YEAR = "2026/2027"
COLLEAGUE = "colleague"
"""The author of the earlier records. A clerk's own records would have to be in the clerk's workspace."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ListShape:
    """How many marks a pupil has in a list, and how many records are signed together."""

    name: str
    marks: int
    entry_records: int

    @property
    def clerk(self) -> str:
        """The clerk who imports these lists. Each shape has a clerk, because earlier imports cost time."""
        return f"clerk-{self.marks}-{self.entry_records}"


SHAPES = (
    ListShape(name="25 marks a pupil, 4,096 an entry", marks=25, entry_records=4096),
    ListShape(name="1 mark a pupil, 4,096 an entry", marks=1, entry_records=4096),
    ListShape(name="25 marks a pupil, 100 an entry", marks=25, entry_records=100),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportSpeeds:
    """Records a second in the steps of an import."""

    reading: float
    after_reading: float
    whole: float
    processor_s: float
    """Processor time of the clerk's command, after its modules were loaded."""


def prepare(scratch: Path, size: Size) -> None:
    """Found the agencies, make the clerks' workspaces, and fill the first agency's node."""
    agencies = found_agencies(
        scratch, AGENCIES, replication=True, publish_interval_s=0.05, pull_interval_s=1.0
    )
    owner = agencies[AGENCIES[0]]
    local_ids = [f"p{number:05}" for number in range(ROWS[size])]
    register = Register(pupils={}).knowing([_pupil(local_id) for local_id in local_ids])
    for shape in SHAPES:
        clerk_of(owner, scratch / shape.clerk, shape.clerk)
        signer = key(f"{owner.name} {shape.clerk}")
        write_register(SealedStore(scratch / shape.clerk / DATABASE_FILE, signer), register)
    with closing(owner.node()) as node:
        grants = [owner.seal(owner.grant(name)) for name in (COLLEAGUE, *(shape.clerk for shape in SHAPES))]
        assert all(isinstance(answer, bytes) for answer in node.own.sequencer.commit(grants, HOUR))
        records = _earlier_records(local_ids, FILLED[size])
        numbers = count(1)
        while part := list(islice(records, RECORDS_MAX)):
            entry = owner.entry(part, by=COLLEAGUE, number=next(numbers))
            [answer] = node.own.sequencer.commit([owner.seal(entry)], HOUR)
            assert isinstance(answer, bytes), answer


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the time to read a portfolio, and the speeds of imports."""
    agencies = filled.reopened(scratch, AGENCIES)
    nodes = Nodes()
    yield Measurement(
        name=f"read a pupil's {GRADUATE_RECORDS} records at the node",
        unit="ms",
        ours=partial(_read_portfolio, agencies[AGENCIES[0]]),
        goal=50,
        at_least=False,
        warm_up=True,
    )
    try:
        running = [nodes.start(agency, wait=False) for agency in agencies.values()]
        for node in running:
            nodes.wait_ready(node)
        at_rest(nodes, 600)
        filled.wait_replicated(running[0].agency)
        imported = cache(partial(_import, running[0], scratch, ROWS[size]))

        def speed(shape: ListShape, step: str) -> Callable[[], float]:
            """Return the function for a line. Lines of the same shape share the import of each round."""
            rounds = count()
            return lambda: float(getattr(imported(shape, next(rounds)), step))

        for shape in SHAPES:
            yield Measurement(
                name=f"import, {shape.name}",
                unit="records/s",
                ours=speed(shape, "after_reading"),
                reference=libsodium.one_core,
                reference_name="libsodium, one core",
                rounds=ROUNDS,
            )
        first = SHAPES[0]
        yield Measurement(
            name=f"read the file, {first.name}",
            unit="rows/s",
            ours=speed(first, "reading"),
            rounds=ROUNDS,
            is_detail=True,
        )
        yield Measurement(
            name=f"import with reading, {first.name}",
            unit="records/s",
            ours=speed(first, "whole"),
            rounds=ROUNDS,
        )
        facts = FACTS[size]
        imports = count(ROUNDS)
        appends = count()
        yield Measurement(
            name=f"processor time of `Workspace.append`, {facts:,} facts",
            unit="s",
            ours=lambda: _append(scratch / first.clerk, facts, next(appends)),
            reference=lambda: _import(running[0], scratch, facts, first, next(imports)).processor_s,
            reference_name="`pledger import`",
            goal=1,
            at_least=False,
            rounds=ROUNDS,
        )
    finally:
        nodes.end()


def enrolment(local_id: str) -> list[Record]:
    """Return the records that a pupil needs before the first mark."""
    notice = {"text_hash": "ab" * 32, "lang": "ru", "shown_on": "2026-09-01", "channel": "paper"}
    fields = {"org_id": "school-1", "stage": "basic", "class_level": 7, "entry_type": "new"}
    return [
        _record(local_id, "notice", "152-fz", notice),
        _record(local_id, "enrolment", "273-fz", fields | {"date": "2026-09-01"}),
    ]


def mark(local_id: str, number: int) -> Record:
    """Return a pupil's mark in the subject with this number."""
    fields = {"org_id": "school-1", "school_year": YEAR, "term": "q1", "subject_title": f"T{number}"}
    result = {"scale": "ru5", "value": "5", "result_type": "term"}
    return _record(local_id, "subject_result", "273-fz", fields | result)


def _record(local_id: str, kind: str, act: str, fields: dict[str, Any]) -> Record:
    return make_record(
        pseudonym=portfolio_of(local_id),
        kind=kind,
        period=YEAR,
        fields=fields,
        basis=Basis(act=act),
        salts=(os.urandom(16), os.urandom(16)),
        source="list 00112233445566778899aabbccddeeff row 7",
    )


def _pupil(local_id: str) -> Pupil:
    enrolled = Movement(record=seed("enrolled"), facts={"class": "7а", "since": "2026-09-01"})
    name = f"Измерьева Мария Сергеевна {local_id}"
    return Pupil(local_id=local_id, pseudonym=portfolio_of(local_id), name=name, movements=(enrolled,))


def _earlier_records(local_ids: list[str], further: int) -> Iterator[Record]:
    """Yield the enrolments of these pupils, the graduate's records, and ``further`` records."""
    counts = dict.fromkeys(local_ids, 2) | {GRADUATE: GRADUATE_RECORDS}
    counts |= {f"f{number}": PUPIL_RECORDS for number in range(further // PUPIL_RECORDS)}
    for local_id, records in counts.items():
        yield from enrolment(local_id)
        yield from (mark(local_id, number) for number in range(records - 2))


def _read_portfolio(agency: Agency) -> float:
    """Return the milliseconds in which a newly opened node makes the graduate's portfolio."""
    with closing(agency.node()) as node:
        admission = Admission(node.stores.bodies, node.records.requests.stores.data_keys)
        start = time.monotonic()
        portfolio = admission.portfolio(portfolio_of(GRADUATE), node.contents.record_schema)
        seconds = time.monotonic() - start
    assert len(portfolio.live) == GRADUATE_RECORDS
    return seconds * 1000


def _is_certified(node: RunningNode, size: int) -> bool:
    """Return whether the node's own log is certified up to ``size``."""
    return bool(node.status()["logs"][0]["certified_size"] >= size)


def _import(node: RunningNode, scratch: Path, rows: int, shape: ListShape, number: int) -> ImportSpeeds:
    """Write a list with new marks, and let a process of the shape's clerk import it."""
    path = scratch / "marks.csv"
    subjects = f"L{SHAPES.index(shape)}{number}"
    lines = [
        f"p{pupil:05};{YEAR};q1;{subjects}-{subject};ru5;5;term"
        for pupil in range(rows // shape.marks)
        for subject in range(shape.marks)
    ]
    head = "local_id;school_year;term;subject_title;scale;value;result_type"
    path.write_text("\n".join([head, *lines]) + "\n", encoding="utf-8")
    arguments = [str(scratch / shape.clerk), str(path), str(shape.entry_records)]
    command = [sys.executable, "-m", "tools.bench.importing", *arguments]
    answer = json.loads(subprocess.check_output(command, cwd=REPOSITORY))
    assert (answer["recorded"], len(answer["entries"])) == (len(lines), -(-len(lines) // shape.entry_records))
    size = 1 + max(entry["index"] for entry in answer["entries"])
    wait_for(lambda: _is_certified(node, size), "certification")
    start = answer["start"]
    read = answer["read"]
    end = time.monotonic()
    return ImportSpeeds(
        reading=len(lines) / (read - start),
        after_reading=len(lines) / (end - read),
        whole=len(lines) / (end - start),
        processor_s=answer["processor_s"],
    )


def _append(home: Path, facts: int, number: int) -> float:
    """Let a program append new marks like those of `_import`; return its processor time."""
    command = [sys.executable, "-m", "tools.bench.program", str(home), str(facts), f"A{number}"]
    environment = os.environ | {"PLEDGER_PASSPHRASE": PASSPHRASE}
    return float(subprocess.check_output(command, cwd=REPOSITORY, env=environment))


def _run_clerk(home: str, path: str, entry_records: str) -> None:
    """Run ``pledger import``. Print its answer, with the times at which reading began and ended."""
    importlib.import_module("pledger.client.http_exchange")  # belongs to the start, which is not timed
    delivery.RECORDS_MAX = precheck.RECORDS_MAX = int(entry_records)
    gc.set_threshold(*GC_THRESHOLDS)
    answer: dict[str, Any] = {}

    def timed(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any) -> Any:
            answer[name] = time.monotonic()
            return function(*arguments)

        return call

    import_dialog.import_file = timed("start", import_dialog.import_file)
    file_import.draft_rows = timed("read", file_import.draft_rows)
    output.show = lambda value, *parts: answer.update(value)
    os.environ["PLEDGER_PASSPHRASE"] = PASSPHRASE
    codes = {line.split(";")[3] for line in Path(path).read_text(encoding="utf-8").splitlines()[1:]}
    subjects = [f"--set=subject_title:{code}={code}" for code in codes] + ["--set=wording=yes"]
    before_s = time.process_time()
    exit_code = import_command.main([path, "--home", home, "--yes", *subjects], standalone_mode=False)
    answer["processor_s"] = time.process_time() - before_s
    assert not exit_code, answer
    names = ("start", "read", "processor_s", "recorded", "entries")
    sys.stdout.write(json.dumps({name: answer[name] for name in names}))


if __name__ == "__main__":
    _run_clerk(*sys.argv[1:])
