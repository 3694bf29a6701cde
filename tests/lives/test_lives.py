"""Plays a few lives. ``make test-random`` plays new ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.lives.life import play

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [0, 1])
def test_all_interfaces_agree_after_each_step(tmp_path: Path, seed: int) -> None:
    play(seed, tmp_path)
