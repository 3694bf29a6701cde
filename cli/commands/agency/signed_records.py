"""Describes the records that a root key is about to sign. Every command shows them before it signs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from cli.wording.answer import Table
from ledger.forks.repair import OpeningPlan
from ledger.governance.events import Adopt, Card, Governance, Revoke, parse_governance
from ledger.origin import Place
from pledger.i18n import say


def records_table(records: Iterable[Governance], before: Card | None = None) -> Table:
    """Return each key, address and revocation in ``records``. What the card ``before`` lacks is marked."""
    rows = [row for record in records for row in _rows(record)]
    if before is not None:
        old = set(_rows(before))
        rows = [(what if (what, value) in old else say("{what} (new)", what), value) for what, value in rows]
    return Table(columns=[say("what"), say("value")], rows=rows, title=say("The root key signs:"))


def plan_table(plan: OpeningPlan) -> Table:
    """Return the table of a repair's opening, with the revocations in the entries that it moves."""
    table = records_table(map(parse_governance, plan.all_bodies))
    moved = [[say("moved revocation"), _revoke_text(revoke)] for revoke in plan.moved_revokes()]
    return replace(table, rows=[*table.rows, *moved])


def _rows(record: Governance) -> Iterator[tuple[str, str]]:
    match record:
        case Card():
            for what, values in _card_values(record).items():
                yield from ((what, value) for value in values)
            for key, place in record.void_from.items():
                yield say("cancel the grants made by"), _since_text(key, place)
        case Adopt():
            yield say("roster version"), str(record.version)
        case Revoke():
            yield say("revoke the staff key"), _revoke_text(record)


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


def _revoke_text(revoke: Revoke) -> str:
    return revoke.key.hex() if revoke.suspect_from is None else _since_text(revoke.key, revoke.suspect_from)


def _since_text(key: bytes, place: Place) -> str:
    return say("{key} since {era}:{index}", key=key.hex(), era=place.era, index=place.index)
