"""Compares a family's visit with that of a release: ``python -m tools.bench.family_visit [REVISION]``.

Each side runs its own node with a pupil of 500 marks, and serves its own page to a real browser. The sides
take turns. A visit is the sign-in, and then ten screens. Node time is the processor time of its process,
without what the idle node uses in as long a time. The comparison with `RELEASE` is written into
docs/reference/PERFORMANCE.md.
"""

import argparse
import gzip
import os
import statistics
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from tests import clock
from tests.browser import large_portfolio
from tests.browser.chromium import Browser
from tests.browser.visit_cost import go_through_screens, sign_in
from tests.releases.history import COMMITS
from tools.bench import report
from tools.bench.measuring import processor_s, scratch_folder, spent_s
from tools.bench.revisions import TODAY, Side, check_out

RELEASE = "0.8.0"
ROUNDS = 9


@contextmanager
def _served(side: Side, folder: Path) -> Iterator[tuple[int, str]]:
    """Run a side's node; yield its process id, and the address of the slip."""
    folder.mkdir()
    paths = os.pathsep.join(str(path) for path in (side.tree, side.libraries, clock.FOLDER) if path)
    with subprocess.Popen(
        [sys.executable, "-P", large_portfolio.__file__, str(folder)],
        cwd=side.tree,
        env=os.environ | {"PYTHONPATH": paths},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stdout is not None
        pid, address = process.stdout.readline().split()
        yield int(pid), address


def _visit(browser: Browser, pid: int, address: str) -> dict[str, float]:
    """Make a visit, and return its costs by their names."""
    start_s, began_s = processor_s(pid), time.monotonic()
    first = sign_in(browser, address, large_portfolio.DIGITS)
    signed_in_s, sign_in_took_s = processor_s(pid), time.monotonic() - began_s
    whole = go_through_screens(browser)
    end_s, took_s = processor_s(pid), time.monotonic() - began_s
    idle_s = spent_s(pid, partial(time.sleep, took_s))
    with urllib.request.urlopen(address) as page:
        packed = len(gzip.compress(page.read(), 6))
    return {
        "sign-in: requests": first.requests,
        "sign-in: KB": (first.page_bytes + first.data_bytes) / 1000,
        "sign-in: ms of the node": (signed_in_s - start_s - idle_s * sign_in_took_s / took_s) * 1000,
        "visit: requests": whole.requests,
        "visit: KB": (whole.page_bytes + whole.data_bytes) / 1000,
        "visit: KB without the page's file": whole.data_bytes / 1000,
        "visit: KB behind a proxy with gzip": (packed + whole.data_bytes) / 1000,
        "visit: ms of the node": (end_s - start_s - idle_s) * 1000,
    }


def table(release: str, rounds: Sequence[Sequence[Mapping[str, float]]]) -> str:
    """Return the median costs in Markdown. Each round has a visit to the release and to the work tree."""
    sides = list(zip(*rounds, strict=True))
    rows = [
        (name, *(f"{statistics.median(visit[name] for visit in visits):.0f}" for visits in sides))
        for name in rounds[0][0]
    ]
    return report.markdown(("cost", release, "now"), rows)


def main() -> None:
    """Print the median costs of both sides."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench.family_visit")
    parser.add_argument("revision", nargs="?", help=f"default: release {RELEASE}")
    revision = parser.parse_args().revision
    with scratch_folder(None) as scratch, ExitStack() as stack:
        sides = check_out(revision or COMMITS[RELEASE], Path(scratch)), TODAY
        nodes = [stack.enter_context(_served(side, Path(scratch) / str(at))) for at, side in enumerate(sides)]
        browser = Browser()
        stack.callback(browser.quit)
        _warm_up, *rounds = [[_visit(browser, *node) for node in nodes] for _ in range(1 + ROUNDS)]
    costs = table(revision or RELEASE, rounds)
    report.show(costs)
    if revision is None:
        report.keep("family_visit", costs)


if __name__ == "__main__":
    clock.start()
    main()
