"""Tells a registrar which schools and issuers exist, what they are called, and who has rights there.

The answers come from the log and `read_scopes`, so they are the same for a restored registrar and for a
successor. The outbox adds the grants that are still on their way to the log.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from ledger.crypto import SigningKey
from ledger.errors import LedgerError
from ledger.governance.authorization import Authority, trusted_grants
from ledger.governance.public_records import Governance, Grant, Revoke, parse_governance
from ledger.log.layout import Progress
from ledger.origin import parse_origin
from ledger.records.rights import is_person
from ledger.schema.vocabulary import Scope, UnitDetails, shape_of
from node.admin.staff.grants import AgencyDirectory, newest_authority, stored_authority
from pledger.errors import Usage
from pledger.workspace.sync.checked_log import Warn


@dataclass(frozen=True, slots=True, kw_only=True)
class Schools:
    """The schools and issuers of an agency, by their codes."""

    granted: Sequence[tuple[bytes, Scope]]
    """Each granted key with its rights, the oldest first, also if the key was revoked later."""
    revoked: frozenset[bytes]
    void: Sequence[Scope]
    """The registrar's own grants that a repair has voided. She need not type their names again."""

    def about(self, unit: str) -> UnitDetails | None:
        """Return title, town and telephone in the newest grant for a school or issuer, or None."""
        scopes = (*self.void, *(scope for _, scope in self.granted))
        return next((scope.about for scope in reversed(scopes) if scope.unit == unit and scope.about), None)

    def check_code(self, unit: str) -> None:
        """Raise `Usage` if a code looks like that of another school, whose portfolios it would not find."""
        for key, scope in self.granted:
            if key not in self.revoked and scope.unit != unit and shape_of(scope.unit) == shape_of(unit):
                raise Usage(
                    "{unit} looks like the existing code {other}, but uses different characters (some "
                    "Russian and Latin letters look alike). Copy the existing code, or give this school "
                    "another code",
                    unit=unit,
                    other=scope.unit,
                )

    def with_keys(self, keys: Sequence[bytes], scope: Scope) -> Schools:
        """Return the schools as they are after these keys were granted ``scope``."""
        return replace(self, granted=[*self.granted, *((key, scope) for key in keys)])

    def count_people(self, unit: str) -> int:
        """Count a school's granted keys, except those of automatic imports. Some tasks need two people."""
        here = {key for key, scope in self.granted if scope.unit == unit}
        feeds = {key for key, scope in self.granted if not is_person(scope)}
        return len(here - feeds - self.revoked)


def read_schools(
    agency: AgencyDirectory, registrar: SigningKey, authority: Authority, scopes: Mapping[bytes, Scope]
) -> Schools:
    """Return the schools in the log's ``authority``, whose ``scopes`` come from `read_scopes`."""
    placed = (placed for key in authority.grants for placed in trusted_grants(authority, key))
    trusted = [placed.grant for placed in sorted(placed, key=lambda placed: placed.place)]
    logged = {placed.grant for of_key in authority.grants.values() for placed in of_key}
    signed = list(_signed(agency, registrar))
    own = [record for record in signed if isinstance(record, Grant)]
    grants = [*trusted, *(grant for grant in own if grant not in logged)]
    void = logged.difference(trusted)
    return Schools(
        granted=[(grant.key, scopes[grant.scope]) for grant in grants if grant.scope in scopes],
        revoked=frozenset([*authority.revoked, *(one.key for one in signed if isinstance(one, Revoke))]),
        void=[scopes[grant.scope] for grant in own if grant in void and grant.scope in scopes],
    )


def _signed(agency: AgencyDirectory, registrar: SigningKey) -> Iterator[Governance]:
    for stored in agency.outbox(registrar).entries():
        if stored.state != "refused":
            yield from map(parse_governance, stored.submission.entry.bodies)


def known_authority(agency: AgencyDirectory, progress: Progress, warn: Warn) -> Authority:
    """Return the keys and grants in the agency's log, as far as they can be read while the node is down."""
    with suppress(LedgerError):  # sending the grant reports what is wrong with the node
        return newest_authority(agency, progress, warn)
    with suppress(LedgerError):
        return stored_authority(agency)
    return Authority(origin=parse_origin(agency.target.log.name), rosters={})
