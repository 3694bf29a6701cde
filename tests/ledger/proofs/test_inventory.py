"""Tests of `ledger.proofs.inventory`: the form of an inventory, and of a family's saved file."""

from __future__ import annotations

import json

import pytest

from ledger import codec
from ledger.errors import Malformed
from ledger.proofs.saved_file import parse_inventory, parse_saved
from tests.support.memory_ledger import World, record, seed
from tests.support.record_proofs import RECORDS, shown

INVENTORY = [1, seed("ledger"), "district", seed("request"), 3, seed("log"), 1, seed("records")]
MARK = record()
READABLE = {"record": MARK.hash.hex(), "kind": MARK.kind, "period": MARK.period, "fields": MARK.fields}


def saved_with(readable: object) -> bytes:
    """Return a family's file that proves `MARK`, and shows ``readable`` to people."""
    log = World().logs["district"]
    log.take(log.leaf(log.private(RECORDS)))
    row = [MARK.owner_part.hex(), MARK.shown_part.hex(), shown(log).decode()]
    return json.dumps({"inventory": [], "proofs": [row], "records": [readable]}).encode()


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        (INVENTORY[:-1], r"expected \[version, ledger"),
        ([2, *INVENTORY[1:]], "version 2"),
        ([*INVENTORY[:-1], bytes(31)], "must have 32 bytes each"),
    ],
)
def test_an_inventory_of_another_form_is_refused(value: list[object], problem: str) -> None:
    with pytest.raises(Malformed, match=problem):
        parse_inventory(codec.encode(value), bytes(64))


def test_a_better_mark_cannot_escape_the_comparison_by_leaving_out_its_hash() -> None:
    assert parse_saved(saved_with(READABLE)).records == {MARK.hash: MARK}
    forged = READABLE | {"fields": MARK.fields | {"value": "5+"}}
    with pytest.raises(Malformed, match="does not match its proof"):
        parse_saved(saved_with(forged))
    del forged["record"]
    with pytest.raises(Malformed, match="a record lacks its hash"):
        parse_saved(saved_with(forged))
