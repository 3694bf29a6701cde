"""A workspace asks its node in a fixed order, and no more often than it has to. Nodes and HTTP are real."""

from collections.abc import Callable
from itertools import groupby
from pathlib import Path
from types import SimpleNamespace

import pytest

import pledger
from cli.office.web.jobs import Work
from cli.office.web.sender import OutboxSender
from cli.office.web.state import Office
from cli.terminal.options import now
from ledger.errors import LedgerError, Malformed, VerificationError
from node.own_log.gate import Gate
from node.records.actions import ACTIONS
from pledger.protocol.messages import Unreachable
from pledger.workspace.store.from_node.bookmark import Bookmark, write_bookmark
from pledger.workspace.store.local.colleagues import Colleagues, write_colleagues
from pledger.workspace.sync import resend
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.family_news import fetch_family_news
from tests.support.agencies import Agency, Nodes
from tests.support.asked import note_requests
from tests.support.clerks import MARK_FIELDS, RESULTS, Clerk, awards
from tests.support.eras import Era
from tests.support.family_slips import slips_of
from tests.support.operator_commands import ask, back_up, destroy_left_overs, founded
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

FOLLOW = ["digest", "cards", "roster"]
FIRST_STEPS = [*FOLLOW, "newest", "losses", "news"]


@pytest.fixture
def agency(tmp_path: Path) -> Agency:
    """The only agency of a ledger, with the keys that a restore needs."""
    return founded(tmp_path / "agencies")["district"]


@pytest.fixture
def restored(clerk: Clerk, nodes: Nodes, tmp_path: Path) -> Clerk:
    """A clerk whose node was restored and has lost her marks. A list of awards waits in her outbox."""
    command = back_up(clerk.agency, tmp_path / "night")
    clerk.type("import", clerk.file("marks.csv", RESULTS), "--yes")
    clerk.type("import", clerk.file("awards.csv", awards(1)), "--yes", "--offline")
    nodes.served[-1].stop()
    ask(*command)
    destroy_left_overs(clerk.agency)
    at_rest([nodes.serve(clerk.agency)])
    return clerk


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    return note_requests(monkeypatch)


def without_repeats(names: list[str]) -> list[str]:
    return [name for name, _ in groupby(names)]


def test_all_steps_run_in_their_order_whichever_the_caller_names_first(
    restored: Clerk, asked: list[str], tmp_path: Path
) -> None:
    with at_work(restored) as session:
        write_colleagues(session.store, Colleagues(folder=str(tmp_path)))
        catch_up(session, "colleagues", "send", "rights", "receipts")
    restore = ["losses", "receipt", "entries", "resent", "losses"]
    rights, send, colleagues = "keys", ["check", "entries"], "keys"
    assert without_repeats(asked) == [*FOLLOW, "newest", *restore, "news", rights, *send, colleagues]
    assert restored.states() == ["accepted"] * 3


def test_receipts_are_renewed_after_the_news_and_before_anything_is_sent(
    clerk: Clerk, asked: list[str]
) -> None:
    clerk.type("import", clerk.file("marks.csv", RESULTS), "--yes", "--offline")
    write_bookmark(clerk.store, Bookmark())
    with at_work(clerk) as session:
        catch_up(session, "send", "rights", "receipts")
    assert asked == [*FIRST_STEPS, "receipt", "keys", "check", "entries"]


def test_news_wait_until_a_restored_node_has_everything_again(
    restored: Clerk, asked: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch, at_work(restored) as session:
        patch.setattr(resend, "RESENT_ALL", SimpleNamespace(ask=failing(Unreachable("no answer"))))
        catch_up(session)
        assert not fetch_family_news(session), "a colleague's file or a backup asks for news too"
    assert "news" not in asked
    with at_work(restored) as session:
        catch_up(session)
    assert without_repeats(asked)[-3:] == ["resent", "losses", "news"]


def failing(error: LedgerError) -> Callable[..., None]:
    def fail(*_: object) -> None:
        raise error

    return fail


@pytest.mark.parametrize(
    "error", [Unreachable("silent"), Malformed("odd"), VerificationError("false")], ids=repr
)
def test_a_workspace_that_may_be_a_copy_sends_nothing_until_the_node_answers(
    restored: Clerk, asked: list[str], monkeypatch: pytest.MonkeyPatch, error: LedgerError
) -> None:
    with at_work(restored) as session:
        with monkeypatch.context() as patch:
            patch.setattr("pledger.workspace.sync.catch_up.ask_newest", failing(error))
            for _ in range(2):
                assert catch_up(session, "send").delivery.stopped is error
        assert not {"resent", "entries"} & set(asked)
        assert catch_up(session, "send").delivery.stopped is None


def test_an_old_entry_waits_until_the_node_says_whether_it_was_withdrawn(
    clerk: Clerk, asked: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    clerk.type("import", clerk.file("marks.csv", RESULTS), "--yes", "--offline")
    write_bookmark(clerk.store, Bookmark())
    with at_work(clerk) as session:
        with monkeypatch.context() as patch:
            patch.setattr("pledger.workspace.sync.session.ask_check", failing(Unreachable("silent")))
            assert catch_up(session, "send").delivery.stopped is not None
        catch_up(session, "send")
    assert asked == [*FIRST_STEPS, "check", "entries"]


def test_a_waiting_entry_is_refused_once_the_agency_has_left(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node refuses the check that comes before sending, too."""
    clerk.type("import", clerk.file("marks.csv", RESULTS), "--yes", "--offline")
    monkeypatch.setattr(Gate, "has_left", True)
    with at_work(clerk) as session:
        delivery = catch_up(session, "send").delivery
    assert delivery.stopped is None
    assert [outcome.problem.code for outcome in delivery.outcomes] == ["node.left"]
    assert clerk.states()[-1] == "refused"


def test_a_key_without_rights_sends_nothing_in_the_background(offline_clerk: Clerk, nodes: Nodes) -> None:
    nodes.serve(offline_clerk.agency)
    with at_work(offline_clerk) as session:
        assert catch_up(session, "rights", "send").keys == []
    assert offline_clerk.states() == ["waiting"]


@pytest.fixture
def in_each_era(clerk: Clerk, nodes: Nodes, era: Era) -> None:
    """Bring the log into the era, and let the clerk's workspace learn of it."""
    era.begin_served(clerk.agency, nodes)
    with at_work(clerk) as session:
        catch_up(session)


@pytest.mark.usefixtures("in_each_era")
def test_a_plain_append_asks_each_question_once(clerk: Clerk, asked: list[str]) -> None:
    clerk.type("append", "subject_result", "--pupil", "7a-01", *MARK_FIELDS)
    assert asked == ["digest", "check", "entries"]


@pytest.mark.usefixtures("in_each_era")
def test_a_program_asks_each_question_once(clerk: Clerk, asked: list[str], era: Era) -> None:
    """The first renewal of a receipt from before a repair asks for the opening's receipt too."""
    school = pledger.Workspace(clerk.home, passphrase=PASSPHRASE)
    mark = dict(field.split("=") for field in MARK_FIELDS)
    for pupil, renewal in (("7a-01", ["receipt"] * era.number), ("7a-02", [])):
        asked.clear()
        school.append(pledger.Fact(pupil, "subject_result", mark))
        assert asked == ["digest", *renewal, "check", "entries"]


class IdleOffice:
    """An open office that has caught up. Its colleague is granted, so it asks for rights only once a day."""

    def __init__(self, clerk: Clerk, asked: list[str]) -> None:
        self._clerk, self._asked = clerk, asked
        self.office = Office(clerk.home, now, lambda: None)
        self._sender = OutboxSender(self.office)

    def round(self) -> list[str]:
        """Let a minute pass, and return the requests."""
        self._asked.clear()
        self._sender._send(self._clerk.signer, Work(number=0, title=""))
        return list(self._asked)

    def settle(self) -> None:
        assert ["digest"] in (self.round() for _ in range(3))
        assert self.office.fault is None


@pytest.fixture
def idle(clerk: Clerk, colleague: Clerk, asked: list[str]) -> IdleOffice:
    return IdleOffice(clerk, asked)


@pytest.mark.usefixtures("in_each_era")
def test_an_idle_office_sends_a_single_request(
    clerk: Clerk, idle: IdleOffice, tmp_path: Path, era: Era
) -> None:
    with at_work(clerk) as session:
        write_colleagues(session.store, Colleagues(folder=str(tmp_path)))
    openings = ["receipt"] * (era.number - 1)
    write_bookmark(clerk.store, Bookmark())
    assert idle.round() == [
        *FIRST_STEPS,
        "digest",
        "receipt",
        *openings,
        "keys",
        "keys",
        "suspects",
        "scopes",
    ]
    idle.office.note_contact(is_there=False)
    assert [idle.round(), idle.round()] == [["digest"], ["digest"]]
    assert idle.office.contact is not None and idle.office.contact.is_there


def test_an_office_asks_everything_of_a_node_that_refuses_the_digest(
    idle: IdleOffice, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delitem(ACTIONS, "digest")
    usual = ["digest", "status", *FIRST_STEPS, "receipt"]
    assert [idle.round(), idle.round()] == [[*usual, "keys", "suspects", "scopes"], [*usual, "suspects"]]
    assert idle.office.fault is None


def test_an_idle_office_hears_of_a_family_s_wish_in_its_next_round(clerk: Clerk, idle: IdleOffice) -> None:
    pupil = next(iter(clerk.settled().pupils))
    slip = slips_of(clerk, pupil)[0].open()
    idle.settle()
    slip.ask("restrict", {"scope": "recording"})
    idle.round()
    assert clerk.settled().pupils[pupil].is_declined


def test_an_idle_office_sends_an_entry_that_was_signed_offline(clerk: Clerk, idle: IdleOffice) -> None:
    idle.settle()
    clerk.type("import", clerk.file("marks.csv", RESULTS), "--yes", "--offline")
    idle.round()
    assert set(clerk.states()) == {"accepted"}


def test_an_office_is_not_idle_after_a_question_without_an_answer(
    clerk: Clerk, idle: IdleOffice, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_bookmark(clerk.store, Bookmark())
    monkeypatch.setattr(resend, "ask_losses", failing(Unreachable("no answer from the node")))
    assert all("news" in idle.round() for _ in range(2))
