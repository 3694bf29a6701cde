"""Keeps the names that a stolen key has changed out of the class register, until staff keep them.

Each computer notes from which colleague a new name has come, and passes that on with the name. A thief can
add keys to such a note, but cannot remove his own. Once the theft is known, each computer sets the name back,
so that nothing is signed, certified or printed with it.

Rejected: marking the name as suspect. Every page and file that has a name would have to check that.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from pledger.workspace.colleagues.file import ColleagueFile
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.renamings import RENAMINGS, Renaming, note_renamings, suspect_renamings
from pledger.workspace.sync.session import Session


def renamings_to_pass_on(store: SealedStore) -> dict[bytes, Renaming]:
    """Return the newest change of each name for a colleague's file. A new colleague learns no former name."""
    changes = RENAMINGS.read(store)
    return {pseudonym: replace(changes[pseudonym][-1], before="") for pseudonym in sorted(changes)}


def take_renamings(session: Session, file: ColleagueFile, writer: bytes, before: Mapping[bytes, str]) -> None:
    """Note the names that a colleague's file has just changed, and follow her decisions on suspect names.

    ``before`` has the names from before the file was read, by pseudonym.
    """
    store = session.store
    known = RENAMINGS.read(store)
    undecided = suspect_renamings(store)
    now = {pupil.pseudonym: pupil.name for pupil in session.register.pupils.values()}
    names = dict[bytes, str]()
    notes = dict[bytes, Renaming]()
    for pupil in file.pupils:
        pseudonym = pupil.pseudonym
        if pseudonym not in before or pseudonym not in now:
            continue
        theirs = file.renamings.get(pseudonym, Renaming(before="", after=pupil.name, keys={}))
        if theirs.after != pupil.name and pseudonym in known:  # her computer has set the name back
            names[pseudonym] = before[pseudonym]
            continue
        keys = {**(theirs.keys if theirs.after == pupil.name else {}), writer: session.now_ms()}
        change = Renaming(before=before[pseudonym], after=pupil.name, keys=keys)
        decides = file.pupils_use != "fill" and _decides(theirs, undecided.get(pseudonym))
        if now[pseudonym] != before[pseudonym] or (decides and not change.is_suspect(store)):
            names[pseudonym] = pupil.name
            notes[pseudonym] = change
    note_renamings(store, notes)
    _set_names(session, names)
    set_names_back(session)


def _decides(theirs: Renaming, suspect: Renaming | None) -> bool:
    """Return whether a colleague's change keeps a suspect name, or has undone it since it came here."""
    if suspect is None or not theirs.keys:
        return False
    return theirs.after == suspect.after or (
        theirs.after == suspect.before and theirs.time_ms > suspect.time_ms
    )


def set_names_back(session: Session) -> None:
    """Give each pupil whom a stolen key has renamed the last name that was sound."""
    _set_names(session, {name: change.before for name, change in suspect_renamings(session.store).items()})


def decide_name(session: Session, pseudonym: bytes, suspect: Renaming, name: str) -> None:
    """Store the name that staff have chosen after a suspect change."""
    decision = Renaming(before=suspect.after, after=name, keys={session.signer.public_key: session.now_ms()})
    with session.store.writing():
        note_renamings(session.store, {pseudonym: decision})
        _set_names(session, {pseudonym: name})


def _set_names(session: Session, names: Mapping[bytes, str]) -> None:
    pupils = session.register.pupils.values() if names else ()
    wrong = [pupil for pupil in pupils if names.get(pupil.pseudonym, pupil.name) != pupil.name]
    if wrong:
        session.write_names([replace(pupil, name=names[pupil.pseudonym]) for pupil in wrong])
