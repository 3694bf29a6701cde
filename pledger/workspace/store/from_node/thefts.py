"""Stores what is *suspect*: done with a key that has been reported stolen.

`pledger.workspace.sync.colleagues.thefts` asks the node. A suspect record stays in force, but the node shows
it to nobody outside the school and the family.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from pledger.protocol.refetch import SuspectAct
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.index import IndexedEntry, RecordIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class Thefts:
    """The node's answers about the school's stolen keys, and about what they have done."""

    keys: frozenset[bytes] = frozenset()
    since_ms: Mapping[bytes, int] = field(default_factory=dict)
    """For each key, a time (milliseconds since 1970) shortly before its theft."""
    downloaded: frozenset[bytes] = frozenset()
    """The keys whose records have been queued for download."""
    revision: bytes = b""
    """The `Suspects.revision` for which the entries and pupils were asked about."""
    suspect: frozenset[bytes] = frozenset()
    """Ids of the suspect entries."""
    trusted: frozenset[bytes] = frozenset()
    """Ids of the entries that the keys signed before they were stolen."""
    acts: tuple[SuspectAct, ...] = ()
    pupils: frozenset[bytes] = frozenset()
    """The pupils for whom `acts` is complete."""
    emblem: bytes = b""
    """As in `Suspects`."""

    def unasked(self, index: RecordIndex) -> list[IndexedEntry]:
        """Return the stolen keys' entries about which the node has not answered yet."""
        asked = self.suspect | self.trusted
        signed = (entry for entry in index.summaries() if entry.summary.author in self.keys)
        return [entry for entry in signed if entry.entry_id not in asked]


THEFTS = SealedValue("thefts", Thefts, Backup.WITH_RECORDS)
ANNOUNCED = SealedValue("announced_thefts", frozenset[bytes], Backup.AT_ONCE)
"""The stolen keys of which the user has been told, so that a restore does not tell her again."""
VOUCHED = SealedValue("vouched_records", frozenset[bytes], Backup.WITH_RECORDS)
"""The hashes of the suspect records for whose values this workspace's user has vouched."""
_CHECKED = SealedValue("checked_after_theft", frozenset[tuple[bytes, bytes]], Backup.AT_ONCE)
"""The suspect things that staff have dealt with although no record shows it, such as a withdrawal that was
right: each id with the key of that member of staff."""


def note_checked(store: SealedStore, ids: Iterable[bytes], key: bytes) -> None:
    """Store that the owner of ``key`` has dealt with some suspect things."""
    _CHECKED.refresh(store, _CHECKED.read(store) | {(name, key) for name in ids})


def checked_by(store: SealedStore, key: bytes) -> tuple[bytes, ...]:
    """Return, sorted, the ids of the suspect things that the owner of ``key`` has dealt with."""
    return tuple(sorted(name for name, checker in _CHECKED.read(store) if checker == key))


def checked_ids(store: SealedStore) -> set[bytes]:
    """Return the ids of the suspect things that staff have dealt with. A stolen key's word does not count."""
    stolen = THEFTS.read(store).keys
    return {name for name, checker in _CHECKED.read(store) if checker not in stolen}
