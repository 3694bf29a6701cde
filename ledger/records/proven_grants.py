"""Checks the grants in a proof of an erasure by their signatures alone, without the log.

A registrar or the root key signs a grant, and the node has neither key. So a node can conceal that a grant
was revoked, but cannot invent a member of staff.
"""

from __future__ import annotations

from collections.abc import Set

from ledger.crypto import is_signature
from ledger.errors import LedgerError
from ledger.governance.authorization import EARLY_DAYS
from ledger.governance.events import Grant, parse_governance, parse_scope, scope_commitment
from ledger.log.leaf import own_violations, parse_leaf
from ledger.records.erasure import ErasureProof, StaffRight


def proven_rights(
    proof: ErasureProof, ledger_id: bytes, agency: str, grantors: Set[bytes]
) -> list[StaffRight]:
    """Return the rights in a proof that one of the keys ``grantors`` has signed. Skip all other grants."""
    rights = list[StaffRight]()
    for raw, opening in proof.grants:
        try:
            leaf, scope = parse_leaf(raw), parse_scope(opening)
            events = [parse_governance(body) for body in leaf.entry.bodies]
        except LedgerError:
            continue
        header = leaf.header
        if not header.is_public or (header.ledger_id, header.agency) != (ledger_id, agency):
            continue
        is_signed = header.author in grantors and is_signature(*leaf.entry.signed_message)
        if own_violations(leaf, is_signed=is_signed):
            continue
        rights += [
            StaffRight(
                key=grant.key, scope=scope, days=range(grant.valid_from - EARLY_DAYS, grant.valid_until + 1)
            )
            for grant in events
            if isinstance(grant, Grant) and grant.scope == scope_commitment(opening)
        ]
    return rights
