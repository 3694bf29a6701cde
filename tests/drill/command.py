"""Plays sequences of accidents, and prints the transcript of each that the printed advice does not mend."""

import argparse
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from importlib import import_module
from itertools import islice

from tests.adversary.command import say
from tests.drill.sequences import Outcome, draw_sequence, play
from tests.support import ports
from tests.support.home_folder import empty_home

SEEDS_FOR_EACH = 1000
"""How many seeds are tried for each sequence that has to contain a step."""


def main(words: Sequence[str]) -> int:
    """Play the sequences; return 1 if any has failed."""
    options = _parser().parse_args(words)
    import_module("tests.drill.preloaded")
    tried = range(options.first, options.first + options.sequences * SEEDS_FOR_EACH)
    seeds = (seed for seed in tried if options.containing in draw_sequence(seed))
    drawn = [(f"seed {seed}", draw_sequence(seed)) for seed in islice(seeds, options.sequences)]
    sequences = [("by hand", sequence) for sequence in options.named] or drawn
    outcomes = []
    with empty_home(), ProcessPoolExecutor(options.jobs) as pool:
        playing = {
            pool.submit(_play, sequence, has_fresh_processes=options.processes): f'{source}: "{sequence}"'
            for source, sequence in sequences
        }
        for done in as_completed(playing):
            outcome = done.result()
            outcomes.append(outcome)
            say(f"FAILED {playing[done]}: {outcome.failure}" if outcome.failure else f"ok {playing[done]}")
            if outcome.failure or options.named:
                say(outcome.transcript)
    say("\n".join(_summary(outcomes)))
    return 1 if any(outcome.failure for outcome in outcomes) else 0


def _play(sequence: str, *, has_fresh_processes: bool) -> Outcome:
    with ports._held:
        return play(sequence, has_fresh_processes=has_fresh_processes)


def _summary(outcomes: Sequence[Outcome]) -> Iterator[str]:
    yield "Left to a person, and in how many sequences:"
    decisions = Counter(decision for outcome in outcomes for decision in outcome.decisions)
    yield from (f"{count:5} {decision}" for decision, count in decisions.most_common())
    yield "Accidents that undid a withdrawal and that nobody could notice, and in how many sequences:"
    unnoticed = Counter(accident for outcome in outcomes for accident in outcome.unnoticed)
    yield from (f"{count:5} {accident}" for accident, count in unnoticed.most_common())
    yield "Most commands and edits of all operators together, without the doctor:"
    most = Counter[str]()
    for outcome in outcomes:
        for accidents, count in outcome.commands.items():
            name = accidents[0] if len(accidents) == 1 else f"{len(accidents)} accidents at once"
            most[name] = max(most[name], count)
    yield from (f"{count:5} {name}" for name, count in most.most_common())
    yield f"Confirmations that were found after a repair: {sum(len(outcome.found) for outcome in outcomes)}"
    repairs = [repair for outcome in outcomes for repair in outcome.repairs]
    paused = [repair for repair in repairs if repair.is_paused]
    needless = sum(not repair.has_lost for repair in paused)
    yield f"Repairs that opened an era: {len(repairs)}"
    yield f"Repairs that paused: {len(paused)}; of these, without a loss: {needless}"
    failed = sum(bool(outcome.failure) for outcome in outcomes)
    kills = sum(outcome.kills for outcome in outcomes)
    yield f"{failed} of {len(outcomes)} sequences fail; {kills} processes were killed in a remedy"


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.drill", description=__doc__)
    parser.add_argument("named", nargs="*", help='play these instead, such as "3 marks dead_disk reboot"')
    parser.add_argument("--sequences", type=int, default=20, help="how many sequences to draw")
    parser.add_argument("--first", type=int, default=0, help="the seed of the first sequence")
    parser.add_argument("--with", dest="containing", default="", help="skip the seeds without this step")
    parser.add_argument("--jobs", type=int, default=1, help="how many sequences are played at once")
    parser.add_argument(
        "--processes", action="store_true", help="start a fresh Python for each node and operator's command"
    )
    return parser
