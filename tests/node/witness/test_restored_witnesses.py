"""Whom a restored node's new witness key waits for, when a second agency is restored too."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from node.forks import repair
from node.sequencer.opening_file import save_era_opening
from tests.support.forking_nodes import FIRST, OWNER, certified, cut_off, start_certified
from tests.support.memory_ledger import HOUR, key
from tests.support.virtual_network import Net, net_of

pytestmark = pytest.mark.slow


@pytest.fixture
def four(tmp_path: Path) -> Iterator[Net]:
    with net_of(tmp_path, OWNER, "centre", "sport", "youth") as net:
        start_certified(net)
        yield net


def restore(net: Net, name: str) -> None:
    """Open an era with a new witness key, as a restore does; wait until the owner's log pins the key."""
    node, size = net.peers[name].node, net.peers[OWNER].held(OWNER)
    log, witness = (key(f"{name} {use}.2").public_key for use in ("log", "witness"))
    changes = repair.EraChanges(log_key=log, reason_code="restored", card={"witness_key": witness})
    draft = repair.format_draft(repair.plan(node.promises, node.origin, HOUR, changes))
    save_era_opening(net.agencies[name].directory, repair.sign_draft(draft, key(f"{name} root")))
    net.stop(name)
    net.secrets[name] = ["log.2", "witness.2"]
    net.start(name, 1)
    net.wait_for(lambda: net.peers[name].held(OWNER) > size, 120)


def has_cosigned(net: Net, name: str) -> bool:
    """Return whether an agency's present witness key has cosigned the owner's log."""
    return str(FIRST) in net.peers[name].node.witness.sizes()


def test_two_restored_witnesses_wait_for_the_third_and_not_for_each_other(four: Net) -> None:
    cut_off(four, "youth")
    restore(four, "centre")
    restore(four, "sport")
    four.wait(60)
    assert not has_cosigned(four, "centre") and not has_cosigned(four, "sport")
    four.blocked.clear()
    four.wait_for(lambda: certified(four, FIRST) and has_cosigned(four, "sport"), 300)


def test_a_restored_witness_waits_for_an_agency_that_was_restored_before(four: Net) -> None:
    """That agency may have cosigned another history since, together with the forgotten key."""
    restore(four, "centre")
    four.wait_for(lambda: has_cosigned(four, "centre"), 120)
    cut_off(four, "centre")
    restore(four, "sport")
    four.wait(60)
    assert not has_cosigned(four, "sport")
    four.blocked.clear()
    four.wait_for(lambda: has_cosigned(four, "sport"), 300)
