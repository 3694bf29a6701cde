"""Knows what has truly become of each record. Imports none of the program's rules."""

from dataclasses import dataclass, field
from datetime import date

from tests.lives.school import Signed
from tests.lives.table import FLAGS, ROWS

DAYS_TO_ERASE = 7
_DECIDING = {
    "file": ("suspect", "withdrawn", "corrected", "expired", "erased"),
    "link": ("erased", "withdrawn", "corrected", "suspect", "hidden", "objected", "restricted", "expired"),
}
"""The first of these flags that holds decides a verdict."""


@dataclass
class Erasure:
    """A family's request to erase a kind."""

    wish: bytes
    asked_on: date
    is_done: bool = False


@dataclass
class Pupil:
    """What a pupil's family has asked for. Each wish is kept as the id by which it is undone."""

    name: str
    has_left: bool = False
    restriction: bytes | None = None
    objections: dict[str, bytes] = field(default_factory=dict)
    """By title, because an objection passes from a record to its correction."""
    erasures: dict[str, Erasure] = field(default_factory=dict)
    """By kind."""


@dataclass
class Version:
    """A version of a record, with the flags that events have given it for good."""

    record: Signed
    pupil: Pupil
    flags: set[str] = field(default_factory=set)
    before: Version | None = None
    thiefs_withdrawal: str = ""
    """The id of its suspect withdrawal, until the clerk has dealt with that."""

    @property
    def has_ended(self) -> bool:
        return not self.flags.isdisjoint(("corrected", "withdrawn"))

    @property
    def state(self) -> tuple[str, ...]:
        erasure = self.pupil.erasures.get(self.record.kind)
        holds = {
            "erased": erasure and erasure.is_done,
            "hidden": erasure and not erasure.is_done,
            "objected": self.record.title in self.pupil.objections and not self.has_ended,
            "restricted": self.pupil.restriction,
            "expired": self.record.expires and self.record.expires < date.today(),
        }
        return tuple(flag for flag in FLAGS if flag in self.flags or holds.get(flag))

    def allows(self, use: str) -> bool:
        """Return whether each flag by itself allows a use."""
        return all(ROWS[flag][use] == "yes" for flag in self.state)

    def exit_code(self, use: str) -> str:
        """Return the exit code of the flag that decides the verdict on a file or a link."""
        deciding = (flag for flag in _DECIDING[use] if flag in self.state)
        return ROWS[next(deciding, "live")][use]


@dataclass
class Model:
    """All pupils and versions, in the order in which they came."""

    pupils: list[Pupil] = field(default_factory=list)
    versions: list[Version] = field(default_factory=list)

    def add(self, record: Signed, pupil: Pupil, *flags: str) -> Version:
        if record.is_of_club and pupil.has_left:
            flags = (*flags, "after_leaving")
        self.versions.append(Version(record, pupil, set(flags)))
        return self.versions[-1]

    def replace(self, old: Version, record: Signed, *flags: str) -> Version:
        old.flags.add("corrected")
        self.versions.append(Version(record, old.pupil, set(flags), before=old))
        return self.versions[-1]

    def waiting_erasures(self) -> list[tuple[Pupil, str, Erasure]]:
        """Return each request that is not carried out yet, with its pupil and kind."""
        asked = ((pupil, *item) for pupil in self.pupils for item in pupil.erasures.items())
        return [(pupil, kind, erasure) for pupil, kind, erasure in asked if not erasure.is_done]

    def has_twin(self, version: Version) -> bool:
        """Return whether another version has the same values, so that a download cannot tell them apart."""
        alike = (other.record for other in self.versions if other is not version)
        return any((one.title, one.result) == (version.record.title, version.record.result) for one in alike)
