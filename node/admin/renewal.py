"""Finds the grants that end soon, and those that a registrar can renew.

The log has a grant's key and days, but school and role only as a hash. So a registrar can read and renew only
the grants in the own outbox.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import date

from ledger.days import day_of
from ledger.governance.authorization import Authority
from ledger.governance.events import Grant, parse_governance, parse_scope, scope_commitment
from ledger.records.vocabulary import Scope
from ledger.sentence import Sentence
from pledger.workspace.outbox import Outbox
from pledger.workspace.own_rights import WARNING_DAYS, is_ending

LATE_DAYS = 30
"""Days after its end in which a grant is still renewed. A substitute of last spring gets no rights back."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownGrant:
    """A grant in the log. ``scope`` is None if another registrar has signed the grant."""

    key: bytes
    scope: Scope | None
    first_day: date
    last_day: date


def own_scopes(outbox: Outbox) -> dict[tuple[bytes, bytes], Scope]:
    """Return the content of the registrar's grants, by staff key and hash of the content.

    The key is part of the name, because a thief of another registrar's key can repeat a hash for any key.
    """
    scopes = dict[tuple[bytes, bytes], Scope]()
    for stored in outbox.entries():
        openings = {scope_commitment(opening): opening for opening in stored.submission.scopes}
        for record in map(parse_governance, stored.submission.entry.bodies):
            if isinstance(record, Grant):
                scopes[record.key, record.scope] = parse_scope(openings[record.scope])
    return scopes


def known_grants(authority: Authority, outbox: Outbox) -> Iterator[KnownGrant]:
    """Yield the grants of all keys that are not revoked, in the order in which each key got them."""
    scopes = own_scopes(outbox)
    for key in authority.grants:
        for placed in () if key in authority.revoked else authority.grants[key]:
            yield KnownGrant(
                key=key,
                scope=scopes.get((key, placed.grant.scope)),
                first_day=day_of(placed.grant.valid_from),
                last_day=day_of(placed.grant.valid_until),
            )


def renewable(grants: Sequence[KnownGrant], today: date, until: date) -> list[KnownGrant]:
    """Return the grants to renew: for each key and school those that end last, if that is before ``until``.

    An earlier role of a key does not come back, and neither does a grant that ended long ago.
    """
    last_days = dict[tuple[bytes, str], date]()
    for grant in grants:
        place = grant.key, _unit_of(grant)
        last_days[place] = max(grant.last_day, last_days.get(place, date.min))
    due = dict[object, KnownGrant]()
    for grant in grants:
        is_newest = grant.last_day == last_days[grant.key, _unit_of(grant)]
        is_recent = (today - grant.last_day).days <= LATE_DAYS
        if is_newest and is_recent and grant.last_day < until:
            due[grant.key, grant.scope and (grant.scope.unit, grant.scope.role, grant.scope.kinds)] = grant
    return list(due.values())


def _unit_of(grant: KnownGrant) -> str:
    return grant.scope.unit if grant.scope else ""


def ending_warnings(authority: Authority, today: date) -> list[str]:
    """Return a warning if the rights of some keys end within `WARNING_DAYS`. Needs only the public log."""
    last_days = (
        day_of(max(placed.grant.valid_until for placed in authority.grants[key]))
        for key in authority.grants
        if key not in authority.revoked
    )
    ending = [day for day in last_days if day >= today and is_ending(day, today)]
    if not ending:
        return []
    return [
        Sentence(
            "staff keys whose rights end within {days} days: {keys}, the first on {day}. Renew them: pledger "
            "staff renew --until DAY",
            WARNING_DAYS,
            len(ending),
            min(ending).isoformat(),
        )
    ]
