"""Class lists, end to end: a CSV file, the staff tool (which asks before it signs), a node, two witnesses.

A figure is records a second, from the first look at the CSV to the last receipt and its certification by all
three agencies, between processes that run already (start and passphrase left out; published every 50 ms, so
that hardly a tick stands in it), beside what libsodium verifies on one core in the same minutes. Before the
first list the node holds a million records, put there by its own door and sequencer.

Also what all that takes on the disk, and how soon the node has one pupil's 500 records in hand.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from cli.main import GC_THRESHOLDS
from cli.terminal import output, prompts
from cli.terminal.import_dialog import ImportOptions, import_file
from cli.workspace import delivery, precheck
from cli.workspace.pupil import Movement, Pupil
from cli.workspace.register import Register, write_register
from ledger.records.record import Basis, Record, make_record
from node.sequencer.admission import Admission
from tests.bench import filled, raw
from tests.bench.sitting import Size, Work
from tests.support.agencies import REPOSITORY, Agency, Nodes, RunningNode, found_agencies, wait_for
from tests.support.clerks import clerk_of
from tests.support.memory_ledger import (
    HOUR,
    key,
    portfolio_of,
    seed,
)
from tests.support.staff_workspace import PASSPHRASE as STAFF_PASSPHRASE

ROWS: dict[Size, int] = {"quick": 512, "full": 40_960}
FILLED: dict[Size, int] = {"quick": 2_000, "full": 1_000_000}
EACH = 25
"""Records of a child: those held before, and those of one list."""
ENTRY_RECORDS = 4096
NAMES = ("district", "centre", "sport")
YEAR = "2026/2027"
CLERK = "clerk"
COLLEAGUE = "colleague"
"""Signed what the node holds before: what a clerk's own key signed must be in the workspace."""
RICH, RICH_RECORDS = "rich", 500
"""A pupil at the end of school, whose records lie among all others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Way:
    """One sort of list: what a child has in it, and how many records the tool signs at once."""

    name: str
    each: int
    entry: int
    goal: float


WAYS = (
    Way(name="25 a child, entries of 4,096", each=25, entry=4096, goal=1.5),
    Way(name="one row a child, entries of 4,096", each=1, entry=4096, goal=0.6),
    Way(name="25 a child, entries of 100", each=25, entry=100, goal=0.8),
)


def pseudonym(local_id: str) -> bytes:
    """The pseudonym of a pupil."""
    return portfolio_of(local_id)


def standing(local_id: str) -> list[Record]:
    """What a pupil has before any list."""
    notice = {"text_hash": "ab" * 32, "lang": "ru", "shown_on": "2026-09-01", "channel": "paper"}
    enrolment = {"org_id": "school-1", "stage": "basic", "class_level": 7, "entry_type": "new"}
    more = {"date": "2026-09-01"}
    return [
        _record(local_id, "notice", "152-fz", notice),
        _record(local_id, "enrolment", "273-fz", enrolment | more),
    ]


def mark(local_id: str, number: int) -> Record:
    """One mark of a pupil."""
    fields = {"org_id": "school-1", "school_year": YEAR, "term": "q1", "subject_code": f"T{number}"}
    more = {"scale": "ru5", "value": "5", "result_type": "term"}
    return _record(local_id, "subject_result", "273-fz", fields | more)


def _record(local_id: str, kind: str, act: str, fields: dict[str, Any]) -> Record:
    return make_record(
        subject=pseudonym(local_id),
        kind=kind,
        period=YEAR,
        fields=fields,
        basis=Basis(act=act),
        salts=(os.urandom(16), os.urandom(16)),
        source="list 00112233445566778899aabbccddeeff row 7",
    )


@dataclass
class Town:
    """Three agencies on disk; the first holds the records, and a clerk of its has the class register."""

    folder: Path
    rows: int
    filled: int = 0
    agencies: dict[str, Agency] = field(default_factory=dict)
    nodes: Nodes = field(default_factory=Nodes)
    running: list[RunningNode] = field(default_factory=list)
    lists: int = 0

    @property
    def owner(self) -> Agency:
        return self.agencies[NAMES[0]]

    @property
    def home(self) -> Path:
        return self.folder / "clerk"

    def found(self, filled: int) -> None:
        """Make the agencies, and put ``filled`` records and all pupils of the lists into the first."""
        intervals = {"publish_interval_s": 0.05, "mirror_interval_s": 1.0}
        self.agencies = found_agencies(self.folder, NAMES, **intervals)
        ids = [f"p{number:05}" for number in range(self.rows)]
        clerk_of(self.owner, self.home, CLERK)
        signer = key(f"{self.owner.name} {CLERK}")
        enrolled = (Movement(record=seed("enrolled"), facts={"class": "7а", "since": "2026-09-01"}),)
        pupils = [
            Pupil(
                local_id=one,
                pseudonym=pseudonym(one),
                name=f"Измерьева Мария Сергеевна {one}",
                movements=enrolled,
            )
            for one in ids
        ]
        register = Register(pupils={}).knowing(pupils)
        write_register(self.home / "register.sealed", register, signer)
        self.filled = filled
        self._fill(ids, filled)

    def _fill(self, ids: Iterable[str], filled: int) -> None:
        node = self.owner.node()
        grants = [self.owner.seal(self.owner.grant(clerk)) for clerk in (CLERK, COLLEAGUE)]
        for answer in node.sequencer.commit(grants, HOUR):
            assert isinstance(answer, bytes), answer
        waiting: list[Record] = []
        number = 0

        def commit(least: int) -> None:
            nonlocal number
            while len(waiting) >= least > 0 or (least == 0 and waiting):
                part, number = waiting[:ENTRY_RECORDS], number + 1
                del waiting[:ENTRY_RECORDS]
                [answer] = node.sequencer.commit(
                    [self.owner.seal(self.owner.entry(part, by=COLLEAGUE, number=number))], HOUR
                )
                assert isinstance(answer, bytes), answer

        for one in ids:
            waiting += standing(one)
            commit(ENTRY_RECORDS)
        waiting += [*standing(RICH), *(mark(RICH, at) for at in range(RICH_RECORDS - 2))]
        for place in range(filled // EACH):
            one = f"f{place}"
            waiting += [*standing(one), *(mark(one, at) for at in range(EACH - 2))]
            commit(ENTRY_RECORDS)
        commit(0)
        node.close()

    def bytes_a_record(self) -> float:
        """What the databases of the filled node take."""
        files = (self.owner.directory / "data").glob("*.db")
        return sum(path.stat().st_size for path in files) / (self.filled + 2 * self.rows)

    def read_one(self) -> float:
        """Milliseconds until the node has all of one pupil's records opened and folded, nothing cached."""
        node = self.owner.node()
        try:
            admission = Admission(node.bodies, node.requests.release.data_keys)
            start = time.monotonic()
            found = admission.portfolio(pseudonym(RICH), node.sequencer.record_schema)
            took = time.monotonic() - start
        finally:
            node.close()
        assert len(found.live) == RICH_RECORDS
        return took * 1000

    def start(self) -> None:
        """Start the three nodes, and wait until all is certified."""
        self.running = [self.nodes.start(self.agencies[name], wait=False) for name in NAMES]
        for one in self.running:
            self.nodes.wait_ready(one)
        self.wait_certified()

    def wait_certified(self) -> None:
        """Wait until the owner's log is certified to its end."""

        def is_done() -> bool:
            log = self.running[0].status()["logs"][0]
            return bool(log["certified_size"] == log["size"] > 1)

        wait_for(is_done, "certification", 600)

    def measure(self, way: Way) -> float:
        """Import one more list; return records a second."""
        path = self._list(way)
        words = [sys.executable, "-m", "tests.bench.importing", str(self.home), str(path), str(way.entry)]
        done = subprocess.run(words, cwd=REPOSITORY, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr[-2000:] + done.stdout[-2000:]
        told = json.loads(done.stdout.splitlines()[-1])
        size = told["index"] + 1
        wait_for(lambda: self.running[0].status()["logs"][0]["certified_size"] >= size, "certification")
        took = time.monotonic() - told["start"]
        rows = self.rows // way.each * way.each
        assert told["recorded"] == rows, told
        assert told["entries"] == -(-rows // way.entry), told
        return rows / took

    def _list(self, way: Way) -> Path:
        """A list of facts that stand nowhere yet."""
        self.lists += 1
        path = self.folder / "marks.csv"
        head = "local_id;school_year;term;subject_code;scale;value;result_type"
        lines = [
            f"p{child:05};{YEAR};q1;L{self.lists}-{number};ru5;5;term"
            for child in range(self.rows // way.each)
            for number in range(way.each)
        ]
        path.write_text("\n".join([head, *lines]) + "\n", encoding="utf-8")
        return path


def staff(home: Path, path: Path, entry: int) -> None:
    """Be the staff tool: import one list, and tell when it was first looked at and what became of it."""
    importlib.import_module(
        "node.protocol.http_exchange"
    )  # a command loads it when it first asks: part of its start
    delivery.RECORDS_MAX = precheck.RECORDS_MAX = entry  # type: ignore[attr-defined]
    gc.set_threshold(*GC_THRESHOLDS)
    told: dict[str, Any] = {}
    output.show = lambda value, *parts: told.update(value)
    output.finish = sys.exit  # type: ignore[assignment]
    os.environ["PLEDGER_PASSPHRASE"] = STAFF_PASSPHRASE
    subjects = {line.split(";")[3] for line in path.read_text(encoding="utf-8").splitlines()[1:]}
    options = ImportOptions(
        file=path,
        sheet="",
        encoding=None,
        assignments=tuple(f"subject_code:{code}={code}" for code in subjects),
        reading=None,
        save_reading=None,
        notice_hash=None,
        notice_file=None,
        shown_on=None,
        notice_lang="ru",
        skip_bad=False,
        again=False,
        dry_run=False,
        yes=True,
        offline=False,
    )
    with prompts.open_session(home, None) as opened:
        start = time.monotonic()
        try:
            import_file(opened, options)
        except SystemExit as end:
            if end.code:
                raise
    index = max(one["index"] for one in told["entries"])
    answer = {"start": start, "recorded": told["recorded"], "entries": len(told["entries"])}
    sys.stdout.write(json.dumps(answer | {"index": index}) + "\n")


def prepare(scratch: Path, size: Size) -> None:
    """Found the agencies, and fill the first."""
    Town(scratch, ROWS[size]).found(FILLED[size])


def works(scratch: Path, size: Size) -> Iterator[Work]:
    """The three lists, into one node; then the node by itself."""
    town = Town(scratch, ROWS[size], FILLED[size], filled.reopened(scratch, NAMES))
    yield Work(
        name="disk, records in lists of 4,096, with bodies, keys and indexes",
        unit="bytes a record",
        goal=400,
        at_least=False,
        ours=town.bytes_a_record,
        rounds=1,
    )
    yield Work(
        name="one child's 500 records among all, at the node",
        unit="ms",
        goal=50,
        at_least=False,
        ours=town.read_one,
    )
    try:
        town.start()
        for way in WAYS:
            yield Work(
                name=f"import of class lists, {way.name}",
                unit="records/s",
                goal=way.goal,
                ours=partial(town.measure, way),
                limit=raw.one_core,
                limit_name="libsodium, one core",
                warm_up=False,
            )
    finally:
        town.nodes.end()


if __name__ == "__main__":
    staff(Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]))
