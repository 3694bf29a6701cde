"""The benchmarks measure no scrub, and their summary agrees with their tables."""

from __future__ import annotations

import time
from contextlib import closing
from pathlib import Path

import pytest

from node.service.scrubbing import Scrubbing
from tests.support.agencies import Agency, found_agencies
from tools.bench import summary
from tools.bench.scrubs import without_scrubs


def begins_a_scrub(agency: Agency) -> bool:
    with closing(agency.node()) as node:
        return Scrubbing(node.stores, node.config.data).step(int(time.time()))


def test_no_scrub_begins_during_a_measurement(tmp_path: Path) -> None:
    agency = found_agencies(tmp_path)["district"]
    with without_scrubs(tmp_path):
        assert not begins_a_scrub(agency)


def test_a_single_step_of_a_scrub_ends_the_benchmark(tmp_path: Path) -> None:
    with pytest.raises(SystemExit, match="a scrub ran"), without_scrubs(tmp_path):
        assert begins_a_scrub(found_agencies(tmp_path)["district"])


def test_the_document_begins_with_the_summary_of_its_tables() -> None:
    text = summary.DOCUMENT.read_text()
    assert text.startswith(f"# Performance\n\n<!-- summary -->\n{summary.summary_of(text)}\n")
