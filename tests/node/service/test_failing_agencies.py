"""Every node tells its operator of another agency's fork, silence or certificate, and what margin is left."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from ledger.tlog.checkpoint import Checkpoint, sign_checkpoint
from node.gossip.evidence_push import EVIDENCE_PATH
from node.service.failing_agencies import SILENT_MS, STALE_HOURS
from node.service.health import status_findings
from node.service.status import status_of
from pledger.protocol.messages import Request, Response, WrongCertificate
from tests.support.forking_nodes import FIRST, OWNER, fork_by_restoring, is_forked_everywhere, start_certified
from tests.support.memory_ledger import key
from tests.support.remedies import ending
from tests.support.virtual_network import Net, net_of

pytestmark = pytest.mark.slow

FOUR = ("centre", "district", "north", "sport")


@pytest.fixture
def net(tmp_path: Path) -> Iterator[Net]:
    with net_of(tmp_path, *FOUR) as made:
        start_certified(made)
        yield made


def failing(net: Net, hours_later: int = 0) -> tuple[dict[str, str], int]:
    """Return what the node of sport shows, after checking that its doctor and its page agree."""
    peer = net.peers["sport"]
    peer.clock_off_s += hours_later * 3600
    status = status_of(peer.node, peer.now_ms() // 3_600_000)
    page = net.run(peer.service.answer(Request(method="GET", path="/status/en"))).body.decode().lower()
    found = status.quorum.failing
    assert ("agencies" in [finding.state for finding in status_findings(status)]) == bool(found)
    assert all(agency.text.lower() in page for agency in found)
    return {agency.agency: agency.kind for agency in found}, status.quorum.may_fail


def test_a_short_silence_is_no_warning_and_a_long_one_is(net: Net) -> None:
    net.stop("north")
    net.wait(60)
    assert failing(net) == ({}, 1)
    net.wait(SILENT_MS / 1000 + 90)
    assert failing(net) == ({"north": "silent"}, 0)
    with ending("silent", net.agencies["sport"], net) as remedy:
        remedy.quote("check that their nodes run.*pledger roster vote --leave")
        net.start("north", 1)
    net.wait_for(lambda: not net.peers["sport"].node.peers.outages, 90)
    assert failing(net) == ({}, 1)


def test_an_old_log_shows_the_silence_at_once(net: Net) -> None:
    """This node may have been started a moment ago."""
    for name in ("north", "centre"):
        net.stop(name)
    net.wait_for(lambda: len(net.peers["sport"].node.peers.outages) == 2, 90)
    assert failing(net, STALE_HOURS) == ({"centre": "silent", "north": "silent"}, -1)


def test_a_bad_certificate_is_named_at_once(net: Net) -> None:
    def expired(request: Request, honest: Response) -> Response:
        raise WrongCertificate("its certificate has expired")

    net.lies["north"] = expired
    net.wait_for(lambda: net.peers["sport"].node.peers.outages, 90)
    assert failing(net) == ({"north": "certificate"}, 0)
    with ending("agencies", net.agencies["sport"], net):
        del net.lies["north"]


def test_a_fork_is_named_and_no_stranger_hands_over_evidence(tmp_path: Path) -> None:
    with net_of(tmp_path, *FOUR) as net:
        fork_by_restoring(net)
        net.blocked.clear()
        net.wait_for(lambda: is_forked_everywhere(net), 120)
        assert failing(net) == ({OWNER: "fork"}, 0)
        net.wait(5)
        assert not any(any(peer.node.peers.wrong_servers.values()) for peer in net.peers.values())
        peer = net.peers["sport"]
        request = Request(method="POST", path=EVIDENCE_PATH, body=peer.node.all_logs.open_forks()[FIRST])
        assert net.run(peer.service.answer(request)).status == 422


@pytest.mark.slow
def test_a_witness_that_nobody_can_reach_hands_over_its_evidence(net: Net) -> None:
    net.stop("sport")  # ends the others' long polls
    net.blocked |= {(name, "sport") for name in FOUR}
    witness = net.start("sport", 1)
    other = Checkpoint(origin=str(FIRST), size=witness.held(OWNER), root=bytes(32))
    witness.node.all_logs.forks.note_checkpoint(sign_checkpoint(other, key("district log")))
    net.wait_for(lambda: is_forked_everywhere(net), 120)
