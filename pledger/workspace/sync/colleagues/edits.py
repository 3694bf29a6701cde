"""Keeps what a stolen key has changed without a record, such as a name, out of the class register.

Each computer notes from which colleague a new `Detail` has come, and passes that on with it. A thief can add
keys to such a note, but cannot remove his own. Once the theft is known, each computer sets the detail back
until staff keep it, so that nothing is signed, certified or printed with it.

Rejected: marking the name as suspect. Every page and file that has a name would have to check that.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from pledger.workspace.model.pupil import Detail, Pupil
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.local.renamings import (
    DETAILS,
    RENAMINGS,
    Renaming,
    note_renamings,
    suspect_renamings,
)
from pledger.workspace.sync.colleagues.file import ColleagueFile
from pledger.workspace.sync.session import Session


def renamings_to_pass_on(store: SealedStore) -> dict[Detail, dict[bytes, Renaming]]:
    """Return the newest changes for a colleague's file, without the values that they have replaced."""
    return {
        detail: {
            pseudonym: replace(changes[-1], before="")
            for pseudonym, changes in sorted(RENAMINGS[detail].read(store).items())
        }
        for detail in DETAILS
    }


def take_renamings(session: Session, file: ColleagueFile, writer: bytes, lines: Sequence[Pupil]) -> None:
    """Note the details that a colleague's file has just changed, and follow her decisions on suspect ones.

    ``lines`` are the pupils from before the file was read.
    """
    for detail in DETAILS:
        _take(session, file, writer, detail, {line.pseudonym: line.detail(detail) for line in lines})
    set_details_back(session)


def _take(
    session: Session, file: ColleagueFile, writer: bytes, detail: Detail, before: Mapping[bytes, str]
) -> None:
    store = session.store
    known = RENAMINGS[detail].read(store)
    undecided = suspect_renamings(store, detail)
    now = {pupil.pseudonym: pupil.detail(detail) for pupil in session.register.pupils.values()}
    texts = dict[bytes, str]()
    notes = dict[bytes, Renaming]()
    for pupil in file.pupils:
        pseudonym = pupil.pseudonym
        text = pupil.detail(detail)
        if pseudonym not in before or pseudonym not in now:
            continue
        theirs = file.renamings.get(detail, {}).get(pseudonym, Renaming(before="", after=text, keys={}))
        if theirs.after != text and pseudonym in known:  # her computer has set the detail back
            texts[pseudonym] = before[pseudonym]
            continue
        keys = {**(theirs.keys if theirs.after == text else {}), writer: session.now_ms()}
        change = Renaming(before=before[pseudonym], after=text, keys=keys)
        decides = file.pupils_use != "fill" and _decides(theirs, undecided.get(pseudonym))
        if now[pseudonym] != before[pseudonym] or (decides and not change.is_suspect(store)):
            texts[pseudonym] = text
            notes[pseudonym] = change
    note_renamings(store, detail, notes)
    _set(session, detail, texts)


def _decides(theirs: Renaming, suspect: Renaming | None) -> bool:
    """Return whether a colleague's change keeps a suspect one, or has replaced it since it came here."""
    if suspect is None or not theirs.keys:
        return False
    return theirs.after == suspect.after or theirs.time_ms > suspect.time_ms


def set_details_back(session: Session) -> None:
    """Give each detail that a stolen key has changed the last value that was sound."""
    for detail in DETAILS:
        suspect = suspect_renamings(session.store, detail)
        _set(session, detail, {pseudonym: change.before for pseudonym, change in suspect.items()})


def decide_detail(session: Session, pseudonym: bytes, detail: Detail, suspect: Renaming, text: str) -> None:
    """Store the value that staff have chosen after a suspect change."""
    decision = Renaming(before=suspect.after, after=text, keys={session.signer.public_key: session.now_ms()})
    with session.store.writing():
        note_renamings(session.store, detail, {pseudonym: decision})
        _set(session, detail, {pseudonym: text})


def _set(session: Session, detail: Detail, texts: Mapping[bytes, str]) -> None:
    pupils = session.register.pupils.values() if texts else ()
    wrong = [one for one in pupils if texts.get(one.pseudonym, one.detail(detail)) != one.detail(detail)]
    if wrong:
        session.write_names([pupil.with_detail(detail, texts[pupil.pseudonym]) for pupil in wrong])
