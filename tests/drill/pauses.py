"""The oracle for pauses: the node pauses families exactly if the plan of its repair has said so."""

import re
from collections.abc import Iterator, Set
from dataclasses import dataclass

from ledger.log.leaf import parse_leaf
from ledger.origin import Place, parse_origin
from node.service.agency_files import AgencyFiles
from node.store.logs import INDEX_BITS
from node.store.status_files import read_late_note

NOTHING_PAUSED = "No confirmed decision is missing, so nothing is paused"
PAUSED = "Recent decisions of families may be missing, because:"
"""Each plan prints one of these two."""
_ERA = re.compile(r"(\S+) would be opened at")
_GIVING_UP = re.compile(r"--(?:without|ignore-replicas|replica|new-keys)\b")


@dataclass(kw_only=True)
class Repair:
    """What the plan for an era has announced, and what the drill knows about it."""

    era: int
    is_paused: bool
    gives_up: bool
    """Whether the operator has given up what partners may hold."""
    has_lost: bool = False
    """Whether anything that was confirmed is missing in the era."""


def read_plan(command: str, screen: str) -> Repair | None:
    """Return what the last plan on a screen announces; None if the screen has no plan for an era."""
    if not (plans := list(_ERA.finditer(screen))):
        return None
    plan = screen[plans[-1].end() :]
    assert (PAUSED in plan) != (NOTHING_PAUSED in plan), "the plan does not say whether it pauses"
    return Repair(
        era=parse_origin(plans[-1][1]).era,
        is_paused=PAUSED in plan,
        gives_up=bool(_GIVING_UP.search(command)),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredLoss:
    """A loss for which the node has paused families."""

    id: bytes
    era: int
    cause: str
    """One of "opening", "late branch" and "late partner", or else the reason that the node has stored."""


class Pauses:
    """Compares the losses that the district's node has stored with the plans that its operator has read."""

    def __init__(self) -> None:
        self.waiting: Repair | None = None
        """The last plan, until its era has been checked."""
        self.opened = list[Repair]()
        self._paused_eras = set[int]()
        self._known = set[bytes]()

    def expect(self, repair: Repair) -> None:
        self.waiting = repair
        if repair.is_paused:
            self._paused_eras.add(repair.era)
        else:
            self._paused_eras.discard(repair.era)

    def check(self, files: AgencyFiles, possible: Set[str]) -> tuple[Repair | None, bool]:
        """Return the repair whose era has opened since the last check, and whether there is a new loss.

        ``possible`` has the causes, other than an opening, for which the accidents give a reason.
        """
        new = list(_losses_in(files, self._known))
        self._known |= {loss.id for loss in new}
        repair = self.waiting if self.waiting and self.waiting.era == files.origin.era else None
        if repair:
            self.waiting = None
            self.opened.append(repair)
            has_paused = any((loss.cause, loss.era) == ("opening", repair.era) for loss in new)
            assert has_paused or not repair.is_paused, "the plan has announced a pause, and none has come"
            assert repair.is_paused or not has_paused, "the node has paused, and the plan had denied that"
        checked = {1, *(opened.era for opened in self.opened)}
        assert files.origin.era in checked, "the node writes in an era for which no plan was shown"
        for loss in new:
            is_announced = loss.cause in ("opening", "keys") and loss.era in self._paused_eras
            assert is_announced or loss.cause in possible, f"no plan has announced a pause for: {loss.cause}"
        return repair, bool(new)


def _losses_in(files: AgencyFiles, known: Set[bytes]) -> Iterator[StoredLoss]:
    for name, era, reason in files.log.rows("SELECT id, era, reason FROM loss ORDER BY number"):
        if name not in known:
            yield StoredLoss(id=name, era=era, cause=_cause_of(files, name, era) or reason)


def _cause_of(files: AgencyFiles, name: bytes, era: int) -> str | None:
    """A loss has the id of the entry that has shown it, or of a late replica's header."""
    places = set(_places_of(files, name))
    if Place(era, 0) in places:
        return "opening"
    if any(place.era < era for place in places):
        return "late branch"
    return "late partner" if read_late_note(files.config.data).found else None


def _places_of(files: AgencyFiles, entry_id: bytes) -> Iterator[Place]:
    """Yield the places of an entry on all branches of the agency's log."""
    origins = {number: parse_origin(name) for number, name in files.log.rows("SELECT id, origin FROM branch")}
    for key, raw in files.log.rows("SELECT place, leaf FROM leaf"):
        branch, index = divmod(key, 1 << INDEX_BITS)
        if origins[branch].agency == files.config.agency and parse_leaf(raw).header.entry_id == entry_id:
            yield Place(origins[branch].era, index)
