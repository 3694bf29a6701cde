"""Finds the records of a portfolio that the family disputes or has asked to erase."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Iterator, Mapping, Set

from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.rights import destroyed_on, is_in_force
from ledger.schema.record_types import is_withdrawal, usual_mark


def open_objections(portfolio: Portfolio) -> dict[bytes, Record]:
    """Return the family's unresolved objection to each disputed record, by the hash of the record."""
    return {record.hash: objection for record, objection in disputes(portfolio)}


def disputes(portfolio: Portfolio) -> Iterator[tuple[Record, Record]]:
    """Yield each record that the family disputes, with the open objection. Both parents may dispute a record.

    An objection closes when the school corrects the record to the mark that the family named. After a
    different correction the objection applies to the corrected record. The same holds if the school withdrew
    the record and recorded the fact again.
    """
    for objection in portfolio.live.values():
        if objection.kind == "objection":
            record = current_version(portfolio, bytes.fromhex(objection.fields["target"]))
            right = objection.fields.get("right")
            if record is not None and (
                right is None or record.fields.get("value") != usual_mark(right, record.fields.get("scale"))
            ):
                yield record, objection


def answered_on(records: Iterable[Record], asked: Mapping[bytes, str]) -> dict[bytes, str]:
    """Return the day (ISO) on which the school confirmed each disputed record, by the hash of the record.

    ``asked`` has the days of the objections. A reply from before the objection does not count.
    """
    replies = [
        (bytes.fromhex(record.fields["target"]), record.fields["date"])
        for record in records
        if record.kind == "reply"
    ]
    return {name: day for name, day in sorted(replies) if name in asked and day >= asked[name]}


def current_version(portfolio: Portfolio, name: bytes) -> Record | None:
    """Return the live version of the record with this hash, or None if the record was withdrawn."""
    while name not in portfolio.live:
        old, after = portfolio.ended.get(name, (None, None))
        if after is None:
            return None
        if not is_withdrawal(after.fields):
            name = after.hash
            continue
        of_kind = portfolio_records(portfolio).live_of(old.kind) if old else ()
        return next((record for record in of_kind if old and record.fields == old.fields), None)
    return portfolio.live[name]


def erased_on(
    portfolio: Portfolio, today: datetime.date, suspended: Set[bytes] = frozenset()
) -> dict[bytes, str]:
    """Return the day of destruction for each record that the family has asked to erase.

    The result maps record hashes to days (ISO). A day is "" until every parent with a slip has asked. The
    requests with the hashes in ``suspended`` hide their records, but count for no parent: the node may have
    forgotten that they were taken back. So do the forms that a stolen staff key has entered or confirmed.
    """
    held = portfolio_records(portfolio)
    asked = dict[tuple[str, str], list[Record]]()
    for act in held.live_of("request"):
        for group in held.groups_to_erase(act) if is_in_force(act, held) else ():
            asked.setdefault(group, []).append(act)
    groups_of = dict[bytes, tuple[tuple[str, str], ...]]()  # several if a correction changed the school year
    for group in asked:
        for name in held.erasable[group]:
            groups_of[name] = (*groups_of.get(name, ()), group)
    days = dict[tuple[tuple[str, str], ...], str]()
    uncounted = held.stolen | suspended
    for groups in set(groups_of.values()):
        counted = [act for group in groups for act in asked[group] if act.hash not in uncounted]
        days[groups] = destroyed_on(counted, held, today) if counted else ""
    return {name: days[groups] for name, groups in groups_of.items()}
