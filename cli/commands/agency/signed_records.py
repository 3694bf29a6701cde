"""Describes the records that a root key is about to sign. Every command shows them before it signs."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from cli.terminal.options import is_typed
from cli.wording.answer import Table
from ledger.days import hour_text
from ledger.forks.branches import START
from ledger.forks.reasons import AFTER_A_THEFT
from ledger.governance.public_records import (
    KEYS_MAX,
    Adopt,
    Card,
    Governance,
    Reconcile,
    Revoke,
    parse_governance,
)
from ledger.origin import Head, Place, format_place, parse_origin
from node.directory.config import Config
from node.reconcile.new_era import PlannedEra
from node.service.agency_files import has_new_root_key
from pledger.i18n import say

_Rows = Iterator[tuple[str, str]]


def records_table(ledger_id: bytes, records: Sequence[Governance], before: Card | None = None) -> Table:
    """Return every field of ``records``, unshortened. Keys and addresses that ``before`` lacks are marked."""
    rows = [(say("ledger id"), ledger_id.hex())]
    agency = next((parse_origin(card.origin).agency for card in records if isinstance(card, Card)), "")
    for record in records:
        rows += _rows(record, agency, before)
    return Table(columns=[say("what"), say("value")], rows=rows, title=say("The root key signs:"))


def plan_table(era: PlannedEra, *, is_full: bool) -> Table:
    """Return the table of a repair's opening, with the revocations that it moves and the entries it rejects.

    Unless ``is_full``, leave out the node's keys and the hashes, which nobody could compare with anything.
    """
    records = list(map(parse_governance, era.plan.all_bodies))
    entries = [
        (say("moved revocation"), _revoke_text(revoke, era.origin.agency))
        for revoke in era.plan.moved_revokes()
    ]
    entries += [
        (say("reject the entry"), f"{entry.entry_id.hex()[:16]} ({entry.rule})")
        for entry in era.plan.lists.rejected
    ]
    table = records_table(era.ledger_id, records)
    if is_full:
        return replace(table, rows=[*table.rows, *entries])
    rows = [*_decision_rows(records, era.origin.agency), *entries]
    return replace(table, rows=rows, title=say("The root key signs (-v shows all keys and hashes):"))


def needs_full_table(config: Config, reason_code: str) -> bool:
    """Return whether to show all keys and hashes: with ``-v``, after a theft, and with a new root key."""
    return is_typed("verbose") or reason_code in AFTER_A_THEFT or has_new_root_key(config)


def decisions_of(era: PlannedEra) -> list[Governance]:
    """Return the records of a repair without the fields that change while a node simply goes on working."""
    decisions = list[Governance]()
    for record in map(parse_governance, era.plan.all_bodies):
        match record:
            case Reconcile():
                decisions.append(replace(record, kept=START, hour=0))
            case Adopt():
                decisions.append(replace(record, cards={}))
            case _:
                decisions.append(record)
    return decisions


def _decision_rows(records: Iterable[Governance], agency: str) -> _Rows:
    """Yield the rows that give somebody power or take it away."""
    for record in records:
        if isinstance(record, Card):
            yield from ((say("registrar keys"), key.hex()) for key in record.registrar_keys)
            yield from ((say("addresses"), url) for url in record.urls)
            yield from _dropped_rows(record, agency)
        elif not isinstance(record, Adopt | Reconcile):
            yield from _rows(record, agency, None)


def _rows(record: Governance, agency: str, before: Card | None) -> _Rows:
    match record:
        case Card():
            yield from _card_rows(record, before)
            yield from _dropped_rows(record, agency)
        case Adopt():
            yield from _adopt_rows(record)
        case Reconcile():
            yield from _reconcile_rows(record)
        case Revoke():
            yield say("revoke the staff key"), _revoke_text(record, agency)
        case _:
            raise AssertionError(record.kind)  # a new kind of draft needs its rows first


def _card_rows(card: Card, before: Card | None) -> _Rows:
    yield say("ledger/agency/era"), card.origin
    yield say("card number"), str(card.number)
    if card.prev is not None:
        yield say("previous card"), card.prev.hex()
    old_values = _card_values(before or card)
    for what, values in _card_values(card).items():
        for value in values:
            yield what if value in old_values[what] else say("{what} (new)", what), value


def _dropped_rows(card: Card, agency: str) -> _Rows:
    for key, place in card.void_from.items():
        yield say("cancel the grants made by"), _since_text(key, agency, place)
    if len(card.system_keys) == KEYS_MAX:
        yield say("system keys left out"), say("all older keys; a repair cannot move their entries")


def _adopt_rows(adopt: Adopt) -> _Rows:
    yield say("roster version"), _with_hash(adopt.version, adopt.hash)
    for agency, pin in adopt.cards.items():
        if pin is not None:
            yield say("card of {agency}", agency), _with_hash(*pin)
    if unknown := [agency for agency, pin in adopt.cards.items() if pin is None]:
        yield say("cards not known yet"), ", ".join(unknown)


def _reconcile_rows(reconcile: Reconcile) -> _Rows:
    yield say("reason for the repair"), reconcile.reason_code
    yield say("the era begins (UTC)"), hour_text(reconcile.hour)
    yield say("keep the log up to"), _head_text(reconcile.kept)
    for head in reconcile.closes:
        yield say("close the branch"), _head_text(head)
    yield say("entries to move"), _with_hash(*reconcile.moved)
    yield say("entries to reject"), _with_hash(*reconcile.rejected)


def _head_text(head: Head) -> str:
    return say("era {era}, size {size}, root {root}", era=head.era, size=head.size, root=head.root.hex())


def _with_hash(number: int, digest: bytes) -> str:
    return say("{number}, hash {hash}", number=number, hash=digest.hex())


def _card_values(card: Card) -> dict[str, list[str]]:
    return {
        say("log key"): [card.log_key.hex()],
        say("witness key"): [card.witness_key.hex()],
        say("node key"): [card.node_key.hex()],
        say("system keys"): [key.hex() for key in card.system_keys],
        say("sealing key"): [card.sealing_key.hex()],
        say("registrar keys"): [key.hex() for key in card.registrar_keys],
        say("addresses"): list(card.urls),
    }


def _revoke_text(revoke: Revoke, agency: str) -> str:
    return (
        revoke.key.hex()
        if revoke.suspect_from is None
        else _since_text(revoke.key, agency, revoke.suspect_from)
    )


def _since_text(key: bytes, agency: str, place: Place) -> str:
    return say("{key} since {place}", key=key.hex(), place=format_place(agency, place))
