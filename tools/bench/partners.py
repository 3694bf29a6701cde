"""Measures what replication to two partners costs, beside a ledger with ``replication = false``.

Both ledgers have three real nodes, are filled, and get the same work in turns. A third ledger has a million
records. Its node makes a snapshot, loses its folder, and is restored from the partners.
"""

import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from itertools import islice
from pathlib import Path

from ledger.records.record import Record
from node.partners.segments import SegmentFolder
from pledger.base.keyfile import OFFLINE, read_key_file, write_key_file
from tests.support.agencies import (
    PASSPHRASE,
    POLL_S,
    REPOSITORY,
    ROOT_PASSPHRASE,
    Agency,
    Nodes,
    found_agencies,
    wait_for,
)
from tests.support.memory_ledger import HOUR, seed
from tests.support.rest import at_rest
from tools.bench import filled, timed_node
from tools.bench.appending import CLIENTS, append_lists, append_marks
from tools.bench.busy_schools import FILLED, LIST_RECORDS, BusySchools
from tools.bench.importing import AGENCIES, PUPIL_RECORDS, enrolment, mark
from tools.bench.measuring import (
    ROUNDS,
    Measurement,
    SharedRounds,
    Size,
    children_s,
    forget_peak,
    peak_mb,
    processor_s,
    wait_until_idle,
)
from tools.bench.storing import COMMIT_ENTRIES, database_bytes

LISTS: dict[Size, int] = {"quick": 4, "full": 40}
MARKS: dict[Size, int] = {"quick": 2 * CLIENTS, "full": 24 * CLIENTS}
LONE_MARKS: dict[Size, int] = {"quick": 2, "full": 8}
"""What a round appends: class lists, marks from many clerks at once, and marks that each get a batch."""
LONE_EVERY_S = 2.13
"""Seconds between two lone marks. They fall on different moments of the nodes' intervals."""
RECORDS: dict[Size, int] = {"quick": 5_000, "full": 1_000_000}
ENTRY_RECORDS = 100
COST_MAX = 1.3
MEMORY_MB_MAX = 200
OFF = "switched off"
ROOT_KEY_FILE = "root.key"

Figures = Mapping[str, float]


def prepare(scratch: Path, size: Size) -> None:
    """Found the three ledgers, and fill the first node of each."""
    found = partial(found_agencies, names=AGENCIES, publish_interval_s=1.0, pull_interval_s=1.0)
    for name, replication in (("on", True), ("off", False)):
        BusySchools(found(scratch / name, replication=replication)[AGENCIES[0]], size).fill(FILLED[size])
    owner = found(scratch / "large", replication=True)[AGENCIES[0]]
    _fill(owner, RECORDS[size])
    _write_real_keys(owner, scratch / ROOT_KEY_FILE)


def _fill(owner: Agency, count: int) -> None:
    records = _records(count // PUPIL_RECORDS)
    entries = (
        owner.seal(owner.entry(list(islice(records, ENTRY_RECORDS)), number=number))
        for number in range(count // ENTRY_RECORDS)
    )
    with closing(filled.found(owner)) as node:
        while commit := list(islice(entries, COMMIT_ENTRIES)):
            assert all(isinstance(answer, bytes) for answer in node.own.sequencer.commit(commit, HOUR))


def _records(pupils: int) -> Iterator[Record]:
    for pupil in range(pupils):
        enrolled = enrolment(f"p{pupil}")
        yield from enrolled
        yield from (mark(f"p{pupil}", number) for number in range(PUPIL_RECORDS - len(enrolled)))


def _write_real_keys(owner: Agency, root_key: Path) -> None:
    """Write key files that take as much memory to unlock as an operator's. Those of the tests take less."""
    path = owner.directory / "keys" / "node.key"
    secrets = read_key_file(path, PASSPHRASE)
    path.unlink()
    write_key_file(path, owner.name, secrets, PASSPHRASE, os.urandom)
    root = {"root": seed(f"{owner.name} root")}
    write_key_file(root_key, "root", root, ROOT_PASSPHRASE, os.urandom, cost=OFFLINE)


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the costs of daily work, and then those of a snapshot and of a restore."""
    yield from _daily_lines(scratch, size)
    yield from _large_lines(scratch, size)


def _daily_lines(scratch: Path, size: Size) -> Iterator[Measurement]:
    with _running(scratch / "on", size) as on, _running(scratch / "off", size) as off:
        filled.wait_replicated(on.node.agency)
        wait_until_idle(on.node.process.pid)

        def lines_of(work: Callable[[Ledger], Figures]) -> Callable[..., Measurement]:
            return partial(_line, SharedRounds(partial(work, on)), SharedRounds(partial(work, off)))

        line = lines_of(lambda ledger: ledger.append_lists(LISTS[size]))
        name = f"class lists of {LIST_RECORDS} marks"
        yield line("node", f"{name}: the node", "ms a list", goal=COST_MAX)
        yield line("partner", f"{name}: a partner", "ms a list", is_detail=True)
        yield line("other", f"{name}: longest step other than replication", "ms", is_detail=True)
        yield line(
            "replication", f"{name}: longest step of replication", "ms", beside="other", is_detail=True
        )

        line = lines_of(lambda ledger: ledger.append_marks(MARKS[size]))
        name = f"single marks from {CLIENTS} clients"
        yield line("node", f"{name}: the node", "ms a mark", goal=COST_MAX)
        yield line("partner", f"{name}: a partner", "ms a mark", is_detail=True)
        yield line(
            "replication", f"{name}: longest step of replication", "ms", beside="other", is_detail=True
        )

        line = lines_of(lambda ledger: ledger.append_lone_marks(LONE_MARKS[size]))
        name = "a lone mark"
        yield line("node", f"{name}: the node", "ms", goal=COST_MAX)
        yield line("partner", f"{name}: a partner", "ms", is_detail=True)
        yield line("bytes", f"{name}: a partner's disk", "bytes", beside=None)


def _large_lines(scratch: Path, size: Size) -> Iterator[Measurement]:
    records = RECORDS[size]
    owner, partner, _ = filled.reopened(scratch / "large", AGENCIES).values()
    owner.change_config("replication = true", "replication = false")
    with _running(scratch / "large", size) as ledger:
        quiet = {"mb": peak_mb(ledger.node.process.pid)}
        line = partial(_line, SharedRounds(ledger.make_snapshot), SharedRounds(lambda: quiet), rounds=1)
        name = f"a snapshot of {records:,} records"
        yield line("seconds", f"{name}: by the clock", "s", beside=None)
        yield line("node", f"{name}: the node", "s", beside=None, is_detail=True)
        yield line("partner", f"{name}: a partner", "s", beside=None, is_detail=True)
        yield line("replication", f"{name}: longest step", "ms", beside=None, is_detail=True)
        yield line("mb", f"{name}: the node's memory", "MB", limit=MEMORY_MB_MAX)

        ledger.node.stop()
        yield Measurement(
            name=f"{name}: a partner's disk",
            unit="MB",
            ours=lambda: _disk_bytes(ledger.copies[0]) / 1e6,
            reference=lambda: database_bytes(owner) / 1e6,
            reference_name="the databases",
            rounds=1,
        )

        restored = SharedRounds(partial(_restore, owner, partner, scratch / ROOT_KEY_FILE, records))
        line = partial(_line, restored, restored, rounds=1, beside=None)
        name = f"`node restore` of {records:,} records"
        yield line("seconds", f"{name}: by the clock", "s")
        yield line("processor_s", f"{name}: the command", "s", is_detail=True)
        yield line("unlocking_mb", f"{name}: memory to unlock the root key", "MB", goal=MEMORY_MB_MAX)
        yield line("mb", f"{name}: memory after that", "MB", goal=MEMORY_MB_MAX)


def _line(
    on: SharedRounds,
    off: SharedRounds,
    figure: str,
    name: str,
    unit: str,
    *,
    rounds: int = ROUNDS,
    beside: str | None = OFF,
    goal: float | None = None,
    limit: float | None = None,
    is_detail: bool = False,
) -> Measurement:
    """Return a line whose reference is the same figure with replication `OFF`, another figure, or none."""
    reference = off.figure(figure) if beside == OFF else on.figure(beside) if beside else None
    return Measurement(
        name=name,
        unit=unit,
        ours=on.figure(figure),
        reference=reference,
        reference_name=beside or "",
        goal=goal,
        limit=limit,
        at_least=False,
        rounds=rounds,
        is_detail=is_detail,
    )


@contextmanager
def _running(folder: Path, size: Size) -> Iterator[Ledger]:
    nodes = Nodes()
    try:
        yield Ledger(nodes, list(filled.reopened(folder, AGENCIES).values()), size)
    finally:
        nodes.end()


class Ledger:
    """The running nodes of an agency and of its two partners."""

    def __init__(self, nodes: Nodes, agencies: Sequence[Agency], size: Size) -> None:
        """Start the nodes, and wait until they have each other's logs."""
        self._nodes = nodes
        self._owner, *partners = agencies
        self._partners = [nodes.start(partner) for partner in partners]
        self.node = nodes.start(self._owner, python=timed_node.PYTHON)
        self._schools = BusySchools(self._owner, size)
        self.copies = [SegmentFolder(partner.config().data, self._owner.name) for partner in partners]
        at_rest(nodes, 600)

    def append_lists(self, count: int) -> Figures:
        """Append class lists one after the other."""
        with self._measuring(1000 / count) as figures:
            append_lists(self._schools, count)
        return figures

    def append_marks(self, count: int) -> Figures:
        """Append single marks from many clerks at once."""
        with self._measuring(1000 / count) as figures:
            append_marks(self._schools, count)
        return figures

    def append_lone_marks(self, count: int) -> Figures:
        """Append marks so far apart that each is published, cosigned and replicated alone."""
        before_bytes = _disk_bytes(self.copies[0])
        with self._measuring(1000 / count) as figures:
            for _ in range(count):
                append_marks(self._schools, 1)
                time.sleep(LONE_EVERY_S)
        return {**figures, "bytes": (_disk_bytes(self.copies[0]) - before_bytes) / count}

    def make_snapshot(self) -> Figures:
        """Start the node again with replication, and wait until both partners have a replica."""
        self.node.stop()
        self._owner.change_config("replication = false", "replication = true")
        self.node = self._nodes.start(self._owner, python=timed_node.PYTHON)
        with self._measuring(1) as figures:
            start_s = time.monotonic()
            filled.wait_replicated(self._owner)
            figures["seconds"] = time.monotonic() - start_s
        return {**figures, "mb": peak_mb(self.node.process.pid)}

    @contextmanager
    def _measuring(self, factor: float) -> Iterator[dict[str, float]]:
        """Yield figures that get the processor seconds times ``factor``, and the longest steps in ms.

        They count until the node is idle again.
        """
        pids = [node.process.pid for node in (self.node, *self._partners)]
        steps = self._owner.directory / timed_node.STEPS_FILE
        steps.write_text("")
        before_s = list(map(processor_s, pids))
        figures = {timed_node.REPLICATION: 0.0, timed_node.OTHER: 0.0}
        yield figures
        wait_until_idle(pids[0])
        node_s, *partners_s = (processor_s(pid) - at for pid, at in zip(pids, before_s, strict=True))
        figures |= {"node": factor * node_s, "partner": factor * statistics.mean(partners_s)}
        for kind, spent_ms in map(str.split, steps.read_text().splitlines()):
            figures[kind] = max(figures[kind], float(spent_ms))


def _disk_bytes(copy: SegmentFolder) -> int:
    """Return the size of all blocks that a partner's segments take."""
    return sum(512 * path.stat().st_blocks for path in copy.path.rglob("*.segment"))


def _restore(owner: Agency, partner: Agency, root_key: Path, records: int) -> Figures:
    """Delete the node's folder, and restore it from the partners.

    The memory is read while the command runs. The kernel's figure at the end would include this process.
    """
    shutil.rmtree(owner.directory)
    options = ("--dir", owner.directory, "--from", partner.invitation, "--root-key", root_key, "--yes")
    passphrases = {"PLEDGER_PASSPHRASE": PASSPHRASE, "PLEDGER_ROOT_PASSPHRASE": ROOT_PASSPHRASE}
    log = root_key.with_name("restore.log")
    before_s = children_s()
    start_s = time.monotonic()
    mb = 0.0
    with log.open("wb") as file:
        command = [sys.executable, "-m", "cli.main", "node", "restore", *map(str, options)]
        process = subprocess.Popen(
            command, cwd=REPOSITORY, env=os.environ | passphrases, stdout=file, stderr=file
        )
    wait_for(lambda: "downloading" in log.read_text() or process.poll() is not None, "the download")
    assert process.returncode is None, log.read_text()
    unlocking_mb = peak_mb(process.pid)
    forget_peak(process.pid)
    while process.poll() is None:
        with suppress(StopIteration):  # the process has just ended
            mb = peak_mb(process.pid)
        time.sleep(POLL_S)
    assert process.returncode == 0 and f"with {records} records" in log.read_text(), log.read_text()
    return {
        "seconds": time.monotonic() - start_s,
        "processor_s": children_s() - before_s,
        "unlocking_mb": unlocking_mb,
        "mb": mb,
    }
