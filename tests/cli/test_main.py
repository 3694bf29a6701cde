"""What ``pledger`` loads before it answers."""

from __future__ import annotations

import importlib
import subprocess
import sys
from pathlib import Path

import pytest

from cli.main import COMMANDS, pledger
from cli.terminal.options import paragraphs
from tests.support.source_texts import ROOT

HEAVY = {"aiohttp", "asyncio", "cryptography", "jinja2", "nacl", "rich", "sqlite3", "sqlite_utils"}
"""Packages that take longer to load than all of a short answer."""
NETWORK = {"aiohttp", "asyncio", "node.protocol.http_exchange"}
LISTS = {"cli.imports.rows", "cli.imports.xlsx", "cli.workspace.session"}
"""What reads a school's list and signs it."""
VERIFIER = {"ledger.verify.ledger", "ledger.verify.log"}


def loaded(words: list[str], code: int = 0) -> set[str]:
    """The names of all modules that a run of ``pledger`` loads; never its time, which is the machine's."""
    line = f"import sys; from cli.main import main; sys.argv[1:] = {words}; sys.exit(main())"
    done = subprocess.run(
        [sys.executable, "-X", "importtime", "-c", line], cwd=ROOT, capture_output=True, text=True
    )
    found = {one.rpartition("|")[2].strip() for one in done.stderr.splitlines()}
    assert done.returncode == code and "cli.terminal.options" in found
    return found


@pytest.mark.parametrize("words", [["--help"], ["--help", "--lang", "ru"], []], ids=" ".join)
def test_help_loads_no_command_and_no_heavy_package(words: list[str]) -> None:
    """It lists the commands without asking them."""
    found = loaded(words)
    assert {one.partition(".")[0] for one in found} & HEAVY == set()
    assert not [one for one in found if one.startswith("cli.commands.")]


def test_the_help_of_import_loads_neither_the_importer_nor_the_workspace() -> None:
    """These modules take twice as long to load as the whole help."""
    found = loaded(["import", "--help"])
    assert {name.partition(".")[0] for name in found} & HEAVY == set()
    assert found & {*LISTS, *VERIFIER, "cli.imports.words", "cli.workspace"} == set()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "code", "needless"),
    [
        ("withdraw --help", 0, VERIFIER),
        ("log --help", 0, {"cli.workspace.precheck"}),
        ("outbox list", 2, {"cli.workspace.precheck", *VERIFIER}),
        ("verify missing.zip --ledger " + "a" * 64, 3, LISTS),
    ],
)
def test_an_answer_without_a_network_loads_none(
    typed: str, code: int, needless: set[str], tmp_path: Path
) -> None:
    """Nor does it load what judges lists or logs, where it judges none."""
    home = ["--home", str(tmp_path)] if typed.startswith("outbox") else []
    assert loaded([*typed.split(), *home], code) & {*NETWORK, "rich", *needless} == set()


def test_each_command_stands_in_the_list_with_its_module() -> None:
    """A module is loaded by that list alone: what is not in it would not exist."""
    modules = [f"cli.commands.{path.stem}" for path in (ROOT / "cli" / "commands").glob("*.py")]
    found = {
        str(one.name): name
        for name in modules
        for one in getattr(importlib.import_module(name), "COMMANDS", ())
    }
    assert found == {name: module for name, (module, _) in COMMANDS.items()}


@pytest.mark.parametrize("name", COMMANDS)
def test_the_list_of_commands_says_what_their_own_help_says(name: str) -> None:
    """`COMMANDS` has the first paragraph of each."""
    assert COMMANDS[name][1] == paragraphs(pledger.commands[name].help)[0]
