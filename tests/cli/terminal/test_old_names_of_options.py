"""The options of release 0.2.0 keep their effect, and print a warning."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner

from cli.main import pledger
from cli.terminal.old_names import OLD_OPTIONS
from pledger.base.keyfile import read_key_file
from tests.support.advised_options import all_commands
from tests.support.agencies import Nodes
from tests.support.new_users import NewUser

WARNING = "the next release will remove"


def parsed(path: str, *words: str) -> tuple[dict[str, Any], str]:
    """Return the values that a command gets, unconverted, and what is printed. The command does not run."""
    command = all_commands()[path]
    values = dict[str, Any]()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(command, "callback", values.update)
        for param in command.params:
            patch.setattr(param, "required", False)
            patch.setattr(param, "callback", None)
            patch.setattr(param, "type", click.UNPROCESSED)
        done = CliRunner().invoke(pledger, [*path.split(), *words])
    assert (done.exit_code, done.stdout) == (0, ""), done.output
    return values, done.stderr


@pytest.mark.parametrize("path", OLD_OPTIONS)
def test_an_old_option_works_like_the_new_one(path: str) -> None:
    options = {name: param for param in all_commands()[path].params for name in param.opts}
    for old, new in OLD_OPTIONS[path].items():
        assert old not in options
        for form in ["{}"] if options[new].type.name == "boolean" else ["{} value", "{}=value"]:
            values, said = parsed(path, *form.format(old).split())
            assert (values, "") == parsed(path, *form.format(new).split())
            assert said.count(WARNING) == 1 and new in said


def test_a_value_is_not_taken_for_an_old_option() -> None:
    values, said = parsed("verify", "--report", "--keys", "--", "--since")
    assert (values["page"], values["target"], said) == ("--keys", "--since", "")


@pytest.mark.slow
@pytest.mark.parametrize("is_old", [True, False])
def test_commands_with_a_workspace_take_other_passphrases(is_old: bool, tmp_path: Path, nodes: Nodes) -> None:
    user = NewUser(tmp_path / "user")
    invitation = user.init("--school", "oakfield", "--school-title", "Oakfield")["invitation"]
    user.serve(nodes)
    file = user.directory.with_suffix(".passphrase").rename(tmp_path / "passphrase")
    user.environment["PLEDGER_HOME"] = str(tmp_path / "no workspace")

    def answer(new: str, *words: object) -> str:
        done = user.run(*words, "--passphrase-file" if is_old else new, file, "--json", code=None)
        assert (WARNING in done.stderr) == is_old
        return done.stdout

    assert "oakfield" in answer("--node-passphrase-file", "staff", "list")
    status = answer("--node-passphrase-file", "status")
    assert '"are_keys_checked": true' in status and "does not unlock" not in status
    file.write_text("the words of the notary")
    answer("--recovery-passphrase-file", "join", invitation, "--recovery", "--keys-to", tmp_path)
    assert read_key_file(tmp_path / "portfolio-recovery.key", file.read_text())
