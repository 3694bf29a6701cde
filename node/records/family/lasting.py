"""Stores the links of lasting records, which work for as long as their records are kept.

Each record has one link, which all colleagues derive alike (`ledger.records.naming`). So a link that is known
is never stored again, and asking again cannot bring an ended link back.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ledger.days import HOURS_A_DAY
from ledger.governance.authorization import Author
from ledger.log.leaf import Leaf
from ledger.origin import Place
from ledger.records.access import Anybody
from ledger.records.naming import is_bound
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import Envelope
from ledger.records.retention import last_day
from node.records.erasure.retention import Retention
from node.records.family.links import Link, Links
from pledger.protocol.lasting import IssuedLink, LinkState, LinkTerms
from pledger.protocol.resend import SharedItem


@dataclass(frozen=True, slots=True)
class LastingLinks:
    """Answers the action ``issue``."""

    links: Links
    retention: Retention

    def issue(
        self, asked: Envelope, author: Author, wanted: Sequence[LinkTerms], hour: int
    ) -> list[IssuedLink]:
        """Store the new links in a single transaction, and return the state of each link.

        The caller has checked that ``author`` is a clerk of these people's organisation.
        """
        access = self.links.access
        day = hour // HOURS_A_DAY
        audience = Anybody(given_by=access.admission().scopes_of(author))
        leaves = access.leaves_of({terms.record for terms in wanted})
        portfolios = {terms.pseudonym: access.portfolio(terms.pseudonym) for terms in wanted}
        issued = list[IssuedLink]()
        disclosed = list[Record]()
        with access.database.transaction():
            for terms in wanted:
                portfolio = portfolios[terms.pseudonym]
                leaf = leaves.get(terms.record)
                fault = self._fault_of(terms.record, portfolio, audience) if leaf else "unknown"
                if leaf and not fault and not self.links.is_known(terms.key):
                    record = portfolio.live[terms.record]
                    fault = self._add(terms, record, leaf, asked.key, day)
                    disclosed += [] if fault else [record]
                issued.append(IssuedLink(fault, b"") if fault else self.links.issued(terms, portfolio, day))
        access.note_confirmed(asked, author, disclosed, hour)
        return issued

    def _fault_of(self, record_hash: bytes, portfolio: Portfolio, audience: Anybody) -> LinkState | None:
        """Return why a record can have no link now, or None."""
        access = self.links.access
        record = portfolio_records(portfolio).known.get(record_hash)
        if record is None:
            return "withheld" if record_hash in portfolio.ended else "unknown"
        is_lasting = record.kind in access.contents.record_schema.lasting
        return None if is_lasting and access.shown_to(audience, portfolio, [record]) else "withheld"

    def _add(self, terms: LinkTerms, record: Record, leaf: Leaf, maker: bytes, day: int) -> LinkState | None:
        """Store a new link; return why that is not possible, or None."""
        if terms.who is None or terms.sealed_name is None or not is_bound(record.shown_part, terms.who):
            return "nameless"
        if self.links.has_lasting(record):  # with another key, which only a thief would choose
            return "ended"
        log = self.links.sequencer
        link = Link(
            pseudonym=record.pseudonym,
            slip="",
            maker=maker,
            place=Place(log.origin.era, log.state.size),
            terms={"records": record.hash, "who": terms.who, "sealed_name": terms.sealed_name, "lasting": 1},
        )
        until = last_day(self.retention.versions(day), record, leaf.day)
        assert until is not None, "the record schema has the kind"
        if not self.links.add_lasting(terms.key, link, until):
            return "withheld"
        loss = self.links.losses.newest
        if loss and leaf.header.created_day > loss.day:  # an older record may have had a link that was ended
            self.links.losses.note_wanted(SharedItem("link", terms.key))
        return None
