"""Measures what the other agencies of a whole country cost a node and an auditor, beside release 0.4.0.

One real node runs among `stand_ins`. Its start, and ``watch``, are measured by `country_worker`.
"""

from __future__ import annotations

import asyncio
import compileall
import json
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from pledger.protocol.pace import pace_s
from tests import clock
from tests.support.agencies import REPOSITORY, Nodes, found_agencies
from tools.bench import stand_ins
from tools.bench.gossiping import AGENCIES, INTERVALS
from tools.bench.measuring import Measurement, SharedRounds, Size
from tools.bench.revisions import TODAY, Side, check_out
from tools.bench.scrubs import put_off_scrubs
from tools.bench.starting import environment

RELEASE = "0.4.0"
RELEASE_COMMIT = "e764fc9e"
RECORD_SCHEMA = REPOSITORY / "tests" / "releases" / RELEASE / "record-schema-russia.json"
"""Both sides run in a ledger as the release founded it, because the release cannot read a new one."""
WORKER = Path(__file__).with_name("country_worker.py")
APPENDS_PER_S = 22
BUSY_S: dict[Size, float] = {"quick": 4.0, "full": 46.0}
"""The full time has two checkpoints of each log."""
GRANTS: dict[Size, int] = {"quick": 1_200, "full": 400_000}
WATCHED_LEAVES: dict[Size, int] = {"quick": 256, "full": 5_120}
"""In each of three logs. They fill their bundles, so that the next leaf is alone in its bundle."""


def prepare(scratch: Path, size: Size) -> None:
    """Do nothing: each revision writes its own files before it is measured."""


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the lines about gossip, ``watch`` and the start, each with the release as its reference."""
    earlier = check_out(RELEASE_COMMIT, scratch)
    compileall.compile_dir(earlier.tree, quiet=1)

    line = _on_both(earlier, partial(_busy_node, scratch, size), rounds=1)
    name = f"a node among {AGENCIES[size]}, at {APPENDS_PER_S} appends a second in all"
    yield line("cores", name=name, unit="cores", limit=0.33)
    yield line("visit_ms", name="a visitor's request there", unit="ms", limit=10)
    yield line("median_s", name="from an append to its certificate there", unit="s")
    name = "the longest time from an append to its certificate"
    yield line("longest_s", name=name, unit="s", limit=30, is_paced=True)

    line = _on_both(earlier, partial(_work, scratch / "watch", "watch", [WATCHED_LEAVES[size]]), rounds=1)
    yield line("leaves", name="`watch` after a teacher's key is revoked, reads", unit="leaves", limit=1)

    with ThreadPoolExecutor() as pool:
        write = partial(_work, scratch / "grants", "write", [AGENCIES[size], GRANTS[size]])
        list(pool.map(write, (earlier, TODAY)))
    line = _on_both(earlier, partial(_work, scratch / "grants", "start", [GRANTS[size]]), rounds=3)
    yield line("seconds", name=f"the start with {GRANTS[size]:,} grants", unit="s", goal=0.4)
    yield line("mb", name="memory for these grants", unit="MB")


def _on_both(
    earlier: Side, run: Callable[[Side], Mapping[str, float]], rounds: int
) -> Callable[..., Measurement]:
    """Return a function that makes a line for one of the figures that ``run`` returns."""
    ours = SharedRounds(partial(run, TODAY))
    reference = SharedRounds(partial(run, earlier))
    return lambda figure, **fields: Measurement(
        ours=ours.figure(figure),
        reference=reference.figure(figure),
        reference_name=RELEASE,
        at_least=False,
        rounds=rounds,
        **fields,
    )


def _busy_node(scratch: Path, size: Size, side: Side) -> dict[str, float]:
    """Run a node of ``side`` among stand-ins that publish as often as its own nodes would."""
    folder = scratch / "busy" / side.name
    names = [f"agency-{number:02}" for number in range(AGENCIES[size])]
    record_schema = json.loads(RECORD_SCHEMA.read_bytes())
    real, *others = found_agencies(folder, names, record_schema=record_schema, format=1, **INTERVALS).values()
    real.change_config("replication = false", "")  # the release refuses this setting
    put_off_scrubs(folder)
    path = clock.python_path(side.tree, side.libraries)
    nodes = Nodes(within=lambda agency: ["env", f"--chdir={side.tree}", f"PYTHONPATH={path}"])
    network = stand_ins.Network(real, others, pace_s(real.world.roster) if side is TODAY else 0)

    async def measure() -> dict[str, float]:
        async with network.serving():
            node = await asyncio.to_thread(nodes.start, real)
            return await network.measure(node.process.pid, APPENDS_PER_S, BUSY_S[size])

    try:
        return asyncio.run(measure())
    finally:
        nodes.end()


def _work(folder: Path, task: str, numbers: list[int], side: Side) -> dict[str, float]:
    """Run a task of the worker with the code of ``side``, and return its figures."""
    command = [sys.executable, "-P", str(WORKER), task, str(folder / side.name), *map(str, numbers)]
    answer = subprocess.check_output(command, cwd=side.tree, env=environment(side.tree, side.libraries))
    return dict(json.loads(answer))
