"""The first day at a new computer: a key by the registrar's paper, with a node or without one."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from pledger.workspace.settings import open_workspace
from tests.support.agencies import Agency, Nodes
from tests.support.clerks import clerk_of, grant_keys
from tests.support.office_client import OfficeClient
from tests.support.staff_workspace import PASSPHRASE, UNIT


@pytest.fixture
def office(tmp_path: Path) -> Iterator[OfficeClient]:
    """The office on a computer without a workspace."""
    client = OfficeClient(tmp_path / "home")
    yield client
    client.close()


def paper(agency: Agency, **other: str) -> dict[str, str]:
    """Return the values that a clerk types on the first page."""
    ledger = agency.world.ledger_id.hex().upper()
    digits = " ".join(ledger[at : at + 4] for at in range(0, 64, 4))
    phrases = {"passphrase": PASSPHRASE, "again": PASSPHRASE}
    return {"url": agency.url, "ledger": digits, "unit": UNIT, **phrases, **other}


def test_the_first_page_makes_the_same_workspace_as_the_command(
    agency: Agency, office: OfficeClient, nodes: Nodes, tmp_path: Path
) -> None:
    nodes.serve(agency)
    said = office.press("Make the key", **paper(agency))
    made = open_workspace(tmp_path / "home")
    assert made.public_key().hex() == "".join(said.partition("Key")[2].split("School")[0].split())
    assert "Give this page to the registrar" in said
    typed = clerk_of(agency, tmp_path / "typed")
    typed.type("staff", "connect", "--node", agency.url)
    assert made.settings == typed.workspace.settings
    assert "Give this page" in office.press("Is it granted?")
    grant_keys(agency, {"new": made.public_key()})
    assert "Begin with the list" in office.press("Is it granted?")


def test_no_key_is_made_by_what_is_wrong(
    agency: Agency, office: OfficeClient, nodes: Nodes, tmp_path: Path
) -> None:
    """The node is checked against the paper, and the form keeps the typed address."""
    nodes.serve(agency)
    for typed, told in (
        ({"ledger": "ab" * 32}, "does not belong to the ledger on your paper"),
        ({"ledger": "ab"}, "You typed 2."),
        ({"again": "another horse"}, "not the same"),
        ({"passphrase": "short", "again": "short"}, "at least 12 characters"),
        ({"unit": "our school!"}, "must be the code of a school"),
    ):
        assert told in office.press("Make the key", **paper(agency, **typed))
        assert agency.url in office.html
        assert office.method == "GET", "the browser has no passphrase that it would send again"
        assert not (tmp_path / "home" / "staff.key").exists()


def test_without_a_network_the_key_is_made_and_connected_later(
    agency: Agency, office: OfficeClient, nodes: Nodes
) -> None:
    assert "The node does not answer" in office.press("Make the key", **paper(agency))
    said = office.press("Make the key without the node", agency="district")
    assert "Give this page to the registrar" in said
    assert "Connect to the agency's node once" in office.follow("Continue")
    assert "no answer from" in office.press("Connect", url=agency.url)
    nodes.serve(agency)
    assert "Begin with the list" in office.press("Connect", url=agency.url)


def test_a_wrong_address_is_corrected_without_copying_the_paper_again(
    agency: Agency, office: OfficeClient, tmp_path: Path
) -> None:
    """Nobody wants to type the 64 digits of the ledger id twice."""
    office.press("Make the key", **paper(agency, is_issuer="1"))
    office.press("Correct the address")
    assert agency.url in office.html
    assert agency.world.ledger_id.hex() in office.html
    assert ("is_issuer", "1") in office.page.forms[-1].fields
    phrases = {"passphrase": PASSPHRASE, "again": PASSPHRASE}
    office.press("Make the key", **phrases)
    office.press("Make the key without the node", agency="district")
    assert open_workspace(tmp_path / "home").settings.is_issuer


def test_a_forgotten_passphrase_puts_the_folder_aside(agency: Agency, tmp_path: Path) -> None:
    """The clerk confirms in words. The folder is kept, and the next start begins anew."""
    clerk = clerk_of(agency, tmp_path / "home")
    office = OfficeClient(clerk.home)
    office.follow("Forgotten? What to do")
    button = "Archive the old folder, and quit pledger"
    assert "the names of all your pupils" in office.text
    assert "Nothing was done" in office.press(button, words="yes")
    assert "pledger has ended" in office.press(button, words=" Archive the folder ")
    office.close()
    [kept] = tmp_path.glob("home.lost-*")
    assert (kept / "staff.key").exists()
    office = OfficeClient(clerk.home)
    assert "Your key for this computer" in office.text
    office.close()
