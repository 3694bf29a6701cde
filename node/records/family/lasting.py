"""Stores the links of lasting records, which work for as long as their records are kept.

Each record has one link, which all colleagues derive alike (`ledger.records.naming`). So a link that is known
is never stored again, and asking again cannot bring an ended link back.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from itertools import pairwise

from ledger.days import HOURS_A_DAY
from ledger.governance.authorization import Author
from ledger.log.leaf import Leaf
from ledger.proofs.record_proof import parse_record_proof
from ledger.records.access import Anybody
from ledger.records.naming import is_bound, is_signed_name
from ledger.records.open_badge import Holder
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import Envelope
from ledger.records.retention import SeenSchema, last_day, shortenings
from node.own_log.sequencer import Sequencer
from node.records.access.access_log import CERTIFICATE, AccessLog
from node.records.access.portfolios import Portfolios
from node.records.erasure.retention import Retention
from node.records.family.links import Links
from node.records.family.stored_links import Link
from node.records.store.losses import Losses
from node.records.store.record_stores import RecordStores
from node.scheduler import Steps
from pledger.protocol.lasting import IssuedLink, LinkState, LinkTerms
from pledger.protocol.resend import SharedItem


@dataclass(frozen=True, slots=True)
class LastingLinks:
    """Answers the action ``issue``, and finds the record for a ``named_award``."""

    stores: RecordStores
    portfolios: Portfolios
    access_log: AccessLog
    sequencer: Sequencer
    losses: Losses
    links: Links
    retention: Retention

    def issue(
        self, asked: Envelope, author: Author, wanted: Sequence[LinkTerms], hour: int
    ) -> list[IssuedLink]:
        """Store the new links in a single transaction, and return the state of each link.

        The caller has checked that ``author`` is a clerk of these people's organisation.
        """
        day = hour // HOURS_A_DAY
        audience = Anybody(given_by=self.stores.scopes_of(author))
        leaves = self.portfolios.leaves_of({terms.record for terms in wanted})
        portfolios = {terms.pseudonym: self.portfolios.of(terms.pseudonym) for terms in wanted}
        issued = list[IssuedLink]()
        disclosed = list[Record]()
        with self.stores.database.transaction():
            for terms in wanted:
                portfolio = portfolios[terms.pseudonym]
                leaf = leaves.get(terms.record)
                fault = self._fault_of(terms.record, portfolio, audience) if leaf else "unknown"
                if leaf and not fault and not self.links.is_known(terms.key):
                    record = portfolio.live[terms.record]
                    fault = self._add(terms, record, leaf, asked.key, day)
                    disclosed += [] if fault else [record]
                issued.append(IssuedLink(fault, b"") if fault else self.links.issued(terms, portfolio, day))
        self.access_log.note_confirmed(asked, author, disclosed, hour, basis_ref=CERTIFICATE)
        return issued

    def record_of(self, key: bytes, holder: Holder, hour: int) -> Record | None:
        """Return the record that a lasting link shows, if it was signed with this name; count an opening."""
        proof = self.links.answer(key, hour).get("proof")
        record = self.stores.held(parse_record_proof(proof.encode()).record_hash) if proof else None
        return record if record and is_signed_name(record.shown_part, *holder) else None

    def follow_retention(self, day: int) -> Steps[None]:
        """Let the links last as long as their records, if a vote has lengthened a retention."""
        versions = self.retention.versions(day)
        if any(
            shortenings(after.record_schema, before.record_schema) for before, after in pairwise(versions)
        ):
            yield from self.links.extend_lasting(day, partial(self._last_day_of, versions))

    def _last_day_of(self, versions: Sequence[SeenSchema], record_hash: bytes) -> int | None:
        record = self.stores.held(record_hash)
        leaf = self.portfolios.leaves_of({record_hash}).get(record_hash)
        return last_day(versions, record, leaf.day) if record and leaf else None

    def _fault_of(self, record_hash: bytes, portfolio: Portfolio, audience: Anybody) -> LinkState | None:
        """Return why a record can have no link now, or None."""
        record = portfolio_records(portfolio).known.get(record_hash)
        if record is None:
            return "withheld" if record_hash in portfolio.ended else "unknown"
        is_lasting = record.kind in self.portfolios.record_schema.lasting
        return None if is_lasting and self.portfolios.shown_to(audience, portfolio, [record]) else "withheld"

    def _add(self, terms: LinkTerms, record: Record, leaf: Leaf, maker: bytes, day: int) -> LinkState | None:
        """Store a new link; return why that is not possible, or None."""
        if terms.who is None or terms.sealed_name is None or not is_bound(record.shown_part, terms.who):
            return "nameless"
        if self.links.has_lasting(record):  # with another key, which only a thief would choose
            return "ended"
        link = Link(
            pseudonym=record.pseudonym,
            slip="",
            maker=maker,
            place=self.sequencer.end,
            terms={"records": record.hash, "who": terms.who, "sealed_name": terms.sealed_name, "lasting": 1},
        )
        until = last_day(self.retention.versions(day), record, leaf.day)
        assert until is not None, "the record schema has the kind"
        if not self.links.add_lasting(terms.key, link, until):
            return "withheld"
        loss = self.losses.newest
        if loss and leaf.header.created_day > loss.day:  # an older record may have had a link that was ended
            self.losses.note_wanted(SharedItem("link", terms.key))
        return None
