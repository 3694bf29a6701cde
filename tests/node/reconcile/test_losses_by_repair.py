"""A repair for a lost key pauses families' links if another copy of the node may have run."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.forking_nodes import (
    OWNER,
    SECOND,
    begin,
    certified,
    cut_off,
    enrol,
    late_branch,
    open_second_era,
    pending_opening,
    plan,
    restart,
)
from tests.support.virtual_network import Net, net_of

pytestmark = pytest.mark.slow


def losses(net: Net) -> list[str | None]:
    return [loss.reason for loss in net.peers[OWNER].node.stores.losses.all()]


def close_a_branch_of_the_first_era(net: Net) -> None:
    planned_era = plan(net, "log.3", reason_code="key_lost")
    assert 1 in {head.era for head in planned_era.plan.reconcile.closes}
    assert not planned_era.plan.lists.rejected
    pending_opening(net, planned_era)
    restart(net, 10, "log.3")
    net.wait_for(lambda: net.peers[OWNER].node.own.origin.era == 3, 60)


def test_an_own_entry_between_plan_and_opening_is_no_loss(net: Net) -> None:
    """The entry stays behind at the end of the old era, which only the next repair closes."""
    begin(net)
    cut_off(net, OWNER)
    planned_era = plan(net, reason_code="key_lost")
    [late] = enrol(net, [7])
    open_second_era(net, planned_era)
    net.blocked.clear()
    net.wait_for(lambda: net.peers[OWNER].node.own.sequencer.find(late) and certified(net, SECOND), 600)
    assert losses(net) == []
    close_a_branch_of_the_first_era(net)
    assert losses(net) == []


def test_closing_a_side_branch_is_a_loss_although_the_log_has_its_entries(tmp_path: Path) -> None:
    with net_of(tmp_path, OWNER, "centre", "sport", "youth") as net:
        late, _ = late_branch(net)
        net.wait_for(lambda: net.peers[OWNER].node.own.sequencer.find(late.entry.header.entry_id), 600)
        before = losses(net)
        close_a_branch_of_the_first_era(net)
        assert losses(net) == [*before, "repair"]


def test_taking_over_an_entry_that_the_log_lacks_is_a_loss(net: Net, monkeypatch: pytest.MonkeyPatch) -> None:
    """Until the node has gone through the late entries, it does not know who wrote the end of an old era."""
    monkeypatch.setattr("node.reconcile.eras.Eras.append_late_entries", lambda self, hour: 0)
    begin(net)
    cut_off(net, OWNER)
    planned_era = plan(net, reason_code="key_lost")
    enrol(net, [7])
    open_second_era(net, planned_era)
    net.blocked.clear()
    net.wait_for(lambda: certified(net, SECOND), 600)
    assert losses(net) == []
    close_a_branch_of_the_first_era(net)
    assert losses(net) == ["repair"]
