"""Compares what several informants have proven about one log.

Each excerpt is true in itself, but may leave anything out. So nothing follows from what an informant does not
show, and whatever one of them shows is held against all the others.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from ledger.excerpt.view import Confirmation, LogView
from ledger.governance.authorization import PlacedCard
from ledger.governance.quorum import head_in
from ledger.origin import Head, Place, parse_origin
from ledger.tlog.note import Note
from ledger.verify.report import LogProblem
from ledger.verify.trust import TrustedSource


@dataclass(frozen=True, kw_only=True)
class Answers:
    """The views of one agency's log."""

    ledger: TrustedSource
    views: Sequence[LogView] = ()
    problems: Sequence[LogProblem] = ()
    """Why a whole log has given no view."""
    warnings: Sequence[str] = ()
    """The warnings about a whole log."""
    silent: Sequence[str] = ()
    """Why each node that was asked in vain has given no view."""

    @cached_property
    def whole(self) -> LogView | None:
        """A view of a log that was read whole. Only such a view proves that something is absent."""
        return next((view for view in self.views if view.informant.last_day is not None), None)

    @cached_property
    def system_keys(self) -> set[bytes]:
        """The system keys on all shown cards."""
        return {key for view in self.views for key, use in view.authority.uses.items() if use == "system"}

    @cached_property
    def log_problems(self) -> list[LogProblem]:
        """All that is proven against the log, also by one informant's checkpoint against another's."""
        found = [one for view in self.views for one in view.problems if self._is_open(view, one)]
        for note in dict.fromkeys(view.checkpoint for view in self.views):
            found += self.forks_by(note, head_in(note))
        return list(dict.fromkeys([*self.problems, *found]))

    def forks_by(self, note: Note, head: Head) -> Iterator[LogProblem]:
        """Yield a fork if the log's key has signed a checkpoint, of the state ``head``, against some view."""
        for view in self.views:
            if view.refutes(head) and view.has_signed(note):
                problem = view.problem(head.era, "log.forked")
                if self._is_open(view, problem):
                    yield problem
                    return

    def showing(self, entry_id: bytes) -> list[LogView]:
        """Return the views in which an entry counts."""
        views = (view for view in self.views if entry_id in view.entries)
        return [view for view in views if self.counts(view, view.entries[entry_id].place)]

    def counts(self, view: LogView, place: Place) -> bool:
        """Return whether to believe a leaf. Replaced keys can continue a log from an earlier state."""
        newest = self._newest_card
        return place < view.confirmed_end or newest is None or newest in view.authority.cards

    def confirmation_of(self, view: LogView, entry_id: bytes) -> Confirmation | None:
        """Return how other agencies have signed for an entry that a view shows, or None.

        By leaving out an adopt, a node could have too few cosignatures counted under a smaller roster.
        """
        place = view.entries[entry_id].place
        for one in view.valid_confirmations:
            is_miscounted = any(at < one.end and version > one.roster.version for at, version in self._adopts)
            if place < one.end and not (one.cosigners and is_miscounted):
                return one
        return None

    @cached_property
    def _adopts(self) -> set[tuple[Place, int]]:
        adopts = ((view, placed) for view in self.views for placed in view.authority.adopts)
        return {
            (placed.place, placed.roster.version)
            for view, placed in adopts
            if self.counts(view, placed.place)
        }

    @cached_property
    def _newest_card(self) -> PlacedCard | None:
        """The newest card that other agencies have confirmed. Each repair has a new card."""
        cards = (
            placed
            for view in self.views
            for placed in view.authority.cards
            if placed.place < view.confirmed_end
        )
        return max(cards, key=lambda placed: placed.place, default=None)

    def _is_open(self, view: LogView, problem: LogProblem) -> bool:
        """Return False if another informant proves a certified repair of the problem's era."""
        settled_era = self._newest_card.place.era if self._newest_card else 1
        is_outdated = view.confirmed_end.era < settled_era and not view.standing.contradicted
        return not is_outdated or parse_origin(problem.log).era >= settled_era
