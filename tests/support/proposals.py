"""Gives a node's database the tables in which release 0.5.0 stored families' proposals."""

from __future__ import annotations

from node.records.store import old_proposals
from node.store.database import Database, at_versions


def go_back_to_proposals(database: Database) -> None:
    """Replace the tables that the upgrade has made by the empty tables of 0.5.0."""
    with database.transaction():
        for table in ("proposal_key", "kept_proposal", "kept_proposal_content"):
            database.write(f"DROP TABLE {table}")
        database.write("DELETE FROM store_version WHERE part IN ('proposals', 'kept_proposals')")
    database.migrate(at_versions([old_proposals.SCHEMA], {"proposals": 1}))
