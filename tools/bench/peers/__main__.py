"""Compares pledger with other programs: ``python -m tools.bench.peers [--only TABLE] [--quick]``.

The first table has durable servers (`servers`), and the second replicated ones (`confirming`). The third has
hypercore, ssb-db2, git and SQLite. npm installs the first two of these into a temporary folder; if that
fails, they are named and left out. A run at full size writes its tables into docs/reference/PERFORMANCE.md.
"""

import argparse
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests import clock
from tools.bench import appending, big_tree, replicating, report, verifying
from tools.bench.busy_schools import LIST_RECORDS
from tools.bench.measuring import Measurement, Result, Size, scratch_folder
from tools.bench.peers import confirming, git, rows, servers
from tools.bench.peers.node_peer import HYPERCORE, SSB, LeftOut, NodePeer
from tools.bench.scrubs import without_scrubs

ENTRIES: dict[Size, int] = {"quick": 2_000, "full": 100_000}
APPENDED: dict[Size, int] = {"quick": 512, "full": 4_096}
"""Entries that are appended singly, which can take a millisecond each."""
LISTS: dict[Size, int] = {"quick": 4, "full": 24}
"""Class lists that are appended one after the other."""
LEAD_GOAL = 2.5
"""Goal for copying and verifying a log, as a multiple of the speed of hypercore and of ssb-db2."""
SERVER_TABLES = {"servers": servers.works, "confirming": confirming.works}
LIBRARIES = "peers"

Peer = tuple[str, Callable[[], float]]
"""The name of a program, and the function that measures it."""


def main(words: list[str]) -> None:
    """Measure each program that can run here, in turns with pledger."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench.peers")
    parser.add_argument("--only", choices=(*SERVER_TABLES, LIBRARIES), help="make a single table")
    parser.add_argument("--quick", action="store_true", help="small sizes: shows that it runs")
    parser.add_argument("--scratch", type=Path, default=None, help="a folder on a real disk")
    options = parser.parse_args(words)
    servers.check_programs()
    size: Size = "quick" if options.quick else "full"
    for name in (name for name in SERVER_TABLES if options.only in (None, name)):
        with (
            scratch_folder(options.scratch) as scratch,
            closing(SERVER_TABLES[name](Path(scratch), size, APPENDED[size], LISTS[size])) as works,
        ):
            report.publish(name, report.measure_aloud(works, size), is_kept=size == "full")
    if options.only in SERVER_TABLES:
        return
    results: list[Result] = []
    with scratch_folder(options.scratch) as scratch, ExitStack() as stack:
        for work in _works(Path(scratch), size, stack):
            try:
                results += report.measure_aloud([work], size)
            except LeftOut as error:
                report.say(f"{work.reference_name}: left out: {error}")
    report.publish(LIBRARIES, results, is_kept=size == "full")


def _works(scratch: Path, size: Size, stack: ExitStack) -> Iterator[Measurement]:
    """Yield the lines for copying, verifying, and appending single entries and class lists."""
    count = ENTRIES[size]
    few = APPENDED[size]
    here = [peer for peer in (HYPERCORE, SSB) if _is_ready(peer, scratch, count)]
    for name in ("replicating", "appending"):
        (scratch / name).mkdir()
    replicating.write_log(scratch / "replicating", count)
    appending.prepare(scratch / "appending", size)
    stack.enter_context(without_scrubs(scratch))
    _, replicate = stack.enter_context(replicating.serving(scratch / "replicating"))
    for peer in here:
        yield _beside(
            f"copy a log of {count:,} entries",
            partial(replicate, count),
            peer.replicate(),
            LEAD_GOAL,
        )
    with_git = git.GitRepository(scratch / "git", count)
    big_tree.write(scratch / "tree", count)
    path = verifying.as_dossier(scratch / "tree")
    verify = partial(_beside, f"verify {count:,} entries", partial(verifying.verify_dossier, path, count))
    for peer in here:
        yield verify(peer.verify(), LEAD_GOAL)
    yield verify(with_git.verify())
    yield verify(rows.verify(scratch / "rows.db", count))
    schools, _ = stack.enter_context(appending.serving(scratch / "appending", size))
    for peer in here:
        yield _beside("append", partial(appending.append_marks, schools, few), peer.append(few))
    if SSB in here:
        lists = LISTS[size]
        name = f"store class lists of {LIST_RECORDS} records durably"
        ours = partial(appending.append_lists, schools, lists)
        line = _beside(name, ours, SSB.append_lists(lists, LIST_RECORDS))
        yield replace(line, unit="records/s")


def _beside(name: str, ours: Callable[[], float], peer: Peer, goal: float | None = None) -> Measurement:
    peer_name, reference = peer
    return Measurement(
        name=name, unit="entries/s", ours=ours, reference=reference, reference_name=peer_name, goal=goal
    )


def _is_ready(peer: NodePeer, scratch: Path, count: int) -> bool:
    try:
        peer.install(scratch / peer.script)
        peer.fill(count)
    except LeftOut as error:
        report.say(f"{peer.script}: left out: {error}")
        return False
    return True


if __name__ == "__main__":
    clock.start()
    main(sys.argv[1:])
