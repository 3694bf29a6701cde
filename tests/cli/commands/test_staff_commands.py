"""The staff's commands as typed, without a node or with a false one: classes, lists, outbox, proof."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result
from hypothesis import given
from hypothesis import strategies as st

from cli.main import pledger
from cli.workspace.outbox import Outbox, Stored, entry_named
from cli.workspace.register import Register
from cli.workspace.settings import (
    Settings,
    Workspace,
    connect_workspace,
    format_settings,
    make_workspace,
    open_workspace,
    parse_settings,
)
from ledger.errors import Conflict, LedgerError, Malformed, Unproven
from ledger.records.credential import proof_in
from ledger.verify.record_proof import check_record_proof, parse_record_proof
from node.protocol.http_client import HttpClient
from node.protocol.messages import ProblemDocument
from tests.support.advised_options import command_of, unknown_options
from tests.support.list_files import book
from tests.support.memory_ledger import MemorySource, World
from tests.support.pupil_changes import at_work
from tests.support.staff_workspace import (
    AGENCY,
    PASSPHRASE,
    UNIT,
    Answer,
    Foresight,
    ScriptedNode,
    conflict,
    connected,
    down,
    randomness,
    register_of,
    target,
)

REPOSITORY = Path(__file__).resolve().parents[3]
ROSTER = (
    "local_id;name;stage;class_level;entry_type;date;class\n"
    "7a-01;Сказкина Алёна;basic;7;next_year;2026-09-01;7а\n"
    "7a-02;Небывалов Тихон;basic;7;new;2026-09-01;7а\n"
)
RESULTS = (
    "local_id;school_year;term;subject_code;scale;value;result_type\n"
    "7a-01;2026/2027;q1;Алгебра;ru5;5;term\n"
    "7a-02;2026/2027;q1;Алгебра;ru5;4;term\n"
)
NOTICE = ["--notice-hash", "ab" * 32, "--shown-on", "2026-09-01"]


@dataclass
class Session:
    """One staff member's computer."""

    world: World
    folder: Path
    workspace: Workspace

    def __post_init__(self) -> None:
        log = self.world.logs[AGENCY]
        given = log.grant(key=self.workspace.public_key())
        log.take(log.leaf(log.entry([given], by="registrar")))
        self.foresight = Foresight(self.world.logs[AGENCY], self.folder / "node")

    def type(self, *words: str | Path, code: int | None = 0) -> Result:
        """Run a command; it must end with this exit code, and never with a traceback."""
        environment = {
            "PLEDGER_HOME": str(self.workspace.home),
            "PLEDGER_PASSPHRASE": PASSPHRASE,
            "PLEDGER_PASSPHRASE_FILE": "",
        }
        typed = [str(word) for word in words]
        result = CliRunner().invoke(pledger, typed, env=environment)
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        assert code is None or result.exit_code == code, result.output
        assert list(unknown_options(command_of(typed), result.output)) == []
        return result

    def ask(self, *words: str | Path, code: int = 0) -> dict[str, Any]:
        """The JSON object that a command answers."""
        value: dict[str, Any] = json.loads(self.type(*words, "--json", code=code).stdout)
        return value

    def file(self, name: str, text: str) -> Path:
        path = self.folder / name
        path.write_text(text)
        return path

    def register(self) -> Register:
        return register_of(self.workspace, self.workspace.unlock(PASSPHRASE))

    def entries(self) -> list[Stored]:
        signer = self.workspace.unlock(PASSPHRASE)
        return Outbox(self.workspace.outbox_path, signer, os.urandom).entries()


@pytest.fixture
def session(tmp_path: Path) -> Iterator[Session]:
    world = World()
    made = Session(world, tmp_path, connected(tmp_path / "home", world))
    yield made
    made.foresight.close()


@pytest.fixture
def enrolled(session: Session) -> Session:
    session.type("import", "--yes", session.file("roster.csv", ROSTER), *NOTICE, "--offline")
    return session


def script(monkeypatch: pytest.MonkeyPatch, session: Session, *answers: Answer) -> ScriptedNode:
    """Let a scripted node answer in the place of the network."""
    node = ScriptedNode(session.world.logs[AGENCY], list(answers), session.foresight)
    monkeypatch.setattr(HttpClient, "run", lambda self, procedure: node.run(procedure))
    return node


# The workspace.


def test_a_workspace_made_without_a_network_is_connected_later(tmp_path: Path) -> None:
    """The key comes first; roster and node keys are checked from the ledger id on when there is a network."""
    world, home = World(), tmp_path / "home"
    environment = {"PLEDGER_PASSPHRASE": PASSPHRASE}
    typed = ["staff", "key", "--agency", AGENCY, "--ledger", world.ledger_id.hex(), "--school", UNIT]
    result = CliRunner().invoke(pledger, [*typed, "--home", str(home), "--json"], env=environment)
    assert result.exit_code == 0, result.output
    workspace = open_workspace(home)
    assert workspace.public_key().hex() == json.loads(result.stdout)["key"]
    late = CliRunner().invoke(pledger, ["outbox", "list", "--home", str(home)], env=environment)
    assert (late.exit_code, "staff connect" in late.stderr) == (2, True)
    connect_workspace(workspace, MemorySource(world.tree()), target(world.logs[AGENCY]), 1)
    assert open_workspace(home).target().log == target(world.logs[AGENCY]).log


@pytest.mark.parametrize(
    ("unit", "code"),
    [(["--school", "x"], 0), (["--office", "x"], 0), ([], 2), (["--school", "x", "--office", "x"], 2)],
)
def test_a_key_is_a_school_s_or_an_office_s(tmp_path: Path, unit: list[str], code: int) -> None:
    """Nobody gets a key for a whole agency."""
    home, words = tmp_path / "home", ["staff", "key", "--agency", AGENCY, "--ledger", "ab" * 32]
    environment = {"PLEDGER_PASSPHRASE": PASSPHRASE}
    result = CliRunner().invoke(pledger, [*words, *unit, "--home", str(home)], env=environment)
    assert result.exit_code == code, result.output
    if code == 0:
        assert open_workspace(home).settings.is_office == (unit[0] == "--office")


def test_a_second_key_never_overwrites_the_first(session: Session) -> None:
    """Keys are lost once only."""
    before = session.workspace.key_path.read_bytes()
    words = ["staff", "key", "--agency", AGENCY, "--ledger", "ab" * 32, "--school", UNIT]
    session.type(*words, code=4)
    assert session.workspace.key_path.read_bytes() == before


def test_the_roster_of_another_ledger_is_refused_and_nothing_is_connected(tmp_path: Path) -> None:
    """A node that shows another roster than the ledger id names gets no sealed bodies."""
    settings = Settings(ledger_id="ab" * 32, agency=AGENCY, unit=UNIT)
    workspace = make_workspace(tmp_path / "home", settings, PASSPHRASE, randomness())
    world = World()
    with pytest.raises(Unproven, match=r"roster\.ledger_id"):
        connect_workspace(workspace, MemorySource(world.tree()), target(world.logs[AGENCY]), 1)
    assert open_workspace(tmp_path / "home").settings.url == ""


def test_a_roster_changed_on_the_disk_is_noticed(session: Session) -> None:
    """The kept roster is checked again on each use: nobody adds a kind with an editor."""
    path = session.workspace.home / "roster" / "1.json"
    path.write_bytes(path.read_bytes().replace(b"attendance_summary", b"attendance_summery"))
    assert "roster.ledger_id" in session.type("outbox", "list", code=1).stderr


def test_the_node_of_another_agency_is_not_connected_to(session: Session) -> None:
    """A school's lists do not go to the federation by a slip."""
    world = session.world
    with pytest.raises(Malformed, match="node of sport"):
        connect_workspace(session.workspace, MemorySource(world.tree()), target(world.logs["sport"]), 1)


@given(st.text(max_size=80))
def test_no_settings_give_a_traceback(text: str) -> None:
    """Any text in staff.toml is settings or refused."""
    for data in (text, f'ledger_id = "{"ab" * 32}"\nagency = "a"\nunit = "u"\n{text}'):
        try:
            settings = parse_settings(data.encode())
        except LedgerError:
            continue
        assert parse_settings(format_settings(settings)) == settings


@pytest.mark.parametrize("line", ["unti = 1", 'unit = ""', 'unit = "a b"', "unit = 5", 'url = ["x"]', "= "])
def test_a_wrong_setting_is_told(line: str) -> None:
    """A misspelt or mistyped key is an error, not a default."""
    data = f'ledger_id = "{"ab" * 32}"\nagency = "a"\n{line}\n'
    with pytest.raises(Malformed):
        parse_settings(data.encode())


def test_two_commands_do_not_work_in_one_workspace_at_once(session: Session) -> None:
    """The second is told to wait, and changes nothing."""
    with session.workspace.locked():
        assert "wait" in session.type("outbox", "list", code=4).stderr
    session.type("outbox", "list")


def test_a_wrong_passphrase_opens_nothing(session: Session) -> None:
    """Told as what it is."""
    path = session.file("wrong", "not it\n")
    told = session.type("outbox", "list", "--passphrase-file", path, code=1).stderr
    assert "type it again" in told and "do:" not in told


def test_without_a_terminal_no_passphrase_is_asked(session: Session) -> None:
    """A script stops with a word instead of waiting for ever."""
    result = CliRunner().invoke(pledger, ["outbox", "list", "--home", str(session.workspace.home)])
    assert result.exit_code == 2
    assert "PLEDGER_PASSPHRASE" in result.stderr


# Classes.


def test_a_class_is_enrolled_with_notice_before_each_enrolment(session: Session) -> None:
    """Each child gets a pseudonym, a notice and an enrolment at the school of the clerk."""
    value = session.ask("import", "--yes", session.file("roster.csv", ROSTER), *NOTICE, "--offline")
    assert (value["enrolled"], value["waiting"]) == (2, 4)
    [stored] = session.entries()
    assert sorted(one.kind for one in stored.records) == ["enrolment", "enrolment", "notice", "notice"]
    enrolment = next(one for one in stored.records if one.kind == "enrolment")
    assert enrolment.fields["org_id"] == UNIT
    assert {one.subject for one in stored.records} == set(session.register().pids().values())
    assert session.register().pupils["7a-02"].name == "Небывалов Тихон"


def test_an_export_of_school_software_is_enrolled_as_it_comes(session: Session) -> None:
    """All its sheets, or one; what nobody needs is nowhere."""
    head = ["Личный номер", "Имя", "Фамилия", "Дата рождения"]

    def second_sheet(made: Any) -> None:
        made.active.title = "7а"
        sheet = made.create_sheet("7б")
        for row in (head, ["7b-01", "Дара", "Полянская", "06.06.2013"]):
            sheet.append(row)

    path = session.folder / "classes.xlsx"
    path.write_bytes(book([head, ["7a-21", "Майя", "Радугина", "05.05.2013"]], second_sheet))
    one = session.type("import", path, "--sheet", "7б", *NOTICE, "--offline", "--yes")
    both = session.ask("import", path, *NOTICE, "--offline", "--yes")
    assert (both["enrolled"], both["left_alone"]) == (1, 1)
    found = {pupil.local_id: (pupil.name, pupil.class_name) for pupil in session.register().pupils.values()}
    assert found == {"7b-01": ("Полянская Дара", "7б"), "7a-21": ("Радугина Майя", "7а")}
    assert "2013" not in one.output + str(both)


def test_a_pupil_who_is_enrolled_already_is_left_alone(enrolled: Session) -> None:
    """The list with a new child at its end enrols that child only."""
    before = enrolled.register().pids()
    roster = enrolled.file("roster.csv", ROSTER + "7a-03;Придумов Елисей;basic;7;new;2026-09-01;7а\n")
    value = enrolled.ask("import", "--yes", roster, *NOTICE, "--offline")
    assert (value["enrolled"], value["left_alone"]) == (1, 2)
    after = enrolled.register().pids()
    assert {name: after[name] for name in before} == before


def test_a_bad_class_list_enrols_nobody(session: Session) -> None:
    """Every error is told, and neither register nor outbox exists afterwards."""
    bad = ROSTER.replace("basic;7;next_year", "basic;17;new") + "7a-02;Придумов Елисей;;;;;7а\n"
    result = session.type("import", "--yes", session.file("roster.csv", bad), *NOTICE, "--offline", code=4)
    assert "class_level" in result.stderr
    assert "stands twice" in result.stderr
    assert not session.workspace.register_path.exists()
    assert session.entries() == []


def test_no_name_leaves_the_class_register_in_the_clear(enrolled: Session) -> None:
    """Nothing that the tool wrote, beside the list that it was given, has a child's name or mark."""
    enrolled.type("import", enrolled.file("results.csv", RESULTS), "--yes", "--offline")
    canaries = [text.encode() for text in ("Сказкина", "Небывалов", "7a-01", "results.csv")]
    for path in enrolled.workspace.home.rglob("*"):
        if path.is_file() and "roster" not in path.parts:
            data = path.read_bytes()
            assert [canary for canary in canaries if canary in data] == []


# Lists and single records.


def test_a_list_is_signed_offline_with_one_signature(enrolled: Session) -> None:
    """Up to signing everything works without a network."""
    path = enrolled.file("results.csv", RESULTS)
    assert enrolled.ask("import", path, "--dry-run")["records"] == 2
    assert len(enrolled.entries()) == 1
    value = enrolled.ask("import", path, "--yes", "--offline")
    assert (value["waiting"], [one["state"] for one in value["entries"]]) == (2, ["waiting"])
    assert len(enrolled.entries()) == 2


def test_with_the_node_down_the_list_waits_and_the_message_says_what_to_type(
    enrolled: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Exit code 5, nothing lost, and the next command is named."""
    script(monkeypatch, enrolled, down(), down())
    path = enrolled.file("results.csv", RESULTS)
    result = enrolled.type("import", path, "--yes", code=5)
    assert "pledger outbox send" in result.output
    script(monkeypatch, enrolled, "accept", "accept")
    value = enrolled.ask("outbox", "send")
    assert (value["recorded"], value["waiting"]) == (6, 0)
    assert {one["state"] for one in enrolled.ask("outbox", "list")["entries"]} == {"accepted"}
    assert enrolled.ask("outbox", "send")["recorded"] == 0


def test_a_refused_entry_that_is_named_goes_again_alone(
    enrolled: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What was refused beside it may be a mistake that was typed anew since."""
    unknown = ProblemDocument(status=403, code="author.unknown", detail="no grant for the key")
    late = ProblemDocument(status=403, code="author.late", detail="its grant has ended")
    enrolled.type("import", enrolled.file("results.csv", RESULTS), "--yes", "--offline")
    script(monkeypatch, enrolled, unknown, late, late)  # the second alone too
    assert enrolled.ask("outbox", "send", code=4)["recorded"] == 0
    first = enrolled.entries()[0]
    node = script(monkeypatch, enrolled, "accept")
    assert "2 refused" in enrolled.type("outbox", "send").stdout  # what was refused does not go by itself
    assert "--again" in enrolled.type("outbox", "send", first.entry_id.hex()[:8], code=2).stderr
    assert "starts with ffffffff" in enrolled.type("outbox", "send", "--again", "ffffffff", code=2).stderr
    assert node.got == []
    enrolled.type("outbox", "send", "--again", first.entry_id.hex()[:8])
    assert [one.entry.header.entry_id for one in node.got] == [first.entry_id]
    assert [one.state for one in enrolled.entries()] == ["accepted", "refused"]
    script(monkeypatch, enrolled, "accept")
    enrolled.type("outbox", "send", "--again")
    assert [one.state for one in enrolled.entries()] == ["accepted", "accepted"]


def test_what_waited_goes_first(enrolled: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    """An enrolment signed offline reaches the node before the marks that need it."""
    node = script(monkeypatch, enrolled, "accept", "accept")
    value = enrolled.ask("import", enrolled.file("results.csv", RESULTS), "--yes")
    assert value["recorded"] == 2
    kinds = [[one.kind for one in got.private.records] for got in node.got if got.private]
    assert "enrolment" in kinds[0]
    assert kinds[1] == ["subject_result", "subject_result"]


def test_a_list_imported_twice_adds_nothing_and_says_so(
    enrolled: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Exit code 0: nothing had to be done."""
    path = enrolled.file("results.csv", RESULTS)
    script(monkeypatch, enrolled, "accept", "accept")
    enrolled.type("import", path, "--yes")
    node = script(monkeypatch, enrolled)
    result = enrolled.type("import", path)
    assert "2 already recorded" in result.stdout and "nothing to add" in result.stdout
    assert (len(enrolled.entries()), node.got, node.asked) == (2, [], 1)


def test_a_conflict_is_shown_with_its_row_and_nothing_is_written(
    enrolled: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The row of the list, the value, and the record that stands."""

    def second(got: Any) -> Any:
        marks = {one.fields["value"]: one.hash for one in got.private.records}
        return conflict(marks["4"])

    script(monkeypatch, enrolled, "accept", second)
    value = enrolled.ask("import", enrolled.file("results.csv", RESULTS), "--yes", code=4)
    [refused] = value["refused"]
    assert (refused["file"], refused["row"]) == ("results.csv", 3)
    assert "4" in refused["value"]
    assert "other content" in refused["text"]
    assert value["recorded"] == 0


def test_one_record_is_typed_and_shown_with_its_checked_receipt(
    enrolled: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    """append, then show by the start of its hash."""
    script(monkeypatch, enrolled, "accept", "accept")
    typed = [
        "school_year=2026/2027",
        "term=q1",
        "subject_code=Алгебра",
        "scale=ru5",
        "value=5",
        "result_type=term",
    ]
    value = enrolled.ask("append", "subject_result", "--pupil", "7a-01", *typed)
    name = value["entries"][0]["records"][0]
    shown = enrolled.ask("show", name[:12])
    assert shown["records"][0]["pupil"] == "7a-01"
    assert shown["records"][0]["fields"]["value"] == "5"
    assert shown["receipt"]["origin"] == f"test/{AGENCY}/1"


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (["subject_result", "--pupil", "7a-01", "value=6"], "one of 2, 3, 4, 5"),
        (["subject_result", "--pupil", "7a-99", "value=5"], "not in the class register"),
        (["subject_result", "--pupil", "7a-01", "rating=5"], "not a field"),
    ],
)
def test_a_record_typed_wrongly_is_refused_before_it_is_signed(
    enrolled: Session, words: list[str], says: str
) -> None:
    """The statutory list speaks before anything leaves the computer."""
    typed = ["school_year=2026/2027", "term=q1", "subject_code=Алгебра", "scale=ru5", "result_type=term"]
    assert says in enrolled.type("append", *words, *typed, "--offline", code=4).stderr
    assert len(enrolled.entries()) == 1


def test_what_is_no_assignment_is_a_usage_error(enrolled: Session) -> None:
    """FIELD=VALUE, once each."""
    append = ("append", "subject_result", "--pupil", "7a-01", "--offline")
    for words, says in (
        (["value"], "not FIELD=VALUE"),
        (["=5"], "not FIELD=VALUE"),
        (["value=5", "value=4"], "given twice"),
    ):
        assert says in enrolled.type(*append, *words, code=2).stderr


def test_a_record_is_proven_to_an_outsider(enrolled: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    """The file holds under the log's key, names no child, and is never overwritten."""
    script(monkeypatch, enrolled, "accept", "accept")
    value = enrolled.ask("import", enrolled.file("results.csv", RESULTS), "--yes")
    name, path = value["entries"][0]["records"][0], enrolled.folder / "anna.json"
    enrolled.type("prove", name, "-o", path)
    record_proof = parse_record_proof(proof_in(path.read_bytes()))
    check_record_proof(record_proof, target(enrolled.world.logs[AGENCY]).log)
    assert record_proof.record_hash.hex() == name
    assert not any(pid in path.read_bytes() for pid in enrolled.register().pids().values())
    before = path.read_bytes()
    enrolled.type("prove", name, "-o", path, code=4)
    assert path.read_bytes() == before


def test_what_has_no_receipt_is_not_proven(enrolled: Session) -> None:
    """A signed record that the node has not taken is no fact of the ledger."""
    name = enrolled.entries()[0].records[0].hash.hex()
    result = enrolled.type("prove", name, "-o", enrolled.folder / "x.json", code=2)
    assert "outbox send" in result.stderr
    assert not (enrolled.folder / "x.json").exists()


def test_a_workspace_whose_files_are_gone_or_odd_gives_errors_and_no_traceback(enrolled: Session) -> None:
    """Each file of the workspace damaged in turn."""
    home = enrolled.workspace.home
    with at_work(enrolled) as opened:
        opened.save_register(opened.register)
    for path in (home / "staff.toml", home / "register.sealed", home / "staff.key", *home.glob("outbox/*")):
        data = path.read_bytes()
        for broken in (b"", b"\x00" * 40, data[: len(data) // 2]):
            path.write_bytes(broken)
            result = enrolled.type("outbox", "list", code=None)
            is_empty_slot = (
                path.parent.name == "outbox" and not broken
            )  # the name taken, the entry not yet there
            assert (result.exit_code != 0) or is_empty_slot
        path.write_bytes(data)
    enrolled.type("outbox", "list")


# Killed, with a real process and a real socket.


@pytest.fixture
def killer() -> Iterator[tuple[str, list[int]]]:
    """A node that kills whoever submits to it, in the middle of the submission."""
    pids: list[int] = []
    server = socket.create_server(("127.0.0.1", 0))

    def serve() -> None:
        while True:
            try:
                connection, _ = server.accept()
            except OSError:
                return
            with connection:
                if b"/v1/entries" in connection.recv(1024):  # what is asked before gets no answer
                    for pid in pids:
                        os.kill(pid, signal.SIGKILL)

    thread = threading.Thread(target=serve)
    thread.start()
    yield f"http://127.0.0.1:{server.getsockname()[1]}", pids
    server.shutdown(socket.SHUT_RDWR)
    server.close()
    thread.join()


@pytest.mark.parametrize("name", ["{id} (conflicted copy).sealed", "{id}-PC-7.sealed", "{id} 2.sealed"])
def test_copies_that_a_cloud_folder_adds_are_left_alone(
    enrolled: Session, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    """Each is named once by a command, wherever it lies; nothing is sent, read or deleted of it."""
    script(monkeypatch, enrolled, "accept")
    enrolled.type("outbox", "send")
    before = enrolled.entries()
    [path] = enrolled.workspace.outbox_path.glob("accepted/*.sealed")
    copies = [folder / name.format(id=path.stem) for folder in (path.parent, path.parents[1])]
    for copy in copies:
        copy.write_bytes(path.read_bytes())
    said = enrolled.type("outbox", "list").stderr
    assert all(said.count(str(copy)) == 1 and copy.exists() for copy in copies)
    assert enrolled.entries() == before
    assert enrolled.ask("outbox", "send")["entries"] == []
    assert entry_named(enrolled.workspace.outbox_path, path.stem[:8]).hex() == path.stem


@pytest.mark.slow
def test_kill_9_between_signing_and_sending_loses_nothing(
    tmp_path: Path, killer: tuple[str, list[int]]
) -> None:
    """The process dies while it sends; the signed entry waits, and goes out later as it was signed."""
    url, pids = killer
    world = World()
    session = Session(world, tmp_path, connected(tmp_path / "home", world, url=url))
    command = [
        sys.executable,
        "-m",
        "cli.main",
        "import",
        "--yes",
        str(session.file("roster.csv", ROSTER)),
        *NOTICE,
    ]
    environment = {
        **os.environ,
        "PLEDGER_HOME": str(session.workspace.home),
        "PLEDGER_PASSPHRASE": PASSPHRASE,
    }
    process = subprocess.Popen(command, env=environment, cwd=REPOSITORY, stderr=subprocess.DEVNULL)
    pids.append(process.pid)
    assert process.wait(60) == -signal.SIGKILL
    [stored] = session.entries()
    assert (stored.state, len(stored.records)) == ("waiting", 4)
    assert len(session.register().pupils) == 2
    [listed] = session.ask("outbox", "list")["entries"]
    assert listed["entry_id"] == stored.entry_id.hex()


def test_a_key_file_left_empty_by_a_crash_is_told(tmp_path: Path) -> None:
    """An empty staff.key is no key, and is not overwritten either."""
    world = World()
    session = Session(world, tmp_path, connected(tmp_path / "home", world))
    session.workspace.key_path.write_bytes(b"")
    with pytest.raises(Conflict):
        make_workspace(session.workspace.home, session.workspace.settings, PASSPHRASE, randomness())


def test_a_pupil_is_not_enrolled_again_under_a_number_that_looks_the_same(enrolled: Session) -> None:
    """Other letters, a space or another case would make a second child of the first, without a word."""
    line = ";Сказкина Алёна;basic;7;next_year;2026-09-01;7а\n"
    header = ROSTER.partition("\n")[0] + "\n"
    for local_id in ("7а-01", "7a\u00a0-01", "7A-01", "7А-01"):
        path = enrolled.file("again.csv", header + local_id + line)
        [problem] = enrolled.ask("import", path, *NOTICE, "--offline", "--yes", code=4)["left_out"]
        assert "looks like 7a-01" in problem["text"], local_id
    assert len(enrolled.register().pupils) == 2


def test_names_and_local_ids_in_each_other_s_columns_enrol_nobody(session: Session) -> None:
    """Both are plain text: the list would be taken, and no later one would find its pupils."""
    swapped = ROSTER.replace("7a-01;Сказкина Алёна", "Сказкина Алёна;7a-01")
    session.type("import", session.file("roster.csv", swapped), *NOTICE, "--offline", "--yes", code=None)
    assert session.entries() == []


def test_marks_are_marks_in_a_school_that_has_a_class_5(session: Session) -> None:
    """A small school has one class of a year, and its name is a number."""
    session.type(
        "import", session.file("roster.csv", ROSTER.replace("7а", "5")), *NOTICE, "--offline", "--yes"
    )
    marks = session.file("results.csv", RESULTS.replace("ru5;4", "ru5;5"))
    assert session.ask("import", marks, "--dry-run")["records"] == 2


def test_an_id_that_a_spreadsheet_has_changed_is_refused_wherever_it_is_typed_or_listed(
    enrolled: Session,
) -> None:
    """The list that enrols and a command typed by hand say the same; marks are nobody's."""
    zeros = "differs from 007 of the class register"
    first = enrolled.file("first.csv", ROSTER.replace("7a-01;Сказкина Алёна", "007;Чудова Нина"))
    enrolled.type("import", first, *NOTICE, "--offline", "--yes")
    again = enrolled.file("again.csv", ROSTER.replace("7a-01", "7").replace("7a-02", "2,026E+11"))
    problems = enrolled.ask("import", again, *NOTICE, "--offline", code=4)["left_out"]
    assert [one["row"] for one in problems] == [2, 3]
    assert zeros in problems[0]["text"] and "only the first digits" in problems[1]["text"]
    marks = enrolled.file("results.csv", RESULTS.replace("7a-01", "7"))
    [unknown] = enrolled.ask("import", marks, "--offline", code=4)["left_out"]
    assert (unknown["row"], unknown["value"]) == (2, "7")
    assert zeros in enrolled.type("append", "subject_result", "--pupil", "7", "term=q1", code=4).stderr
