"""`pledger.workspace.store.disputes` keeps the node's last answer."""

from __future__ import annotations

from pathlib import Path

import pytest

from pledger.errors import DamagedWorkspace
from pledger.protocol.signed_request import Objection
from pledger.workspace.store.disputes import DISPUTES, Disputes, store_disputes
from tests.support.staff_workspace import store_in

DISPUTED = Disputes(
    disputed={bytes([number]) * 32: Objection("зачёт", "2026-09-01") for number in range(35)},
)


def test_a_dispute_is_new_only_once(tmp_path: Path) -> None:
    assert DISPUTES.read(store_in(tmp_path)) == Disputes()
    assert [store_disputes(store_in(tmp_path), DISPUTED) for _ in range(2)] == [35, 0]
    assert DISPUTES.read(store_in(tmp_path)) == DISPUTED


def test_a_damaged_row_is_named_until_the_next_answer_replaces_it(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    store_disputes(store, DISPUTED)
    with store.writing() as database:
        database.execute("UPDATE sealed_rows SET sealed = x'00'")
    with pytest.raises(DamagedWorkspace, match=r"damaged.*wishes"):
        DISPUTES.read(store)
    store_disputes(store, Disputes())
    assert DISPUTES.read(store) == Disputes()
