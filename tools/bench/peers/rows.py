"""Measures a SQLite table with a signature in each row, the simplest signed log."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Callable
from pathlib import Path

from nacl import bindings

from tools.bench.peers.node_peer import BYTES

_PUBLIC, _SECRET = bindings.crypto_sign_seed_keypair(bytes(32))


def append(path: Path, count: int) -> tuple[str, Callable[[], float]]:
    """Return the measurement of signing and committing single rows."""
    return "SQLite table", lambda: _append(path, count, 1)


def append_lists(path: Path, count: int, length: int) -> tuple[str, Callable[[], float]]:
    """Return the measurement of signing rows, and committing ``length`` rows at a time."""
    return "SQLite table", lambda: _append(path, count, length)


def verify(path: Path, count: int) -> tuple[str, Callable[[], float]]:
    """Fill a table, and return the measurement of checking its signatures."""
    table = path.with_suffix(".full")
    with sqlite3.connect(table) as rows:
        rows.execute("CREATE TABLE entry (number INTEGER PRIMARY KEY, signed BLOB)")
        rows.executemany("INSERT INTO entry (signed) VALUES (?)", ((_signed(at),) for at in range(count)))
    rows.close()
    return "SQLite table, one core", lambda: _verify(table, count)


def _append(path: Path, count: int, length: int) -> float:
    rows = sqlite3.connect(path, isolation_level=None)
    rows.execute("PRAGMA journal_mode = WAL").fetchall()
    rows.execute("PRAGMA synchronous = FULL")
    rows.execute("CREATE TABLE IF NOT EXISTS entry (number INTEGER PRIMARY KEY, signed BLOB)")
    start = time.perf_counter()
    for first in range(0, count * length, length):
        signed = [(_signed(number),) for number in range(first, first + length)]
        rows.execute("BEGIN")
        rows.executemany("INSERT INTO entry (signed) VALUES (?)", signed)
        rows.execute("COMMIT")
    seconds = time.perf_counter() - start
    rows.close()
    return count * length / seconds


def _verify(path: Path, count: int) -> float:
    rows = sqlite3.connect(path)
    start = time.perf_counter()
    for (signed,) in rows.execute("SELECT signed FROM entry ORDER BY number"):
        bindings.crypto_sign_open(signed, _PUBLIC)
    seconds = time.perf_counter() - start
    rows.close()
    return count / seconds


def _signed(number: int) -> bytes:
    signed: bytes = bindings.crypto_sign(number.to_bytes(BYTES), _SECRET)
    return signed
