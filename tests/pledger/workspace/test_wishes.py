"""`pledger.workspace.wishes` keeps the node's last answer in a JSON file."""

from __future__ import annotations

from pathlib import Path

import pytest

from ledger.errors import Malformed
from pledger.protocol.signed_request import Objection
from pledger.workspace.wishes import FILE, Wishes, keep_wishes, read_wishes

WISHES = Wishes(
    disputed={bytes([number]) * 32: Objection("зачёт", "2026-09-01") for number in range(35)},
    hidden=frozenset([b"\xff" * 32]),
)


def test_a_dispute_is_new_only_once(tmp_path: Path) -> None:
    assert read_wishes(tmp_path) == Wishes()
    assert [keep_wishes(tmp_path, WISHES) for _ in range(2)] == [35, 0]
    assert read_wishes(tmp_path) == WISHES


@pytest.mark.parametrize("data", [b"", b"[]", b'{"hidden": [1]}', b'{"hidden": ["\xff"]}'])
def test_a_damaged_file_is_named_until_the_next_answer_replaces_it(tmp_path: Path, data: bytes) -> None:
    (tmp_path / FILE).write_bytes(data)
    with pytest.raises(Malformed, match=f"{FILE} is damaged"):
        read_wishes(tmp_path)
    keep_wishes(tmp_path, Wishes())
    assert read_wishes(tmp_path) == Wishes()
