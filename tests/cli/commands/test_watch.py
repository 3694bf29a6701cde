"""``pledger watch`` reads a ledger over HTTP, and follows addresses on cards by the filter of a node."""

from __future__ import annotations

import http.server
import threading
from functools import partial
from pathlib import Path

import pytest

from pledger.protocol.invitation import invitation_to
from tests.pledger.dossier.test_publishing import SilentFileServer
from tests.support.memory_ledger import World
from tests.support.operator_commands import ask
from tests.support.rewrites import folder_with


@pytest.mark.slow
def test_a_card_leads_the_monitor_into_no_private_network(tmp_path: Path) -> None:
    world = World(("sport",))
    log = world.logs["sport"]
    log.take(log.leaf(log.entry([log.next_card(urls=("http://10.0.0.7:8700",))])))
    handler = partial(SilentFileServer, directory=str(folder_with(world.tree(), tmp_path / "served")))
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        invitation = invitation_to(f"http://127.0.0.1:{server.server_port}", [world.roster])
        found = ask("watch", tmp_path / "watched", invitation, "--silent-days", 100_000, code=3)
        server.shutdown()
    [observation] = found["observations"]
    assert (
        found["entries"] == 3
        and "10.0.0.7 is in a private network: allow it with --network" in observation["text"]
    )
    assert (
        ask("verify", tmp_path / "watched/copy", "--ledger", world.ledger_id.hex())["verdict"] == "verified"
    )
