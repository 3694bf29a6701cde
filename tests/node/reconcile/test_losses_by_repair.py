"""A repair for a lost key pauses families' links if another copy of the node may have run."""

from pathlib import Path
from unittest.mock import patch

import pytest

from node.gossip.cosigning import CosignatureCollector
from tests.support.forking_nodes import (
    OWNER,
    SECOND,
    begin,
    branches_at,
    certified,
    cut_off,
    enrol,
    join,
    late_branch,
    open_second_era,
    pending_opening,
    plan,
    pupils,
    restart,
    stop_and_back_up,
    stop_and_restore,
    take,
)
from tests.support.memory_ledger import key
from tests.support.virtual_network import Net, net_of

FOUR = (OWNER, "centre", "sport", "youth")


def losses(net: Net) -> list[str | None]:
    return [loss.reason for loss in net.peers[OWNER].node.stores.losses.all()]


def wait_until_appended(net: Net, entry_id: bytes) -> None:
    net.wait_for(lambda: net.peers[OWNER].node.own.sequencer.find(entry_id) and certified(net, SECOND), 600)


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
    wait_until_appended(net, late)
    assert losses(net) == []
    close_a_branch_of_the_first_era(net)
    assert losses(net) == []


def test_closing_a_side_branch_is_a_loss_although_the_log_has_its_entries(tmp_path: Path) -> None:
    with net_of(tmp_path, *FOUR) as net:
        late, _ = late_branch(net)
        wait_until_appended(net, late.entry.header.entry_id)
        before = losses(net)
        close_a_branch_of_the_first_era(net)
        assert losses(net) == [*before, "repair"]


@pytest.mark.slow
@pytest.mark.parametrize("is_resent", [False, True])
def test_closing_a_copys_entry_on_the_main_branch_is_a_loss(tmp_path: Path, is_resent: bool) -> None:
    """The restored node wrote nothing more in the old era, so the copy's entry makes no fork."""
    with net_of(tmp_path, *FOUR) as net:
        begin(net)
        stop_and_back_up(net)
        cut_off(net, OWNER)
        cut_off(net, "youth")
        join(net, OWNER, "youth")
        net.start(OWNER, 1, is_vouched=True)
        [late] = pupils(net, [7])
        take(net, [late])
        net.wait_for(lambda: net.peers["youth"].held(OWNER) == net.peers[OWNER].held(OWNER), 60)

        stop_and_restore(net)
        net.blocked.clear()
        cut_off(net, "youth")
        net.start(OWNER, 2)
        net.wait_for(lambda: net.peers[OWNER].node.own.waiting is None, 60)
        open_second_era(net, plan(net, reason_code="key_lost"))
        net.blocked.clear()
        wait_until_appended(net, late.entry.header.entry_id)
        if is_resent:
            take(net, [late])
        assert branches_at(net, OWNER) == 1

        close_a_branch_of_the_first_era(net)
        assert losses(net) == ["repair"]


def test_an_own_hourly_entry_by_a_replaced_key_is_no_loss(net: Net) -> None:
    """The new era refuses the old system key, so the log lacks this entry until the next repair."""
    begin(net)
    cut_off(net, OWNER)
    net.secrets[OWNER] = ["system.2"]
    keys = tuple(key(f"{OWNER} {name}").public_key for name in ("system.2", "system"))
    planned_era = plan(net, reason_code="key_lost", card={"system_keys": keys})
    owner = net.peers[OWNER]
    with patch.object(CosignatureCollector, "choose", return_value=None):  # nobody is asked to cosign it
        with owner.node.stores.database.transaction():
            owner.node.contents.make_entry_due()
        net.wait_for(lambda: owner.held(OWNER) > planned_era.plan.reconcile.kept.size, 200)
        open_second_era(net, planned_era)
    net.blocked.clear()
    net.wait_for(lambda: certified(net, SECOND), 600)
    close_a_branch_of_the_first_era(net)
    assert losses(net) == []
