"""Finds the states of a portfolio's records. This is a node's only source of `RecordState`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property

from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.rights import is_in_force
from ledger.records.state import BLOCKED_BY, RecordState, Use
from ledger.records.wishes import open_objections
from ledger.schema.record_types import is_withdrawal


@dataclass(frozen=True, kw_only=True)
class PortfolioStates:
    """Finds the states of a portfolio's records. Each fact is computed only when a question needs it."""

    portfolio: Portfolio
    proven: Set[bytes]
    """Hashes of the records that a resent proof of erasure hides."""
    after_leaving: Callable[[], Set[bytes]]
    signed_by_thief: Callable[[Sequence[Record]], Set[bytes]]

    @cached_property
    def versions(self) -> Mapping[bytes, Record]:
        """All records whose content is available, withdrawals included, by hash."""
        endings = {after.hash: after for _, after in self.portfolio.ended.values()}
        return {**portfolio_records(self.portfolio).known, **endings}

    @cached_property
    def hidden(self) -> Set[bytes]:
        """Hashes of the records that are `RecordState.HIDDEN`."""
        held = portfolio_records(self.portfolio)
        wishes = (self.portfolio.live[name] for name in self.portfolio.wishes)
        acts = (act for act in wishes if act.kind == "request" and is_in_force(act, held))
        return {record.hash for act in acts for record in held.to_erase(act)} | self.proven

    def of(self, record: Record, wanted: RecordState = ~RecordState.LIVE) -> RecordState:
        """Return the ``wanted`` part of a record's state."""
        state = RecordState.LIVE
        for member in wanted:
            if self._holds(member, record):
                state |= member
        return state

    def obstacles(self, record: Record, use: Use) -> RecordState:
        """Return the part of a record's state that blocks a use."""
        return self.of(record, BLOCKED_BY[use])

    def _holds(self, member: RecordState, record: Record) -> bool:
        name = record.hash
        match member:
            case RecordState.CORRECTED | RecordState.WITHDRAWN if name not in self.portfolio.live:
                _, after = self.portfolio.ended.get(name, (None, record))
                return is_withdrawal(after.fields) == (member is RecordState.WITHDRAWN)
            case RecordState.MISFILED:
                return name not in self.portfolio.live and name in self._misfiled
            case RecordState.HIDDEN:
                return name in self.hidden
            case RecordState.AFTER_LEAVING:
                return name in self._after_leaving
            case RecordState.RESTRICTED:
                return is_showing_forbidden(self.portfolio)
            case RecordState.OBJECTED:
                return name in self._objected
            case RecordState.SUSPECT:
                return bool(self.signed_by_thief([record]))
        return False

    @cached_property
    def _misfiled(self) -> Set[bytes]:
        return portfolio_records(self.portfolio).misfiled()

    @cached_property
    def _after_leaving(self) -> Set[bytes]:
        return self.after_leaving()

    @cached_property
    def _objected(self) -> Set[bytes]:
        return open_objections(self.portfolio).keys()


def is_showing_forbidden(portfolio: Portfolio) -> bool:
    """Return whether the family forbids the school to show any of the child's records to outsiders."""
    return any(portfolio.live[wish].fields.get("scope") == "showing" for wish in portfolio.wishes)
