"""A batch from a thief of the node key runs nothing, and writes only what a node would have replicated."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from ledger.errors import LaterVersion, Malformed
from ledger.origin import Origin
from node.admin.repair.unpacking import offer_settings, unpack
from node.partners.segments import Batch, open_batches, seal_batch
from node.service.file_inventory import ERASURES_FILE
from node.service.upgrade import KEY_SCHEMAS, SCHEMAS
from node.store.change_capture import Change
from node.store.database import Damaged
from node.store.sqlite import SqliteDatabase
from tests.support.agencies import found_agencies
from tests.support.memory_ledger import key

pytestmark = pytest.mark.slow

VERSIONS = {schema.part: schema.version for schema in (*SCHEMAS, *KEY_SCHEMAS)}
EMPTY = Batch(versions=VERSIONS, log_changes=[], key_changes=[], files={}, journal_offset=0, journal_part=b"")


def unpacked(base: Path, *changes: dict[str, Any]) -> dict[str, bytes]:
    """Seal a batch for each set of changes, and unpack them into the folder ``node``."""
    root = key("district root")
    bodies = [body for changed in changes for body in seal_batch(replace(EMPTY, **changed), root.public_key)]
    return unpack(open_batches(bodies, root), Origin("test", "district"), base / "node", base / "node")


def rows(table: str, *values: Any) -> dict[str, Any]:
    return {"log_changes": [Change(table, [values], [])]}


ATTACKS = {
    "SQL as a table": rows("mark VALUES (1, 2); DROP TABLE leaf; --", 1),
    "the catalogue": rows("sqlite_schema", "trigger", "x", "x", 0, "CREATE TRIGGER"),
    "the versions": rows("store_version", "log", 0),
    "the lease": rows("lease", 1, 1, "", "", None, None, None, None),
    "too few values": rows("mark", b"x"),
    "a list as a value": rows("mark", [1], "erased"),
    "a number too large": rows("mark", 2**64 - 1, "erased"),
    "a broken constraint": rows("mark", b"x", None),
    "a key too long": {"log_changes": [Change("mark", [], [(1, 2)])]},
    "another agency's log": rows("branch", 1, "test/sport/1", "", None, 0),
    "a hole in the journal": {"journal_offset": 2**40},
    "a name too long": {"files": {"rivals/1.json": b"x", f"rivals/{'9' * 300}.json": b"x"}},
    **{
        name: {"files": {name: b"x"}}
        for name in (
            *("../outside", "/tmp/outside", "keys/../../outside", "./node.toml", "keys//node.key"),
            *("sitecustomize.py", "keys/root.key", "data/log.signed", "node.toml\0", "roster/1/../../x.json"),
        )
    },
}


@pytest.mark.parametrize("attack", ATTACKS, ids=repr)
def test_a_batch_that_no_node_would_write_is_refused(tmp_path: Path, attack: str) -> None:
    with pytest.raises((Malformed, Damaged)):
        unpacked(tmp_path, ATTACKS[attack])
    written = {path.name for path in tmp_path.rglob("*") if path.is_file()}
    assert written <= {"log.db", "keys.db", "erased.txt"}


def test_settings_are_returned_and_not_written(tmp_path: Path) -> None:
    settings = {"node.toml": b'notify = ["/bin/evil"]', "witnesses.txt": b"evil"}
    assert unpacked(tmp_path, {"files": settings}) == settings
    assert not any((tmp_path / "node" / name).exists() for name in settings)


@pytest.mark.parametrize("settings", [{}, {"node.toml": b"stolen_keys = ["}], ids=["none", "damaged"])
def test_unreadable_settings_are_reported(tmp_path: Path, settings: dict[str, bytes]) -> None:
    """Otherwise their ``stolen_keys`` would be dropped without a word."""
    directory = found_agencies(tmp_path)["district"].directory
    assert offer_settings(settings, directory).config is None
    assert offer_settings({"node.toml": (directory / "node.toml").read_bytes()}, directory).config


def test_only_a_file_that_an_operator_may_delete_is_deleted(tmp_path: Path) -> None:
    names = ("keys/node.key", "rivals/2.json")
    unpacked(tmp_path, {"files": dict.fromkeys(names, b"x")}, {"files": dict.fromkeys(names)})
    assert [(tmp_path / "node" / name).exists() for name in names] == [True, False]


def test_the_journal_is_joined_from_its_parts_and_can_begin_anew(tmp_path: Path) -> None:
    parts = ((0, b"old "), (4, b"journal"), (0, b"new"), (3, b""), (3, b" one"))
    unpacked(tmp_path, *({"journal_offset": offset, "journal_part": part} for offset, part in parts))
    assert (tmp_path / "node" / ERASURES_FILE).read_bytes() == b"new one"


def test_a_replica_with_older_tables_is_upgraded_and_one_with_later_tables_is_refused(tmp_path: Path) -> None:
    loss = (1, b"id", 1, 1, 1, 1, 0)
    unpacked(tmp_path / "older", {"versions": VERSIONS | {"losses": 2}, **rows("loss", *loss)})
    with SqliteDatabase(tmp_path / "older" / "node" / "log.db", SCHEMAS) as database:
        assert database.rows("SELECT * FROM loss") == [(*loss, None, None)]
    with pytest.raises(LaterVersion):
        unpacked(tmp_path / "later", {"versions": VERSIONS | {"losses": VERSIONS["losses"] + 1}})
