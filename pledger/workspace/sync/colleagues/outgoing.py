"""Chooses what goes into a file for a colleague, a feed, an examination office or a club."""

from collections.abc import Collection, Iterable
from dataclasses import replace

from ledger.crypto import sealing_key_of
from pledger.errors import Usage
from pledger.workspace.model.pupil import Movement, MovementFact, Pupil
from pledger.workspace.store.download_notes import RecordFile
from pledger.workspace.store.from_node.hidden import all_slip_events
from pledger.workspace.store.from_node.losses import SOUGHT_COPIES
from pledger.workspace.store.from_node.thefts import checked_by
from pledger.workspace.store.local.colleagues import naming_keys
from pledger.workspace.store.local.excused_marks import NO_MARKS
from pledger.workspace.store.local.families import CANCELLED
from pledger.workspace.store.local.feed_cases import OWN_LISTS, decisions_for
from pledger.workspace.store.local.subjects import DECISIONS
from pledger.workspace.store.outbox import OutboxEntry, without_hidden
from pledger.workspace.sync.colleagues.edits import edits_to_pass_on
from pledger.workspace.sync.colleagues.file import ColleagueFile, seal_colleague_file
from pledger.workspace.sync.session import Session


def names_for(session: Session, reader: bytes, classes: Collection[tuple[str, str]]) -> RecordFile:
    """Return a file with names, local ids and portfolios of some classes, but without records.

    ``classes`` are pairs of school and class name. An examination office or a club needs no more.
    """
    pupils = session.register.pupils.values()
    return names_of(
        session, reader, [pupil for pupil in pupils if (pupil.school, pupil.class_name) in classes]
    )


def names_of(session: Session, reader: bytes, chosen: Iterable[Pupil]) -> RecordFile:
    """Return the same file as `names_for`, for single pupils. Pupils who have left are never in it."""
    sealing_key_of(reader)
    pupils = [
        Pupil(
            local_id=pupil.local_id,
            pseudonym=pupil.pseudonym,
            name=pupil.name,
            movements=(_with_class_only(last),),
            id_holder=b"",
        )
        for pupil in chosen
        if pupil.is_here and (last := pupil.enrolment)
    ]
    if not pupils:
        raise Usage("choose at least one class")
    data = seal_colleague_file(ColleagueFile(pupils=tuple(pupils)), session.signer, reader)
    repeated = {movement.record for pupil in pupils for movement in pupil.movements}
    return RecordFile(data=data, hashes=sorted(repeated))


def _with_class_only(enrolment: Movement) -> Movement:
    """Return a copy of a pupil's enrolment that keeps only school, class, stage, level and first day."""
    wanted: tuple[MovementFact, ...] = ("school", "class", "stage", "level", "since")
    return replace(
        enrolment, facts={name: enrolment.facts[name] for name in wanted if name in enrolment.facts}
    )


def for_colleague(stored: OutboxEntry) -> OutboxEntry:
    """Return a copy of an outbox entry for a colleague's file.

    The copy has no local data, such as register changes and earlier receipts.
    """
    return replace(stored, changes=(), number=0, reason="", earlier=(), taken_back=frozenset())


def accepted_entries(session: Session, wanted: Collection[bytes]) -> list[OutboxEntry]:
    """Return the accepted entries with these ids, signed here or by colleagues, without hidden records.

    Copies that the log has lost are left out, because a colleague would refuse the whole file.
    """
    wanted = set(wanted) - SOUGHT_COPIES.read(session.store).refused
    entries = list[OutboxEntry]()
    for outbox in (session.outbox, session.shared):
        entries += outbox.accepted_among(wanted)
    return without_hidden(session.store, entries)


def register_file(session: Session) -> ColleagueFile:
    """Return a file with the class register, the missing marks and the school's lists, but no entries."""
    return ColleagueFile(
        made_ms=session.now_ms(),
        pupils=(*session.register.pupils.values(), *session.register.withdrawn),
        no_marks=NO_MARKS.read(session.store),
        slip_events=all_slip_events(session.store),
        lists=DECISIONS.read(session.store),
        feed_lists=OWN_LISTS.read(session.store),
        naming_keys=naming_keys(session.store, session.signer) if session.record_schema.lasting else {},
        edits=edits_to_pass_on(session.store),
        cancelled_slips=tuple(sorted(CANCELLED.read(session.store))),
        checked=checked_by(session.store, session.signer.public_key),
    )


def file_for_feed(session: Session, feed: bytes) -> ColleagueFile:
    """Return a file for an automatic import: class register, school's lists, decisions on its rows."""
    whole = register_file(session)
    return ColleagueFile(
        made_ms=whole.made_ms,
        pupils=whole.pupils,
        lists=whole.lists,
        decided=decisions_for(session.store, feed),
        edits={"feed_row": whole.edits.get("feed_row", {})},
    )
