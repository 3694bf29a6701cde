"""Other agencies choose the addresses in rosters and cards.

No command follows them into a private network.
"""

import socket
from dataclasses import replace
from pathlib import Path

import pytest

from node.admin.membership import ballots
from node.admin.reach.peer_addresses import addresses_to_keep
from tests.support.agencies import found_agencies

PUBLIC = "https://district.example"


def test_a_name_that_changes_its_address_leads_no_command_into_a_private_network(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The name was public when the addresses were listed."""
    config = found_agencies(tmp_path, ("district", "sport"))["district"].config()
    monkeypatch.setattr(ballots, "ANSWER_S", 0.5)
    with socket.create_server(("127.0.0.1", 0)) as inner:
        url = f"http://localhost:{inner.getsockname()[1]}"
        monkeypatch.setattr(ballots, "peer_addresses", lambda _: {"sport": [url]})
        ballots.ask_other_nodes(replace(config, url=PUBLIC, peers={}), ballots.fetch_votes)
        inner.settimeout(0)
        with pytest.raises(BlockingIOError):
            inner.accept()


def test_a_restore_turns_no_card_into_the_operators_word() -> None:
    """A node calls the addresses under ``[peers]`` wherever they lead."""
    hostile = ["http://169.254.169.254", "http://127.0.0.1:22", "http://localhost", "https://evil.example"]
    cards = {"sport": ["https://sport.example"], "centre": ["http://8.8.8.8:8700"], "evil": hostile}
    assert addresses_to_keep(cards, PUBLIC, "https://sport.example") == {
        "sport": ["https://sport.example"],
        "centre": ["http://8.8.8.8:8700"],
    }
    cards = {"centre": ["http://10.1.2.5:8700"], "evil": ["http://10.9.9.9", *hostile]}
    kept = addresses_to_keep(cards, "http://10.1.2.3:8700", "http://10.1.2.4:8700")
    assert kept == {"centre": ["http://10.1.2.5:8700"]}
