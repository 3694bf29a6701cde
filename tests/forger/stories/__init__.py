"""The forger's moves that were written by hand. Each public function of these modules is a story, and a test.

A story lets things happen in a `Scene`, and yields attempts with the verdicts that they must get::

    def the_registrar_writes_an_award() -> Attempts:
        scene = Scene()
        scene.truth.cheats.add("district")
        invented = forge(scene.log, by="registrar")
        yield from scene.both_ways(invented.award(), scene.publish(), FAILED)

Each attempt is judged by what has happened up to its ``yield``.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from dataclasses import replace

from tests.forger.attempt import Attempts
from tests.forger.stories import eras, families, kinds, records, rosters, thefts

STORIES: Mapping[str, Callable[[], Attempts]] = {
    name: story
    for module in (records, kinds, thefts, eras, rosters, families)
    for name, story in inspect.getmembers(module, inspect.isgeneratorfunction)
    if not name.startswith("_")
}


def tell(story: Callable[[], Attempts]) -> Attempts:
    """Yield a story's attempts, each named by its number and by the line that has made it."""
    attempts = story()
    for number, attempt in enumerate(attempts, 1):
        yield replace(
            attempt, name=f"{story.__name__}, attempt {number} in line {attempts.gi_frame.f_lineno}"
        )
