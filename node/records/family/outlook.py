"""Tells a family where its decisions stand, and what a further request would lead to (PROTOCOL 7.3).

An outlook is computed by adding the request's record to a copy of the portfolio. So it comes from the same
code as the state after the real request.
"""

import datetime
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import asdict, dataclass, replace
from typing import Any

from ledger.days import day_number, day_of
from ledger.records.decisions import SETTLED, Decision, FamilyDecisions
from ledger.records.portfolio import add, portfolio_records
from ledger.records.portfolio_states import PortfolioStates
from ledger.records.record import Record
from ledger.records.wishes import Erasure
from ledger.schema.record_types import school_year
from node.records.access.portfolios import Portfolios
from node.records.family.links import Links
from node.records.family.mark_counts import keeps_marks_out, years_of_marks
from node.records.store.losses import Losses
from node.records.store.record_stores import RecordStores

UNDECIDED = frozendict(is_settled=0, answered_on="", destroyed_on="", is_suspended=0)
"""The `record_marks` of a record that no decision is about."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Outlook:
    """Gives `FamilyDecisions` what only the node knows, for one reader on one day."""

    stores: RecordStores
    portfolios: Portfolios
    losses: Losses
    links: Links
    pseudonym: bytes
    key: Record | None
    """The key of the slip that asks; None for the school's office."""
    day: int

    def decisions(self, states: PortfolioStates, repeated: bytes = b"") -> FamilyDecisions:
        """Return the decisions of a portfolio. The request ``repeated`` does not count as suspended."""
        requests = portfolio_records(states.portfolio).live_of("request")
        return FamilyDecisions(
            states=states,
            key=self.key,
            suspended=self.losses.suspended(requests) - {repeated},
            carried_out_on=self._carried_out_on,
            logged_on=self._logged_on,
            told=self.portfolios.refusal_notes.told_on(self.pseudonym)
            if states.portfolio.is_declined
            else set(),
        )

    def value_of(self, decisions: FamilyDecisions) -> dict[str, Any]:
        """Return the members of an answer that describe the decisions."""
        return {
            "version": decisions.version,
            "decisions": self._listed(decisions.all),
            "askers": [list(pair) for pair in decisions.askers.items()],
        }

    def _listed(self, decisions: Iterable[Decision]) -> list[dict[str, Any]]:
        """Describe decisions. While the school recovers from a data loss, a slip can only undo some."""
        if self.losses.is_waiting(self.pseudonym):
            erasing = (one for one in decisions if one.kind == "request" and one.records)
            decisions = [
                replace(one, actions=["undo"], records=[]) for one in erasing if "undo" in one.actions
            ]
        return list(map(asdict, decisions))

    def foresee(self, before: FamilyDecisions, record: Record) -> dict[str, Any]:
        """Return what would be true if the record of a request were written now."""
        portfolio = before.states.portfolio
        act = portfolio.live.get(record.supersedes or b"", record)
        states = self.portfolios.states(add(portfolio, record), self.day)
        after = self.decisions(states, record.hash)
        is_told = not self.losses.is_waiting(self.pseudonym)  # a court may have barred the holder
        made = (asdict(one) for one in after.all if one.record == record.hash and is_told)
        return {
            "version": before.version,
            "decision": next(made, None),
            "others": self._listed(one for one in after.alike(act) if one.record != record.hash),
            "gaps": self._years_with_gaps(states) if is_told and keeps_marks_out(act) else [],
            "is_late": int(act.kind == "request" and act.fields["deadline"] <= states.day),
        }

    def _years_with_gaps(self, states: PortfolioStates) -> list[str]:
        """Return the school years of which a link would say that marks may be missing."""
        counts = self.links.mark_counts(self.pseudonym, states)
        years = sorted({school_year(day_of(self.day)), *years_of_marks(counts.versions)})
        return [year["period"] for year in counts.year_values(years) if year["has_gaps"]]

    def _carried_out_on(self, erasure: Erasure) -> str:
        """Return the first day on which `Families.erase_due` finds an erasure due, if the node runs on."""
        journal = self.stores.journal
        planned = day_number(datetime.date.fromisoformat(erasure.day))
        due = max(planned, min(map(journal.erasure_due, erasure.requests)))
        return day_of(journal.outages.first_day_for(due, self.day)).isoformat()

    def _logged_on(self, record: Record) -> str:
        leaf = self.portfolios.leaves_of({record.hash}).get(record.hash)
        return day_of(leaf.day if leaf else self.portfolios.unlogged_day(record)).isoformat()


def record_marks(decisions: FamilyDecisions) -> defaultdict[bytes, dict[str, Any]]:
    """Return what the decisions mean for each record, by its hash.

    Pages of release 0.7.0 read the members other than ``erasure``.
    """
    marks = defaultdict[bytes, dict[str, Any]](lambda: dict(UNDECIDED))
    for name, standing in decisions.hidden.items():
        marks[name] |= {"erasure": standing._asdict(), "destroyed_on": standing.day}
    for one in decisions.all:
        marks[one.record]["is_settled"] = int(one.state in SETTLED)
        marks[one.record]["is_suspended"] = int(one.record in decisions.suspended)
        for name in one.records if one.state == "replied" else ():
            marks[name]["answered_on"] = one.day
    return marks
