"""The code on the page for integrators runs against a node, and the page has every name and code."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

import pledger
from cli.terminal import output
from pledger.workspace.checks import DOUBTS
from tests.docs.named_tests import ROOT
from tests.support.agencies import Nodes
from tests.support.programs import english_clerk

PAGE = (ROOT / "docs" / "API.md").read_text("utf-8")


def blocks(language: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", PAGE)


@pytest.mark.slow
def test_the_code_of_the_page_runs(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    clerk = english_clerk(tmp_path, nodes)
    for name, value in clerk.environment().items():
        monkeypatch.setenv(name, value)
    names: dict[str, Any] = {}
    for block in blocks("python"):
        exec(block, names)
    values = {"NODE": clerk.agency.url, "AGENCY": clerk.agency.name, "ENTRY": names["receipt"].entry}
    [requests] = [block for block in blocks("sh") if block.startswith("curl")]
    script = requests.replace("curl ", "curl --fail ")
    done = subprocess.run(["sh", "-ec", script], env=os.environ | values, capture_output=True, check=True)
    assert b"c2sp.org/tlog-proof@v1" in done.stdout


def test_the_page_has_each_public_name_each_doubt_and_each_exit_code() -> None:
    assert [name for name in pledger.__all__ if not re.search(rf"\b{name}\b", PAGE)] == []
    assert [code for code in DOUBTS if f"`{code}`?" not in PAGE] == []
    codes = output.DONE, output.FAILED, output.USAGE, output.INCOMPLETE, output.REFUSED, output.UNREACHABLE
    assert f"| Exit code | {' | '.join(map(str, codes))} |" in PAGE


def test_the_examples_are_short() -> None:
    lengths = {path.name: len(path.read_text().splitlines()) for path in (ROOT / "examples").glob("*.*")}
    assert len(lengths) == 4 and max(lengths.values()) <= 25, lengths
