"""Plays a few stories. ``make test-random`` plays new ones."""

from pathlib import Path

import pytest

from tests.parents.story import play

pytestmark = pytest.mark.slow

SHORT_SEED = 2
SHORT_STEPS = 40


def test_both_pages_tell_the_truth_after_each_step(tmp_path: Path) -> None:
    story = "\n".join(play(SHORT_SEED, tmp_path, SHORT_STEPS))
    assert [
        event for event in ("agrees to erase", "destroyed", "mark in", "opens the link") if event not in story
    ] == []


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 1, 3])
def test_both_pages_tell_the_truth_in_longer_stories(tmp_path: Path, seed: int) -> None:
    assert "too late" in "\n".join(play(seed, tmp_path))
