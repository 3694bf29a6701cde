"""Stores which entries on this computer are *suspect*: signed with a key that has been reported stolen.

`pledger.workspace.colleagues.thefts` asks the node. A suspect record stays in force, but the node shows it to
nobody outside the school and the family.
"""

from __future__ import annotations

from dataclasses import dataclass

from pledger.workspace.store.encrypted import SealedValue
from pledger.workspace.store.index import IndexedEntry, RecordIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class Thefts:
    """The node's answers about the school's stolen keys, and about the entries that they have signed."""

    keys: frozenset[bytes] = frozenset()
    revision: bytes = b""
    """The `Suspects.revision` for which the entries were asked about."""
    suspect: frozenset[bytes] = frozenset()
    """Ids of the suspect entries."""
    trusted: frozenset[bytes] = frozenset()
    """Ids of the entries that the keys signed before they were stolen."""

    def unasked(self, index: RecordIndex) -> list[IndexedEntry]:
        """Return the stolen keys' entries about which the node has not answered yet."""
        asked = self.suspect | self.trusted
        signed = (entry for entry in index.summaries() if entry.summary.author in self.keys)
        return [entry for entry in signed if entry.entry_id not in asked]


THEFTS = SealedValue("thefts", Thefts)
