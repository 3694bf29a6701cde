"""Stories that still get an untrue answer. When a story's test passes, move the story to the others."""

from __future__ import annotations

from dataclasses import replace

from tests.forger.attempt import Attempts
from tests.forger.stories import thefts


def a_lone_node_shows_only_the_void_one_of_two_grants() -> Attempts:
    *_, attempt = thefts.a_node_shows_only_the_void_one_of_two_grants()
    yield replace(attempt, logs=attempt.logs[:1], expected=None)
