"""``agency sign`` and ``agency post`` with each kind of draft."""

import re
import shlex
from pathlib import Path

import pytest

from tests.support.agencies import Agency, Nodes
from tests.support.memory_ledger import key
from tests.support.operator_commands import ask, founded, say

pytestmark = pytest.mark.slow

DRAFTS = {
    "card": ("agency card --rotate registrar", "is now in force"),
    "repair": ("repair --reason key_lost", "The log is repaired"),
    "roster": ("roster draft --next --last-write-day 2090-01-01", "is in force"),
}
"""The command that drafts each kind, and what the last step says."""
FOREIGN = {
    "card": (["--overrule", "--recovery-key-file 'my draft'"], ["--ignore-other-copy", "--peer a=b"]),
    "repair": (["--cut-off", "--overrule"], ["--url http://a.example", "--stolen-on 2026-01-01"]),
    "roster": (
        [f"--registrar {'0' * 64}", "--cut-off --recovery-key-file 'my draft'"],
        ["--ignore-other-copy", "--root-key 'my draft'"],
    ),
}
"""Options of ``sign`` and of ``post`` that do not apply to each kind."""


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> Agency:
    monkeypatch.chdir(tmp_path)
    agency = founded(tmp_path)["district"]
    nodes.serve(agency)
    return agency


def advised(said: str, start: str) -> list[str]:
    return shlex.split(re.findall(f"pledger ({start} .*)", said)[0].replace("AGENCY", "district"))


@pytest.mark.parametrize("kind", DRAFTS)
def test_each_step_prints_the_next_and_refuses_foreign_options(district: Agency, kind: str) -> None:
    drafting, outcome = DRAFTS[kind]
    said = say(*drafting.split(), "--dir", district.directory, "-o", "my draft")
    assert "my draft" in say("agency", "post", "my draft", "--dir", district.directory, code=2)
    for step, options in zip(("agency sign", "agency post"), FOREIGN[kind], strict=True):
        words = advised(said, step)
        for option in map(shlex.split, options):
            assert f"{option[0]} cannot be used" in say(*words, *option, code=2)
        said = say(*words, *(["--yes"] if kind == "roster" else []))
    assert outcome in said


def test_a_vote_may_come_after_the_roster_is_in_force(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    made = founded(tmp_path, ("district", "sport"))
    say(*DRAFTS["roster"][0].split(), "--dir", "sport", "-o", "draft")
    for name in made:
        say("agency", "sign", "--yes", "draft", "--dir", name, "-o", f"{name}.sig")
    post = ("agency", "post", "--dir", "sport", "draft", "sport.sig")
    assert {"ledger_id", "origin", "votes"} <= ask(*post, "district.sig").keys()
    assert ask(*post)["is_in_force"]


def test_a_repair_ignores_no_option(district: Agency) -> None:
    lost = ("repair", "--dir", district.directory, "--reason", "key_lost")
    for options in (
        "--stolen-on 2026-01-01",
        "--dry-run -o draft",
        "-o draft --root-key district/keys/root.key",
    ):
        assert "cannot be used" in say(*lost, *options.split(), "--yes", code=2)
    decided = ["--rotate", "node", "--revoke", key("somebody").public_key.hex()]
    assert advised(say(*lost, *decided, "--dry-run"), "repair")[-4:] == decided
    assert "give AGENCY" in say("repair", "show", "-o", "fork", code=2)


@pytest.mark.parametrize(
    "line",
    [
        "admit CODE -o draft --root-key file",
        "admit CODE -o draft --root-passphrase-file file",
        "admit CODE -o draft --overrule",
        "join --school school-1 --recovery-passphrase-file file",
        "join --agency lyceum --recovery-passphrase-file file",
        "join --recovery -o key --node-passphrase-file file",
        "join --recovery -o key --home home",
        "join --recovery -o key --wait",
    ],
)
def test_admit_and_join_refuse_the_options_of_their_other_modes(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("file").touch()
    option = re.findall("--[a-z-]+", line)[-1]
    assert f"error: {option} " in say(*line.split(), code=2)
