"""Tests of `ledger.rules`: the table of rules is well formed, and each rule has an attack."""

from __future__ import annotations

import random

import pytest

from ledger.errors import LedgerError, Refused, Rule
from ledger.rules import RULES, check_none, in_order, violation
from tests.ledger.forks import test_moved_records, test_repair_opening, test_repair_rules
from tests.ledger.log import test_state
from tests.ledger.records import test_portfolio
from tests.ledger.verify import (
    test_agency,
    test_derived,
    test_hostile_trees,
    test_ledger,
    test_outside,
    test_since,
)
from tests.node.records import test_families
from tests.support.attacks import COVERED

ATTACKED_ELSEWHERE = {
    "zip.layout": "a ZIP's members and layout: tests of pledger.dossier.archive and sources",
    "record.form": "records as they are submitted or presented: the node's door, ledger.verify.record_proof",
    "record.root": "records against the signed root: the node's door",
    "scope.opening": "a scope against its commitment: the node's door",
    "record.proof": "a record shown alone: ledger.verify.record_proof",
}
"""Rules that are checked where record bodies come in, and whose attacks stand in other tests."""


def test_every_rule_of_the_table_has_an_attack_that_breaks_it() -> None:
    assert test_state.ATTACKS and test_repair_opening.ATTACKS and test_portfolio.ATTACKS and test_ledger.TREE
    assert test_repair_rules and test_agency and test_moved_records and test_hostile_trees and test_families
    assert test_derived and test_outside and test_since
    lacking = set(RULES) - set(COVERED) - set(ATTACKED_ELSEWHERE)
    assert not lacking, 'write a test that breaks it, under @covers("the.rule"); test_portfolio has @attack'
    assert set(ATTACKED_ELSEWHERE) <= set(RULES)
    assert not set(COVERED) & set(ATTACKED_ELSEWHERE)


@pytest.mark.parametrize("rule", RULES.values(), ids=str)
def test_every_rule_has_a_name_an_error_class_and_a_short_text(rule: Rule) -> None:
    assert rule.name.count(".") == 1 and rule.name == rule.name.lower()
    assert issubclass(rule.error, LedgerError)
    assert 10 < len(rule.text) <= 80 and not rule.text.endswith(".")


def test_violations_come_in_the_order_of_the_table() -> None:
    found = [violation(name, "x", index=1) for name in RULES]
    shuffled = found.copy()
    random.Random(1).shuffle(shuffled)
    assert in_order(shuffled) == found
    same = [violation("record.fields", str(number)) for number in range(5)]
    assert in_order(same) == same


def test_check_none_raises_with_the_violations_in_order() -> None:
    check_none([])
    with pytest.raises(Refused) as caught:
        check_none([violation("record.fields", "two"), violation("leaf.form", "one")])
    assert [violation.rule.name for violation in caught.value.violations] == ["leaf.form", "record.fields"]
    assert str(caught.value) == "leaf.form: one; record.fields: two"
