"""Stores each change of a name in the class register, with the keys that it came from.

No record has a name, so only these notes can say what a stolen key has changed
(`pledger.workspace.colleagues.names`).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile

from pledger.workspace.store.encrypted import SealedStore, SealedValue
from pledger.workspace.store.thefts import THEFTS


@dataclass(frozen=True, slots=True, kw_only=True)
class Renaming:
    """A change of a pupil's name."""

    before: str = field(repr=False)
    after: str = field(repr=False)
    keys: Mapping[bytes, int]
    """The key that has typed the name and all that have passed it on, each with the time of that
    (milliseconds since 1970)."""

    @property
    def time_ms(self) -> int:
        """When the change has reached the computer that noted it."""
        return max(self.keys.values(), default=0)

    def is_suspect(self, store: SealedStore) -> bool:
        """Return whether the change has come from or through a key after its theft."""
        stolen = THEFTS.read(store).since_ms
        return any(self.keys.get(key, -1) >= since_ms for key, since_ms in stolen.items())


RENAMINGS = SealedValue("renamings", dict[bytes, tuple[Renaming, ...]])
"""Pseudonym to the changes of the pupil's name, the oldest first."""


def note_renamings(store: SealedStore, renamings: Mapping[bytes, Renaming]) -> None:
    """Store the newest change of some pupils' names."""
    known = RENAMINGS.read(store)
    longer = {pseudonym: (*known.get(pseudonym, ()), change) for pseudonym, change in renamings.items()}
    RENAMINGS.refresh(store, known | longer)


def suspect_renamings(store: SealedStore) -> dict[bytes, Renaming]:
    """Return the suspect changes on which nobody has decided, each from the last name that was sound."""
    found = dict[bytes, Renaming]()
    for pseudonym, changes in RENAMINGS.read(store).items() if THEFTS.read(store).keys else ():
        suspect = list(takewhile(lambda change: change.is_suspect(store), reversed(changes)))
        if suspect and suspect[-1].before != suspect[0].after:
            found[pseudonym] = replace(suspect[0], before=suspect[-1].before)
    return found
