"""Finds what stolen keys have done in the name of a family: its requests, and its slips.

The node writes most of these records itself, so no school's computer has them.
"""

from __future__ import annotations

from collections.abc import Iterator

from ledger.records.paper import scan_of
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND, PortfolioRecords, envelope_of, slip_of, wish_in
from ledger.records.wishes import disputes
from ledger.schema.record_types import is_withdrawal
from pledger.protocol.refetch import SuspectAct


def suspect_acts(portfolio: Portfolio) -> list[tuple[Record, SuspectAct]]:
    """Return each suspect act that still has an effect, with the request or slip that it is about."""
    return [*_requests(portfolio), *_slips(portfolio)] if portfolio.stolen else []


def _requests(portfolio: Portfolio) -> Iterator[tuple[Record, SuspectAct]]:
    """Yield the suspect requests that nobody has ended, and the suspect withdrawals of sound requests."""
    held = portfolio_records(portfolio)
    disputed = {objection.hash: (record.hash,) for record, objection in disputes(portfolio)}
    sound = [
        wish_in(asked) for act, asked in held.acts() if act.hash in held.live and not held.is_suspect(act)
    ]
    of_consents = {bytes.fromhex(end.fields["target"]): end for end in held.live_of("consent_withdrawal")}
    for act, asked in held.acts():
        if act.kind in (KEY_KIND, "consent_withdrawal"):
            continue
        _, ending = held.ended.get(act.hash, (None, of_consents.get(act.hash)))
        if ending is None:
            if held.is_suspect(act) and (act.kind != "objection" or act.hash in disputed):
                yield act, _described(act, act, held, disputed.get(act.hash, ()))
        elif _is_withdrawn_by(ending) and held.is_suspect(ending) and wish_in(asked) not in sound:
            yield act, _described(ending, act, held, _target_of(act))


def _is_withdrawn_by(ending: Record) -> bool:
    return ending.kind == "consent_withdrawal" or is_withdrawal(ending.fields)


def _target_of(act: Record) -> tuple[bytes, ...]:
    return (bytes.fromhex(act.fields["target"]),) if act.kind == "objection" else ()


def _described(
    suspect: Record, act: Record, held: PortfolioRecords, records: tuple[bytes, ...]
) -> SuspectAct:
    """Describe a ``suspect`` record: the request ``act``, or its withdrawal. No recipient is named."""
    asked = envelope_of(act)
    action, arguments = wish_in(asked)
    scan = scan_of(act) or b""
    slip = held.asker_of(act)
    return SuspectAct(
        id=suspect.hash,
        pseudonym=act.pseudonym,
        sort="request" if suspect is act else "lifted",
        on=envelope_of(suspect).day.isoformat(),
        slip=slip if scan and slip in held.slips() else "",
        action=action,
        arguments={} if act.kind == "consent" else dict(arguments),
        scan=scan,
        signed_on=asked.arguments.get("signed_on", ""),
        records=records,
    )


def _slips(portfolio: Portfolio) -> Iterator[tuple[Record, SuspectAct]]:
    """Yield the slips that a stolen key has printed and nobody has cancelled, and those that it has ended."""
    held = portfolio_records(portfolio)
    for key in held.live_of(KEY_KIND):
        if held.is_stolen(key):
            yield key, SuspectAct(id=key.hash, pseudonym=key.pseudonym, sort="slip", slip=slip_of(key))
    for key, ending in held.ended_keys():
        if ending.hash in held.stolen:
            on = envelope_of(ending).day.isoformat()
            yield (
                key,
                SuspectAct(id=key.hash, pseudonym=key.pseudonym, sort="ended_slip", on=on, slip=slip_of(key)),
            )
