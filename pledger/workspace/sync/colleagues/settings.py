"""Says how each `Setting` is read on this computer and in a colleague's file, and how it is set."""

import re
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import NamedTuple

from ledger.records.record import PSEUDONYM_BYTES
from pledger.workspace.model.pupil import Detail, Pupil, class_names
from pledger.workspace.store.local.edits import DETAILS, Setting, Texts
from pledger.workspace.store.local.excused_marks import NO_MARKS, no_mark_texts, set_no_mark_texts
from pledger.workspace.store.local.feed_cases import all_cases, cases_in, decision_texts, set_decision_texts
from pledger.workspace.store.local.subjects import DECISIONS, listed_texts, set_listed_texts
from pledger.workspace.sync.colleagues.file import ColleagueFile
from pledger.workspace.sync.session import Session


class SettingAccess(NamedTuple):
    """The functions by which changes of a setting are noticed, kept and undone."""

    here: Callable[[Session], Texts]
    offered: Callable[[ColleagueFile], Texts]
    write: Callable[[Session, Texts], None]
    """Stores values without an `Edit`. A subject that this computer lacks is skipped."""
    is_of_register: bool = False
    """Whether a subject comes with a record. Its first value is then no change."""


def _details(detail: Detail, pupils: Iterable[Pupil]) -> Texts:
    return {pupil.pseudonym: pupil.detail(detail) for pupil in pupils}


def _write_details(detail: Detail, session: Session, texts: Texts) -> None:
    register = session.register
    if detail == "own_number":  # another pupil may have got the number meanwhile
        texts = {pseudonym: text for pseudonym, text in texts.items() if text not in register.pupils}
    pupils = filter(None, map(register.enrolled, texts))
    session.write_names([pupil.with_detail(detail, texts[pupil.pseudonym]) for pupil in pupils])


def _write_class_names(session: Session, texts: Texts) -> None:
    pupils = filter(None, map(session.settled.enrolled, {subject[:PSEUDONYM_BYTES] for subject in texts}))
    session.save_pupils([pupil.with_class_names(texts) for pupil in pupils])


def _of_detail(detail: Detail) -> SettingAccess:
    return SettingAccess(
        lambda session: _details(detail, session.register.pupils.values()),
        lambda file: _details(detail, file.pupils),
        partial(_write_details, detail),
        is_of_register=True,
    )


def _offered_decisions(file: ColleagueFile) -> Texts:
    """Return the decisions in a feed's lists, or those for a feed."""
    for_feed = {
        bytes.fromhex(name): "" if decision == "open" else decision
        for name, decision in file.decided.items()
        if re.fullmatch("([0-9a-f]{2})+", name)
    }
    return {**for_feed, **decision_texts(cases_in(file.feed_lists))}


SETTINGS: Mapping[Setting, SettingAccess] = {
    **{detail: _of_detail(detail) for detail in DETAILS},
    "class_name": SettingAccess(
        lambda session: class_names(session.register.pupils.values()),
        lambda file: class_names(file.pupils),
        _write_class_names,
        is_of_register=True,
    ),
    "no_mark": SettingAccess(
        lambda session: no_mark_texts(NO_MARKS.read(session.store)),
        lambda file: no_mark_texts(file.no_marks),
        lambda session, texts: set_no_mark_texts(session.store, texts, session.now_ms()),
    ),
    "listed": SettingAccess(
        lambda session: listed_texts(DECISIONS.read(session.store)),
        lambda file: listed_texts(file.lists),
        lambda session, texts: set_listed_texts(session.store, texts, session.now_ms()),
    ),
    "feed_row": SettingAccess(
        lambda session: decision_texts(all_cases(session.store)),
        _offered_decisions,
        lambda session, texts: set_decision_texts(session.store, texts),
    ),
}
"""Every setting except "approval", which has no value to set back: it makes an entry suspect."""
