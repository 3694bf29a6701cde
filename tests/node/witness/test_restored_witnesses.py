"""Whom a restored node's new witness key waits for, when a second agency has a new witness key too."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from ledger.origin import Origin
from node.forks import repair
from node.sequencer.opening_file import save_era_opening
from tests.support.forking_nodes import FIRST, OWNER, SECOND, certified, cut_off, start_certified
from tests.support.memory_ledger import key
from tests.support.virtual_network import Net, net_of

pytestmark = pytest.mark.slow


@pytest.fixture
def four(tmp_path: Path) -> Iterator[Net]:
    with net_of(tmp_path, OWNER, "centre", "sport", "youth") as net:
        start_certified(net)
        yield net


def open_era(net: Net, name: str, reason: str = "restored") -> None:
    """Restart an agency's node in its next era, with a new witness key, and let the news spread."""
    peer = net.peers[name]
    era = peer.node.origin.era + 1
    secrets = [f"log.{era}", f"witness.{era}"]
    log, witness = (key(f"{name} {secret}").public_key for secret in secrets)
    changes = repair.EraChanges(log_key=log, reason_code=reason, card={"witness_key": witness})
    planned = repair.plan(peer.node.promises, peer.node.origin, peer.now_ms() // 3_600_000, changes)
    opening = repair.sign_draft(repair.format_draft(planned), key(f"{name} root"))
    save_era_opening(net.agencies[name].directory, opening)
    net.stop(name)
    net.secrets.setdefault(name, []).extend(secrets)
    net.start(name, era).clock_off_s = peer.clock_off_s
    net.wait(30)


def has_cosigned(net: Net, name: str, origin: Origin = FIRST) -> bool:
    """Return whether an agency's present witness key has cosigned the owner's log."""
    return str(origin) in net.peers[name].node.witness.sizes()


def wait_for_all(net: Net) -> None:
    """Heal the network, and wait until both new witness keys have cosigned the owner's log."""
    net.blocked.clear()
    net.wait_for(lambda: has_cosigned(net, "centre") and has_cosigned(net, "sport"), 300)
    net.wait_for(lambda: certified(net, FIRST), 120)


def test_two_restored_witnesses_wait_for_the_third_and_not_for_each_other(four: Net) -> None:
    cut_off(four, "youth")
    open_era(four, "centre")
    open_era(four, "sport")
    assert not has_cosigned(four, "centre") and not has_cosigned(four, "sport")
    wait_for_all(four)


def test_a_restored_witness_waits_for_an_agency_that_was_restored_before(four: Net) -> None:
    """That agency may have cosigned another history since, together with the forgotten key."""
    open_era(four, "centre")
    assert has_cosigned(four, "centre")
    cut_off(four, "centre")
    open_era(four, "sport")
    assert not has_cosigned(four, "sport")
    wait_for_all(four)


def test_a_restore_that_was_hidden_for_hours_does_not_count_as_later(four: Net) -> None:
    cut_off(four, "sport")
    open_era(four, "centre")
    for peer in four.peers.values():
        peer.clock_off_s = 2 * 3600
    open_era(four, "sport")
    four.blocked = {(OWNER, "centre")}  # so the owner cannot ask for that cosignature
    four.wait(120)
    assert four.peers["sport"].node.store.size("test/centre/2") and not has_cosigned(four, "sport")
    wait_for_all(four)


def test_a_restored_witness_waits_for_an_agency_that_has_kept_its_cosignatures(four: Net) -> None:
    """A stolen key is replaced in a new era too. Both keys wait, until an operator opens a further era."""
    cut_off(four, "youth")
    open_era(four, "centre")
    open_era(four, "sport", "key_stolen")
    four.blocked.clear()
    four.wait(120)
    assert not has_cosigned(four, "centre")
    open_era(four, "sport")
    wait_for_all(four)


def test_a_key_that_has_cosigned_a_log_does_not_wait_again_in_the_next_era(four: Net) -> None:
    open_era(four, "centre")
    cut_off(four, "youth")
    open_era(four, OWNER)
    assert has_cosigned(four, "centre", SECOND)
