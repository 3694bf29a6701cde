"""`pledger.workspace.store.disputes` keeps the node's last answer."""

from __future__ import annotations

from pathlib import Path

import pytest

from pledger.errors import DamagedWorkspace
from pledger.protocol.signed_request import Objection
from pledger.workspace.store.disputes import WISHES, Wishes, store_wishes
from tests.support.staff_workspace import store_in

DISPUTED = Wishes(
    disputed={bytes([number]) * 32: Objection("зачёт", "2026-09-01") for number in range(35)},
)


def test_a_dispute_is_new_only_once(tmp_path: Path) -> None:
    assert WISHES.read(store_in(tmp_path)) == Wishes()
    assert [store_wishes(store_in(tmp_path), DISPUTED) for _ in range(2)] == [35, 0]
    assert WISHES.read(store_in(tmp_path)) == DISPUTED


def test_a_damaged_row_is_named_until_the_next_answer_replaces_it(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    store_wishes(store, DISPUTED)
    with store.writing() as database:
        database.execute("UPDATE sealed_rows SET sealed = x'00'")
    with pytest.raises(DamagedWorkspace, match=r"damaged.*wishes"):
        WISHES.read(store)
    store_wishes(store, Wishes())
    assert WISHES.read(store) == Wishes()
