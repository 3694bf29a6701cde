"""`node.store.postgres`: a server can die, make writers wait, and hold other programs' tables."""

import contextlib
import re
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
import pytest
from psycopg.pq import TransactionStatus

from ledger.errors import StoreError
from node.service.server_watch import checksum_warnings, server_fault
from node.service.upgrade import KEY_SCHEMAS, SCHEMAS
from node.store import lease
from node.store.connect import is_begun, open_database, open_read_only
from node.store.database import CannotCommit, Database, Schema
from node.store.lease import Lease
from node.store.postgres import _SETTINGS, PostgresDatabase
from tests.support.agencies import found_agencies, wait_for
from tests.support.postgres_server import PostgresServer

NOTES = Schema(part="notes", steps=(("CREATE TABLE note (id INTEGER PRIMARY KEY, text BLOB NOT NULL)",),))


@pytest.fixture
def address(postgres: PostgresServer) -> str:
    """Return the address of an empty database."""
    return postgres.new_database()


@pytest.fixture
def database(address: str) -> Iterator[Database]:
    """Yield an open database with a table of notes."""
    with open_database(address, [NOTES]) as opened:
        yield opened


def add(database: Database, number: int) -> None:
    with database.transaction():
        database.write("INSERT INTO note (id, text) VALUES (?, ?)", (number, b"%d" % number))


def numbers(database: Database) -> list[int]:
    return [row[0] for row in database.rows("SELECT id FROM note ORDER BY id")]


@pytest.mark.slow
def test_a_killed_server_keeps_what_was_committed_and_the_connection_ends(postgres: PostgresServer) -> None:
    address = postgres.new_database()
    with open_database(address, [NOTES]) as database:
        add(database, 1)

        def interrupted() -> None:
            with database.transaction():
                database.write("INSERT INTO note (id, text) VALUES (2, ?)", (b"lost",))
                postgres.kill()
                postgres.start()

        with pytest.raises(StoreError, match="the connection was lost"):
            interrupted()
        assert database.is_lost
        with pytest.raises(StoreError, match="the connection was lost"):
            add(database, 3)
    with open_database(address, [NOTES]) as again:
        assert numbers(again) == [1]


def test_two_writers_take_turns(database: Database, address: str) -> None:
    seen = list[int]()

    def second() -> None:
        with open_database(address, [NOTES]) as other, other.transaction():
            seen.extend(numbers(other))

    with database.transaction():
        thread = threading.Thread(target=second)
        thread.start()
        time.sleep(0.2)
        database.write("INSERT INTO note (id, text) VALUES (1, ?)", (b"",))
        assert thread.is_alive()
    thread.join()
    assert seen == [1]


def test_who_stands_still_inside_a_transaction_keeps_nobody_out(
    address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A paused process loses its transaction, and the next process takes over."""
    monkeypatch.setitem(_SETTINGS, "idle_in_transaction_session_timeout", "200ms")
    with open_database(address, [NOTES, lease.SCHEMA]) as paused:
        Lease(paused, "paused")

        def stand_still() -> None:
            with paused.transaction():
                paused.write("INSERT INTO note (id, text) VALUES (1, ?)", (b"",))
                with open_database(address, [NOTES, lease.SCHEMA]) as other:
                    Lease(other, "other")
                    add(other, 2)

        with pytest.raises(StoreError, match="idle-in-transaction timeout; the connection was lost"):
            stand_still()
        with open_read_only(address, [NOTES]) as seen:
            assert numbers(seen) == [2]


def test_a_server_that_is_not_there_is_named_with_what_to_do(postgres: PostgresServer) -> None:
    with pytest.raises(StoreError, match=r"127\.0\.0\.1:1/none: .*connection"):
        open_database("postgresql://pledger@127.0.0.1:1/none", [NOTES])
    with pytest.raises(StoreError, match=r"\"none\" does not exist; .*`createdb`"):
        open_database(f"postgresql://pledger@/none?host={postgres.folder}", [NOTES])


def test_a_database_of_another_program_is_refused(postgres: PostgresServer, address: str) -> None:
    postgres.query(f"CREATE TABLE {address.rpartition('%3D')[2]}.bookmarks (url TEXT)")
    with pytest.raises(StoreError, match="another program"):
        open_database(address, [NOTES])
    assert not is_begun(address)


def test_who_only_looks_writes_nothing(database: Database, address: str) -> None:
    with open_read_only(address, [NOTES]) as looking:
        add(database, 1)
        assert numbers(looking) == [1]
        with pytest.raises(StoreError, match="read-only"):
            add(looking, 2)
    with pytest.raises(StoreError, match="start the node, which upgrades it"):
        open_read_only(address, [Schema(part="notes", steps=(*NOTES.steps, ("DROP TABLE note",)))])
    indexed = Schema(part="notes", steps=(*NOTES.steps, ("CREATE INDEX note_by_text ON note (text)",)))
    with open_read_only(address, [indexed]) as looking:
        assert numbers(looking) == [1]


def test_nothing_is_asked_that_a_cluster_lacks(address: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """CockroachDB and YugabyteDB make no table inside a transaction, and have no trigger arguments."""
    said = list[str]()
    execute = psycopg.RawCursor.execute

    def listen(cursor: psycopg.RawCursor[Any], sql: str, *values: Any, **named: Any) -> Any:
        said.append(sql)
        if sql.startswith(("CREATE", "ALTER")):
            assert cursor.connection.info.transaction_status == TransactionStatus.IDLE, sql
        if "tcp_keepalives" in sql:
            raise psycopg.errors.FeatureNotSupported("is not supported")
        return execute(cursor, sql, *values, **named)

    monkeypatch.setattr(psycopg.RawCursor, "execute", listen)
    with open_database(address, [*SCHEMAS, *KEY_SCHEMAS]):
        assert any("CREATE TRIGGER" in sql for sql in said)
    assert not [sql for sql in said if re.search("COLLATE|TG_ARGV|SERIAL|advisory|NOTIFY", sql)]


@pytest.mark.parametrize("made", [1, 3, 4, 9, 30])
def test_a_first_start_that_was_interrupted_goes_on(
    address: str, monkeypatch: pytest.MonkeyPatch, made: int
) -> None:
    execute, left = psycopg.RawCursor.execute, iter(range(made))

    def end(cursor: psycopg.RawCursor[Any], sql: str, *values: Any, **named: Any) -> Any:
        if sql.startswith(("CREATE", "ALTER")) and next(left, None) is None:
            cursor.connection.close()
        return execute(cursor, sql, *values, **named)

    with monkeypatch.context() as patch:
        patch.setattr(psycopg.RawCursor, "execute", end)
        with pytest.raises((StoreError, psycopg.OperationalError)):
            open_database(address, SCHEMAS)
    with open_database(address, SCHEMAS) as database:
        assert database.tables().keys() >= {"leaf", "record", "ended_era"}


def test_a_transaction_that_ends_without_an_error_is_committed(place: Path | str) -> None:
    """PostgreSQL answers COMMIT after a refused statement with a rollback, and no error."""
    with open_database(place, [NOTES]) as database:
        is_committed = False
        with contextlib.suppress(StoreError):
            with database.transaction():
                database.write("INSERT INTO note (id, text) VALUES (1, ?)", (b"",))
                with contextlib.suppress(StoreError):
                    database.write("INSERT INTO note (id, text) VALUES (1, ?)", (b"",))
            is_committed = True
        assert numbers(database) == [1] * is_committed


def test_a_database_without_a_language_keeps_texts(postgres: PostgresServer) -> None:
    """`createdb` makes such a database on a server without locales."""
    postgres.query("CREATE DATABASE plain OWNER pledger TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'")
    with open_database(f"postgresql://pledger@/plain?host={postgres.folder}", [lease.SCHEMA]) as database:
        Lease(database, "ärztin")
        assert lease.holder(database) == "ärztin"
        assert database.tables()["lease"][:4] == ["id", "token", "holder", "identifier"]


def test_each_use_of_a_lost_connection_repeats_the_servers_words(postgres: PostgresServer) -> None:
    """The heartbeat takes the first error for "not ready", and goes on to withdraw the permit."""
    with open_database(postgres.new_database(), ()) as database:
        postgres.query(f"SELECT pg_terminate_backend({database.value('SELECT pg_backend_pid()')}, 60000)")
        for use in (database.rows, database.write):
            with pytest.raises(StoreError, match="due to administrator command"):
                use("SELECT 1")


@pytest.mark.slow
def test_a_setting_says_that_the_storage_is_durable_by_other_means(
    own_postgres: PostgresServer, tmp_path: Path
) -> None:
    [agency] = found_agencies(tmp_path).values()
    address = own_postgres.new_database()
    stores = f'log_store = "{address}"\nkey_store = "{own_postgres.new_database()}"\nledger ='
    agency.change_config("ledger =", stores)
    own_postgres.configure("fsync", "off")
    wait_for(lambda: "durable_storage = true" in str(server_fault(agency.config())))
    agency.change_config("ledger =", "durable_storage = true\nledger =")
    assert server_fault(agency.config()) is None
    with open_database(agency.config().log_database, [NOTES]) as database, database.transaction():
        assert database.write("INSERT INTO note (id, text) VALUES (1, ?)", (b"text",)) == 1
    assert list(checksum_warnings(agency.config())) == []
    own_postgres.switch_checksums("--disable")
    assert all("data_checksums = off" in text for text in checksum_warnings(agency.config()))
    assert len(list(checksum_warnings(agency.config()))) == 2


@pytest.mark.slow
@pytest.mark.parametrize("setting", ["fsync", "full_page_writes"])
def test_a_server_that_could_lose_a_commit_is_refused_until_the_advice_is_followed(
    own_postgres: PostgresServer, setting: str
) -> None:
    address = own_postgres.new_database()
    refusal = f"could lose confirmed records in a power cut \\({setting} = off"

    def commit() -> None:
        with database.transaction():
            database.write("INSERT INTO note (id, text) VALUES (1, ?)", (b"text",))

    with open_database(address, [NOTES]) as database:
        own_postgres.configure(setting, "off")
        wait_for(lambda: database.value(f"SHOW {setting}") == "off", "the setting")
        with pytest.raises(CannotCommit, match=refusal):
            commit()
        with pytest.raises(CannotCommit, match=refusal):
            open_database(address, [NOTES])
        with pytest.raises(CannotCommit, match=refusal) as refused:
            PostgresDatabase.check_server(address)
        with open_read_only(address, [NOTES]) as reading:
            assert reading.rows("SELECT * FROM note") == []
        for statement in re.findall(r"(?:ALTER|SELECT) .*?;", str(refused.value)):
            own_postgres.query(statement)
        wait_for(lambda: database.value(f"SHOW {setting}") == "on", "the setting")
        commit()
