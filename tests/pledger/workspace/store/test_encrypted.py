"""`pledger.workspace.store.encrypted`: rows show nothing, cannot be moved, and are stored atomically."""

from contextlib import suppress
from pathlib import Path

import pytest

from pledger.errors import DamagedWorkspace
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedTable, SealedValue
from tests.support.damaged_bytes import extended, flipped, truncated
from tests.support.memory_ledger import key
from tests.support.staff_workspace import store_in

MARKS = SealedTable("marks", str, str, Backup.WITH_RECORDS)
REMARKS = SealedTable("remarks", str, str, Backup.WITH_RECORDS)
NAMES = SealedValue("names", frozenset[str], Backup.WITH_RECORDS)
ROWS = {f"Д'Артаньян {number}": f"отлично {number}" for number in range(35)}


@pytest.fixture
def store(tmp_path: Path) -> SealedStore:
    store = store_in(tmp_path)
    MARKS.put(store, ROWS)
    return store


def test_rows_are_found_replaced_and_removed_in_their_own_table(store: SealedStore) -> None:
    first, second, *others = ROWS
    REMARKS.put(store, {second: "болел"})
    MARKS.put(store, {first: "хорошо"})
    MARKS.remove(store, [second, "nobody"])
    assert (MARKS.get(store, first), MARKS.get(store, second)) == ("хорошо", None)
    assert MARKS.read(store).keys() == {first, *others}
    assert REMARKS.read(store) == {second: "болел"}


def test_a_value_is_empty_until_it_is_written(store: SealedStore) -> None:
    assert NAMES.read(store) == frozenset()
    NAMES.write(store, frozenset(ROWS))
    assert NAMES.read(store) == frozenset(ROWS)


def test_the_file_shows_neither_keys_nor_values(store: SealedStore) -> None:
    assert not any(word.encode() in store.path.read_bytes() for word in ("Артаньян", "отлично"))
    with pytest.raises(DamagedWorkspace, match="another staff key"):
        MARKS.read(SealedStore(store.path, key("stranger")))


@pytest.mark.parametrize(
    "change", ["sealed = (SELECT sealed FROM sealed_rows WHERE rowid = 2)", "kind = 'remarks'"]
)
def test_a_moved_row_is_noticed(store: SealedStore, change: str) -> None:
    with store.writing() as database:
        database.execute(f"UPDATE sealed_rows SET {change} WHERE rowid = 1")
    with pytest.raises(DamagedWorkspace, match=r"workspace\.db is damaged.*backup"):
        MARKS.read(store) | REMARKS.read(store)


def test_no_changed_byte_is_read(store: SealedStore) -> None:
    sealed = store.seal("marks", "отлично")
    for spoiled in (*truncated(sealed), *extended(sealed), *flipped(sealed), "text"):
        with pytest.raises(DamagedWorkspace, match="damaged"):
            store.unseal("marks", str, spoiled)


def test_changes_in_a_transaction_are_stored_together_or_not_at_all(store: SealedStore) -> None:
    with suppress(KeyboardInterrupt), store.writing():
        MARKS.remove(store, ROWS)
        NAMES.write(store, frozenset(ROWS))
        assert MARKS.read(store) == {}
        raise KeyboardInterrupt
    assert (MARKS.read(store), NAMES.read(store)) == (ROWS, frozenset())
