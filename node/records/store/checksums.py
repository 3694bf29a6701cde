"""Keeps a checksum of the open columns in the tables with families' decisions.

An encrypted column has its authentication tag. A flipped bit in an open column would pass unnoticed, and make
a request look logged or another school's, or a disabled link valid. Rows of older releases have no checksum
until the node's next start (`add_checksums`).
"""

import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from node.store.database import Damaged, Database, batches

COVERED = {
    "access_journal": ("number", "data_key", "is_settled", "pupil", "about"),
    "erasure_asked": ("act", "due", "school"),
    "unconfirmed": ("request", "last_day", "data_key", "new_key", "asker"),
    "erasure_reason": ("pupil",),
    "link": ("key", "owner", "until", "openings", "kept_until"),
    "loss": ("number", "id", "day", "since", "era", "size", "is_over", "reason"),
    "since_loss": ("fact",),
}
"""The columns that the column ``checksum`` of a table covers, the primary key first. Stored rows depend on
their order."""


@dataclass(frozen=True, slots=True)
class Checksums:
    """Writes and checks the rows of a table in `COVERED`. ``where`` is SQL, with ``?`` for each value."""

    database: Database
    table: str

    def insert(self, **columns: object) -> None:
        """Insert a row, inside the caller's transaction. An existing row with the same primary key stays."""
        self.database.insert(self.table, **columns, checksum=self._checksum(columns))

    def update(self, where: str, *values: object, **changes: object) -> None:
        """Change columns of some rows, inside the caller's transaction. A damaged row stays recognisable."""
        key = COVERED[self.table][0]
        updates = []
        for row in self._rows(where, values):
            damage = 0 if row["checksum"] is None else int(row["checksum"] != self._checksum(row))
            updates.append((*changes.values(), self._checksum(row | changes) ^ damage, row[key]))
        assignments = ", ".join(f"{name} = ?" for name in (*changes, "checksum"))
        self.database.write_many(f"UPDATE {self.table} SET {assignments} WHERE {key} = ?", updates)

    def update_each(self, keys: Sequence[object], **changes: object) -> None:
        """Do the same as `update` for the rows with these primary keys."""
        for placeholders, some in batches(keys):
            self.update(f"{COVERED[self.table][0]} IN ({placeholders})", *some, **changes)

    def add_missing(self) -> None:
        """Give the rows of an older release their checksums, durably."""
        if self.database.row(f"SELECT 1 FROM {self.table} WHERE checksum IS NULL LIMIT 1"):
            with self.database.transaction():
                self.update("checksum IS NULL")

    def checked_keys(self, where: str, *values: object) -> list[Any]:
        """Return the primary keys of some rows; raise `Damaged` as `check` does."""
        rows = self._rows(where, values)
        self.check(rows)
        return [row[COVERED[self.table][0]] for row in rows]

    def check(self, rows: Sequence[Mapping[str, Any]]) -> None:
        """Raise `Damaged` if a row does not have its checksum."""
        if any(row["checksum"] not in (None, self._checksum(row)) for row in rows):
            raise damaged_row(self.database, self.table)

    def _rows(self, where: str, values: Sequence[object]) -> list[dict[str, Any]]:
        names = (*COVERED[self.table], "checksum")
        rows = self.database.rows(f"SELECT {', '.join(names)} FROM {self.table} WHERE {where}", values)
        return [dict(zip(names, row, strict=True)) for row in rows]

    def _checksum(self, row: Mapping[str, object]) -> int:
        values = (row.get(name) for name in COVERED[self.table])
        text = " ".join(f"x{value.hex()}" if isinstance(value, bytes) else str(value) for value in values)
        return zlib.crc32(text.encode())


def add_checksums(database: Database) -> None:
    """Give the rows of an older release their checksums, durably."""
    for table in COVERED:
        Checksums(database, table).add_missing()


def damaged_row(database: Database, table: str) -> Damaged:
    """Return the error that tells the operator which table has a damaged row."""
    return Damaged(
        "{path} is damaged: a row of the table {table} is invalid", path=database.path, table=table
    )
