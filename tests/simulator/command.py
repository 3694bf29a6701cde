"""``python -m tests.simulator``: runs a single seed, or many seeds on all cores.

After many seeds the last line counts the seeds that had each kind of event.
"""

import argparse
import os
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor, as_completed
from dataclasses import replace

from tests.simulator.options import CASES, FAULTS, RunOptions, draw
from tests.simulator.run import RunOutcome, play
from tests.simulator.shrink import shrink

TALLY = {
    "crashes": "crash",
    "restarts": "restart",
    "partitions": "partition",
    "lost messages": "lost",
    "doubled messages": "doubled",
    "clock skew": "clock",
    "lying peers": "lie",
    "stolen keys": "stolen",
    "backups put back": "backup",
    "forks": "fork",
    "certified checkpoints": "certified",
    "false openings": "dishonest",
    "reconciliations": "reconciled",
    "late branches": "late_entries.appended",
    "stolen staff or registrar keys": "theft",
    "new cards": "card",
    "agencies that joined": "joined",
    "agencies dropped": "left",
    "old key databases": "old keys",
    "destroyed servers": "destroyed",
    "of them while sending a snapshot": "destroyed in a snapshot",
    "snapshots put back": "snapshot put back",
    "clones at a school": "cloned",
    "decisions at both copies": "both copies decided",
    "partners restarted in turn": "partners restarted",
    "lost decisions of a late partner": "lost decisions settled",
    "excused losses": "excused",
    "replicas compared": "replica compared",
}
"""The words of the last line, each with the event that it counts."""
_SUMMED = ("moved", "repaired", "repair paused", "restored whole", "restored paused", "paused without a loss")
"""The events that the last line adds up over all seeds."""


def main(arguments: list[str] | None = None) -> int:
    """Run the seeds that the command line names; return 1 if a seed failed."""
    parsed = _parser().parse_args(arguments)
    if parsed.seed is not None:
        return _one(_options(parsed, parsed.seed), is_verbose=parsed.verbose, is_shrunk=parsed.shrink)
    seeds = range(parsed.first, parsed.first + parsed.seeds)
    outcomes = run_many([_options(parsed, seed) for seed in seeds], parsed.jobs)
    failed = [outcome for outcome in _shown(outcomes, parsed.seeds) if outcome.failure is not None]
    for outcome in failed[:3]:
        _say(describe(shrink(outcome, play) if parsed.shrink else outcome))
    return 1 if failed else 0


def run_many(runs: Iterable[RunOptions], jobs: int) -> Iterator[RunOutcome]:
    """Yield the outcome of each seed when the seed has finished."""
    with ProcessPoolExecutor(jobs) as pool:
        for done in as_completed([pool.submit(play, options) for options in runs]):
            yield done.result()


def tally(outcomes: Iterable[RunOutcome]) -> str:
    """Return the line that counts the seeds, and the seeds with each kind of event."""
    counts: Counter[str] = Counter()
    for outcome in outcomes:
        counts["seeds"] += 1
        counts["failed"] += outcome.failure is not None
        counts["entries"] += outcome.entries
        counts.update({event: outcome.counts.get(event, 0) for event in _SUMMED})
        for words, event in TALLY.items():
            counts[words] += outcome.counts.get(event, 0) > 0
    had = ", ".join(f"{counts[words]} {words}" for words in TALLY)
    return (
        f"{counts['seeds']} seeds, {counts['failed']} failed, {counts['entries']} entries, "
        f"{counts['moved']} of them moved to a new era; "
        f"{counts['repaired']} repairs, {counts['repair paused']} paused; "
        f"{counts['restored whole'] + counts['restored paused']} of them with families, "
        f"{counts['restored paused']} paused, {counts['paused without a loss']} of these without a loss; "
        f"seeds with: {had}"
    )


def describe(outcome: RunOutcome) -> str:
    """Return the report of a failure: options, last events, the failure, and the command to replay."""
    lines = [
        f"{outcome.options}",
        *(f"  {line}" for line in outcome.last),
        f"FAILED: {outcome.failure}",
        f"replay: {outcome.options.command}",
    ]
    return "\n".join(lines)


def _one(options: RunOptions, *, is_verbose: bool, is_shrunk: bool) -> int:
    _say(str(options))
    outcome = play(options, _say if is_verbose else None)
    if outcome.failure is None:
        _say(f"holds; {outcome.events} events, {outcome.entries} entries, trace {outcome.digest}")
        return 0
    _say(describe(shrink(outcome, play) if is_shrunk else outcome))
    return 1


def _shown(outcomes: Iterable[RunOutcome], count: int) -> list[RunOutcome]:
    """Collect the outcomes, printing progress, failures and the final tally."""
    found: list[RunOutcome] = []
    for outcome in outcomes:
        found.append(outcome)
        if outcome.failure is not None:
            _say(f"{outcome.options}\n  FAILED: {outcome.failure}\n  replay: {outcome.options.command}")
        if len(found) % 100 == 0:
            _say(f"{len(found)} of {count} seeds")
    _say(tally(found))
    return found


def _options(parsed: argparse.Namespace, seed: int) -> RunOptions:
    options = draw(seed)
    faults = set(options.faults) | set(_split(parsed.with_)) - set(_split(parsed.without))
    faults -= set(_split(parsed.without))
    return replace(
        options,
        nodes=parsed.nodes or options.nodes,
        seconds=parsed.seconds or options.seconds,
        faults=tuple(fault for fault in (*FAULTS, *CASES) if fault in faults),
        events_max=parsed.events,
    )


def _split(text: str) -> list[str]:
    words = [word for word in text.split(",") if word]
    if unknown := [word for word in words if word not in (*FAULTS, *CASES)]:
        raise SystemExit(f"unknown: {', '.join(unknown)}; known are {', '.join(FAULTS)}")
    return words


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.simulator", description=__doc__.split("\n")[0])
    parser.add_argument("--seed", type=int, help="run this one only")
    parser.add_argument("--seeds", type=int, default=100, help="how many seeds to run")
    parser.add_argument("--first", type=int, default=0, help="the first of them")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="processes at once")
    parser.add_argument("--without", default="", help="classes of fault to leave out, by comma")
    parser.add_argument("--with", dest="with_", default="", help="classes of fault to add, by comma")
    parser.add_argument("--nodes", type=int, help="agencies, instead of the seed's")
    parser.add_argument("--seconds", type=int, help="virtual seconds of disturbance, instead of the seed's")
    parser.add_argument("--events", type=int, help="heal after so many events already")
    parser.add_argument("--shrink", action="store_true", help="look for a smaller schedule that fails")
    parser.add_argument("-v", "--verbose", action="store_true", help="show every event")
    return parser


def _say(text: str) -> None:
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()
