"""In each of the forger's stories about endings, both verifiers find the same fate at the same nodes."""

from __future__ import annotations

import inspect
import time
from collections.abc import Iterator

import pytest

from ledger.excerpt.form import Question, format_message
from tests.forger.attempt import Attempt
from tests.forger.doors import open_doors
from tests.forger.stories import STORIES, endings, tell
from tests.independent_verifier.excerpt import Excerpt
from tests.independent_verifier.fate import fate, wanted_ids
from tests.independent_verifier.record import parse_claim
from tests.independent_verifier.roster import parse_roster

pytestmark = pytest.mark.slow

NAMES = [name for name, story in STORIES.items() if inspect.getmodule(story) is endings]


def excerpts_for(attempt: Attempt) -> Iterator[Excerpt]:
    """Ask each node for the entry, and then for the ids that the second verifier computes."""
    for node in attempt.logs:
        rosters = [data for name, data in sorted(node.files.items()) if name.endswith(".json")]
        versions = list(map(parse_roster, rosters))
        claim = parse_claim(attempt.target)
        sizes = tuple(range(1, 30))
        question = Question(agency="district", entries=(claim.entry_id,), sizes=sizes)
        first = Excerpt(node.excerpt(question), format_message(question), versions)
        question = Question(agency="district", entries=tuple(wanted_ids(claim, first)), sizes=sizes)
        yield first
        yield Excerpt(node.excerpt(question), format_message(question), versions)


@pytest.mark.parametrize("story", NAMES)
def test_both_verifiers_find_the_same_fate(story: str) -> None:
    compared = 0
    with open_doors() as doors:
        for attempt in tell(STORIES[story]):
            if isinstance(attempt.logs, list) and attempt.target.startswith(b"c2sp"):
                [proven] = doors.ask(attempt).value["proven"]
                theirs = fate(parse_claim(attempt.target), list(excerpts_for(attempt)), time.time() // 86_400)
                assert theirs == proven["fate"], attempt.name
                compared += 1
    assert compared
