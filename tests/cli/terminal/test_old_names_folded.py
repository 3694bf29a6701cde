"""The commands of release 0.2.0 that were moved or folded into their neighbours still work."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.main import pledger
from tests.support.agencies import Nodes
from tests.support.new_users import NewUser


@pytest.mark.slow
def test_each_old_command_warns_and_keeps_its_answer(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    def check(line: str, key: str) -> None:
        group, name, *rest = line.split()
        done = user.run(group, "--json", name, *rest)
        assert f"will remove pledger {group} {name}." in done.stderr
        assert key in json.loads(done.stdout)

    monkeypatch.chdir(tmp_path)
    user = NewUser(tmp_path / "home")
    user.init()
    node = user.serve(nodes)
    user.run(
        "enrol",
        "p1",
        "Nadia Fernleigh",
        "--class",
        "10A",
        "--notice",
        "model",
        "--shown-on",
        "2026-09-01",
        "--since",
        "2026-09-01",
        "--how",
        "new",
    )
    entry = user.ask("outbox", "list")["entries"][0]["entry_id"]
    (tmp_path / "stick").mkdir()
    check("staff backup stick", "backup")
    check("staff restore stick", "entries")
    check("staff colleagues --folder stick", "colleagues")
    check(f"staff widen --agency-dir {user.directory}", "widened")
    user.environment["PLEDGER_PASSPHRASE"] = "the other commands need no passphrase"
    check("staff lost --since 2026-01-01", "suspect_from")
    check(f"outbox wait {entry} -o receipt --timeout 1", "certified")
    check("node status", "is_sequencing")
    node.stop()
    check("node moved --yes", "directory")


@pytest.mark.parametrize("between", ["--lang ru", "--lang=ru", "--json --lang ru --json"])
def test_options_may_stand_between_the_old_words(between: str) -> None:
    old = CliRunner().invoke(pledger, f"staff {between} backup --help")
    assert old.stdout == CliRunner().invoke(pledger, "workspace backup --help --lang ru").stdout
    assert "pledger workspace backup" in old.stderr


@pytest.mark.parametrize("line", ["staff --lang", "staff --json", "staff --lang backup"])
def test_a_group_without_a_subcommand_is_a_usage_error(line: str) -> None:
    assert CliRunner().invoke(pledger, line).exit_code == 2
