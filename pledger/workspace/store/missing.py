"""Stores which pupils' records this computer has to get back from the node, and who else has their names.

`pledger.workspace.colleagues.completeness` decides what is missing, and
`pledger.workspace.colleagues.refetch` fetches it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.encrypted import SealedStore, SealedTable, SealedValue

BACKUP = b""
"""Placeholder that means "a backup" where a colleague's key is expected."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MissingRecords:
    """The pupils, by pseudonym, whose records may not all be on this computer."""

    unchecked: frozenset[bytes] = frozenset()
    """Pupils who came with a class register. The node has not said yet whether their records came too."""
    givers: frozenset[bytes] = frozenset()
    """The keys of the colleagues from whom the ``unchecked`` pupils came, or `BACKUP`."""
    queued: frozenset[bytes] = frozenset()
    failed: frozenset[bytes] = frozenset()
    """Pupils whose records the node refused or could not prove. They are retried only when a person asks,
    because each attempt appears in the family's access log."""
    hidden: Mapping[bytes, frozenset[bytes]] = field(default_factory=dict)
    """For each pupil, the records that the node left out because a parent had asked to erase them."""

    @property
    def waiting(self) -> frozenset[bytes]:
        """The pupils about whom the node will be asked."""
        return self.unchecked | self.queued

    def is_still_to_fetch(self, pseudonym: bytes) -> bool:
        """Return whether records of a pupil may be at the node, and not on this computer yet."""
        return pseudonym in self.unchecked or pseudonym in self.queued or pseudonym in self.failed


MISSING = SealedValue("missing_records", MissingRecords)
NAMES_ONLY = SealedValue("names_only", frozenset[bytes])
"""The pupils whose names a colleague gave without their records, on purpose. These are never fetched."""
NAMES_SAVED = SealedTable("names_saved", bytes, frozenset[bytes])
"""For each colleague's key, and for `BACKUP`: the pupils whose names that colleague or backup has a copy of.
"""


def note_names_saved(store: SealedStore, holder: bytes, pupils: Iterable[Pupil]) -> None:
    """Note that a backup or a colleague has the names of some pupils. Durable on return."""
    before = NAMES_SAVED.get(store, holder)
    after = frozenset(pupil.pseudonym for pupil in pupils).union(before or ())
    if after != before:
        NAMES_SAVED.put(store, {holder: after})
