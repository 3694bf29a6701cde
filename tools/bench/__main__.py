"""Runs the benchmarks: ``python -m tools.bench [--only PART] [--quick] [--scratch DIR]``.

First all parts write their files, on all cores. Then the parts are measured one after the other. A whole run
at full size writes its tables into PERFORMANCE.md and SCALE.md. So does a part with its own table.
"""

import argparse
import importlib
import multiprocessing
import time
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from pathlib import Path
from types import ModuleType

from tests import clock
from tests.support.home_folder import empty_backup_folder
from tools.bench import report, scale, summary
from tools.bench.libsodium import CORES
from tools.bench.measuring import Result, Size, compile_packages, scratch_folder
from tools.bench.scrubs import without_scrubs

OWN_TABLES = ("region", "old_school", "country", "partners", "all_clear", "work_papers")
"""The parts with a table of their own in PERFORMANCE.md."""
PARTS = (
    *OWN_TABLES,
    "importing",
    "large_log",
    "verifying",
    "replicating",
    "one_record",
    "saved_file",
    "checking",
    "storing",
    "appending",
    "flooding",
    "starting",
    "distributing",
)
"""Modules with ``prepare(scratch, size)``, which writes files, and ``works(scratch, size)``, which yields the
lines to measure. Parts with a long preparation come first."""
GOSSIP = "gossiping"
"""A part that runs only on request, because it takes longer than all other parts together."""


def main() -> None:
    """Run the parts that the command line names, and print the table."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench")
    parser.add_argument("--only", choices=(*PARTS, GOSSIP), help="run a single part")
    parser.add_argument("--quick", action="store_true", help="small sizes: only shows that the parts run")
    parser.add_argument("--scratch", type=Path, help="a folder on a real disk, with 11 GB free")
    options = parser.parse_args()
    size: Size = "quick" if options.quick else "full"
    parts = [options.only] if options.only else PARTS
    compile_packages()
    results = dict[str, list[Result]]()
    with scratch_folder(options.scratch) as scratch, empty_backup_folder():
        _prepare(parts, Path(scratch), size)
        for part in parts:
            folder = Path(scratch) / part
            with without_scrubs(folder), closing(_module(part).works(folder, size)) as works:
                results[part] = report.measure_aloud(works, size)
    is_kept = size == "full" and options.only in (None, *OWN_TABLES)
    if "region" in results:
        scale.publish_readers(results["region"], is_kept=is_kept)
    if options.only:
        report.publish(options.only, results[options.only], is_kept=is_kept)
        if is_kept:
            summary.publish(summary.DOCUMENT.read_text(), is_kept=True)
        return
    tables = [report.publish(part, results.pop(part), is_kept=is_kept) for part in OWN_TABLES]
    others = [result for of_part in results.values() for result in of_part]
    tables.append(report.publish("bench", others, is_kept=is_kept))
    scale.publish(others, is_kept=is_kept)
    summary.publish("\n".join(tables), is_kept=is_kept)


def _prepare(parts: Sequence[str], scratch: Path, size: Size) -> None:
    """Let each part write its files, in a process of its own."""
    start = time.monotonic()
    for part in parts:
        (scratch / part).mkdir()
    context = multiprocessing.get_context("spawn")  # forks would choose the same ports
    with ProcessPoolExecutor(CORES, mp_context=context) as pool:
        for future in [pool.submit(_module(part).prepare, scratch / part, size) for part in parts]:
            future.result()
    report.say(f"{time.monotonic() - start:6.1f} s  preparation")


def _module(part: str) -> ModuleType:
    return importlib.import_module(f"tools.bench.{part}")


if __name__ == "__main__":
    clock.start()
    main()
