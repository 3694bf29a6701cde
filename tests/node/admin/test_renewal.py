"""Which grants a registrar's renewal takes."""

from __future__ import annotations

from datetime import date

import pytest

from ledger.records.vocabulary import Scope
from node.admin.renewal import KnownGrant, renewable

END, NEXT_END = date(2027, 8, 31), date(2028, 8, 31)


def granted(last_day: date, role: str = "clerk", unit: str = "school-1") -> KnownGrant:
    scope = Scope(role=role, unit=unit, kinds=("subject_result",))
    return KnownGrant(key=b"k" * 32, scope=scope, first_day=date(2026, 9, 1), last_day=last_day)


@pytest.mark.parametrize(
    ("today", "is_renewed"), [(date(2027, 6, 1), True), (date(2027, 9, 30), True), (date(2027, 10, 1), False)]
)
def test_a_grant_is_renewed_until_a_month_after_its_end(today: date, is_renewed: bool) -> None:
    assert bool(renewable([granted(END)], today, NEXT_END)) == is_renewed


def test_an_earlier_role_does_not_come_back() -> None:
    grants = [granted(date(2027, 8, 15)), granted(END, "subject_teacher")]
    assert renewable(grants, date(2027, 8, 1), NEXT_END) == grants[1:]


def test_a_key_is_renewed_at_each_of_its_schools_and_only_once() -> None:
    elsewhere = granted(date(2027, 8, 15), unit="school-2")
    assert renewable([granted(END), granted(END), elsewhere], END, NEXT_END) == [granted(END), elsewhere]
    assert renewable([granted(END), granted(NEXT_END)], END, NEXT_END) == []
