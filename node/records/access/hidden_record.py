"""Tells staff enough about a hidden record to withdraw it, on a computer that has no copy."""

from __future__ import annotations

from typing import Any

from ledger.governance.authorization import Author
from ledger.records.requests import Envelope
from ledger.records.rights import is_person, may_write
from ledger.records.state import Use
from ledger.schema.record_types import applied_kind
from node.records.access.read import RecordAccess


def describe_hidden(
    access: RecordAccess, asked: Envelope, author: Author, record_hash: bytes, hour: int
) -> dict[str, Any] | None:
    """Return what a withdrawal repeats of a record that ``author`` may withdraw but not read; else None.

    No field of the record is in the answer. The family sees that its content was refused.
    """
    if access.read(asked, author, record_hash, hour) or (record := access.held(record_hash)) is None:
        return None
    kind = applied_kind(access.contents.record_schema.kinds[record.kind], record.fields)
    scopes = filter(is_person, access.admission().scopes_of(author))
    if not any(may_write(scope, kind, record) for scope in scopes):
        return None
    states = access.states(access.portfolio(record.pseudonym))
    if states.obstacles(record, Use.WITHDRAW) or not states.obstacles(record, Use.READ):
        return None
    return {"record": [record.pseudonym, record.kind, record.period, record.basis.act, record.issuer]}
