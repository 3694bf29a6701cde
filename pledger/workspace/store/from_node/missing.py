"""Stores which pupils' records this computer has to get back from the node, and who else has their names.

`pledger.workspace.sync.colleagues.completeness` decides what is missing, and
`pledger.workspace.sync.colleagues.refetch` fetches it.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from pledger.protocol.refetch import pupil_hash
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedTable, SealedValue
from pledger.workspace.store.register import Register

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


@dataclass(frozen=True, slots=True, kw_only=True)
class UnknownPupils:
    """The school's pupils whom the class register lacked when the node was last asked, by `pupil_hash`."""

    pupils: frozenset[bytes] = frozenset()
    after: int = 0
    """Where the node's next answer begins."""
    has_entries: bool = False
    """Whether the register was empty although the school had entries. Just after an upgrade, the node does
    not list all pupils yet."""
    lost: frozenset[bytes] = frozenset()
    """The pupils whose names are lost for good, as a person has said."""
    is_given_up: bool = False
    """Whether a person has ever said so."""
    may_have_lone_notices: bool = True
    """Whether ``pupils`` may be from a node up to 0.8.0, which also listed a notice without an enrolment."""

    def count_missing_from(self, register: Register) -> int:
        """Return how many of the pupils a register still lacks."""
        return sum(not has_pupil(register, name) for name in self.pupils)

    def is_missing_from(self, register: Register) -> bool:
        """Return whether a register still lacks any of the school's pupils."""
        return (self.has_entries and not register.pupils) or self.count_missing_from(register) > 0


def has_pupil(register: Register, name: bytes) -> bool:
    """Return whether a register has the pupil with a `pupil_hash`, even if her enrolment was withdrawn."""
    return bool(register.index.find(_hash, name)) or any(name in _hash(line) for line in register.withdrawn)


def _hash(line: Pupil) -> tuple[bytes]:
    return (pupil_hash(line.pseudonym),)


UNKNOWN_PUPILS = SealedValue("unknown_pupils", UnknownPupils, Backup.AT_ONCE)
MISSING = SealedValue("missing_records", MissingRecords, Backup.WITH_RECORDS)
NAMES_ONLY = SealedValue("names_only", frozenset[bytes], Backup.AT_ONCE)
"""The pupils whose names a colleague gave without their records, on purpose. These are never fetched."""
NAMES_SAVED = SealedTable("names_saved", bytes, frozenset[bytes], Backup.WITH_RECORDS)
"""For each colleague's key, and for `BACKUP`: the pupils whose names that colleague or backup has a copy of.
"""


def note_names_saved(store: SealedStore, holder: bytes, pupils: Iterable[Pupil]) -> None:
    """Note that a backup or a colleague has the names of some pupils. Durable on return."""
    before = NAMES_SAVED.get(store, holder)
    after = frozenset(pupil.pseudonym for pupil in pupils).union(before or ())
    if after != before:
        NAMES_SAVED.put(store, {holder: after})
