"""``import pledger`` in a program that has a module with the name of one of our packages."""

import subprocess
import sys
from pathlib import Path

import pytest


def import_beside(folder: Path, *modules: str) -> str:
    """Import the workspace in a program with these empty modules; return what it printed as an error."""
    for name in modules:
        (folder / f"{name}.py").touch()
    words = [sys.executable, "-c", "import pledger.workspace.sync.session"]
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False).stderr


@pytest.mark.slow
def test_a_program_may_have_its_own_cli_and_node(tmp_path: Path) -> None:
    assert import_beside(tmp_path, "cli", "node") == ""


def test_a_module_that_hides_ledger_is_named(tmp_path: Path) -> None:
    assert "ledger.py hides it: rename that" in import_beside(tmp_path, "ledger")
