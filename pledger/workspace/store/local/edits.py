"""Stores each change of a `Detail` in the class register, such as a name, with the keys that it came from.

No record has these details, so only these notes can say what a stolen key has changed
(`pledger.workspace.sync.colleagues.names`).
"""

from collections.abc import Mapping, Set
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import get_args

from pledger.workspace.model.pupil import Detail
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.from_node.thefts import THEFTS

DETAILS: tuple[Detail, ...] = get_args(Detail)


@dataclass(frozen=True, slots=True, kw_only=True)
class Renaming:
    """A change of one detail of a pupil."""

    before: str = field(repr=False)
    after: str = field(repr=False)
    keys: Mapping[bytes, int]
    """The key that has made the change and all that have passed it on, each with the time of that
    (milliseconds since 1970)."""

    @property
    def time_ms(self) -> int:
        """When the change has reached the computer that noted it."""
        return max(self.keys.values(), default=0)

    def is_suspect(self, store: SealedStore) -> bool:
        """Return whether the change has come from or through a key after its theft."""
        stolen = THEFTS.read(store).since_ms
        return any(self.keys.get(key, -1) >= since_ms for key, since_ms in stolen.items())


type Renamings = Mapping[bytes, Renaming]
"""Pseudonym to a change of one detail."""
RENAMINGS = {
    detail: SealedValue(f"changes_of_{detail}", dict[bytes, tuple[Renaming, ...]], Backup.AT_ONCE)
    for detail in DETAILS
}
"""For each detail: pseudonym to the changes, the oldest first."""


def note_renamings(store: SealedStore, detail: Detail, renamings: Renamings) -> None:
    """Store the newest change of a detail of some pupils."""
    if renamings:
        known = RENAMINGS[detail].read(store)
        longer = {pseudonym: (*known.get(pseudonym, ()), change) for pseudonym, change in renamings.items()}
        RENAMINGS[detail].write(store, known | longer)


def suspect_renamings(store: SealedStore, detail: Detail) -> dict[bytes, Renaming]:
    """Return the suspect changes on which nobody has decided, each from the last value that was sound."""
    found = dict[bytes, Renaming]()
    for pseudonym, changes in RENAMINGS[detail].read(store).items() if THEFTS.read(store).keys else ():
        suspect = list(takewhile(lambda change: change.is_suspect(store), reversed(changes)))
        if suspect and suspect[-1].before != suspect[0].after:
            found[pseudonym] = replace(suspect[0], before=suspect[-1].before)
    return found


def suspect_names(store: SealedStore) -> dict[bytes, set[str]]:
    """Return the names that stolen keys have given to each pupil, whatever staff have decided since."""
    return {
        pseudonym: names
        for pseudonym, changes in RENAMINGS["name"].read(store).items()
        if (names := {change.after for change in changes if change.is_suspect(store)})
    }


def forget_renamings(store: SealedStore, pseudonyms: Set[bytes]) -> None:
    """Delete all changes of some pupils."""
    for table in RENAMINGS.values():
        known = table.read(store)
        table.refresh(store, {name: changes for name, changes in known.items() if name not in pseudonyms})
