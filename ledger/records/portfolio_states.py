"""Finds the states of a portfolio's records. This is a node's only source of `RecordState`."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Set
from dataclasses import dataclass, field
from functools import cached_property

from ledger.records.portfolio import Portfolio, portfolio_records, record_identity
from ledger.records.record import Record
from ledger.records.rights import is_in_force
from ledger.records.state import BLOCKED_BY, RecordState, Use
from ledger.records.wishes import open_objections
from ledger.schema.record_types import is_expired, is_withdrawal

_ALL = ~RecordState.LIVE


@dataclass(frozen=True, kw_only=True)
class PortfolioStates:
    """Finds the states of a portfolio's records.

    A flag is computed when a question first needs it, and then for all records at once. So a question about
    a further record costs only a look-up.
    """

    portfolio: Portfolio
    day: str
    """The day (ISO) by which a record is `RecordState.EXPIRED`."""
    proven: Set[bytes]
    """Hashes of the records that a resent proof of erasure hides."""
    after_leaving: Callable[[], Set[bytes]]
    signed_by_thief: Callable[[Collection[Record]], Set[bytes]]
    _hashes: dict[RecordState, Set[bytes]] = field(default_factory=dict, init=False)
    _states: dict[RecordState, Mapping[bytes, RecordState]] = field(default_factory=dict, init=False)

    @cached_property
    def versions(self) -> Mapping[bytes, Record]:
        """All records whose content is available, withdrawals included, by hash."""
        endings = {after.hash: after for _, after in self.portfolio.ended.values()}
        return {**portfolio_records(self.portfolio).known, **endings}

    @cached_property
    def common(self) -> RecordState:
        """The flags that hold for the whole portfolio."""
        wishes = (self.portfolio.live[name] for name in self.portfolio.wishes)
        is_restricted = any(wish.fields.get("scope") == "showing" for wish in wishes)
        return RecordState.RESTRICTED if is_restricted else RecordState.LIVE

    def of(self, record: Record, wanted: RecordState = _ALL) -> RecordState:
        """Return the ``wanted`` part of a record's state."""
        if record.hash not in self.versions:  # the repair of a fork has displaced or rejected it
            return self._displaced(record) & wanted
        if wanted not in self._states:
            states = dict[bytes, RecordState]()
            for flag in wanted:
                for name in self._hashes_with(flag):
                    states[name] = states.get(name, RecordState.LIVE) | flag
            self._states[wanted] = states
        return self._states[wanted].get(record.hash, RecordState.LIVE)

    def obstacles(self, record: Record, use: Use) -> RecordState:
        """Return the part of a record's state that blocks a use."""
        return self.of(record, BLOCKED_BY[use])

    def having(self, flag: RecordState) -> list[Record]:
        """Return the records that have a flag, in the order of their hashes."""
        return [self.versions[name] for name in sorted(self.versions.keys() & self._hashes_with(flag))]

    def is_ended_by_thief(self, record: Record) -> bool:
        """Return whether the correction or withdrawal of a record is suspect."""
        ended = self.portfolio.ended.get(record.hash)
        return ended is not None and bool(self.of(ended[1], RecordState.SUSPECT))

    def _displaced(self, record: Record) -> RecordState:
        """Return the state of a record that the portfolio lacks: replaced, if another record has its fact."""
        portfolio = self.portfolio
        fact = record_identity(portfolio.record_schema, record)
        is_duplicate = fact and (fact in portfolio.identities or fact in portfolio.ended_identities())
        return RecordState.CORRECTED if is_duplicate else RecordState.WITHDRAWN

    def _hashes_with(self, flag: RecordState) -> Set[bytes]:
        if flag not in self._hashes:
            self._hashes[flag] = frozenset(self._find(flag))
        return self._hashes[flag]

    def _find(self, flag: RecordState) -> Iterable[bytes]:
        match flag:
            case RecordState.MISFILED:
                return portfolio_records(self.portfolio).misfiled()
            case RecordState.WITHDRAWN:
                return self._withdrawn()
            case RecordState.CORRECTED:
                return self.portfolio.ended.keys() - self._hashes_with(RecordState.WITHDRAWN)
            case RecordState.HIDDEN:
                return self._to_erase() | self.proven
            case RecordState.AFTER_LEAVING:
                return self.after_leaving()
            case RecordState.SUSPECT:
                return self.signed_by_thief(self.versions.values())
            case RecordState.OBJECTED:
                return open_objections(self.portfolio)
            case RecordState.EXPIRED:
                return (name for name, one in self.versions.items() if is_expired(one.fields, self.day))
        return self.versions if flag in self.common else ()

    def _withdrawn(self) -> Iterator[bytes]:
        """Yield the hashes of the withdrawn records, and of their withdrawals."""
        for name, (_, after) in self.portfolio.ended.items():
            if is_withdrawal(after.fields):
                yield from (name, after.hash)

    def _to_erase(self) -> set[bytes]:
        """Return the hashes of the records that the family's requests to erase cover."""
        held = portfolio_records(self.portfolio)
        wishes = (self.portfolio.live[name] for name in self.portfolio.wishes)
        acts = (act for act in wishes if act.kind == "request" and is_in_force(act, held))
        return {record.hash for act in acts for record in held.to_erase(act)}
