"""Decrypts all rows of a node or a workspace, as a thief would who has the files and their keys."""

import contextlib
import sqlite3
from collections.abc import Iterator
from pathlib import Path

from ledger import crypto
from ledger.errors import VerificationError
from node.records.store.body_encryption import split_body
from node.records.store.datakeys import KEYS_PER_ROW, SLOT_BITS
from node.records.store.wrapping_keys import WrappingKeys
from pledger.base.keyfile import read_key_file
from pledger.workspace.store.encrypted import SealedStore
from tests.support.agencies import PASSPHRASE


def opened_by(data: Path, keys: Path) -> Iterator[bytes]:
    """Yield the plain bytes of every row that any key opens."""
    wrapping = WrappingKeys(keys / "data.key", read_key_file(keys / "node.key", PASSPHRASE)["master"], bytes)
    wrapping.load()
    wraps = [key for number in range(wrapping.newest + 1) if (key := wrapping.key(number))]
    data_keys: dict[int, bytes] = {}
    with contextlib.closing(sqlite3.connect(data / "keys.db")) as database:
        for row, sealed in database.execute("SELECT row_number, sealed FROM data_keys"):
            for opened in _tried(wraps, sealed):
                slots = range(KEYS_PER_ROW)
                data_keys |= {
                    row << SLOT_BITS | slot: opened[8 + 32 * slot : 40 + 32 * slot] for slot in slots
                }
    with contextlib.closing(sqlite3.connect(data / "log.db")) as database:
        for table in _tables_with(database, "data_key"):
            column = "sealed_nonce" if table in _tables_with(database, "sealed_nonce") else "NULL"
            query = f"SELECT data_key, {column}, sealed FROM {table} WHERE data_key"
            for number, nonce, sealed in database.execute(query):
                key = data_keys.get(number, bytes(32))
                for opened in (*_tried([key], (nonce or bytes(24)) + sealed), *_tried([key], sealed)):
                    yield opened
                    if table == "record":
                        body = split_body(opened)
                        yield body.owner + body.shown


def _tried(keys: list[bytes], sealed: bytes) -> Iterator[bytes]:
    """Yield the plain bytes for each key that opens ``sealed``."""
    for key in keys:
        with contextlib.suppress(VerificationError, ValueError):
            yield crypto.unlock(key, sealed)


def opened_in_workspace(store: SealedStore) -> Iterator[bytes]:
    """Yield the plain bytes of every encrypted row of a workspace."""
    with contextlib.closing(sqlite3.connect(store.path)) as database:
        tables = _tables_with(database, "sealed")
        kinds = [kind for (kind,) in database.execute("SELECT DISTINCT kind FROM sealed_rows")]
        keys = [store.key_for(f"rows.{name}") for name in {*tables, *kinds, "index"}]
        for table in tables:
            for (sealed,) in database.execute(f"SELECT sealed FROM {table}"):
                [opened] = _tried(keys, sealed)
                yield opened


def _tables_with(database: sqlite3.Connection, column: str) -> list[str]:
    query = "SELECT t.name FROM sqlite_master t, pragma_table_info(t.name) c WHERE c.name = ?"
    return [name for (name,) in database.execute(query, [column])]
