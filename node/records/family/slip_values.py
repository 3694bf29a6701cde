"""Describes slips: to whoever has the paper, to the family, and to the school's clerks."""

import datetime
from typing import Any

from ledger.records.paper import NUMBER_DIGITS
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import (
    KEY_KIND,
    Envelope,
    PortfolioRecords,
    envelope_of,
    slip_id,
    slip_number,
    slip_of,
)
from ledger.records.rights import WORKING, is_coming_of_age_slip, last_day_of, replaced_on, slip_state


def all_family_keys(portfolio: Portfolio) -> list[Record]:
    """Return the newest key of each access slip that the family ever had, including ended slips."""
    ended = (key for key, _ in portfolio_records(portfolio).ended_keys())
    return [*(record for record in portfolio.live.values() if record.kind == KEY_KIND), *ended]


def printed_key_state(key: bytes, held: PortfolioRecords, today: datetime.date) -> dict[str, Any]:
    """Return whether the printed access slip with this key is ready, opened, expired, ended or stolen.

    Anybody who has found the paper may know the state.
    """
    record = held.key_record(key)
    slip = None if record is None else held.printed(slip_of(record))
    if slip is None or held.is_stolen(slip):
        return state_value("stolen")
    for ended, after in held.ended_keys():
        if slip_of(ended) == slip_of(slip):
            ending = envelope_of(after)
            state = "of_age" if is_coming_of_age_slip(after) else "ended"
            return state_value(state, on=ending.day, hour=ending.hour)
    if slip.hash in held.ended:
        opened = envelope_of(held.ended[slip.hash][1])
        return state_value("opened", on=opened.day, hour=opened.hour)
    match slip_state(slip, held, today):
        case "replaced":
            return state_value("ended", on=replaced_on(slip, held))
        case "lapsed":
            return state_value("lapsed", on=last_day_of(slip.period))
    return state_value("ready", until=max(today, last_day_of(slip.period)))


def state_value(
    state: str, *, on: datetime.date | None = None, until: datetime.date | None = None, hour: int = 0
) -> dict[str, Any]:
    """Return the answer to ``slip_state``."""
    days = {"on": on.isoformat() if on else "", "until": until.isoformat() if until else ""}
    return {"state": state, "hour": hour, **days}


def key_value(record: Record, held: PortfolioRecords, today: datetime.date) -> dict[str, Any]:
    """Describe the slip whose newest key is in ``record``: its holder and rights, its state, and its days."""
    fields = record.fields
    slip = slip_of(record)
    state = "ended" if held.is_stolen(record) else slip_state(record, held, today)
    opened = _opening_of(slip, held)
    last = last_day_of(record.period)
    until = max(today, last) if state == "ready" else last
    return {
        "slip": slip,
        "number": slip_number(slip),
        "holder": fields["holder"],
        "scope": fields["scope"],
        "state": state,
        "is_open": int(opened is not None),
        "is_ended": int(state not in WORKING),
        "opened_on": opened.day.isoformat() if opened else "",
        "until": "" if opened else until.isoformat(),
    }


def opened_hour(record: Record, held: PortfolioRecords) -> int:
    """Return the hour in which the slip of a key was first opened, or 0."""
    opened = _opening_of(slip_of(record), held)
    return opened.hour if opened else 0


def _opening_of(slip: str, held: PortfolioRecords) -> Envelope | None:
    keys = (key for key in held.all_keys() if key.fields["made_by"] == "family" and slip_of(key) == slip)
    return min(map(envelope_of, keys), key=lambda asked: asked.created_ms, default=None)


def waiting_value(request: Envelope, last_day: datetime.date) -> dict[str, Any]:
    """Describe a slip that a colleague has to confirm by ``last_day``, with the fields of `key_value`."""
    slip = slip_id(request.arguments["key"])
    return {
        "slip": slip,
        "number": slip_number(slip),
        "holder": request.arguments["holder"],
        "scope": request.arguments["scope"],
        "state": "waits",
        "is_open": 0,
        "is_ended": 0,
        "opened_on": "",
        "until": last_day.isoformat(),
        "request": request.id.hex()[:NUMBER_DIGITS],
    }
