"""Gives a lone agency's restored log the work of colleagues, who may have left.

`pledger.workspace.sync.receipts` sends their lost entries unchanged. The log takes none by a key that has
lost its rights, and none in which a single record no longer fits. No withdrawal or correction may be lost
that way, so this computer signs the same records again: a leaver's, and those of its own refused entries.
An entry that only adds records is never signed again without a person.
"""

from collections.abc import Iterator, Mapping, Set
from dataclasses import replace

from ledger.origin import Place, parse_origin
from ledger.records.private_entry import sign_private
from pledger.news import News
from pledger.protocol.receipt_checks import Cards
from pledger.protocol.submission import Submission
from pledger.workspace.store.from_node.losses import LOSS_REPORT, SOUGHT_COPIES, SoughtCopies
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.receipts import Renewal, place_of
from pledger.workspace.sync.session import Session


def copies_to_look_for(session: Session) -> list[OutboxEntry]:
    """Return the colleagues' entries that the newest loss may have taken, unless they were looked for."""
    if not _has_lone_loss(session) or (cards := session.follow().cards) is None:
        return []
    known = _sought(session)
    new = session.shared.accepted_among(set(session.shared.accepted_ids()) - known.sought)
    cut = list(_cut_off(cards, session.workspace.settings.agency))
    copies = [one for one in new if one.records and any(start <= place_of(one) < end for start, end in cut)]
    kept = {stored.entry_id for stored in new} - {stored.entry_id for stored in copies}
    SOUGHT_COPIES.refresh(session.store, replace(known, sought=known.sought | kept))
    return copies


def copies_to_try_again(session: Session) -> list[OutboxEntry]:
    """Return the refused copies while this computer waits, because a repeated grant may have cleared them."""
    report = LOSS_REPORT.read(session.store)
    copies = _refused_copies(session) if report.must_resend and _has_lone_loss(session) else []
    return [stored for stored in copies if _author_of(stored) not in report.leavers]


def _has_lone_loss(session: Session) -> bool:
    return bool(LOSS_REPORT.read(session.store).loss) and len(session.workspace.rosters()[-1].agencies) == 1


def _sought(session: Session) -> SoughtCopies:
    loss = LOSS_REPORT.read(session.store).loss
    known = SOUGHT_COPIES.read(session.store)
    return known if known.loss == loss else SoughtCopies(loss=loss)


def _cut_off(cards: Cards, agency: str) -> Iterator[tuple[Place, Place]]:
    """Yield, for each repair of an agency's log, the first place that it has not kept, and its own place."""
    for name, keys in cards.eras.items():
        if keys.kept and (origin := parse_origin(name)).agency == agency:
            yield Place(keys.kept.era, keys.kept.size), Place(origin.era, 0)


def note_sought(session: Session, copies: Mapping[bytes, OutboxEntry | None]) -> None:
    """Store which colleagues' entries the log has, as `Renewal.copies` says it."""
    if copies:
        known = _sought(session)
        refused = {name for name, copy in copies.items() if copy is None} | (known.refused - copies.keys())
        session.shared.update(*filter(None, copies.values()))
        noted = replace(known, sought=known.sought.union(copies), refused=frozenset(refused))
        SOUGHT_COPIES.write(session.store, noted)


def refused_changes(session: Session) -> list[OutboxEntry]:
    """Return the lost entries whose withdrawals or corrections this computer may repeat, in their order."""
    if not _has_lone_loss(session):
        return []
    leavers = LOSS_REPORT.read(session.store).leavers
    copies = (stored for stored in _refused_copies(session) if _author_of(stored) in leavers)
    entries = [*copies, *_refused_own(session)]
    return sorted((one for one in entries if any(record.supersedes for record in one.records)), key=place_of)


def awaited_copies(session: Session) -> list[OutboxEntry]:
    """Return the refused copies that their authors may yet resend, with a record that a lost entry ends.

    Until then this computer has not resent its work. Or the record would come back without its ending.
    """
    report = LOSS_REPORT.read(session.store)
    if not (report.must_resend and _has_lone_loss(session)):
        return []
    copies = _refused_copies(session)
    ended = {record.supersedes for stored in (*copies, *_refused_own(session)) for record in stored.records}
    unfinished = (stored for stored in copies if _author_of(stored) not in report.finished)
    return [stored for stored in unfinished if any(record.hash in ended for record in stored.records)]


def _refused_copies(session: Session) -> list[OutboxEntry]:
    return session.shared.accepted_among(_sought(session).refused)


def _refused_own(session: Session) -> list[OutboxEntry]:
    own = session.outbox.waiting(with_refused=True)
    return [stored for stored in own if stored.state == "refused" and stored.receipt]


def _author_of(stored: OutboxEntry) -> bytes:
    return stored.submission.entry.header.author


def sign_again(session: Session, lost: OutboxEntry) -> bool:
    """Put the records of a lost entry into the outbox, as far as the node would accept them from this key.

    Return whether there are any. Raises as `Session.ask` does.
    """
    verdicts = zip(lost.records, session.check(lost.records), strict=True)
    fitting = [record for record, verdict in verdicts if verdict.word in ("new", "withdrawn")]
    if not any(record.supersedes for record in fitting):
        return False
    names = {record.hash for record in fitting}
    with session.store.writing():
        if session.outbox.has(lost.entry_id):
            _leave_out(session, lost, names)
        session.outbox.put(_signed_here(session, lost, names))
    session.apply_waiting_changes()
    session.screen.tell(News(code="receipt.signed_again", count=len(fitting), entry=lost.entry_id.hex()))
    return True


def _leave_out(session: Session, refused: OutboxEntry, names: Set[bytes]) -> None:
    """Take records out of an own refused entry. The clerk decides about the rest."""
    rest = refused.without(names)
    if rest.records:
        session.outbox.update(rest)
    else:
        session.outbox.drop(refused)


def _signed_here(session: Session, lost: OutboxEntry, names: Set[bytes]) -> OutboxEntry:
    """Sign some records of an entry. Day and padding stay, so that the node can recognise a whole entry."""
    part = lost.without({record.hash for record in lost.records} - names)
    bodies = part.submission.private
    assert bodies is not None  # only private entries have records
    header = lost.submission.entry.header
    entry = sign_private(
        bodies,
        ledger_id=header.ledger_id,
        agency=header.agency,
        created_day=header.created_day,
        signer=session.signer,
    )
    return OutboxEntry(
        submission=Submission(entry=entry, private=bodies),
        created_ms=lost.created_ms,
        labels=part.labels,
        changes=part.changes,
        taken_back=part.taken_back,
    )


def drop_repeated(session: Session, just_refused: Set[bytes]) -> None:
    """Delete the refused copies whose records another entry has now, and tell of the new ones that stay."""
    if not _has_lone_loss(session):
        return
    for stored in _refused_copies(session):
        if _is_repeated(session, stored):
            session.shared.drop(stored)
    if count := sum(map(session.shared.has, just_refused)):
        session.screen.tell(News(code="receipt.copy_lost", count=count))


def note_awaited(session: Session, renewal: Renewal) -> Renewal:
    """Count the `awaited_copies` as unconfirmed, and tell the user for whom this computer waits."""
    awaited = awaited_copies(session)
    for key in sorted(set(map(_author_of, awaited))):
        session.screen.tell(News(code="receipt.awaits_colleague", detail=key.hex()))
    return replace(renewal, unconfirmed=renewal.unconfirmed + len(awaited))


def _is_repeated(session: Session, copy: OutboxEntry) -> bool:
    names = {record.hash for record in copy.records}
    others = session.history().entries_about(*(name.hex() for name in names))
    accepted = (one for one in others if one.state == "accepted" and one.entry_id != copy.entry_id)
    return names <= {record.hash for stored in accepted for record in stored.records}
