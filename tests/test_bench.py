"""The benchmarks measure no scrub, their goals follow the machine, and their summary fits their tables."""

import re
import time
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from node.store.status_files import SCRUB_FILE, ScrubNote, write_note
from tests.support.agencies import Agency, found_agencies
from tools.bench import all_clear, family_visit, libsodium, report, summary
from tools.bench.__main__ import OWN_TABLES
from tools.bench.measuring import Measurement, Result, measure
from tools.bench.peers.__main__ import SERVER_TABLES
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


def result(name: str, *, load: float = 0, is_detail: bool = False) -> Result:
    work = Measurement(name=name, unit="s", ours=lambda: 2, is_detail=is_detail)
    return Result(work=work, ours=[2], reference=[], checks_s=[], load=load)


def test_a_detail_is_printed_but_not_written_into_the_document(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    page = tmp_path / "PERFORMANCE.md"
    page.write_text("before\n<!-- bench -->\nold\n<!-- /bench -->\nafter\n")
    monkeypatch.setattr(report, "document_path", lambda name: tmp_path / f"{name}.md")
    report.publish("bench", [result("the whole"), result("a part", is_detail=True)], is_kept=True)
    assert capsys.readouterr().out.endswith("| the whole | 2 s |\n| a part | 2 s |\n")
    assert page.read_text().startswith("before\n<!-- bench -->\nMeasured on ")
    assert page.read_text().endswith("| the whole | 2 s |\n<!-- /bench -->\nafter\n")


def test_the_load_is_shown_only_where_other_programs_ran() -> None:
    assert "load" not in report.table([result("idle", load=0.02)])
    table = report.table([result("idle", load=0.02), result("busy", load=1.2)])
    assert table.endswith("| idle | 2 s |  |\n| busy | 2 s | 1.20 |")


def test_a_familys_visit_has_the_median_of_each_side() -> None:
    rounds = [[{"KB": earlier}, {"KB": now}] for earlier, now in ((450, 900), (452, 202), (700, 200))]
    lines = family_visit.table("0.7.0", rounds).splitlines()
    assert (lines[0], lines[2]) == ("| cost | 0.7.0 | now |", "| KB | 452 | 202 |")


@pytest.mark.slow
def test_both_passes_before_an_all_clear_are_measured(tmp_path: Path) -> None:
    """An append or a visit that fails meanwhile ends the benchmark."""
    all_clear.prepare(tmp_path, "quick")
    with without_scrubs(tmp_path), closing(all_clear.works(tmp_path, "quick")) as works:
        names = [measure(work, "quick").work.name for work in works]
    events = [name.partition(",")[0] for name in names if name.endswith("until the all-clear")]
    assert events == ["the vote", "a repair"]


def test_the_document_has_one_place_for_each_table_that_a_benchmark_writes() -> None:
    written = [*OWN_TABLES, *SERVER_TABLES, "summary", "bench", "aims", "features", "family_visit", "peers"]
    places = re.findall(r"(?s)<!-- (\w+) -->\n.*?<!-- /\1 -->", summary.DOCUMENT.read_text())
    assert sorted(places) == sorted(written)


def test_the_document_begins_with_the_summary_of_its_tables() -> None:
    text = summary.DOCUMENT.read_text()
    assert text.startswith(f"# Performance\n\n<!-- summary -->\n{summary.summary_of(text)}\n")
