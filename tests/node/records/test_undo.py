"""A family can take an erasure back until the records are destroyed, and no clock hides that they were."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from node.own_log.gate import Cause, Gate
from tests.support.school import ANNA, MARKS, OfficeStaff, Parent, School
from tests.support.staff_requests import MS_PER_DAY, NOW_MS
from tests.support.virtual_network import net_of

MARK = ANNA[2]


def ask_to_erase(office: OfficeStaff, parent: Parent) -> bytes:
    """Return the hash of a request to erase Anna's marks, which the log has taken."""
    answer = parent.ask("erase", **MARKS)
    assert isinstance(answer, dict), answer
    office.later(hours=2)
    return bytes(answer["record"])


def test_a_forked_node_destroys_nothing_at_a_familys_request(
    school: School, office: OfficeStaff, parent: Parent
) -> None:
    """The other branch may have the undo."""
    erasure = ask_to_erase(office, parent)
    school.node.own.gate.stop(Cause.FORKED, "it has forked")
    assert parent.ask("withdraw", record=erasure) == "node.store"
    for day in (7, 30):
        office.later(days=day)
        assert school.node.stores.bodies.state(MARK.hash) == "held"


@pytest.mark.parametrize("pause", [Gate.set_new_era, Gate.set_duplicate])
def test_after_a_pause_the_family_has_a_whole_day_to_repeat_its_undo(
    school: School, office: OfficeStaff, parent: Parent, pause: Callable[[Gate, str | None], None]
) -> None:
    erasure = ask_to_erase(office, parent)
    pause(school.node.own.gate, "paused")
    office.later(days=6, hours=23)
    assert parent.ask("withdraw", record=erasure) == "node.store"
    school.restart()
    office.later(days=7, hours=23)
    assert school.node.stores.bodies.state(MARK.hash) == "held"
    office.later(days=8, hours=1)
    assert school.node.stores.bodies.state(MARK.hash) == "erased"


@pytest.mark.parametrize(("hours_off", "days_postponed"), [(14, 0), (30, 2)])
def test_a_node_that_was_off_for_more_than_a_day_postpones_erasures(
    tmp_path: Path, hours_off: int, days_postponed: int
) -> None:
    with net_of(tmp_path, "district", "sport") as net:
        net.start_all()
        net.wait(90)
        stores, today = net.peers["district"].node.stores, NOW_MS // MS_PER_DAY + hours_off // 24
        with stores.database.transaction():
            stores.database.insert("erasure_asked", act=bytes(32), due=today)
        for name in net.agencies:
            net.stop(name)
        for name in net.agencies:
            net.start(name, 1).slept_s = hours_off * 3600
        net.wait(90)
        journal = net.peers["district"].node.stores.journal
        assert not journal.erasures_due(today + days_postponed - 1)
        assert journal.erasures_due(today + days_postponed)
