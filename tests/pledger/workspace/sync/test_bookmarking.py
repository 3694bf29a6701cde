"""A call asks only for the digest while nothing has changed, and the very next call notices each change."""

import datetime
import shutil
import socket
import sqlite3
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

import pledger
from ledger.origin import Place
from node.directory.rosters import save_roster
from node.records.actions import DIGEST_OF
from pledger.protocol.messages import NoConnection, Unreachable
from pledger.protocol.signed_request import Digest, StaffAction
from pledger.workspace.store.from_node.bookmark import Bookmark, write_bookmark
from pledger.workspace.store.from_node.hidden import ERASURE_NEWS, HIDDEN
from pledger.workspace.store.from_node.objections import OBJECTIONS
from pledger.workspace.store.from_node.replaced import REPLACED
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues import thefts
from pledger.workspace.sync.family_news import fetch_family_news
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.reading import current_view
from tests.support.agencies import Agency, Nodes
from tests.support.asked import note_requests
from tests.support.clerks import MARK_FIELDS, Clerk, colleague_of, exchange, sign_marks
from tests.support.eras import Era
from tests.support.family_slips import slips_of
from tests.support.operator_commands import accept, ask, back_up, destroy_left_overs, founded
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest
from tests.support.roster_versions import keeping_marks
from tests.support.school import MARKS
from tests.support.school_staff import introduce
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

MARK = dict(field.split("=") for field in MARK_FIELDS)


@pytest.fixture
def agency(tmp_path: Path) -> Agency:
    """The only agency of a ledger, with the keys that a restore needs."""
    return founded(tmp_path / "agencies")["district"]


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    monkeypatch.setattr("pledger.api.workspace.RENEWAL_PAUSE_S", 3600.0)  # however slow the machine is
    return note_requests(monkeypatch)


class Program:
    """A program that keeps a clerk's workspace open."""

    def __init__(self, clerk: Clerk, asked: list[str]) -> None:
        self._asked = asked
        self.news = list[str]()
        self.school = pledger.Workspace(
            clerk.home, passphrase=PASSPHRASE, on_news=lambda news: self.news.append(news.code)
        )

    def call(self) -> list[str]:
        """Make a call that needs nothing else of the node, and return its requests."""
        self._asked.clear()
        self.news.clear()
        self.school.classes()
        return list(self._asked)

    def settle(self) -> None:
        assert ["digest"] in (self.call() for _ in range(4))

    def append(self, pupil: str = "7a-01") -> None:
        self.school.append(pledger.Fact(pupil, "subject_result", MARK))


@pytest.fixture
def program(clerk: Clerk, asked: list[str]) -> Program:
    return Program(clerk, asked)


def test_own_entries_and_pupils_cost_no_catch_up(program: Program) -> None:
    program.settle()
    day = datetime.date(2026, 9, 1)
    newcomer = pledger.Newcomer("7a-09", "Выдумкина Ия", "7а", since=day, how="new")
    program.school.enrol(newcomer, notice=pledger.Notice(b"notice", shown_on=day))
    program.append()
    assert program.call() == ["digest"]


def test_a_request_to_erase_hides_a_record_that_no_catch_up_has_asked_about(
    clerk: Clerk, program: Program
) -> None:
    parent = slips_of(clerk, "7a-01")[0].open()
    program.settle()
    program.append()
    parent.ask("erase", MARKS)
    program.call()
    assert program.news == ["erasure.requested"]
    assert HIDDEN.read(clerk.store).requested


def test_a_restriction_is_noticed_and_so_is_its_end(clerk: Clerk, program: Program) -> None:
    parent = slips_of(clerk, "7a-01")[0].open()
    program.settle()
    wish = parent.ask("restrict", {"scope": "recording"})["record"]
    program.call()
    assert clerk.settled().pupils["7a-01"].is_declined
    parent.ask("withdraw", {"record": wish})
    program.call()
    assert not clerk.settled().pupils["7a-01"].is_declined


def test_old_news_about_an_entry_from_a_colleague_are_fetched(clerk: Clerk, program: Program) -> None:
    """The digest is the same before and after the entry arrives."""
    colleague = colleague_of(clerk)
    sign_marks(colleague, "Физика", 5)
    parent = slips_of(clerk, "7a-01")[0].open()
    parent.ask("dispute", {"record": parent.record("subject_result"), "reason": "wrong_fact"})
    program.settle()
    exchange(colleague, clerk)
    program.call()
    assert program.news == ["family.disputed"]


def test_an_objection_that_only_a_backup_has_seen_does_not_stay(clerk: Clerk, program: Program) -> None:
    """Its withdrawal restores the digest that the program knows."""
    parent = slips_of(clerk, "7a-01")[0].open()
    program.append()
    mark = parent.record("subject_result")
    program.settle()
    objection = parent.ask("dispute", {"record": mark, "reason": "wrong_fact"})["record"]
    with at_work(clerk) as session:
        fetch_family_news(session)
    parent.ask("withdraw", {"record": objection})
    program.call()
    assert not OBJECTIONS.read(clerk.store).disputed


def test_a_theft_is_noticed_although_the_node_has_restarted(
    clerk: Clerk, program: Program, nodes: Nodes
) -> None:
    """The key was revoked before, so the list of keys stays the same."""
    laptop = colleague_of(clerk, "laptop")
    sign_marks(laptop, "Физика", 5)
    exchange(laptop, clerk)
    accept(clerk.agency, clerk.agency.revoke("laptop"))
    restart(clerk, nodes)
    program.settle()
    accept(clerk.agency, clerk.agency.revoke("laptop", Place(1, 1)))
    restart(clerk, nodes)
    program.call()
    assert "key.stolen" in program.news


def restart(clerk: Clerk, nodes: Nodes) -> None:
    nodes.served[-1].stop()
    at_rest([nodes.serve(clerk.agency)])


def test_a_question_about_thefts_is_repeated_until_it_is_answered(
    clerk: Clerk, program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise Unreachable("no answer from the node")

    colleague = colleague_of(clerk)
    sign_marks(colleague, "Физика", 5)
    exchange(colleague, clerk)
    accept(clerk.agency, clerk.agency.revoke(colleague.name, Place(1, 1)))
    monkeypatch.setattr(thefts, "ask_suspects", fail)
    assert all("news" in program.call() for _ in range(4))


def test_a_new_roster_is_noticed(clerk: Clerk, program: Program, nodes: Nodes) -> None:
    program.settle()
    nodes.served[-1].stop()
    save_roster(clerk.agency.directory, 2, keeping_marks(clerk.agency, 300))
    at_rest([nodes.serve(clerk.agency)])
    program.call()
    assert len(clerk.workspace.rosters()) == 2


def test_a_new_era_is_noticed(clerk: Clerk, program: Program, nodes: Nodes) -> None:
    program.settle()
    Era(2).begin_served(clerk.agency, nodes)
    program.call()
    assert "log.new_era" in program.news


def test_a_restored_node_gets_its_lost_entry_again(
    clerk: Clerk, program: Program, nodes: Nodes, tmp_path: Path
) -> None:
    command = back_up(clerk.agency, tmp_path / "night")
    program.settle()
    program.append()
    nodes.served[-1].stop()
    ask(*command)
    destroy_left_overs(clerk.agency)
    at_rest([nodes.serve(clerk.agency)])
    assert {"entries", "resent"} <= set(program.call())


def test_an_entry_from_a_copy_of_the_workspace_is_noticed(
    clerk: Clerk, program: Program, tmp_path: Path
) -> None:
    program.settle()
    copy = shutil.copytree(clerk.home, tmp_path / "copy")
    pledger.Workspace(copy, passphrase=PASSPHRASE).append(pledger.Fact("7a-02", "subject_result", MARK))
    with pytest.raises(pledger.OtherWorkspace):
        program.call()


def test_a_digest_that_changes_during_the_catch_up_is_not_kept(
    program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The wish comes after the digest and before the news, and its undo restores the digest."""

    def digest(session: Session) -> Digest:
        return Digest(b"with the wish" if session.has_news else b"without the wish", [], None)

    monkeypatch.setattr(Session, "fetch_digest", digest)
    assert all("news" in program.call() for _ in range(4))


def test_a_silent_network_costs_one_wait(program: Program, monkeypatch: pytest.MonkeyPatch) -> None:
    program.settle()
    send = AsyncMock(side_effect=NoConnection("no answer from the node"))
    monkeypatch.setattr("pledger.client.http_exchange.exchange", send)
    with pytest.raises(Unreachable):
        program.call()
    assert send.call_count == 1


def test_a_command_and_a_new_program_go_on_from_the_stored_bookmark(
    clerk: Clerk, program: Program, asked: list[str]
) -> None:
    program.settle()
    asked.clear()
    clerk.type("append", "subject_result", "--pupil", "7a-02", *MARK_FIELDS)
    assert asked == ["digest", "check", "entries"]
    later = Program(clerk, asked)
    assert [later.call(), later.call()] == [["digest"], ["digest"]]


def test_an_append_opens_one_connection_and_runs_few_statements(
    program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The second connection to the database fetches the news after the lock has ended."""
    program.append("7a-02")
    program.settle()
    statements = list[str]()
    databases = list[object]()
    connect = sqlite3.connect

    def connect_and_trace(path: Path, **options: Any) -> sqlite3.Connection:
        connection: sqlite3.Connection = connect(path, **options)
        if str(path).endswith("workspace.db"):
            databases.append(path)
            connection.set_trace_callback(statements.append)
        return connection

    sockets = Mock(wraps=socket)
    monkeypatch.setattr(sqlite3, "connect", connect_and_trace)
    monkeypatch.setattr("pledger.client.http_exchange.socket", sockets)
    program.append()
    assert sockets.socket.call_count == 1
    assert len(databases) <= 2
    assert len(statements) <= 260


def test_a_session_outlasts_a_restart_of_the_node(clerk: Clerk, nodes: Nodes) -> None:
    """A command may wait for a person, while the node closes the connection."""
    with at_work(clerk) as session:
        assert session.fetch_digest()
        restart(clerk, nodes)
        assert session.fetch_digest()


def test_the_revocation_of_the_own_key_is_noticed(clerk: Clerk, program: Program) -> None:
    program.settle()
    accept(clerk.agency, clerk.agency.revoke(clerk.name))
    with pytest.raises(pledger.LedgerError, match="revoked"):
        program.append()


def test_a_revoked_colleague_gets_no_further_file(clerk: Clerk, program: Program, tmp_path: Path) -> None:
    laptop = colleague_of(clerk, "laptop")
    shared = tmp_path / "shared"
    shared.mkdir(exist_ok=True)
    introduce(clerk, laptop, shared)
    program.append("7a-02")
    program.settle()
    assert list(shared.glob(f"{laptop.key[:16]}/*.pledger"))
    accept(clerk.agency, clerk.agency.revoke("laptop"))
    program.append()
    assert not list(shared.glob(f"{laptop.key[:16]}/*.pledger"))


def test_a_restored_workspace_asks_everything(clerk: Clerk, program: Program, tmp_path: Path) -> None:
    program.settle()
    (stick := tmp_path / "stick").mkdir()
    clerk.type("workspace", "backup", stick)
    shutil.rmtree(clerk.home)
    clerk.type("workspace", "restore", stick)
    assert "news" in program.call()


def test_a_pupil_who_gets_the_old_portfolio_again_is_asked_about(clerk: Clerk, program: Program) -> None:
    day = datetime.date(2026, 9, 1)
    newcomer = pledger.Newcomer("7a-09", "Выдумкина Ия", "7а", since=day, how="new")
    notice = pledger.Notice(b"notice", shown_on=day)
    records = program.school.enrol(newcomer, notice=notice).records
    [enrolment] = [record for record in records if record.kind == "enrolment"]
    program.school.withdraw(enrolment.id, reason="entered_in_error")
    program.settle()
    program.school.enrol(newcomer, notice=notice)
    assert "news" in program.call()


def test_an_entry_that_waits_is_asked_about_once_it_is_sent(clerk: Clerk, program: Program) -> None:
    """Perhaps only its receipt was lost, and the node has had news about it for long."""
    clerk.type("append", "subject_result", "--pupil", "7a-02", *MARK_FIELDS, "--offline")
    write_bookmark(clerk.store, Bookmark())
    assert "entries" in program.call()
    assert "news" in program.call()


def test_a_damaged_bookmark_costs_a_full_catch_up(clerk: Clerk, program: Program) -> None:
    program.settle()
    with clerk.store.writing() as database:
        database.execute("UPDATE sealed_rows SET sealed = x'00' WHERE kind = 'bookmark'")
    assert "news" in program.call()
    assert program.call() == ["digest"]


def test_a_node_that_cannot_tell_what_was_replaced_confirms_nothing(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    value_of = StaffAction.value_of

    def older_news(*arguments: Any) -> dict[str, Any]:
        return {name: value for name, value in value_of(*arguments).items() if name != "replacing"}

    monkeypatch.setattr(StaffAction, "value_of", older_news)
    write_bookmark(clerk.store, Bookmark())
    for _ in range(2):
        with at_work(clerk) as session, pytest.raises(Unreachable, match="nothing was handed out"):
            current_view(session)


FOLLOW_UPS = {"replaced": "news", "erasures": "news", "suspect_acts": "suspects"}
"""Questions whose answers never change. Each follows from the answer to another question."""


def test_the_digest_covers_each_question_of_a_full_catch_up(clerk: Clerk, asked: list[str]) -> None:
    """A new question needs a row in `DIGEST_OF`. The answer to ``newest`` comes beside the digest."""
    laptop = colleague_of(clerk, "laptop")
    sign_marks(laptop, "Физика", 5)
    exchange(laptop, clerk)
    mark = pledger.Workspace(laptop.home, passphrase=PASSPHRASE).portfolio("7a-01")[-1]
    laptop.type("withdraw", mark.id, "--reason", "decision_changed", "--yes")
    slips_of(clerk, "7a-02")[0].open().ask("erase", MARKS)
    accept(clerk.agency, clerk.agency.revoke("laptop", Place(1, 1)))
    with clerk.store.writing() as database:
        database.execute("DELETE FROM sealed_rows WHERE kind IN (?, ?)", [REPLACED.name, ERASURE_NEWS.name])
    asked.clear()
    with at_work(clerk) as session:
        catch_up(session, "rights")
    questions = {FOLLOW_UPS.get(name, name) for name in asked} - {"digest", "newest"}
    assert "replaced" in asked and questions == DIGEST_OF.keys()
