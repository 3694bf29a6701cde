"""Keeps what a stolen key has changed without a record, such as a name, out of the school's work.

Each computer notes from which colleague a new value of a `Setting` has come, and passes that on with it. A
thief can add keys to such a note, but cannot remove his own. Once the theft is known, each computer sets the
value back until staff keep it, so that nothing is signed, certified or printed with it. See ADR 0044.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.local.edits import (
    EDITS,
    Edit,
    Setting,
    Texts,
    forget_edits,
    note_edits,
    suspect_edits,
)
from pledger.workspace.sync.colleagues.file import ColleagueFile
from pledger.workspace.sync.colleagues.settings import SETTINGS
from pledger.workspace.sync.session import Session


def edits_to_pass_on(store: SealedStore) -> dict[Setting, dict[bytes, Edit]]:
    """Return the newest changes for a colleague's file, without the values that they have replaced."""
    return {
        setting: {subject: replace(edits[-1], before="") for subject, edits in sorted(known.items())}
        for setting, table in EDITS.items()
        if (known := table.read(store))
    }


@contextmanager
def taking_edits(session: Session, file: ColleagueFile, writer: bytes) -> Iterator[None]:
    """Note all that the block changes by a colleague's file, and follow her decisions on suspect changes.

    Everything is one transaction, so a value is never stored without its source. Without a ``writer`` the
    file is the user's own backup, which brings its own notes.
    """
    store = session.store
    offered = {name: texts for name, access in SETTINGS.items() if writer and (texts := access.offered(file))}
    with store.writing():
        before = {setting: SETTINGS[setting].here(session) for setting in offered}
        yield
        for setting, texts in offered.items():
            _take(session, file, writer, setting, before=before[setting], offered=texts)
        if approvals := file.edits.get("approval"):
            known = EDITS["approval"].read(store)
            new = {entry: edit for entry, edit in approvals.items() if edit not in known.get(entry, ())}
            note_edits(store, "approval", new)
        if "feed_row" in offered:
            rows = SETTINGS["feed_row"].here(session)
            forget_edits(store, "feed_row", lambda subject: subject not in rows)
        if offered:
            set_back(session)


def _take(
    session: Session, file: ColleagueFile, writer: bytes, setting: Setting, *, before: Texts, offered: Texts
) -> None:
    store = session.store
    known = EDITS[setting].read(store)
    undecided = suspect_edits(store, setting)
    now = SETTINGS[setting].here(session)
    now_ms = session.now_ms()
    texts = dict[bytes, str]()
    notes = dict[bytes, Edit]()
    for subject, text in offered.items():
        if subject not in now or (SETTINGS[setting].is_of_register and subject not in before):
            continue
        old = before.get(subject, "")
        theirs = file.edits.get(setting, {}).get(subject) or Edit(before="", after=text, keys={})
        if theirs.after != text and subject in known:  # her computer has set the value back
            texts[subject] = old
            continue
        keys = {**(theirs.keys if theirs.after == text else {}), writer: now_ms}
        edit = Edit(before=old, after=text, keys=keys)
        decides = file.pupils_use != "fill" and _decides(theirs, undecided.get(subject))
        if now[subject] != old or (decides and not edit.is_suspect(store)):
            texts[subject] = text
            notes[subject] = edit
    note_edits(store, setting, notes)
    _set(session, setting, texts)


def _decides(theirs: Edit, suspect: Edit | None) -> bool:
    """Return whether a colleague's change keeps a suspect one, or has replaced it since it came here."""
    if suspect is None or not theirs.keys:
        return False
    return theirs.after == suspect.after or theirs.time_ms > suspect.time_ms


def set_back(session: Session) -> None:
    """Give all that a stolen key has changed the last value that was sound."""
    for setting in SETTINGS:
        suspect = suspect_edits(session.store, setting)
        _set(session, setting, {subject: edit.before for subject, edit in suspect.items()})


def decide_edit(session: Session, setting: Setting, subject: bytes, *, is_kept: bool) -> None:
    """Keep or undo the suspect change of a subject, if it has one on which nobody has decided."""
    if suspect := suspect_edits(session.store, setting).get(subject):
        text = suspect.after if is_kept else suspect.before
        decision = Edit(before=suspect.after, after=text, keys={session.signer.public_key: session.now_ms()})
        with session.store.writing():
            note_edits(session.store, setting, {subject: decision})
            _set(session, setting, {subject: text})


def _set(session: Session, setting: Setting, texts: Texts) -> None:
    now = SETTINGS[setting].here(session) if texts else {}
    if wrong := {subject: text for subject, text in texts.items() if now.get(subject, text) != text}:
        SETTINGS[setting].write(session, wrong)
