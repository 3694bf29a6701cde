"""Shows staff a pupil's whole portfolio at their school, as far as their grants allow.

The rights are those of a single `RecordAccess.read`, and the family learns of the reading in the same way.
A family's slips and acts are left out: staff ask for them with ``family``, which hides who made which
request.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ledger.governance.authorization import Author
from ledger.records.access import Reader
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import Envelope
from ledger.records.rights import is_kept_by, is_person
from ledger.records.state import RecordState
from ledger.schema.record_types import is_written_by_staff
from ledger.schema.vocabulary import PURPOSES, Scope
from node.records.access.read import ACCESS, RecordAccess


def show_portfolio(
    access: RecordAccess, asked: Envelope, author: Author, pseudonym: bytes, hour: int
) -> dict[str, Any] | None:
    """Return the live records that ``author`` may read in a pupil's portfolio.

    On return the access record is safe on disk. Return None for an unknown pupil, and for a portfolio of
    another school, unless the author's issuer has results there.
    """
    scopes = list(filter(is_person, access.admission().scopes_of(author)))
    keeping = [scope for scope in scopes if is_kept_by(pseudonym, scope.unit)]
    near = [*keeping, *(scope for scope in scopes if scope.is_issuer)]
    if not near:  # another school's portfolio: do not read it, and do not tell its family who asked
        access.count_unknown(hour)
        return None
    portfolio = access.portfolio(pseudonym)
    records, reader = _readable(access, portfolio, author, near)
    basis = {} if records else {"basis_ref": portfolio.record_schema.kinds[ACCESS].act}
    noted = access.access_record(asked, pseudonym, records, reader, hour=hour, outcome="shown", **basis)
    if (
        not (keeping or records)
        or noted is None
        or not access.write_access(asked, portfolio, noted, hour, is_counted=True)
    ):
        access.count_unknown(hour)
        return None
    states = access.states(portfolio)  # the news tell a school only of objections to its own records
    objected = sorted(record.hash for record in records if states.of(record, RecordState.OBJECTED))
    return {"records": rows_of(access, records), "objected": objected}


def _readable(
    access: RecordAccess, portfolio: Portfolio, author: Author, scopes: Sequence[Scope]
) -> tuple[list[Record], Reader]:
    """Return the facts that any of ``scopes`` shows for any purpose, and the reader who sees most kinds."""
    kinds = {name for name, kind in portfolio.record_schema.kinds.items() if is_written_by_staff(kind)}
    facts = [record for record in portfolio_records(portfolio).known.values() if record.kind in kinds]
    own = access.own_in(portfolio, author)
    records = dict[bytes, Record]()
    kinds_seen = dict[Reader, int]()
    for purpose in PURPOSES:
        for scope in scopes:
            reader = Reader(scope=scope, purpose=purpose, own=own)
            shown = access.shown_to(reader, portfolio, facts)
            records |= {record.hash: record for record in shown}
            kinds_seen[reader] = len({record.kind for record in shown})
    return list(records.values()), max(kinds_seen, key=lambda reader: kinds_seen[reader])


def rows_of(access: RecordAccess, records: list[Record]) -> list[list[bytes]]:
    """Return ``[owner part, shown part, entry id, author]`` for each logged record, the oldest first."""
    leaves = access.leaves_of({record.hash for record in records})
    logged = [(record, leaf) for record in records if (leaf := leaves.get(record.hash))]
    return [
        [record.owner_part, record.shown_part, leaf.header.entry_id, leaf.header.author]
        for record, leaf in sorted(logged, key=lambda pair: pair[1].received_hour)
    ]
