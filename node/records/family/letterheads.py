"""Names the issuers of lasting records for their sheets, and stores the issuers' emblems.

An emblem is public, and nobody signs it. It is stored for an organisation's title, because an emblem often
shows that title: after a new name, the earlier diplomas keep both their name and their emblem.

Each change is stored with its key, its place in the log and the picture before. Once a key is reported
stolen, its last changes do not count.
"""

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from hashlib import sha256
from itertools import takewhile
from typing import Any, NamedTuple

from ledger import codec
from ledger.governance.authorization import Author, is_signature_void
from ledger.origin import Place
from ledger.records.record import Record
from node.own_log.sequencer import Sequencer
from node.records.access.organisations import Organisations
from node.records.access.portfolios import Portfolios, may_hold_own
from node.records.store.record_stores import RecordStores
from node.store.database import Schema
from pledger.protocol.letterhead import Emblem, EmblemRequest, Letterheads, check_emblem, emblem_address
from pledger.protocol.organisation import Organisation

SCHEMA = Schema(
    part="emblems",
    steps=(
        ("CREATE TABLE emblem (issuer BLOB PRIMARY KEY, image BLOB NOT NULL)",),
        (
            "CREATE TABLE emblem_change (issuer BLOB NOT NULL, number INTEGER NOT NULL, maker BLOB NOT NULL, "
            "era INTEGER NOT NULL, size INTEGER NOT NULL, image_before BLOB NOT NULL, "
            "PRIMARY KEY (issuer, number))",
        ),
    ),
)


class _EmblemChange(NamedTuple):
    number: int
    maker: bytes
    place: Place
    """The end of the log at the time of the change."""


@dataclass(frozen=True, slots=True)
class Issuers:
    """Answers the actions ``letterheads`` and ``emblem``."""

    stores: RecordStores
    portfolios: Portfolios
    sequencer: Sequencer

    def value_of(self, record: Record) -> dict[str, Any]:
        """Return the members that name a lasting record's issuer to the reader of its link."""
        issuer = Organisations(self.sequencer, self.stores).as_signed(record)
        return {"issuer": asdict(issuer), "emblem": emblem_address(self._image_of(issuer))}

    def letterheads(self, author: Author, hashes: Sequence[bytes]) -> Letterheads | None:
        """Return the letterheads of records; None unless all are of the author's organisation."""
        record_schema = self.portfolios.record_schema
        scopes = self.stores.scopes_of(author)
        organisations = Organisations(self.sequencer, self.stores)
        issuers = list[Organisation]()
        for record in map(self.stores.held, hashes):
            if record is None or not may_hold_own(record_schema, record, scopes):
                return None
            issuers.append(organisations.as_signed(record))
        return Letterheads(tuple(issuers), {issuer.title: self._image_of(issuer) for issuer in set(issuers)})

    def emblem(self, request: EmblemRequest, maker: bytes) -> Emblem:
        """Store the request's image, if any, and return the emblem. The caller has checked the asker."""
        issuer = Organisations(self.sequencer, self.stores).of_unit(request.school)
        database = self.stores.database
        if request.image:
            check_emblem(request.image)
        if request.image is not None:
            with database.transaction():
                self._note_change(issuer, maker)
                database.write("DELETE FROM emblem WHERE issuer = ?", (_key_of(issuer),))
                if request.image:
                    database.insert("emblem", issuer=_key_of(issuer), image=request.image)
        return Emblem(issuer.title, self._image_of(issuer))

    def suspect_change(self, unit: str) -> bytes:
        """Return an id of the last change of an organisation's emblem if it does not count; else b""."""
        issuer = Organisations(self.sequencer, self.stores).of_unit(unit)
        suspect = self._suspect_changes(issuer)
        return sha256(codec.encode([_key_of(issuer), suspect[0].number])).digest() if suspect else b""

    def _note_change(self, issuer: Organisation, maker: bytes) -> None:
        """Store who changes an emblem. No theft can begin between two changes at one place in the log."""
        place = self.sequencer.end
        last = next(iter(self._changes(issuer)), _EmblemChange(0, b"", place))
        if (last.maker, last.place) != (maker, place):
            self.stores.database.insert(
                "emblem_change",
                issuer=_key_of(issuer),
                number=last.number + 1,
                maker=maker,
                era=place.era,
                size=place.index,
                image_before=self._stored_image(issuer),
            )

    def _changes(self, issuer: Organisation) -> list[_EmblemChange]:
        """Return the changes of an emblem, the newest first."""
        query = "SELECT number, maker, era, size FROM emblem_change WHERE issuer = ? ORDER BY number DESC"
        rows = self.stores.database.rows(query, (_key_of(issuer),))
        return [_EmblemChange(number, bytes(maker), Place(era, size)) for number, maker, era, size in rows]

    def _suspect_changes(self, issuer: Organisation) -> list[_EmblemChange]:
        """Return the changes after the last one that counts, the newest first."""
        authority = self.sequencer.state.authority
        changes = self._changes(issuer) if authority.stolen or authority.void else []
        return list(
            takewhile(
                lambda one: is_signature_void(authority, one.maker, one.place, lambda _: False), changes
            )
        )

    def _image_of(self, issuer: Organisation) -> bytes:
        if not (suspect := self._suspect_changes(issuer)):
            return self._stored_image(issuer)
        query = "SELECT image_before FROM emblem_change WHERE issuer = ? AND number = ?"
        return bytes(self.stores.database.value(query, (_key_of(issuer), suspect[-1].number)))

    def _stored_image(self, issuer: Organisation) -> bytes:
        row = self.stores.database.row("SELECT image FROM emblem WHERE issuer = ?", (_key_of(issuer),))
        return bytes(row[0]) if row else b""


def _key_of(issuer: Organisation) -> bytes:
    return sha256(codec.encode([issuer.id, issuer.title])).digest()
