"""``python -m tests.lives``: plays the lives of some seeds, and prints the story of each that fails."""

from __future__ import annotations

import argparse
import sys
import tempfile
import traceback
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

from tests.adversary.command import say
from tests.lives.life import STEPS_IN_A_LIFE, play
from tests.support import ports
from tests.support.home_folder import empty_home


def main(words: Sequence[str]) -> int:
    """Play the lives; return 1 if any has failed."""
    options = _parser().parse_args(words)
    import_module("tests.conftest")  # the tests' clock, language and cheap key files
    seeds = range(options.first, options.first + options.seeds)
    failed = [seed for seed in seeds if not _passes(seed, options.steps, is_verbose=options.verbose)]
    say(f"{len(failed)} of {len(seeds)} lives fail")
    return 1 if failed else 0


def _passes(seed: int, steps: int, *, is_verbose: bool) -> bool:
    with empty_home(), ports._held, tempfile.TemporaryDirectory(prefix="lives-") as folder:
        try:
            story = play(seed, Path(folder), steps)
        except Exception:  # noqa: BLE001 - the other seeds go on
            say(f"FAILED seed {seed}\n{traceback.format_exc()}")
            return False
    say("\n  ".join([f"ok seed {seed}", *(story if is_verbose else ())]))
    return True


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.lives", description=__doc__)
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=10, help="how many lives to play")
    parser.add_argument("--steps", type=int, default=STEPS_IN_A_LIFE, help="how many steps a life has")
    parser.add_argument("-v", "--verbose", action="store_true", help="print the story of every life")
    return parser


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
