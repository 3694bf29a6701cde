"""Decides which records of a portfolio are shown to people outside the child's family.

They are staff and auditors with a grant, staff of another agency with whom the family shares records, and
everybody who has a link or a proof.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from ledger.records.portfolio import Portfolio, consent_fault
from ledger.records.record import Record
from ledger.records.record_types import Kind, applied_kind
from ledger.records.rights import may_read
from ledger.records.vocabulary import FAMILY_ROLES, Scope
from ledger.records.wishes import open_objections


@dataclass(frozen=True, slots=True, kw_only=True)
class Recipient:
    """A member of another agency's staff, to whom a family shows some records."""

    agency: str
    role: str
    consent: bytes
    """Hash of the record with the family's consent."""
    day: int
    """Day of the query, in days since 1970."""


def is_shown(portfolio: Portfolio, record: Record, scope: Scope, purpose: str) -> bool:
    """Return whether staff with the grant ``scope`` may read a pupil's record for ``purpose``. Corrected,
    withdrawn and erased records are never shown."""
    kind = portfolio.record_schema.kinds.get(record.kind)
    if kind is None or record.hash not in portfolio.live or _is_erased(portfolio, kind, record):
        return False
    return may_read(scope, kind, record, purpose)


def shared_with(portfolio: Portfolio, recipient: Recipient) -> dict[bytes, Record]:
    """Return the live records that a family shows to ``recipient``, by record hash.

    The consent shows only the kinds that it names. The family's objections and restrictions stay in force,
    also if the consent is newer.
    """
    if consent_fault(portfolio, recipient.consent, recipient.day):
        return {}
    consent = portfolio.live[recipient.consent].fields
    if consent["recipient"] != recipient.agency or recipient.role in FAMILY_ROLES:
        return {}
    return {
        record.hash: record
        for kind, record in _showable_records(portfolio)
        if record.kind in consent["kinds"] and (recipient.role, consent["purpose"]) in kind.readers
    }


def shown_to_anybody(portfolio: Portfolio) -> dict[bytes, Record]:
    """Return the live records that may be shown to anybody, by record hash."""
    return {record.hash: record for kind, record in _showable_records(portfolio) if is_open_to_all(kind)}


def is_open_to_all(kind: Kind) -> bool:
    """Return whether records of a kind may be shown to anybody.

    This is so if the record schema lets some role read the kind for admission.
    """
    return any(purpose == "admission" for _, purpose in kind.readers)


def is_showing_forbidden(portfolio: Portfolio) -> bool:
    """Return whether the family forbids the school to show any of the child's records to outsiders."""
    return any(portfolio.live[wish].fields.get("scope") == "showing" for wish in portfolio.wishes)


def _showable_records(portfolio: Portfolio) -> Iterator[tuple[Kind, Record]]:
    """Yield (kind, record) for each current record that may be shown outside the school.

    Records are left out if the family disputes them, has asked to erase them, or forbids all showing.
    """
    if is_showing_forbidden(portfolio):
        return
    disputed = open_objections(portfolio)
    for name, record in portfolio.live.items():
        kind = portfolio.record_schema.kinds.get(record.kind)
        if kind is not None and not _is_erased(portfolio, kind, record) and name not in disputed:
            yield kind, record


def _is_erased(portfolio: Portfolio, kind: Kind, record: Record) -> bool:
    """Return whether the family has asked to erase a record. Records that a law requires cannot be erased."""
    is_law = applied_kind(kind, record.fields).basis == "law"
    return not is_law and not portfolio.erased.isdisjoint({(kind.name, ""), (kind.name, record.period)})
