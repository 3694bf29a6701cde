"""A clerk's computer with the office open on it, and a node that answers without a network."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cli.web import server
from node.protocol.http_client import HttpClient
from tests.cli.commands.test_import_list import ROSTER
from tests.cli.commands.test_staff_commands import NOTICE, Session
from tests.support.memory_ledger import World
from tests.support.office_client import OfficeClient
from tests.support.staff_workspace import AGENCY, PASSPHRASE, ScriptedNode, connected


@pytest.fixture(autouse=True)
def _by_its_buttons(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing is sent by itself while a test looks at what waits."""
    monkeypatch.setattr(server, "SWEEP_S", 3600.0)


@pytest.fixture
def node_thread() -> Iterator[ThreadPoolExecutor]:
    """Where the node lives: its database belongs to one thread, and the office works on others."""
    with ThreadPoolExecutor(1) as pool:
        yield pool


@pytest.fixture
def session(tmp_path: Path, node_thread: ThreadPoolExecutor) -> Iterator[Session]:
    """A clerk with a class register of eight pupils, which waits in the outbox."""
    world = World()
    workspace = connected(tmp_path / "home", world)
    made = node_thread.submit(Session, world, tmp_path, workspace).result()
    roster = made.file("roster.csv", ROSTER)
    made.type("import", "--yes", roster, *NOTICE, "--offline")
    yield made
    node_thread.submit(made.foresight.close).result()


@pytest.fixture
def node(session: Session, monkeypatch: pytest.MonkeyPatch, node_thread: ThreadPoolExecutor) -> ScriptedNode:
    """The node of the clerk's agency; ``answers`` says what it does with the next entries."""
    made = ScriptedNode(session.world.logs[AGENCY], ["accept"] * 50, session.foresight, shows_cards=True)
    monkeypatch.setattr(
        HttpClient, "run", lambda _, procedure: node_thread.submit(made.run, procedure).result()
    )
    return made


@pytest.fixture
def office(session: Session, node: ScriptedNode) -> Iterator[OfficeClient]:
    """The open office."""
    client = OfficeClient(session.workspace.home)
    client.press("Open", passphrase=PASSPHRASE)
    yield client
    client.close()
