"""An agency moves with one command and a restart, and its staff follow. Nodes and HTTP are real."""

import contextlib
from dataclasses import replace
from pathlib import Path

import pytest

import pledger
from cli.office.web.jobs import Work
from cli.office.web.sender import OutboxSender
from cli.office.web.state import Office
from cli.terminal.options import now
from pledger.client import http_exchange
from pledger.protocol.messages import Request, Response, Unreachable
from pledger.workspace.store.folder import save_settings
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import PASSPHRASE, Clerk, awards, grant
from tests.support.office_client import unlocked_office
from tests.support.operator_commands import ask, founded
from tests.support.ports import free_ports
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest
from tests.support.town import Town, issue_card, move

pytestmark = pytest.mark.slow


@pytest.fixture
def town(tmp_path: Path, nodes: Nodes) -> Town:
    made = Town(tmp_path, founded(tmp_path / "agencies", ("district", "sport")), nodes)
    made.start("district", "sport")
    at_rest(nodes)
    grant(made.district, "clerk")
    made.clerk("clerk").enrol()
    at_rest(nodes)
    return made


@pytest.fixture
def clerk(town: Town) -> Clerk:
    return Clerk(town.district, "clerk", town.folder / "clerk")


def set_settings(clerk: Clerk, **changes: object) -> None:
    workspace = clerk.workspace
    save_settings(replace(workspace, settings=replace(workspace.settings, **changes)))  # type: ignore[arg-type]


def followed_url(clerk: Clerk) -> str:
    with at_work(clerk) as session:
        session.follow(is_urgent=True)
    return clerk.workspace.settings.url


def test_a_clerk_learns_the_new_address_from_another_agency(town: Town, clerk: Clerk) -> None:
    """She has searched in vain a moment before. The office follows the second move."""
    town.stop("district")
    clerk.type("import", clerk.file("awards.csv", awards(1)), "--yes", code=5)
    town.start("district")
    at_rest(town.nodes)
    move(town)
    assert town.district.url in clerk.type("outbox", "send").stderr
    assert clerk.states() == ["accepted"] * 2
    move(town)
    OutboxSender(Office(clerk.home, now, lambda: None))._send(clerk.signer, Work(number=0, title=""))
    assert clerk.workspace.settings.url == town.district.url


def test_a_workspace_leaves_a_signed_address_but_no_chosen_one_that_answers(town: Town, clerk: Clerk) -> None:
    """All three names lead to the same node."""
    port = town.district.port
    issue_card(town, f"http://localhost:{port}")
    assert followed_url(clerk) == f"http://localhost:{port}"
    set_settings(clerk, url=f"http://LOCALHOST:{port}")
    issue_card(town, town.district.url)
    assert followed_url(clerk) == f"http://LOCALHOST:{port}"


def test_no_older_card_leads_a_workspace_anywhere(town: Town, clerk: Clerk) -> None:
    """The workspace knows card 2, and all nodes show card 1."""
    dead = f"http://127.0.0.1:{free_ports(1)[0]}"
    set_settings(clerk, url=dead, card=2)
    assert followed_url(clerk) == dead
    set_settings(clerk, card=1)
    assert followed_url(clerk) == town.district.url


def test_offline_work_waits_for_the_other_agencies_only_once(
    town: Town, clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    town.stop("district", "sport")
    asked = []

    async def fail(_: object, url: str, request: Request) -> Response:
        asked.append(url)
        raise Unreachable("no network")

    monkeypatch.setattr(http_exchange, "exchange", fail)
    for number in range(2):
        clerk.type("import", clerk.file("awards.csv", awards(1, number)), "--yes", code=5)
    assert asked.count(town.agencies["sport"].url) == 1


@pytest.mark.parametrize(
    "words", [("--rotate", "node"), ("-o", "draft"), ("--url", "http://new.example", "--listen", "nowhere")]
)
def test_a_card_that_cannot_be_posted_at_once_changes_nothing(tmp_path: Path, words: tuple[str, ...]) -> None:
    directory = founded(tmp_path)["district"].directory
    files = {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}
    root = directory / "keys" / "root.key"
    ask("agency", "card", *words, "--root-key", root, "--dir", directory, code=5 if "node" in words else 2)
    assert {path: path.read_bytes() for path in files} == files


def test_news_is_kept_until_somebody_has_got_it(town: Town, clerk: Clerk) -> None:
    """The terminal cannot print it, a program fails on it, and the office finds it in the background."""
    move(town)
    with (
        pytest.raises(OSError, match="No space"),
        Path("/dev/full").open("w", encoding="utf-8") as full,
        contextlib.redirect_stderr(full),
    ):
        followed_url(clerk)
    with pytest.raises(ZeroDivisionError):
        pledger.Workspace(clerk.home, passphrase=PASSPHRASE, on_news=lambda news: 1 / 0).portfolio("7a-01")
    assert ["now uses" in clerk.type("outbox", "send").stderr for _ in range(2)] == [True, False]
    move(town)
    with unlocked_office(clerk.home) as office:
        wait_for(lambda: "now uses" in office.get("classes"))
    with unlocked_office(clerk.home) as office:
        assert "now uses" in office.get("classes")
        assert "now uses" not in office.press("Mark as read")
