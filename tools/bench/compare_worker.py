"""Measures the lines of a part for `tools.bench.compare`, with the benchmarks of any revision.

The worker answers each request on standard input with a line of JSON:

- ``prepare``: null, when the part's files are written;
- ``next``: the name, unit and rounds of the next line, or null after the last;
- ``measure``: the figure of a round of that line.

It imports only the named part, because all other modules differ between revisions.
"""

import importlib
import json
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path


def main(part: str, sizes: dict[str, object], scratch: str, size: str) -> None:
    """Answer the requests. At the end of the input, stop the nodes."""
    top = "tools" if Path("tools/bench").is_dir() else "tests"  # where 0.1.0 has its benchmarks
    module = importlib.import_module(f"{top}.bench.{part}")
    for name in sizes.keys() & vars(module).keys():
        by_size = getattr(module, name)
        value = sizes[name]
        by_size["full"] = replace(by_size["full"], **value) if isinstance(value, dict) else value
    input()
    module.prepare(Path(scratch), size)
    _answer(None)
    with closing(module.works(Path(scratch), size)) as works:
        for request in sys.stdin:
            if request == "next\n":
                work = next(works, None)
                _answer(work and {"name": work.name, "unit": work.unit, "rounds": work.rounds})
            else:
                assert work is not None
                _answer(work.ours())


def _answer(value: object) -> None:
    sys.stdout.write(f"{json.dumps(value)}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main(*json.loads(sys.argv[1]))
