"""A node keeps each record until its last day, and no longer."""

from __future__ import annotations

from datetime import date

import pytest

from node.records import retention
from tests.support.agencies import mark
from tests.support.school import ANNA, Parent, School
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS


def last_day_ms(parent: Parent) -> int:
    """Return the last day of Anna's mark, as the family is told that day."""
    [told] = [seen["until"] for seen in parent.see()["records"] if seen["record"] == ANNA[2].hash]
    return (date.fromisoformat(told) - date(1970, 1, 1)).days * MS_PER_DAY


@pytest.mark.parametrize("at_once", [1, 10_000])
def test_a_record_is_destroyed_after_the_day_that_the_family_is_told(
    school: School, parent: Parent, monkeypatch: pytest.MonkeyPatch, at_once: int
) -> None:
    """No list brings the record back, and records that a law keeps for longer stay."""
    monkeypatch.setattr(retention, "AT_ONCE_MAX", at_once)
    last = last_day_ms(parent)
    school.node.records.enter_journal(last)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"
    for hour in range(24, 24 + 30):
        school.node.records.enter_journal(last + hour * HOUR_MS)
    states = [school.node.stores.bodies.state(record.hash) for record in ANNA]
    assert states == ["held", "held", "erased"]
    again = school.agency.entry([mark("anna", number=5)], number=5)
    with pytest.raises(Exception, match="no longer kept"):
        school.take(again, hour=last // HOUR_MS + 60)


def test_a_clock_that_jumps_ahead_empties_no_node(school: School, parent: Parent) -> None:
    """The schedule advances by at most a day each hour, which leaves time to set the clock right."""
    last = last_day_ms(parent)
    school.node.records.enter_journal(NOW_MS + HOUR_MS)
    for hour in range(3):
        school.node.records.enter_journal(last + 900 * MS_PER_DAY + hour * HOUR_MS)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"
