"""Says where each erasure, restriction and objection of a family stands, as the holder of one slip sees it.

The family's page shows these answers, and decides nothing. The days come from `ledger.records.wishes`, by
which the node also destroys records. PROTOCOL, section 7.3, lists the states.
"""

import datetime
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property
from hashlib import sha256
from typing import Any, Literal, NamedTuple

from ledger import codec
from ledger.records.portfolio import portfolio_records
from ledger.records.portfolio_states import PortfolioStates
from ledger.records.record import Record
from ledger.records.requests import DISOWN, KEY_KIND, PAPER, PortfolioRecords, envelope_of, slip_of
from ledger.records.rights import deciding_slips, has_full_rights, is_in_force, may_take_back
from ledger.records.state import RecordState, Use
from ledger.records.wishes import Erasure, answered_on, current_version, erasures, objected_records
from ledger.schema.record_types import is_withdrawal

Turn = Literal["", "you", "other_parent", "parents", "office"]
Asker = Literal["you", "other_parent", "parent", "pupil", "family", "paper"]
Action = Literal["agree", "ask_again", "undo"]
VERSION_BYTES = 16
SETTLED = ("corrected", "matches", "withdrawn", "gone")
"""States of an objection that no longer holds a record back."""
_KINDS = ("request", "restriction", "objection")
_OVER = (*SETTLED, "erased")


class Standing(NamedTuple):
    """A state, whose turn it is, and the day (ISO) that belongs to the state, or ""."""

    state: str
    turn: Turn = ""
    day: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """A family's request, and where it stands."""

    record: bytes
    kind: str
    state: str
    turn: Turn
    day: str
    first_day: str
    """The first day on which any of ``records`` is destroyed. The other parent may have agreed to a part."""
    by: Asker
    actions: list[Action]
    records: list[bytes]
    """The records that the request hides or objects to, as far as the family may see them."""


def asker_for(asker: str, key: Record | None, held: PortfolioRecords) -> Asker:
    """Return who a slip (`PortfolioRecords.asker_of`) is to the holder of ``key``.

    A slip that has ended may be the holder's own, which was lost.
    """
    if asker == PAPER:
        return "paper"
    if key and asker == slip_of(key):
        return "you"
    printed = held.printed(asker)
    if printed is None or held.has_slip_ended(asker):
        return "family"
    if printed.fields["holder"] == "pupil":
        return "pupil"
    return "other_parent" if key and key.fields["holder"] == "guardian" else "parent"


def ending_value(ending: Record | None, key: Record | None, held: PortfolioRecords) -> dict[str, Any]:
    """Say who has signed the record that ends an act, and when. Without one, nobody has ended the act."""
    if ending is None or ending.request is None:
        return {"ended_by": "", "ended_hour": 0}
    asked = envelope_of(ending)
    by = "school" if asked.name == DISOWN else asker_for(held.asker_of(ending), key, held)
    return {"ended_by": by, "ended_hour": asked.hour}


@dataclass(frozen=True, kw_only=True)
class FamilyDecisions:
    """The decisions in a portfolio, for the slip with the key ``key``, or else for the school."""

    states: PortfolioStates
    key: Record | None
    suspended: Set[bytes]
    """Hashes of the requests to erase that the family has not repeated since a data loss."""
    carried_out_on: Callable[[Erasure], str]
    """Returns the day of an erasure that all have agreed to. It is later if the node has been off."""
    logged_on: Callable[[Record], str]
    told: Set[str]
    """The first days of the restrictions of recording that the school knows of. An undo depends on them."""

    @cached_property
    def all(self) -> list[Decision]:
        """The decisions that nobody has undone, in the order of the log within each kind."""
        acts = (act for kind in _KINDS for act in self._held.live_of(kind))
        return [self._decision(act) for act in acts if self._is_seen(act)]

    def undone(self) -> Iterator[dict[str, Any]]:
        """Yield the decisions that somebody has undone, each with its `ending_value`."""
        held = self._held
        for act, after in held.ended.values():
            if act and act.kind in _KINDS and act.request and self._is_seen(act):
                by = asker_for(held.asker_of(act), self.key, held)
                yield {"record": act.hash, "kind": act.kind, "by": by, **ending_value(after, self.key, held)}

    @cached_property
    def hidden(self) -> Mapping[bytes, Standing]:
        """Where the erasure of each hidden record stands, by the record's hash."""
        planned = erasures(self.states.portfolio, self._today, self.suspended)
        standings = {erasure: self._erasure(erasure) for erasure in set(planned.values())}
        return {name: standings[erasure] for name, erasure in planned.items()}

    @property
    def askers(self) -> dict[str, Asker]:
        """`asker_for` of each slip that has made a request, by the slip's id."""
        acts = (act for act, _ in self._held.acts() if act.kind != KEY_KIND)
        return {slip: asker_for(slip, self.key, self._held) for slip in map(self._held.asker_of, acts)}

    @cached_property
    def version(self) -> bytes:
        """A hash of all that a request can rest on. It has nothing that is withheld from the family."""
        known = (record for record in self._held.known.values() if record.kind not in ("access", KEY_KIND))
        by_state = defaultdict[RecordState, list[bytes]](list)
        for record in filter(self._is_seen, known):
            by_state[self.states.of(record)].append(record.hash)
        seen = sorted([state.value, sha256(b"".join(sorted(of))).digest()] for state, of in by_state.items())
        parents = sorted(deciding_slips(self._held, self._today))
        ended = sorted(slip_of(key) for key, _ in self._held.ended_keys())  # each delays an erasure
        standings = [[decision.state, decision.day] for decision in self.all]
        basis = [self.states.day, parents, ended, seen, standings, sorted(self.told)]
        return sha256(codec.encode(basis)).digest()[:VERSION_BYTES]

    def alike(self, act: Record) -> list[Decision]:
        """Return the decisions that forbid, hide or object to some of what ``act`` does."""
        if act.kind == "restriction":
            live = self._held.live
            return [one for one in self.all if live[one.record].fields.get("scope") == act.fields["scope"]]
        names = {record.hash for record in self._concerned(act)}
        standing = (one for one in self.all if one.kind == act.kind and one.state not in _OVER)
        return [one for one in standing if not names.isdisjoint(one.records)]

    @property
    def _held(self) -> PortfolioRecords:
        return portfolio_records(self.states.portfolio)

    @property
    def _today(self) -> datetime.date:
        return datetime.date.fromisoformat(self.states.day)

    @cached_property
    def _open_objections(self) -> Set[bytes]:
        return {objection.hash for _, objection in objected_records(self.states.portfolio)}

    def _is_seen(self, record: Record) -> bool:
        return not self.states.obstacles(record, Use.FAMILY)

    def _decision(self, act: Record) -> Decision:
        by = asker_for(self._held.asker_of(act), self.key, self._held)
        may_undo = self.key is not None and may_take_back(act, self.key, self._held)
        records = [record.hash for record in self._concerned(act)]
        hidden = [self.hidden[name] for name in records] if act.kind == "request" else []
        if act.kind == "request":
            standing = self._request(act, hidden)
        elif act.kind == "objection":
            standing = self._objection(act, may_undo=may_undo)
        else:
            standing = Standing("in_force", day=act.fields["from"])
        actions = list[Action]()
        if act.kind == "request" and standing.turn == "you":
            actions.append("agree" if standing.state == "waits" and by != "you" else "ask_again")
        if may_undo and standing.state not in _OVER:
            actions.append("undo")
        return Decision(
            record=act.hash,
            kind=act.kind,
            **standing._asdict(),
            first_day=min((one.day for one in hidden if one.day), default=""),
            by=by,
            actions=actions,
            records=records,
        )

    def _concerned(self, act: Record) -> list[Record]:
        """Return the records that a request hides, or the newest version of an objected record."""
        records = list[Record]()
        if act.kind == "objection":
            records = list(self._versions(act))
        elif act.kind == "request" and is_in_force(act, self._held):
            records = self._held.to_erase(act)
        seen = [record for record in records if not is_withdrawal(record.fields) and self._is_seen(record)]
        return seen[-1:] if act.kind == "objection" else seen

    def _erasure(self, erasure: Erasure) -> Standing:
        """Return where the erasure of a single record stands."""
        own = slip_of(self.key) if self.key and has_full_rights(self.key) else ""
        if erasure.day:
            return Standing("scheduled", day=self.carried_out_on(erasure))
        if erasure.waits_for:
            if own in erasure.waits_for:
                return Standing("waits", "you")
            is_pair = own and len(deciding_slips(self._held, self._today)) == 2
            return Standing("waits", "other_parent" if is_pair else "parents")
        if erasure.requests <= self._held.stolen:
            return Standing("suspect", "office")
        return Standing("suspended", "you" if own else "parents")

    def _request(self, act: Record, hidden: Sequence[Standing]) -> Standing:
        """Return the standing of the record that needs most before it is destroyed."""
        if not is_in_force(act, self._held):
            return Standing("ended")
        if not hidden:
            is_done = act.fields["deadline"] <= self.states.day and act.hash not in self.suspended
            return Standing("erased" if is_done else "empty")
        return max(hidden, key=lambda one: (one.turn == "you", not one.day, one.day, one.state))

    def _versions(self, objection: Record) -> Iterator[Record]:
        """Yield the objected record and all that has followed it, as far as it is not destroyed."""
        portfolio = self.states.portfolio
        name = target = bytes.fromhex(objection.fields["target"])
        if target in self._held.known:
            yield self._held.known[target]
        while name in portfolio.ended:
            _, after = portfolio.ended[name]
            name = after.hash
            yield after
        if (again := current_version(portfolio, target)) and again.hash != name:
            yield again

    def _objection(self, act: Record, *, may_undo: bool) -> Standing:
        """Return the school's answer to an objection. What a thief has signed is no answer."""
        versions = list(self._versions(act))
        if not versions:
            return Standing("gone")
        last = versions[-1]
        is_changed = last.fields != versions[0].fields or is_withdrawal(last.fields)
        if is_changed and self.states.of(last, RecordState.SUSPECT):
            return Standing("open", "office")
        day = (
            "" if not is_changed or self.states.of(last, RecordState.AFTER_LEAVING) else self.logged_on(last)
        )
        if is_withdrawal(last.fields):
            return Standing("withdrawn", day=day)
        if act.hash not in self._open_objections:
            return Standing("corrected" if is_changed else "matches", day=day)
        replies = (one for one in self._held.live_of("reply") if not self.states.of(one, RecordState.SUSPECT))
        if replied := answered_on(replies, {last.hash: act.fields["date"]}):
            return Standing("replied", day=replied[last.hash])
        if is_changed:  # only the family can tell whether the record is right now
            return Standing("changed", "you" if may_undo else "parents", day)
        return Standing("open", "office")
