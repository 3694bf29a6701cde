"""Runs an earlier revision and the work tree in turns: ``python -m tools.bench.compare REVISION``.

Each side is measured by its own benchmarks, with the same sizes, the same Python and the same libraries.
Libraries that only the earlier revision needs are installed into a temporary folder.
"""

from __future__ import annotations

import argparse
import compileall
import json
import re
import subprocess
import sys
import tomllib
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from importlib import metadata
from pathlib import Path

from tests.support.agencies import REPOSITORY
from tools.bench import report, starting
from tools.bench.measuring import Measurement, Size, scratch_folder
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


def main() -> None:
    """Compare the work tree with the revision on the command line, and print the table."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench.compare")
    parser.add_argument("revision", help="the git revision to compare with")
    parser.add_argument("--quick", action="store_true", help="small sizes: only shows that both sides run")
    parser.add_argument("--scratch", type=Path, help="a folder on a real disk")
    options = parser.parse_args()
    size: Size = "quick" if options.quick else "full"
    with (
        scratch_folder(options.scratch) as scratch,
        closing(_works(options.revision, Path(scratch), size)) as works,
    ):
        results = report.measure_aloud(works, size)
    report.publish("compare", results, is_kept=False)


def _works(revision: str, scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the lines, each with the earlier revision as its reference."""
    earlier = scratch / "earlier"
    libraries = scratch / "libraries"
    _check_out(revision, earlier, libraries)
    for tree in (earlier, REPOSITORY):
        for package in ("ledger", "pledger", "node", "cli"):
            compileall.compile_dir(tree / package, quiet=1)
    yield Measurement(
        name="processor time of `pledger import --help`",
        unit="s",
        ours=partial(starting.run_python, REPOSITORY, *starting.IMPORT_HELP),
        reference=partial(starting.run_python, earlier, *starting.IMPORT_HELP, libraries=libraries),
        reference_name=revision,
        warm_up=True,
    )
    for line in LINES:
        with (
            _worker(earlier, libraries, line, scratch / f"{line.part}-earlier", size) as ask_earlier,
            _worker(REPOSITORY, None, line, scratch / f"{line.part}-today", size) as ask_today,
        ):
            yield Measurement(
                name=line.name, unit=line.unit, ours=ask_today, reference=ask_earlier, reference_name=revision
            )


def _check_out(revision: str, tree: Path, libraries: Path) -> None:
    """Write the files of a revision into ``tree``, and install its missing dependencies in ``libraries``."""
    tree.mkdir()
    archive = subprocess.check_output(["git", "archive", revision], cwd=REPOSITORY)
    subprocess.run(["tar", "-x"], input=archive, cwd=tree, check=True)
    dependencies = tomllib.loads((tree / "pyproject.toml").read_text())["project"]["dependencies"]
    missing = [
        dependency
        for dependency in dependencies
        if not any(metadata.distributions(name=re.split(r"[^\w.-]", dependency)[0]))
    ]
    if missing:
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target", str(libraries)]
        subprocess.run([*pip, *missing], check=True)


@contextmanager
def _worker(
    tree: Path, libraries: Path | None, line: Line, scratch: Path, size: Size
) -> Iterator[Callable[[], float]]:
    """Start `compare_worker` with the code in ``tree``; yield a function that measures a round."""
    scratch.mkdir()
    task = json.dumps([line.part, line.beginnings, line.sizes, str(scratch), size])
    with subprocess.Popen(
        [sys.executable, "-P", str(WORKER), task],
        cwd=tree,
        env=starting.environment(tree, libraries),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        bufsize=0,
    ) as worker:

        def ask() -> float:
            assert worker.stdin is not None and worker.stdout is not None
            worker.stdin.write(b"\n")
            answer = worker.stdout.readline()
            assert answer, f"{line.part} has failed in {tree}"
            return float(answer)

        ask()  # the files are written
        with without_scrubs(scratch):
            ask()  # the nodes run
            yield ask


if __name__ == "__main__":
    main()
