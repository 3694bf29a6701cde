"""Counts the rows of the tables with families' decisions, so that the daily check notices a lost row.

No index and no signature names such a row. Triggers keep the counts, so no writer can forget to. A copy of
the rows has no triggers, and is counted anew when a node starts on it.
"""

from contextlib import suppress

from ledger.errors import StoreError
from node.store.database import Damaged, Database, Schema

SCHEMA = Schema(
    part="counts",
    steps=(("CREATE TABLE row_count (name TEXT PRIMARY KEY, counted INTEGER NOT NULL) WITHOUT ROWID",),),
)
COUNTED = (
    "access_journal",
    "erasure_asked",
    "erasure_reason",
    "link",
    "loss",
    "resent_proof",
    "resent_request",
    "since_loss",
    "unconfirmed",
)
_CHANGES = {"insert": "+ 1", "delete": "- 1"}


def start_counting(database: Database) -> None:
    """Count each table that is not counted yet, durably. Citus's distributed tables allow no triggers."""
    triggers = database.trigger_names()
    known = database.column("SELECT name FROM row_count")
    for table in COUNTED:
        missing = [event for event in _CHANGES if _trigger_name(table, event) not in triggers]
        if not missing and table in known:
            continue
        with suppress(StoreError), database.transaction():
            for event in missing:
                body = f"UPDATE row_count SET counted = counted {_CHANGES[event]} WHERE name = '{table}';"
                database.add_trigger(_trigger_name(table, event), f"{event} ON {table}", body)
            database.upsert("row_count", name=table, counted=database.value(f"SELECT count(*) FROM {table}"))


def check_count(database: Database, table: str) -> None:
    """Raise `Damaged` if a table in `COUNTED` does not have as many rows as were written to it."""
    if {_trigger_name(table, event) for event in _CHANGES} <= database.trigger_names():
        query = f"SELECT 1 FROM row_count WHERE name = ? AND counted <> (SELECT count(*) FROM {table})"
        if database.row(query, (table,)):
            raise Damaged("{path} is damaged: the table {table} lacks a row", path=database.path, table=table)


def _trigger_name(table: str, event: str) -> str:
    return f"{table}_counts_{event}"
