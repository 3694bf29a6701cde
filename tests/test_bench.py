"""The benchmarks measure no scrub, their goals follow the machine, and their summary fits their tables."""

from __future__ import annotations

import time
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from node.store.status_files import SCRUB_FILE, ScrubNote, write_note
from tests.support.agencies import Agency, found_agencies
from tools.bench import libsodium, report, summary
from tools.bench.measuring import Measurement, measure
from tools.bench.scrubs import without_scrubs


def begins_a_scrub(agency: Agency) -> bool:
    with closing(agency.node()) as node:
        return node.scrubbing.step(int(time.time()))


def test_no_scrub_begins_during_a_measurement(tmp_path: Path) -> None:
    agency = found_agencies(tmp_path)["district"]
    with without_scrubs(tmp_path):
        assert not begins_a_scrub(agency)


def test_a_single_step_of_a_scrub_ends_the_benchmark(tmp_path: Path) -> None:
    with pytest.raises(SystemExit, match="a scrub ran"), without_scrubs(tmp_path):
        assert begins_a_scrub(found_agencies(tmp_path)["district"])


def test_a_finished_scrub_ends_the_benchmark(tmp_path: Path) -> None:
    now_s = int(time.time())
    with pytest.raises(SystemExit, match="a scrub ran"), without_scrubs(tmp_path):
        write_note(tmp_path / SCRUB_FILE, ScrubNote(begun_s=now_s, checked_s=now_s))


def test_an_earlier_release_may_put_off_a_scrub_in_its_own_way(tmp_path: Path) -> None:
    """The benchmarks of 0.6.0 write this note before each copy of a log."""
    with without_scrubs(tmp_path):
        write_note(tmp_path / SCRUB_FILE, ScrubNote(begun_s=int(time.time())))


@pytest.mark.parametrize(
    ("figure", "fields", "cells"),
    [
        (40, {"unit": "ms", "goal": 20}, "| 200 | ≤ 250 checks: met |"),
        (0.6, {"unit": "s", "goal": 0.2}, "| 3,000 | ≤ 2,500 checks: missed |"),
        (0.5, {"unit": "cores", "goal": 0.33}, "| 2,500 | ≤ 4,125 checks a second: met |"),
        (3, {"unit": "s", "goal": 2, "is_paced": True}, "| 3 s | ≤ 2 s: missed |"),
        (130, {"unit": "MB", "goal": 120}, "| 130 MB | ≤ 120 MB: missed |"),
        (
            40,
            {"unit": "ms", "limit": 20, "goal": 1.5, "reference": lambda: 20},
            "| 2.00 | 200 | ≤ 250 checks: met; ≤ 1.5 times: missed |",
        ),
    ],
)
def test_a_slow_machine_changes_only_the_goals_that_depend_on_its_speed(
    monkeypatch: pytest.MonkeyPatch, figure: float, fields: dict[str, Any], cells: str
) -> None:
    monkeypatch.setattr(libsodium, "check_s", lambda: 200e-6)
    work = Measurement(name="work", ours=lambda: figure, at_least=False, rounds=1, **fields)
    assert cells in report.table([measure(work, "quick")])


def test_the_document_begins_with_the_summary_of_its_tables() -> None:
    text = summary.DOCUMENT.read_text()
    assert text.startswith(f"# Performance\n\n<!-- summary -->\n{summary.summary_of(text)}\n")
