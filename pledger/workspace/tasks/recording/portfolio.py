"""Reads a pupil's whole portfolio at the node, and describes records by the school's own ids.

The outbox has only the entries of this key and of colleagues. The node also has the results that
examination offices and clubs have added. The node shows the family who has read them.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal, NamedTuple

from ledger.errors import VerificationError
from ledger.records.record import Record, parse_record
from ledger.records.state import RecordState, names_of
from pledger.protocol.refetch import AboutPupil
from pledger.protocol.showing import PORTFOLIO
from pledger.workspace.model.pupil import Pupil
from pledger.workspace.store.from_node.lookups import LISTED
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.colleagues.thefts import fetch_suspect
from pledger.workspace.sync.session import Session

type Delivered = Literal["waiting", "accepted", "certified"]


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedRecord:
    """A fact about a pupil, as a member of staff has signed it.

    Example::

        for record in school.portfolio("p1"):
            print(record.period, record.kind, record.fields)
    """

    id: str
    """The record's hash, as 64 hex digits. `Workspace.correct` and `Workspace.withdraw` take it."""
    entry: str
    """Id of the entry that contains the record, as 64 hex digits. An entry has up to 4,096 records."""
    pupil: str
    """The school's own id of the pupil; "" if the class register lacks the pupil."""
    kind: str
    period: str
    """The school year, such as ``2026/2027``."""
    fields: Mapping[str, Any]
    """Texts and whole numbers; a day is an ISO text. A withdrawal has only ``reason_code``."""
    state: Delivered
    """"waiting": signed, but not sent yet. "accepted": in the agency's log. "certified": this workspace also
    holds a receipt that other agencies have cosigned."""
    signed_by: str
    """The staff key that signed the record, as 64 hex digits."""
    issuer: str | None
    """Code of the examination office or club that added the record; None for the school's own records."""
    is_suspect: bool = False
    """Whether the key that signed the record has been reported stolen. No certificate can show the record."""
    flags: list[str] = field(default_factory=list)
    """All that keeps the record from being plainly in force, the gravest first, such as "withdrawn",
    "suspect", "objected", "restricted" or "unsent". Empty for a record that simply stands."""


class _Place(NamedTuple):
    entry: str
    author: str
    delivered: Delivered


def fetch_portfolio(session: Session, pupil: Pupil) -> list[SignedRecord]:
    """Return the live records of a pupil that this key may read, by school year and hour of receipt.

    A child who was enrolled twice gets the records under both pseudonyms. Raises `Unreachable` without the
    node, and `ProblemAnswer` if the key has no rights at the pupil's school.
    """
    pseudonyms = [line.pseudonym for line in (pupil, *session.register.duplicates(pupil))]
    certified = {
        held.entry_id for held in session.outbox.index.records(pseudonyms) if held.state == "certified"
    }
    history = session.history()
    found = list[tuple[Record, bytes, bytes]]()
    for pseudonym in pseudonyms:
        answer = session.ask(partial(PORTFOLIO.ask, AboutPupil(pseudonym)))
        history.note_flag(RecordState.OBJECTED, answer.objected)
        for owner_part, shown_part, entry_id, author in answer.records:
            record = parse_record(owner_part, shown_part)
            if record.pseudonym != pseudonym:
                raise VerificationError("the node answered with a different record from the requested record")
            found.append((record, entry_id, author))
    history.note_flag(RecordState.SUSPECT, fetch_suspect(session, [record.hash for record, _, _ in found]))
    records = list[SignedRecord]()
    for record, entry_id, author in found:
        delivered: Delivered = "certified" if entry_id in certified else "accepted"
        place = _Place(entry_id.hex(), author.hex(), delivered)
        records.append(_described(record, history.state(record), pupil.local_id, place))
    return sorted(records, key=lambda record: record.period)


def note_listed(session: Session, records: Iterable[SignedRecord]) -> None:
    """Add the records that were signed on other computers to `LISTED`."""
    entries = {bytes.fromhex(record.id): bytes.fromhex(record.entry) for record in records}
    own = set(filter(session.outbox.has, set(entries.values())))
    LISTED.put(session.store, {name: entry for name, entry in entries.items() if entry not in own})


def waiting_records(session: Session, pupil: Pupil) -> list[SignedRecord]:
    """Return a pupil's records that are signed here and not sent yet, also corrections and withdrawals."""
    entries = session.outbox.waiting()
    records = (
        record for stored in entries for record in stored.records if record.pseudonym == pupil.pseudonym
    )
    return list(signed_records(session, entries, records))


def signed_records(
    session: Session, entries: Sequence[OutboxEntry], records: Iterable[Record]
) -> Iterator[SignedRecord]:
    """Yield those of ``records`` that are in ``entries``, in their order.

    ``entries`` must not include refused ones.
    """
    places = dict[bytes, _Place]()
    for stored in entries:
        state: Delivered = "waiting" if stored.state == "waiting" else "accepted"
        place = _Place(stored.entry_id.hex(), stored.submission.entry.header.author.hex(), state)
        places |= {record.hash: place for record in stored.records}
    history = session.history()
    for record in records:
        if record.hash in places:
            pupil = session.register.enrolled(record.pseudonym)
            yield _described(
                record, history.state(record), pupil.local_id if pupil else "", places[record.hash]
            )


def _described(record: Record, state: RecordState, local_id: str, place: _Place) -> SignedRecord:
    return SignedRecord(
        id=record.hash.hex(),
        entry=place.entry,
        pupil=local_id,
        kind=record.kind,
        period=record.period,
        fields=dict(record.fields),
        state=place.delivered,
        signed_by=place.author,
        issuer=record.issuer,
        is_suspect=RecordState.SUSPECT in state,
        flags=names_of(state),
    )
