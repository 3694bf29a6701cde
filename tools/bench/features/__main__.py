"""Measures the aims, and times all features: ``python -m tools.bench.features [--seed N] [--quick]``.

It needs etcd, nginx, PostgreSQL, and a clone with its history. A whole run at full size writes the aims and
the worst features into docs/reference/PERFORMANCE.md. If a feature fails, the others still run, and the exit
code is 1.
"""

import argparse
import secrets
import sys
import time
import traceback
from collections.abc import Sequence
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

from tests import clock
from tests.releases.history import COMMITS
from tools.bench import compare, report
from tools.bench.features import aims, table
from tools.bench.features.catalogue import FEATURES
from tools.bench.features.feature import ROUNDS_MAX, Feature, Timing, time_feature
from tools.bench.features.lists import Roll
from tools.bench.features.school import School
from tools.bench.measuring import Result, Size, compile_packages, scratch_folder
from tools.bench.peers import aims as peers
from tools.bench.revisions import TODAY, check_out

PUPILS: dict[Size, tuple[int, ...]] = {"quick": (60,), "full": (300, 300 * table.SCALE)}
"""The sizes of the schools. In a quick run, a single school stands for both."""


def main() -> int:
    """Build the schools, measure, and print the tables; return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench.features")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(10**9), help="default: a new one")
    parser.add_argument(
        "--only", nargs="+", metavar="TEXT", help="no aims, and only features with such a name"
    )
    parser.add_argument("--quick", action="store_true", help="a small school: only shows that all parts run")
    parser.add_argument("--scratch", type=Path, help="a folder on a real disk")
    options = parser.parse_args()
    size: Size = "quick" if options.quick else "full"
    chosen = [feature for feature in FEATURES if any(text in feature.title for text in options.only or [""])]
    if not chosen:
        parser.error("no feature has such a name")
    is_kept = size == "full" and not options.only
    seed = f"The schools are made from the seed {options.seed}."
    report.say(seed)
    compile_packages()
    with scratch_folder(options.scratch) as folder, ExitStack() as stack:
        scratch = Path(folder)
        results = list[Result]()
        if not options.only:
            results += _measure_beside_peers(scratch / "peers", size)
            results += _measure_beside_release(scratch, options.seed, size)
        schools = [
            School(TODAY, scratch / str(count), Roll(count, options.seed), stack) for count in PUPILS[size]
        ]
        if not options.only:
            results += report.measure_aloud(aims.of_growth(schools[0], schools[-1], size), size)
        timings, failed = _time_all(chosen, schools, size)
    if results:
        report.publish("aims", results, is_kept=is_kept)
    report.show(f"{seed}\n\n{table.table(timings, failed)}")
    if is_kept:
        worst = f"{seed} These are the worst of {len(chosen)} features."
        report.keep("features", f"{worst}\n\n{table.short_table(timings, failed)}")
    return 1 if failed else 0


def _measure_beside_peers(folder: Path, size: Size) -> list[Result]:
    folder.mkdir()
    with closing(peers.works(folder, size)) as works:
        return report.measure_aloud(works, size)


def _measure_beside_release(scratch: Path, seed: int, size: Size) -> list[Result]:
    release = replace(check_out(COMMITS[aims.RELEASE], scratch), name=aims.RELEASE)
    compile_packages(release.tree)
    with ExitStack() as stack:
        today, earlier = (
            School(side, scratch / side.name, Roll(PUPILS[size][-1], seed), stack)
            for side in (TODAY, release)
        )
        results = report.measure_aloud(aims.beside_release(today, earlier, size), size)
    with closing(compare.beside(release, aims.OF_FAMILIES, scratch, size)) as works:
        return results + report.measure_aloud(works, size)


def _time_all(
    features: Sequence[Feature], schools: Sequence[School], size: Size
) -> tuple[list[Timing], list[Feature]]:
    """Return the timings, and the features that have failed. Print each row as soon as it is ready."""
    timings = list[Timing]()
    failed = list[Feature]()
    for feature in features:
        start_s = time.monotonic()
        try:
            timings.append(time_feature(feature, schools, ROUNDS_MAX if size == "full" else 1))
        except Exception:  # noqa: BLE001  # the other features are still worth their time
            failed.append(feature)
            report.say(f"{feature.title} has failed:\n{traceback.format_exc()}")
        else:
            report.say(f"{time.monotonic() - start_s:6.1f} s  {' | '.join(table.row(timings[-1]))}")
    return timings, failed


if __name__ == "__main__":
    clock.start()
    sys.exit(main())
