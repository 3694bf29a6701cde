"""Offline verification beside libsodium's own: of a dossier, of batches with their bodies, and its memory."""

from __future__ import annotations

import pickle
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path

from ledger.crypto import is_signature, sealing_public_key
from ledger.records.entry import PrivateBodies, sign_private
from ledger.records.record_types import (
    RecordSchema,
    check_shown_fields,
    default_schema_json,
    parse_record_schema,
)
from ledger.verify.ledger import verify
from node.protocol import archive
from node.protocol.sources import DirectorySource, ZipSource
from node.protocol.submission import Submission, format_submission, open_submission
from node.sequencer.admission import check_root
from node.workers import judging_ahead, verify_many
from tests.bench import big_tree, raw
from tests.bench.sitting import Size, Work, draw
from tests.support.memory_ledger import DAY, key, record, seed

ENTRIES: dict[Size, int] = {"quick": 2_560, "full": 102_400}
BATCHES: dict[Size, int] = {"quick": 4, "full": 400}
RECORDS = 100
SIZES: dict[Size, tuple[int, ...]] = {
    "quick": (1_280, 2_560),
    "full": (10_240, 102_400, 1_024_000),
}
"""Entries of the trees that are verified whole, for how time and memory grow: bundles are whole."""
LARGE: dict[Size, int] = {"quick": 5_120, "full": 1_024_000}
"""Entries of the tree whose verification's memory is measured."""


def prepare(scratch: Path, size: Size) -> None:
    """Write the trees, and the sealed batches."""
    for entries in {ENTRIES[size], LARGE[size], *SIZES[size]}:
        big_tree.write(scratch / f"tree-{entries}", entries)
    for is_distinct in (False, True):
        _batches_file(scratch, is_distinct).write_bytes(pickle.dumps(_batches(BATCHES[size], is_distinct)))


def works(scratch: Path, size: Size) -> Iterator[Work]:
    """One signature an entry; a hundred records a signature, bodies opened; memory."""
    path = as_dossier(scratch / f"tree-{ENTRIES[size]}")
    yield Work(
        name="offline verify, one signature an entry, all cores",
        unit="entries/s",
        goal=0.90,
        ours=lambda: verified(path, ENTRIES[size]),
        limit=raw.all_cores,
        limit_name="libsodium, all cores",
    )
    for name, is_distinct in (("", False), (", rows that never repeat", True)):
        batches = pickle.loads(_batches_file(scratch, is_distinct).read_bytes())
        yield Work(
            name=f"offline verify, {RECORDS} records a signature, bodies opened, all cores{name}",
            unit="records/s",
            goal=12.0,
            ours=partial(_opened_on_all_cores, batches),
            limit=raw.one_core,
            limit_name="libsodium, one core",
        )
    yield Work(
        name=f"memory of verify, {LARGE[size]:,} entries",
        unit="MB",
        goal=150,
        at_least=False,
        ours=lambda: _memory(scratch, size),
        rounds=1,
    )


def as_dossier(tree: Path) -> Path:
    """Pack a tree of files into a dossier beside it."""
    path = tree.with_suffix(".zip")
    archive.write(path, archive.members_of(DirectorySource(tree), big_tree.ledger_id()))
    return path


def _batches_file(scratch: Path, is_distinct: bool) -> Path:
    return scratch / ("distinct" if is_distinct else "repeating")


def verified(path: Path, entries: int) -> float:
    """Entries a second of what ``pledger verify`` does with the file."""
    start, ledger_id = time.perf_counter(), big_tree.ledger_id()
    with judging_ahead() as judge_ahead:
        report = verify(ZipSource(path), ledger_id, check_signatures=verify_many, judge_ahead=judge_ahead)
    seconds = time.perf_counter() - start
    assert report.verdict == "verified" and report.entries >= entries, report.value()
    return report.entries / seconds


def _batches(count: int, is_distinct: bool) -> list[bytes]:
    """Submissions of a hundred marks each, sealed to one node: 25 subjects, four marks; or all different."""
    clerk, sealing = key("sport clerk"), sealing_public_key(seed("node"))
    made = []
    for number in range(count):
        rows = range(number * RECORDS, (number + 1) * RECORDS)
        records = [
            record(
                subject=f"p{row % 1000}",
                number=row,
                subject_code=f"s{row}" if is_distinct else f"s{row % 25}",
                value=str(2 + row % 4),
            )
            for row in rows
        ]
        bodies = PrivateBodies(padding_seed=seed(f"padding {number}"), records=tuple(records))
        entry = sign_private(bodies, ledger_id=bytes(32), agency="sport", created_day=DAY, signer=clerk)
        submission = Submission(entry=entry, private=bodies)
        made.append(format_submission(submission, sealing))
    return made


def _opened_on_all_cores(batches: list[bytes]) -> float:
    """Records a second: opened, canonical, hashes, padding, root, signature, schema; a share for a core."""
    return len(batches) * RECORDS / raw.seconds_on_all_cores(batches, _opener)


def _opener(batches: Sequence[bytes]) -> Callable[[], object]:
    record_schema = parse_record_schema(default_schema_json())
    return lambda: [_open_one(sealed, record_schema) for sealed in batches]


def _open_one(sealed: bytes, record_schema: RecordSchema) -> None:
    """What a node's door checks of one entry without its stores."""
    submission = open_submission(sealed, seed("node"))
    assert submission.private is not None and is_signature(*submission.entry.signed_message)
    assert not check_root(submission.private, submission)
    for one in submission.private.records:
        assert not check_shown_fields(record_schema.kinds[one.kind], one.shown_part, one.fields)


def _memory(scratch: Path, size: Size) -> float:
    """Peak MB of ``pledger verify`` (the largest process and its workers' own) on the largest tree."""
    peaks, rates = list[tuple[float, float]](), list[tuple[float, float]]()
    for entries in SIZES[size]:
        peak, seconds = _measured(scratch / f"tree-{entries}")
        peaks.append((entries, peak))
        rates.append((entries, entries / seconds))
    large, _ = _measured(scratch / f"tree-{LARGE[size]}")
    draw("memory", "pledger verify, with its workers", "entries | MB", [*peaks, (LARGE[size], large)])
    draw("throughput", "pledger verify, all cores, with its start", "entries | entries/s", rates)
    return large


def _measured(tree: Path, *job: str) -> tuple[float, float]:
    """Peak MB and seconds of a process that verifies a tree."""
    words = [sys.executable, "-m", "tests.bench.big_tree", str(tree), *job]
    answer = subprocess.run(words, check=True, capture_output=True, text=True).stdout.split()
    assert answer[0] == "verified", answer
    return float(answer[1]), float(answer[2])
