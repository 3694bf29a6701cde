"""Accidents at an installed node, after which a program types only what the doctor and the commands print.

Four agencies run on real sockets, and the district has two clerks. In the end all logs are certified, one
copy writes, and every accepted record can be read.
"""

from __future__ import annotations

import json
import re
import shlex
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import count
from pathlib import Path

import pytest

from cli.terminal import output
from node.admin import install
from node.own_log.keyring import needed_keys
from node.service.agency_files import card_in_force
from pledger.workspace.store.folder import save_settings
from tests.docs.guides import read_guide
from tests.support.agencies import Agency, Nodes, ServedNode, wait_for
from tests.support.changed_answers import changing_answers, lose
from tests.support.clerks import RESULTS, Clerk, colleague_of, enrolled_at, grant, other_marks
from tests.support.operator_commands import ask, founded, say
from tests.support.ports import free_ports
from tests.support.rest import at_rest, wait_published
from tests.support.staff_workspace import attended

pytestmark = pytest.mark.slow

NAMES = ("centre", "district", "exams", "sport")
COMMAND = (
    r"(?:systemctl [a-z]+(?: --now)? \S+\w"
    r"|pledger (?:repair|node restore|agency card) [^\n]*?--dir \S+(?: --root-key \S+)?)"
)
ADVISED = re.compile(rf"{COMMAND}(?: && {COMMAND})*")
CHORES = {"backup_place", "left_over", "schools_wait", "keys_behind"}
"""Findings that keep nothing from being recorded. The tests' backups lie on the node's own disk."""
COMMANDS_MAX = 3


@dataclass
class Server:
    """A machine on which the district's node is installed, with a stand-in for systemd."""

    root: Path
    agency: Agency
    nodes: Nodes
    node: ServedNode | None = None

    def systemctl(self, verb: str, unit: str) -> None:
        if unit == "pledger-backup@district":
            places = (self.root / parent / "district" for parent in (install.BACKUPS, install.KEY_COPIES))
            ask(
                "node", "backup", "--dir", self.agency.directory, "--to", next(places), "--keys", next(places)
            )
            return
        assert unit == "pledger@district"
        if verb != "start" and self.node is not None:
            self.node.stop()
            self.node = None
        if verb in ("start", "restart") and self.node is None:
            self.node = self.nodes.serve(self.agency)

    def findings(self) -> list[dict[str, str]]:
        found = ask("node", "doctor", "--dir", self.agency.directory, code=None)["findings"]
        return [finding for finding in found if finding["state"] not in CHORES]

    def states(self) -> list[str]:
        return [finding["state"] for finding in self.findings()]


@dataclass
class Drill:
    """The ledger, the district's clerks, and its operator, who has the root key on a USB drive."""

    folder: Path
    agencies: dict[str, Agency]
    nodes: Nodes
    server: Server
    clerks: list[Clerk]
    typed: list[str] = field(default_factory=list)
    language: str = "en"
    subjects: Iterator[int] = field(default_factory=count)

    def record(self, clerk: Clerk) -> None:
        """Let a clerk record marks, which the node must accept."""
        clerk.type("import", clerk.file("marks.csv", other_marks(RESULTS, next(self.subjects))), "--yes")
        assert set(clerk.states()) == {"accepted"}

    def type(self, server: Server, line: str, code: int = 0) -> str:
        """Type a line, and answer its questions. Then type the command that it names, if any."""
        printed = ""
        for command in line.split(" && "):
            self.typed.append(command)
            program, *words = shlex.split(command.replace("ROOT_KEY", str(self.folder / "root.key")))
            if program == "systemctl":
                server.systemctl(words[0], words[-1])
                continue
            answers = f"{self.folder / 'root.key'}\ny\n"
            with attended(answers):
                printed = say(*words, answer=answers, code=code, language=self.language)
        if (named := ADVISED.search(printed)) and named[0] not in line:
            self.type(server, named[0])
        return printed

    def follow_doctor(self, server: Server, state: str) -> str:
        """Wait until the doctor names this one cause, and do what it says."""
        wait_for(lambda: server.states() == [state], f"the doctor to find only {state}")
        [finding] = server.findings()
        advised = ADVISED.search(finding["do"])
        assert advised is not None, finding
        return self.type(server, advised[0])

    def copy_server(self) -> Server:
        """Return a stopped copy of the server, which listens at an address that the agencies do not know."""
        root = shutil.copytree(self.server.root, self.folder / "clone")
        directory = root / self.server.agency.directory.relative_to(self.server.root)
        copy = replace(self.server.agency, directory=directory, port=free_ports(1)[0])
        copy.change_config(
            f'listen = "127.0.0.1:{self.server.agency.port}"', f'listen = "127.0.0.1:{copy.port}"'
        )
        return Server(root, copy, self.nodes)

    def check_mended(self, era: int) -> None:
        assert len(self.typed) <= COMMANDS_MAX, self.typed
        assert sum(node.agency.name == "district" for node in self.nodes) == 1
        at_rest(self.nodes)
        for clerk in self.clerks:
            clerk.type("outbox", "send")
        self.record(self.clerks[0])
        at_rest(self.nodes)
        assert self.server.agency.status()["era"] == era
        assert self.server.states() == [] and self.peer_states() == []
        self.check_readable()
        self.check_certified()

    def check_readable(self) -> None:
        for clerk in self.clerks:
            signed = {record.hash.hex() for record in clerk.records() if record.kind == "subject_result"}
            shown = json.dumps([clerk.ask("portfolio", pupil)["records"] for pupil in ("7a-01", "7a-02")])
            assert signed and all(name in shown for name in signed)

    def check_certified(self) -> None:
        sport = self.agencies["sport"]
        report = ask("verify", sport.url, "--ledger", sport.world.ledger_id.hex(), "--level", "certified")
        assert report["verdict"] == "verified"

    def peer_states(self) -> list[str]:
        return Server(self.folder, self.agencies["sport"], self.nodes).states()


def send_to(clerk: Clerk, url: str) -> None:
    """Let a clerk's computer find another machine at the node's address, as a changed name server would."""
    workspace = clerk.workspace
    save_settings(replace(workspace, settings=replace(workspace.settings, url=url)))


@pytest.fixture
def names() -> tuple[str, ...]:
    return NAMES


@pytest.fixture
def drill(tmp_path: Path, nodes: Nodes, names: tuple[str, ...]) -> Drill:
    agencies, root = founded(tmp_path / "agencies", names), tmp_path / "server"
    for folder in (install.HOME, install.UNITS, f"{install.BACKUPS}/district"):
        (root / folder).mkdir(parents=True)
    (root / install.UNITS / "pledger@.service").touch()
    district = agencies["district"]
    district.directory = district.directory.rename(root / install.HOME / "district")
    (district.directory / "keys" / "root.key").rename(tmp_path / "root.key")
    server = Server(root, district, nodes)
    for name in set(names) - {"district"}:
        nodes.serve(agencies[name])
    server.systemctl("start", "pledger@district")
    at_rest(nodes)
    first = enrolled_at(district, tmp_path / "clerk")
    made = Drill(tmp_path, agencies, nodes, server, [first, colleague_of(first)])
    for clerk in made.clerks:
        made.record(clerk)
    at_rest(nodes)
    server.systemctl("start", "pledger-backup@district")
    return made


def test_a_healthy_node_needs_no_era(drill: Drill) -> None:
    repair = ("repair", "--dir", drill.server.agency.directory)
    assert ask(*repair) == {"origin": None}
    drill.server.systemctl("stop", "pledger@district")
    assert ask(*repair) == {"origin": None}
    drill.follow_doctor(drill.server, "start")
    drill.check_mended(era=1)


def test_a_dead_disk(drill: Drill) -> None:
    for clerk in drill.clerks:
        drill.record(clerk)
    at_rest(drill.nodes)
    drill.server.systemctl("stop", "pledger@district")
    shutil.rmtree(drill.server.agency.directory)
    drill.follow_doctor(drill.server, "settings")
    drill.check_mended(era=2)


def test_lost_databases_under_a_node_that_is_started_again(drill: Drill) -> None:
    server = drill.server
    server.systemctl("stop", "pledger@district")
    shutil.rmtree(server.agency.config().data)
    assert drill.nodes.start(server.agency, wait=False).process.wait() != 0
    assert "as it was on" in drill.follow_doctor(server, "restored")
    drill.check_mended(era=2)


def test_a_lost_answer_before_a_restore(drill: Drill) -> None:
    clerk = drill.clerks[0]
    with changing_answers(lose):
        marks = clerk.file("marks.csv", other_marks(RESULTS, next(drill.subjects)))
        clerk.type("import", marks, "--yes", code=output.UNREACHABLE)
    at_rest(drill.nodes)
    drill.server.systemctl("stop", "pledger@district")
    shutil.rmtree(drill.server.agency.directory)
    drill.follow_doctor(drill.server, "settings")
    drill.check_mended(era=2)


def test_a_new_address(drill: Drill) -> None:
    """The old address is dead once the node has restarted, and nobody tells the clerks."""
    server, [port] = drill.server, free_ports(1)
    server.agency = replace(server.agency, port=port)
    moved = f"--url {server.agency.url} --listen 127.0.0.1:{port} --root-key {drill.folder / 'root.key'}"
    drill.type(server, f"pledger agency card {moved} --dir {server.agency.directory}")
    drill.check_mended(era=1)
    assert {clerk.workspace.settings.url for clerk in drill.clerks} == {server.agency.url}


def test_a_new_address_that_is_only_in_the_settings(drill: Drill) -> None:
    server, old = drill.server, drill.server.agency
    server.systemctl("stop", "pledger@district")
    server.agency = replace(old, port=free_ports(1)[0])
    for setting in ('url = "http://127.0.0.1:{}"', 'listen = "127.0.0.1:{}"'):
        old.change_config(setting.format(old.port), setting.format(server.agency.port))
    server.systemctl("start", "pledger@district")
    grant(server.agency, "somebody")
    drill.follow_doctor(server, "address")
    drill.check_mended(era=1)


@pytest.mark.parametrize("is_started", [True, False], ids=["started", "not started"])
def test_a_snapshot_that_was_put_back(drill: Drill, is_started: bool) -> None:
    server, snapshot = drill.server, drill.folder / "snapshot"
    server.systemctl("stop", "pledger@district")
    shutil.copytree(server.agency.directory, snapshot)
    server.systemctl("start", "pledger@district")
    at_rest(drill.nodes)
    for clerk in drill.clerks:
        drill.record(clerk)
    at_rest(drill.nodes)
    server.systemctl("stop", "pledger@district")
    shutil.rmtree(server.agency.directory)
    snapshot.rename(server.agency.directory)
    if is_started:
        server.systemctl("start", "pledger@district")
        process = server.agency.status()["process"]
        assert "rejected: nothing" in drill.follow_doctor(server, "restored")
        assert server.agency.status()["process"] == process, "no restart"
    else:
        drill.type(server, f"pledger repair --dir {server.agency.directory}")
    drill.check_mended(era=2)


@pytest.fixture
def clone(drill: Drill) -> Server:
    """A second copy that was started first, so that both record. Only the second clerk reaches it."""
    drill.server.systemctl("stop", "pledger@district")
    copy = drill.copy_server()
    copy.systemctl("start", "pledger@district")
    wait_for(lambda: copy.agency.status()["is_sequencing"], "the clone to record")
    send_to(drill.clerks[1], copy.agency.url)
    drill.record(drill.clerks[1])
    wait_published(copy.agency)
    drill.server.systemctl("start", "pledger@district")
    wait_for(lambda: drill.server.agency.status()["is_sequencing"], "the original to record")
    drill.record(drill.clerks[0])
    return copy


def test_two_running_copies(drill: Drill, clone: Server) -> None:
    """Nobody can reach the clone, and yet everybody hears of the fork."""
    wait_for(lambda: drill.peer_states() == ["agencies"], "another agency's doctor to warn")
    assert drill.agencies["sport"].status()["quorum"]["may_fail"] == 0
    wait_for(lambda: drill.server.states() == ["forked"], "the original's doctor to name the fork")
    root_key = ("--root-key", drill.folder / "root.key", "--yes")
    for words in (("repair",), ("repair", "open")):
        refused = ask(*words, "--dir", clone.agency.directory, *root_key, code=output.USAGE)
        assert refused["error"] == "OtherCopy" and drill.server.agency.url in refused["text"]
    drill.follow_doctor(clone, "copy")
    send_to(drill.clerks[1], drill.server.agency.url)
    drill.follow_doctor(drill.server, "forked")
    drill.check_mended(era=2)


@pytest.mark.parametrize("names", [("district", "sport")])
def test_a_clones_entries_are_moved_while_the_clerks_computer_is_off(drill: Drill, clone: Server) -> None:
    here = ("--dir", drill.server.agency.directory)
    wait_for(lambda: ask("repair", "plan", *here, code=None).get("moved"), "the clone's branch to arrive")
    drill.follow_doctor(clone, "copy")
    drill.follow_doctor(drill.server, "forked")
    at_rest(drill.nodes)
    for agency in drill.agencies.values():
        report = ask("verify", agency.url, "--ledger", agency.world.ledger_id.hex(), "--level", "certified")
        assert report["verdict"] == "verified", "which takes the closed branch too"
        assert report["repairs"][0]["moved"]
    assert drill.server.agency.status()["condition"]["missing_bodies"]
    send_to(drill.clerks[1], drill.server.agency.url)
    drill.check_mended(era=2)
    assert not drill.server.agency.status()["condition"]["missing_bodies"]


@pytest.mark.parametrize("language", ["en", pytest.param("ru", marks=pytest.mark.long)])
def test_the_example_in_the_guide(drill: Drill, clone: Server, language: str) -> None:
    """Each ``text`` block of ERAS.md is on the screen after the command before it, up to a line's "…"."""
    wait_for(lambda: drill.server.states() == ["forked"], "the fork to be known")
    drill.language, server, screen = language, clone, ""
    for kind, block in re.findall(r"(?ms)^```(\w+)\n(.*?)^```", read_guide("ERAS", language)):
        own = {
            "/var/lib/pledger/district": server.agency.directory,
            "https://school.example": drill.server.agency.url,
        }
        for name, value in {**own, "region/": "test/"}.items():
            block = block.replace(name, str(value))
        if kind == "text":
            assert all(line.strip(" …") in screen for line in block.splitlines()), screen
        elif "doctor" in block:
            screen = say(*block.split()[1:], language=language, code=output.INCOMPLETE)
        else:
            screen, server = drill.type(server, block.strip()), drill.server
    send_to(drill.clerks[1], drill.server.agency.url)
    drill.check_mended(era=2)


def test_a_restore_beside_a_running_node(drill: Drill) -> None:
    [backup] = (drill.server.root / install.BACKUPS / "district").iterdir()
    keys, beside = drill.server.root / install.KEY_COPIES / "district", drill.folder / "restored"
    ledger = ("--from", drill.agencies["sport"].url, "--ledger", drill.server.agency.world.ledger_id.hex())
    for words in ((backup, "--keys", keys), ledger):
        root_key = ("--root-key", drill.folder / "root.key", "--yes")
        refused = ask("node", "restore", *words, "--dir", beside, *root_key, code=output.USAGE)
        assert refused["error"] == "OtherCopy" and not beside.exists()
    drill.check_mended(era=1)


def test_a_signed_era_waits_at_the_start_while_the_other_copy_answers(drill: Drill) -> None:
    """The original came back after the repair was signed on the copy."""
    drill.server.systemctl("stop", "pledger@district")
    copy = drill.copy_server()
    ask(
        "repair",
        "--dir",
        copy.agency.directory,
        "--reason",
        "key_lost",
        "--root-key",
        drill.folder / "root.key",
        "--yes",
    )
    drill.server.systemctl("start", "pledger@district")
    copy.systemctl("start", "pledger@district")
    wait_for(lambda: copy.agency.status()["refused_opening"], "the copy to hold the era back")
    drill.follow_doctor(copy, "copy")
    drill.check_mended(era=1)


def test_an_agency_that_leaves(drill: Drill) -> None:
    """Its clerks still read all, also after a dead disk, and new marks are refused as final."""
    draft, server, clerk = drill.folder / "roster.json", drill.server, drill.clerks[0]
    own = ("--dir", server.agency.directory)
    ask("roster", "leave", *own)
    drill.check_readable()
    ask("roster", "draft", "--next", "--leave", "district", *own, "-o", draft)
    for name in set(NAMES) - {"district"}:
        here, signature = ("--dir", drill.agencies[name].directory), drill.folder / f"{name}.sig"
        assert "This is final" in say("roster", "sign", draft, *here, "-o", signature)
        ask("roster", "post", draft, signature, *here)
    wait_for(lambda: server.states() == ["dropped"], "the doctor to say that the agency has left")
    drill.check_readable()
    server.systemctl("start", "pledger-backup@district")
    server.systemctl("stop", "pledger@district")
    shutil.rmtree(server.agency.directory)
    drill.follow_doctor(server, "settings")
    drill.check_readable()
    marks = clerk.file("marks.csv", other_marks(RESULTS, next(drill.subjects)))
    assert "has left permanently: ask" in clerk.type("import", marks, "--yes", code=output.REFUSED).stderr
    drill.check_certified()


def test_a_stolen_node_key(drill: Drill) -> None:
    """The thief runs a copy, and has taken over the agency's address."""
    drill.server.systemctl("stop", "pledger@district")
    thief, own = drill.server, drill.copy_server()
    thief.systemctl("start", "pledger@district")
    own.systemctl("start", "pledger@district")
    stolen, repair = card_in_force(own.agency.config()).card, f"pledger repair --dir {own.agency.directory}"
    assert "--ignore-other-copy" in drill.type(own, f"{repair} --reason key_stolen", code=output.USAGE)
    drill.type(own, f"{repair} --reason key_stolen --ignore-other-copy")
    assert own.agency.status()["era"] == 2
    assert not set(needed_keys(stolen)) & set(needed_keys(card_in_force(own.agency.config()).card))
    thief.systemctl("stop", "pledger@district")
    own.systemctl("stop", "pledger@district")  # the agency has its address again
    own.agency.change_config(
        f'listen = "127.0.0.1:{own.agency.port}"', f'listen = "127.0.0.1:{thief.agency.port}"'
    )
    drill.server = replace(own, agency=replace(own.agency, port=thief.agency.port))
    drill.follow_doctor(drill.server, "start")
    drill.check_mended(era=2)
