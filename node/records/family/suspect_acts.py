"""Finds what stolen keys have done in the name of a family: its requests, slips and links.

The node writes most of these itself, so no school's computer has them.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from ledger.governance.authorization import Author, Authority
from ledger.origin import Place
from ledger.records.paper import pseudonym_of, scan_of
from ledger.records.portfolio import Portfolio, portfolio_records
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND, PAPER, Envelope, PortfolioRecords, envelope_of, slip_of, wish_in
from ledger.records.rights import is_kept_by
from ledger.records.wishes import objected_records
from ledger.schema.record_types import is_withdrawal
from node.records.access.portfolios import Portfolios
from node.records.access.staff_keys import StaffKeys
from node.records.family.links import Links
from node.records.family.stored_links import Link
from node.records.store.record_stores import RecordStores
from pledger.protocol.refetch import ActSort, SuspectAct


@dataclass(frozen=True, kw_only=True)
class SuspectActs:
    """The suspect acts about one pupil, for a clerk of the pupil's school."""

    stores: RecordStores
    staff_keys: StaffKeys
    portfolios: Portfolios
    links: Links
    authority: Authority
    clerk: Author
    pseudonym: bytes
    portfolio: Portfolio
    day: int

    @cached_property
    def recorded(self) -> list[tuple[Record, SuspectAct]]:
        """Each suspect act that still has an effect, with the request or slip that it is about."""
        return [*_requests(self.portfolio), *_slips(self.portfolio)] if self.portfolio.stolen else []

    def all(self) -> list[SuspectAct]:
        """Return the `recorded` acts, and those that have no record."""
        of_thief = self.links.made_by_thief(self.pseudonym, self.portfolios.states(self.portfolio), self.day)
        return [
            *(act for _, act in self.recorded),
            *map(_waiting_act, self._waiting()),
            *(_link_act("link", key, link) for key, link in of_thief),
            *(_link_act("own_link", key, link) for key, link in self.links_meanwhile().items()),
            *self._slips_meanwhile(),
        ]

    def links_meanwhile(self) -> dict[bytes, Link]:
        """Return the certificates that other keys made before a theft was reported, except lasting ones."""
        return {
            key: link
            for key, link in self.links.of_school(self.pseudonym, self.day)
            if not link.is_lasting and link.maker not in self._thefts
            if any(since <= link.place <= reported for since, reported in self._thefts.values())
        }

    def _slips_meanwhile(self) -> Iterator[SuspectAct]:
        """Yield the slips in force that other keys made before a theft was reported.

        A slip that the node has written enters the log later, so its place may lie after the report.
        """
        held = portfolio_records(self.portfolio)
        slips = list(filter(None, map(held.printed, sorted(held.slips())))) if self._thefts else []
        entries = self.portfolios.logged_entries({slip.hash for slip in slips})
        for slip in slips:
            entry = entries.get(slip.hash)
            if entry is None or any(
                since <= entry.place and (entry.place <= reported or slip.request is not None)
                for since, reported in self._thefts.values()
            ):
                yield SuspectAct(id=slip.hash, pseudonym=self.pseudonym, sort="own_slip", slip=slip_of(slip))

    def _waiting(self) -> Iterator[Envelope]:
        """Yield the forms that a stolen key has entered, and that nobody had confirmed yet."""
        for key in self._thefts:
            for asked, _ in self.stores.journal.unconfirmed_of(key, self.day):
                if asked.name == PAPER and pseudonym_of(asked) == self.pseudonym:
                    yield asked

    @cached_property
    def _thefts(self) -> dict[bytes, tuple[Place, Place]]:
        """Each stolen key of the pupil's school to the places of its theft and of the report."""
        authority = self.authority
        units = {scope.unit for scope in self.stores.scopes_of(self.clerk)}
        keys = self.staff_keys.keys_at(unit for unit in units if is_kept_by(self.pseudonym, unit))
        return {
            key: (authority.stolen[key], authority.reported[key]) for key in keys if key in authority.stolen
        }


def _link_act(sort: ActSort, key: bytes, link: Link) -> SuspectAct:
    return SuspectAct(id=key, pseudonym=link.pseudonym, sort=sort, records=tuple(link.records))


def _waiting_act(asked: Envelope) -> SuspectAct:
    action, arguments = wish_in(asked)
    return SuspectAct(
        id=asked.id,
        pseudonym=pseudonym_of(asked),
        sort="waiting",
        on=asked.day.isoformat(),
        slip=asked.arguments["slip"],
        action=action,
        arguments={} if action == "allow" else dict(arguments),
        scan=asked.arguments["scan"],
        signed_on=asked.arguments["signed_on"],
    )


def _requests(portfolio: Portfolio) -> Iterator[tuple[Record, SuspectAct]]:
    """Yield the suspect requests that nobody has ended, and the suspect withdrawals of sound requests."""
    held = portfolio_records(portfolio)
    objected = {objection.hash: (record.hash,) for record, objection in objected_records(portfolio)}
    sound = [
        wish_in(asked) for act, asked in held.acts() if act.hash in held.live and not held.is_suspect(act)
    ]
    of_consents = {bytes.fromhex(end.fields["target"]): end for end in held.live_of("consent_withdrawal")}
    for act, asked in held.acts():
        if act.kind in (KEY_KIND, "consent_withdrawal"):
            continue
        _, ending = held.ended.get(act.hash, (None, of_consents.get(act.hash)))
        if ending is None:
            if held.is_suspect(act) and (act.kind != "objection" or act.hash in objected):
                yield act, _described(act, act, held, objected.get(act.hash, ()))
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
