"""Builds the data for a family's page: records, slips, decisions and shares, and who has looked."""

from collections.abc import Sequence, Set
from dataclasses import asdict, dataclass
from typing import Any

from ledger.days import HOURS_A_DAY, day_number, day_of
from ledger.records import retention
from ledger.records.portfolio import (
    Portfolio,
    consent_fault,
    portfolio_records,
)
from ledger.records.portfolio_states import PortfolioStates
from ledger.records.record import Record
from ledger.records.requests import (
    KEY_KIND,
    Envelope,
    PortfolioRecords,
    slip_of,
)
from ledger.records.rights import (
    is_consent_or_erasure,
    may_see_recipient,
    may_take_back,
)
from ledger.records.state import Use
from ledger.schema.record_types import Kind, school_year
from ledger.schema.vocabulary import PURPOSES
from node.own_log.sequencer import Sequencer
from node.records.access.organisations import Organisations
from node.records.access.portfolios import Portfolios
from node.records.erasure.retention import Retention
from node.records.family.links import Links
from node.records.family.looks import look_value
from node.records.family.mark_counts import levels_of, years_of_marks
from node.records.family.outlook import UNDECIDED, Outlook, record_marks
from node.records.family.record_values import RecordValues
from node.records.family.shares import shares_of
from node.records.family.slip_values import all_family_keys, key_value, opened_hour
from node.records.store.access_journal import ACCESS, Visits
from node.records.store.losses import Losses, loss_value
from node.records.store.new_slips import is_new_slip
from node.records.store.record_stores import RecordStores
from node.scheduler import RECORDS_PER_STEP, Steps, listed


@dataclass(frozen=True, slots=True)
class FamilyView:
    """Describes a portfolio to the holder of a slip. It writes nothing, and the caller checks the right."""

    stores: RecordStores
    portfolios: Portfolios
    sequencer: Sequencer
    losses: Losses
    links: Links
    retention: Retention

    def outlook(self, key: Record, hour: int) -> Outlook:
        """Return the part that tells the holder of ``key`` where the decisions stand."""
        day = hour // HOURS_A_DAY
        return Outlook(
            stores=self.stores,
            portfolios=self.portfolios,
            losses=self.losses,
            links=self.links,
            pseudonym=key.pseudonym,
            key=key,
            day=day,
        )

    def restores(self, key: Record | None, visits: Sequence[int], hour: int) -> list[dict[str, str]]:
        """Return the data losses to report to a key's holder, once for each day and reason.

        A loss is reported until the end of the first later day on which the slip is used. ``visits`` are the
        hours at which the slip was used. A slip that is younger than a loss cannot have lost any requests.
        """
        if key is None or is_new_slip(self.losses, key):
            return []
        days = (visit // HOURS_A_DAY for visit in visits)
        last_visit = max((day for day in days if day < hour // HOURS_A_DAY), default=0)
        unreported = {
            (loss.day, loss.reason or ""): loss  # the loss that reaches back furthest stays
            for loss in sorted(self.losses.all(), key=lambda loss: -loss.since)
            if key.period <= school_year(day_of(loss.day)) and last_visit <= loss.day
        }
        return [loss_value(loss, loss.since) for _, loss in sorted(unreported.items())]

    def while_waiting(self, asked: Envelope, portfolio: Portfolio, key: Record, hour: int) -> dict[str, Any]:
        """Build the page's data while the school recovers from a data loss.

        The page shows only the slip's links, and the consents and erasure requests that the slip could undo.

        A court may have barred the holder since the backup, so the answer has no record about the child.
        """
        held = portfolio_records(portfolio)
        day = hour // HOURS_A_DAY
        secret = secret_consents(held, key)
        suspended = self.losses.suspended(held.live_of("request"))
        states = self.portfolios.states(portfolio, day)
        outlook = self.outlook(key, hour)
        acts = [
            act for act in held.live.values() if is_consent_or_erasure(act) and may_take_back(act, key, held)
        ]
        values = RecordValues(
            self.stores, self.portfolios, self.sequencer, states, acts, versions=self.retention.versions(day)
        )
        return {
            "waits": 1,
            **outlook.value_of(outlook.decisions(states)),
            **({"known": b""} if "known" in asked.arguments else {}),
            "restores": self.restores(key, [], hour),
            "agency": asked.agency,
            "today": day_of(day).isoformat(),
            "about": self.about(portfolio),
            "pupil": {"school": school_of(portfolio)},
            "key": key_value(key, held, day_of(day)),
            "records": [
                values.value_of(act)
                | {"is_suspended": int(act.hash in suspended)}
                | (without_recipient(act) if act.hash.hex() in secret else {})
                for act in acts
                if (
                    any(not states.obstacles(record, Use.FAMILY) for record in held.to_erase(act))
                    if act.kind == "request"
                    else not consent_fault(portfolio, act.hash, day)
                )
            ],
            "links": self.links.list_for_page(key, states, [slip_of(key)], day),
            "ended_links": self.links.list_ended(key, held, [slip_of(key)], day),
            "shares": [share for share in shares_of(states, key, self.losses, day) if share["actions"]],
        }

    def whole(
        self,
        asked: Envelope,
        states: PortfolioStates,
        key: Record,
        *,
        secret: Set[str],
        hour: int,
        visits: Visits,
    ) -> Steps[dict[str, Any]]:
        """Build the data for the family's page: the child's records, keys, shares, and who has read them.

        ``secret`` has the hashes of the consents whose recipient the holder may not know.
        """
        portfolio = states.portfolio
        held = portfolio_records(portfolio)
        record_schema = portfolio.record_schema
        records = _shown_to_family(states, record_schema.kinds.keys() - {ACCESS, KEY_KIND})
        looks = _shown_to_family(states, {ACCESS})
        today = day_of(hour // HOURS_A_DAY)
        outlook = self.outlook(key, hour)
        decisions = outlook.decisions(states)
        marks = record_marks(decisions)
        yield
        about_decisions = outlook.value_of(decisions)
        yield
        years = self.links.mark_counts(key.pseudonym, states).year_values(years_of_marks(records))
        versions = self.retention.versions(day_number(today))
        values = RecordValues(
            self.stores, self.portfolios, self.sequencer, states, records, versions=versions
        )
        shares = list(shares_of(states, key, self.losses, day_number(today)))
        known_givers = {share["record"].hex(): share["by"] for share in shares}
        givers = {consent: known_givers.get(consent, "family") for consent in secret}
        described = (
            {
                **values.value_of(record),
                **marks.get(record.hash, UNDECIDED),
                "may_undo": int(record.request is not None and may_take_back(record, key, held)),
                "was_seen": int(values.is_logged_before(record, visits.earlier_log_end)),
                **(without_recipient(record) if secret and record.hash.hex() in secret else {}),
            }
            for record in records
        )
        return {
            "agency": asked.agency,
            "today": today.isoformat(),
            "about": self.about(portfolio),
            "pupil": _pupil_value(portfolio),
            "key": key_value(key, held, today) | {"opened_hour": opened_hour(key, held)},
            "keys": [
                key_value(one, held, today) | {"opened_hour": opened_hour(one, held)}
                for one in all_family_keys(portfolio)
            ],
            "records": (yield from listed(described, RECORDS_PER_STEP)),
            **about_decisions,
            "undone": list(decisions.undone()),
            "looks": [
                look_value(
                    Organisations(self.sequencer, self.stores),
                    self.portfolios.record_schema,
                    look,
                    givers,
                    self.sequencer.origin.agency,
                )
                for look in looks
            ],
            "shares": shares,
            "years": years,
            "years_with_gaps": [year["period"] for year in years if year["has_gaps"]],
            "levels": levels_of(portfolio, records),
            "enrolled_on": portfolio.first_enrolled or "",
            "sharing": self._share_choices(),
            "shorter_retention": [
                asdict(change) | {"after": day_of(last).isoformat()}
                for change, last in retention.announced_shortenings(versions, day_number(today))
            ],
            "erasable": [name for name, kind in record_schema.kinds.items() if kind.basis != "law"],
        }

    def about(self, portfolio: Portfolio) -> dict[str, str]:
        """Return the registered name of the school that keeps a portfolio."""
        return asdict(Organisations(self.sequencer, self.stores).of_unit(school_of(portfolio)))

    def _share_choices(self) -> dict[str, Any]:
        """Return the agencies that a family can share records with, and the kinds for each purpose."""
        roster = self.sequencer.state.authority.roster
        kinds = self.portfolios.record_schema.kinds
        outside = {name: _purposes_outside(kind) for name, kind in kinds.items()}
        purposes = {purpose: [name for name in kinds if purpose in outside[name]] for purpose in PURPOSES}
        return {
            "agencies": list(roster.agencies) if roster else [],
            "purposes": {purpose: names for purpose, names in purposes.items() if names},
        }


def _shown_to_family(states: PortfolioStates, kinds: Set[str]) -> list[Record]:
    """Return the records of these kinds that the family may see, with their earlier versions."""
    known = portfolio_records(states.portfolio).known.values()
    return [record for record in known if record.kind in kinds and not states.obstacles(record, Use.FAMILY)]


def _pupil_value(portfolio: Portfolio) -> dict[str, Any]:
    """Return the pupil's school, stage and year of study, and the day of leaving."""
    enrolled = portfolio.enrolments[-1].fields if portfolio.enrolments else {}
    return {
        "school": school_of(portfolio),
        "left_on": portfolio.left_on,
        "stage": enrolled.get("stage", ""),
        "level": enrolled.get("class_level", 0),
    }


def school_of(portfolio: Portfolio) -> str:
    """Return the code of the pupil's last school; "" without an enrolment."""
    return str(portfolio.enrolments[-1].fields["org_id"]) if portfolio.enrolments else ""


def secret_consents(held: PortfolioRecords, key: Record) -> set[str]:
    """Return the hashes (hex) of consents whose recipient the holder of this family key may not know."""
    consents = (record for record in held.known.values() if record.kind == "consent")
    return {consent.hash.hex() for consent in consents if not may_see_recipient(consent, key, held)}


def without_recipient(consent: Record) -> dict[str, Any]:
    """Return the kinds and the dates of a consent, for people who may not know the recipient."""
    return {"fields": {name: consent.fields[name] for name in ("kinds", "valid_from", "valid_until")}}


def _purposes_outside(kind: Kind) -> set[str]:
    """Return the purposes for which people outside the pupil's school may read a kind."""
    return {purpose for _, purpose in kind.readers} - {"teaching", "portfolio"}
