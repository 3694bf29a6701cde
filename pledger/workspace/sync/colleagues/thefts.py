"""Learns from the node which of the school's keys were stolen, and what they have done.

The node's word is taken, because it is the node that withholds suspect records from outsiders. A false alarm
costs a clerk's check. Reading the revocations in the log instead would make every office check the whole log.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import partial

from ledger.errors import LedgerError, Malformed, VerificationError
from ledger.records.rights import is_kept_by
from pledger.i18n import say
from pledger.news import News
from pledger.protocol.environment import HOUR_MS
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.protocol.refetch import MEANWHILE, SUSPECT_ACTS, AboutPupil, Suspects, ask_suspects
from pledger.workspace.store.from_node.thefts import ANNOUNCED, THEFTS, Thefts, checked_ids
from pledger.workspace.store.local.edits import suspect_edits
from pledger.workspace.store.local.subjects import subject_entry
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.colleagues.completeness import queue_pupils
from pledger.workspace.sync.colleagues.edits import decide_edit, set_back
from pledger.workspace.sync.session import Session


def fetch_thefts(session: Session) -> LedgerError | None:
    """Find the suspect entries and acts; return the error if the node gives no valid answer.

    When a key is newly reported, the user is told, and all pupils are queued for download: a thief's entries
    are not on the school's computers.
    """
    try:
        answer = session.ask(partial(ask_suspects, session.workspace.settings.unit, ()))
        thefts = _with_new_entries(session, _note_keys(session, answer))
        THEFTS.refresh(session.store, thefts)
        THEFTS.refresh(session.store, _with_acts(session, thefts))
    except (Unreachable, ProblemAnswer, Malformed, VerificationError) as error:
        return error
    return None


def has_unasked_entries(session: Session) -> bool:
    """Return whether entries of a stolen key have arrived since `fetch_thefts`."""
    return bool(THEFTS.read(session.store).keys) and session.history().has_unasked_entries


def has_open_acts(session: Session) -> bool:
    """Return whether a thief's form or slip waits for a clerk. The digest does not show when it is undone."""
    return bool(_pupils_with_open_acts(session, THEFTS.read(session.store)))


def _pupils_with_open_acts(session: Session, thefts: Thefts) -> set[bytes]:
    """Return the pupils with an act on which no clerk has decided.

    What honest staff made `MEANWHILE` does not count: a further question would show who was renamed.
    """
    checked = checked_ids(session.store) if thefts.acts else set()
    return {act.pseudonym for act in thefts.acts if act.id not in checked and act.sort not in MEANWHILE}


def fetch_suspect(session: Session, records: Collection[bytes]) -> frozenset[bytes]:
    """Return those of some record hashes that are suspect, whoever signed them. Raises as `Session.ask`."""
    if not records:
        return frozenset()
    return session.ask(partial(ask_suspects, session.workspace.settings.unit, records)).records


def _note_keys(session: Session, answer: Suspects) -> Thefts:
    """Store the stolen keys, and act on the new ones. Return what is still known about their entries."""
    before = THEFTS.read(session.store)
    readable = frozenset(stolen.key for stolen in answer.keys if stolen.is_readable)
    thefts = replace(
        before,
        keys=frozenset(stolen.key for stolen in answer.keys),
        since_ms={stolen.key: stolen.since_hour * HOUR_MS for stolen in answer.keys},
        downloaded=readable,
        emblem=answer.emblem,
    )
    with session.store.writing():  # a key is never stored without its news
        THEFTS.refresh(session.store, thefts)
        set_back(session)
        if readable - before.downloaded:
            queue_pupils(session, session.settled.all_pseudonyms())
        announced = ANNOUNCED.refresh(session.store, ANNOUNCED.read(session.store) | thefts.keys)
        if thefts.keys - before.keys - announced:
            session.screen.tell(News(code="key.stolen"))
    if answer.revision == before.revision:
        return thefts
    nothing = frozenset[bytes]()
    return replace(
        thefts, revision=answer.revision, suspect=nothing, trusted=nothing, acts=(), pupils=nothing
    )


def _with_new_entries(session: Session, thefts: Thefts) -> Thefts:
    """Ask about the stolen keys' entries that have not been asked about. One record stands for an entry."""
    if not thefts.keys:
        return thefts
    history = session.history()
    samples = dict[bytes, bytes]()
    new = {entry.entry_id for entry in thefts.unasked(session.outbox.index)}
    entries = (*session.outbox.among(new), *session.shared.among(new))
    for stored in entries:
        if shown := history.without_hidden(stored).records:
            samples[shown[0].hash] = stored.entry_id
    suspect = {samples[name] for name in fetch_suspect(session, samples) & samples.keys()}
    trusted = set(samples.values()) - suspect
    _keep_subjects(session, [stored for stored in entries if stored.entry_id in trusted])
    return replace(thefts, suspect=thefts.suspect | suspect, trusted=thefts.trusted | trusted)


def _keep_subjects(session: Session, sound: Iterable[OutboxEntry]) -> None:
    """Keep the school subjects that a stolen key has listed with its sound marks, just before the theft."""
    titles = {str(record.fields.get("subject_title", "")) for stored in sound for record in stored.records}
    added = {name for name, edit in suspect_edits(session.store, "listed").items() if not edit.before}
    for name in added.intersection(map(subject_entry, titles)):
        decide_edit(session, "listed", name, is_kept=True)


def _with_acts(session: Session, thefts: Thefts) -> Thefts:
    """Ask about each pupil once, and again while an act is open: a colleague may have dealt with it.

    A revoked key adds no acts. The pupils go by pseudonym, because the register's order would name them.
    """
    if not thefts.keys:
        return thefts
    unit = session.workspace.settings.unit
    pupils = {pseudonym for pseudonym in session.settled.all_pseudonyms() if is_kept_by(pseudonym, unit)}
    asked = (pupils - thefts.pupils) | _pupils_with_open_acts(session, thefts)
    # The node forgets a waiting form after a week, and staff may decide later.
    acts = {act.id: act for act in thefts.acts if act.pseudonym not in asked or act.sort == "waiting"}
    with session.screen.progress() as progress:
        for done, pseudonym in enumerate(sorted(asked), start=1):
            try:
                acts |= {
                    act.id: act for act in session.ask(partial(SUSPECT_ACTS.ask, AboutPupil(pseudonym))).acts
                }
            except ProblemAnswer as answer:
                if answer.problem.code != "record.scope":
                    raise
                return thefts  # only a clerk acts for families
            progress(say("Checking families' forms and slips"), done, len(asked))
    return replace(thefts, acts=tuple(acts.values()), pupils=thefts.pupils | asked)
