"""One ledger grows from one agency to four, each in a network namespace of its own.

Only the invitation and check codes pass between the people. Nobody names a peer, and no node is restarted.
"""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from pledger.protocol.invitation import parse_invitation
from tests.support.agencies import DEADLINE_S, PASSPHRASE, REPOSITORY, Agency, RunningNode
from tests.support.network_namespaces import NamespaceNetwork, network_of
from tests.support.new_users import NewUser
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

AGENCIES = ("district", "sport", "centre", "youth")
CHEAP_KEYS = (
    "from pledger.base import keyfile; keyfile.OFFLINE = keyfile.COST_MIN; from cli.main import main; main()"
)
"""The program, with root keys that open in milliseconds."""


@dataclass
class Operator:
    """Somebody at an agency's machine, who types commands there."""

    network: NamespaceNetwork
    name: str
    user: NewUser
    running: ExitStack

    @property
    def url(self) -> str:
        return f"http://{self.network.host(self.name)}:8700"

    @property
    def own_options(self) -> tuple[str, ...]:
        return "--agency", self.name, "--url", self.url, "--network", f"10.213.{self.network.number}.0/24"

    def begin(self, *words: object, stderr: Any = subprocess.PIPE) -> subprocess.Popen[str]:
        """Start a command, which is killed at the end of the test."""
        variables = {"HOME": str(self.user.home), "PLEDGER_PASSPHRASE": PASSPHRASE}
        process = subprocess.Popen(
            [*self.network.within(self.name), sys.executable, "-c", CHEAP_KEYS, *map(str, words)],
            cwd=REPOSITORY,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
        )
        self.running.enter_context(process)
        self.running.callback(process.kill)
        return process

    def ask(self, *words: object) -> dict[str, Any]:
        return answer_of(self.begin(*words, "--json"))

    def fail(self, *words: object) -> str:
        """Return the error of a command, and check that the command has changed no file."""
        before, process = self.user.files(), self.begin(*words)
        error = process.communicate(timeout=DEADLINE_S)[1]
        assert process.returncode and "Traceback" not in error and self.user.files() == before, error
        return error

    def apply(self, invitation: str, *words: object) -> tuple[subprocess.Popen[str], str]:
        """Start a ``join`` that waits for the votes; return it, and the check code that it shows."""
        process = self.begin("join", invitation, *self.own_options, "--wait", "--yes", "--json", *words)
        assert process.stderr is not None
        said = ""
        while not (code := re.search(r"Check code: (\S+)(?s:.*)Waiting", said)):
            line = process.stderr.readline()
            assert line, said
            said += line
        return process, code[1]

    def run_node(self) -> RunningNode:
        agency = Agency(None, self.name, self.user.directory, 8700, self.network.host(self.name))  # type: ignore[arg-type]
        return RunningNode(agency, self.begin("node", "run", stderr=subprocess.DEVNULL), Path(os.devnull))


def answer_of(process: subprocess.Popen[str]) -> dict[str, Any]:
    printed, error = process.communicate(timeout=DEADLINE_S)
    assert process.returncode == 0, error
    return dict(json.loads(printed))


@pytest.fixture
def operators(tmp_path: Path) -> Iterator[list[Operator]]:
    with network_of(*AGENCIES) as network, ExitStack() as running:
        for name in AGENCIES:
            (tmp_path / name).mkdir()
        yield [Operator(network, name, NewUser(tmp_path / name), running) for name in AGENCIES]


@pytest.mark.long
def test_a_ledger_grows_from_one_agency_to_four(operators: list[Operator], tmp_path: Path) -> None:
    district, sport, centre, youth = operators
    founding = ("--record-schema", "russia", "--school-title", "School 1")
    first = district.ask("init", *district.own_options, *founding)["invitation"]
    nodes = [district.run_node()]
    at_rest(nodes)
    (tmp_path / "notice.txt").write_text("what is recorded, and why")
    notice = ("--notice-file", tmp_path / "notice.txt", "--shown-on", "2026-09-01")
    district.ask("import", REPOSITORY / "cli/samples/roster.csv", *notice, "--yes")

    false = replace(parse_invitation(first), roster_hash=bytes(32))
    assert "a conflicting history of the ledger" in sport.fail("join", false, *sport.own_options)
    waiting, code = sport.apply(first)
    before = sport.user.files()
    waiting.send_signal(signal.SIGINT)
    assert "interrupted before sport was admitted" in waiting.communicate(timeout=DEADLINE_S)[1]
    assert sport.user.files() == before

    notary = NewUser(tmp_path / "notary")
    recovery = notary.ask("join", first, "--recovery", "--keys-to", notary.home)["check_code"]
    wrong = ("1" if code[0] == "0" else "0") + code[1:]
    assert "no request has the check code" in district.fail("admit", wrong, recovery, "--yes")
    assert district.ask("admit", code, recovery, "--yes")["is_in_force"]
    assert sport.ask("join", "--wait", "--yes", "--recovery-code", recovery)["is_admitted"]
    nodes.append(sport.run_node())
    assert "is already admitted" in district.fail("admit", code, "--yes")
    at_rest(nodes)

    second = sport.ask("invite")["invitation"]
    joins, codes = zip(centre.apply(second), youth.apply(second), strict=True)
    assert not district.ask("admit", *codes, "--yes")["is_in_force"]
    sport.ask("admit", *reversed(codes), "--yes")
    for newcomer, process in zip((centre, youth), joins, strict=True):
        assert answer_of(process)["version"] == 3
        nodes.append(newcomer.run_node())
    at_rest(nodes, 180)

    ledger_id = parse_invitation(first).ledger_id.hex()
    assert (
        youth.ask("verify", youth.url, "--ledger", ledger_id, "--level", "certified")["verdict"] == "verified"
    )
    assert [
        log["certified_size"] > 2 for log in nodes[-1].status()["logs"] if "/district/" in log["origin"]
    ] == [True]
