"""Measures a single line for `tools.bench.compare`, with the benchmarks of any revision.

The worker answers each line on standard input with a number: with 0 when its files are written, with 0 when
its nodes run, and then with the figure of a round. It imports only the named part, because all other modules
differ between revisions.
"""

from __future__ import annotations

import importlib
import json
import sys
from contextlib import closing
from pathlib import Path


def main(part: str, beginnings: list[str], sizes: dict[str, object], scratch: str, size: str) -> None:
    """Prepare a part, and measure a round for each request. At the end of the input, stop the nodes."""
    top = "tools" if Path("tools/bench").is_dir() else "tests"  # where 0.1.0 has its benchmarks
    module = importlib.import_module(f"{top}.bench.{part}")
    for name in sizes.keys() & vars(module).keys():
        getattr(module, name)["full"] = sizes[name]
    input()
    module.prepare(Path(scratch), size)
    _answer(0)
    input()
    with closing(module.works(Path(scratch), size)) as works:
        work = next(work for work in works if work.name.startswith(tuple(beginnings)))
        _answer(0)
        for _ in sys.stdin:
            _answer(work.ours())


def _answer(number: float) -> None:
    sys.stdout.write(f"{number}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main(*json.loads(sys.argv[1]))
