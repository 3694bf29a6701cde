"""Runs an earlier revision and the work tree in turns: ``python -m tools.bench.compare REVISION``.

It compares five main lines, or with ``--only PART`` all lines of that part at their full sizes.
Each side is measured by its own benchmarks, with the same sizes, the same Python and the same libraries.
Libraries that only the earlier revision needs are installed into a temporary folder.
"""

import argparse
import json
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from tests import clock
from tests.support.agencies import REPOSITORY
from tools.bench import report, starting
from tools.bench.__main__ import PARTS
from tools.bench.measuring import ROUNDS, Measurement, Size, compile_packages, scratch_folder
from tools.bench.revisions import TODAY, Side, check_out
from tools.bench.scrubs import without_scrubs

WORKER = Path(__file__).with_name("compare_worker.py")


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """A line of the comparison, and where the benchmarks of a revision have it."""

    name: str
    unit: str
    part: str
    beginnings: tuple[str, ...]
    """How the name of the line begins in the benchmarks, today and in earlier revisions."""
    sizes: dict[str, object]
    """Values for the part's constants. They keep the whole comparison below five minutes."""
    goal: float | None = None
    """The most for the ratio to the earlier revision."""
    rounds: int = ROUNDS


LINES = (
    Line(
        name="import 20,475 marks, with reading",
        unit="records/s",
        part="importing",
        beginnings=("import with reading", "import of class lists, 25 a child, entries of 4,096"),
        sizes={"ROWS": 20_480, "FILLED": 2_000},
    ),
    Line(name="append over HTTP", unit="entries/s", part="appending", beginnings=("append",), sizes={}),
    Line(
        name="copy a log of 40,000 entries",
        unit="entries/s",
        part="replicating",
        beginnings=("copy", "replicate"),
        sizes={"ENTRIES": 40_000},
    ),
    Line(
        name="verify 40,960 entries",
        unit="entries/s",
        part="verifying",
        beginnings=("verify a dossier", "offline verify, one signature"),
        sizes={"ENTRIES": 40_960, "LARGE": 5_120, "SIZES": (), "BATCHES": 1},
    ),
)


class Worker:
    """A running `compare_worker`."""

    def __init__(self, side: Side, process: subprocess.Popen[bytes]) -> None:
        """``process`` runs the code of ``side``."""
        self._side = side
        self._process = process

    def prepare(self) -> None:
        """Write the part's files."""
        self._ask("prepare")

    def lines(self) -> Iterator[Measurement]:
        """Yield the part's lines. Each can be measured until the next is taken."""
        while fields := self._ask("next"):
            yield Measurement(**fields, ours=partial(self._ask, "measure"))

    def find(self, beginnings: tuple[str, ...]) -> Measurement:
        """Skip to the next line whose name has one of these beginnings."""
        for line in self.lines():
            if line.name.startswith(beginnings):
                return line
        raise SystemExit(f"{self._side.name} has no line {beginnings[0]!r}")

    def _ask(self, request: str) -> Any:
        assert self._process.stdin is not None and self._process.stdout is not None
        self._process.stdin.write(f"{request}\n".encode())
        answer = self._process.stdout.readline()
        if not answer:
            raise SystemExit(f"the benchmark of {self._side.name} has failed")
        return json.loads(answer)


def main() -> None:
    """Compare the work tree with the revision on the command line, and print the table."""
    parts = [part for part in PARTS if part != "country"]  # that part has its own earlier revision
    parser = argparse.ArgumentParser(prog="python -m tools.bench.compare")
    parser.add_argument("revision", help="the git revision to compare with")
    parser.add_argument("--only", choices=parts, help="compare all lines of a single part")
    parser.add_argument("--quick", action="store_true", help="small sizes: only shows that both sides run")
    parser.add_argument("--scratch", type=Path, help="a folder on a real disk")
    options = parser.parse_args()
    size: Size = "quick" if options.quick else "full"
    with scratch_folder(options.scratch) as folder:
        scratch = Path(folder)
        earlier = check_out(options.revision, scratch)
        for side in (earlier, TODAY):
            compile_packages(side.tree)
        if options.only:
            works = _lines_of_part(earlier, options.only, scratch, size)
        else:
            works = _main_lines(earlier, scratch, size)
        with closing(works):
            results = report.measure_aloud(works, size)
    report.publish("compare", results, is_kept=False)


def _main_lines(earlier: Side, scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the start of a command and the `LINES`, each with the earlier revision as its reference."""
    yield Measurement(
        name="processor time of `pledger import --help`",
        unit="s",
        ours=partial(starting.run_python, REPOSITORY, *starting.IMPORT_HELP),
        reference=partial(
            starting.run_python, earlier.tree, *starting.IMPORT_HELP, libraries=earlier.libraries
        ),
        reference_name=earlier.name,
        warm_up=True,
    )
    yield from beside(earlier, LINES, scratch, size)


def beside(earlier: Side, lines: Iterable[Line], scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield some lines, each with the earlier revision as its reference."""
    for number, line in enumerate(lines):
        with _workers(earlier, line.part, line.sizes, scratch / f"line-{number}", size) as (old, new):
            yield Measurement(
                name=line.name,
                unit=line.unit,
                reference=old.find(line.beginnings).ours,
                ours=new.find(line.beginnings).ours,
                reference_name=earlier.name,
                goal=line.goal,
                at_least=False,
                rounds=line.rounds,
            )


def _lines_of_part(earlier: Side, part: str, scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield all lines of a part, each with the earlier revision as its reference."""
    with _workers(earlier, part, {}, scratch, size) as (old, new):
        for line in new.lines():
            yield replace(line, reference=old.find((line.name,)).ours, reference_name=earlier.name)


@contextmanager
def _workers(
    earlier: Side, part: str, sizes: Mapping[str, object], scratch: Path, size: Size
) -> Iterator[tuple[Worker, Worker]]:
    """Yield the workers of the earlier revision and of the work tree, when both have written their files."""
    folder = scratch / part
    with (
        _worker(earlier, part, sizes, folder / "earlier", size) as old,
        _worker(TODAY, part, sizes, folder / "today", size) as new,
    ):
        with ThreadPoolExecutor() as pool:
            list(pool.map(Worker.prepare, (old, new)))
        with without_scrubs(folder):
            yield old, new


@contextmanager
def _worker(side: Side, part: str, sizes: Mapping[str, object], folder: Path, size: Size) -> Iterator[Worker]:
    folder.mkdir(parents=True)
    task = json.dumps([part, sizes, str(folder), size])
    with subprocess.Popen(
        [sys.executable, "-P", str(WORKER), task],
        cwd=side.tree,
        env=starting.environment(side.tree, side.libraries),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        bufsize=0,
    ) as process:
        yield Worker(side, process)


if __name__ == "__main__":
    clock.start()
    main()
