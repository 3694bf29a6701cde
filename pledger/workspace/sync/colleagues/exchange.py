"""Exchanges signed entries and names between the staff of a school, so that colleagues can continue the work.

Each accepted entry goes to every colleague in a file that only the colleague's key can decrypt, without the
records that her grants do not let her read (`pledger.workspace.sync.colleagues.reading_rights`). The files go
through a folder that both computers see. The colleague's computer checks each entry
(`pledger.workspace.sync.colleagues.authorship`), so nobody can add a mark in another's name or without the
right. The copies are kept apart from the outbox.

Two people become colleagues by a check code (`pledger.workspace.sync.colleagues.greetings`). Each passes on
what she got from her other colleagues, so it is enough that everybody is the secretary's colleague.

A feed is a colleague too. A feed gets the class register and no records. From a feed only entries and cases
(`pledger.workspace.store.local.feed_cases`) are taken, so a feed changes no name. A key that only confirms
requests gets names, to see whom a request is about, and changes none either.
"""

from dataclasses import replace
from functools import partial
from pathlib import Path

from ledger.errors import LedgerError, StoreError
from pledger.base.drives import on_drive
from pledger.base.files import disk_errors, is_folder
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.workspace.store.local.colleagues import Colleague, read_colleagues, write_colleagues
from pledger.workspace.sync.colleagues.adding import (
    accept_answers,
    answer_greeting,
    keys_of_school,
    writers_among,
)
from pledger.workspace.sync.colleagues.completeness import compare_if_online
from pledger.workspace.sync.colleagues.reading_rights import reading_rights
from pledger.workspace.sync.colleagues.shared_folder import (
    remove_files_for_others,
    subfolder,
    take_all,
    write_for_colleague,
)
from pledger.workspace.sync.family_news import fetch_family_news
from pledger.workspace.sync.own_rights import fetch_rights
from pledger.workspace.sync.session import Session


def exchange(session: Session) -> int:
    """Exchange entries and names with colleagues through the shared folder; return how many entries came.

    Raises `StoreError` if the folder cannot be read or written, or does not answer.
    """
    colleagues = read_colleagues(session.store)
    if not colleagues.folder:
        return 0
    folder = Path(colleagues.folder)
    with disk_errors(folder):  # a network drive that hangs must not stop the work
        on_drive(folder, partial(is_folder, folder))
    own_key = session.signer.public_key
    keys = fetch_rights(session)
    rights = keys_of_school(session, keys)
    answer_greeting(session, folder, keys if own_key in rights else ())
    if own_key not in rights:
        return 0
    colleagues = accept_answers(session, folder, rights)
    sharing = {
        colleague.key
        for colleague in colleagues.all
        if colleague.key in rights and _is_exchange_open(session, colleague)
    }
    for colleague in colleagues.all:
        if rights.get(colleague.key) and not colleague.is_feed:  # the registrar has granted the key anew
            sharing.discard(colleague.key)
            write_colleagues(
                session.store, read_colleagues(session.store).with_colleague(replace(colleague, is_feed=True))
            )
    remove_files_for_others(folder, own_key, sharing)
    if not colleagues.all:
        return 0
    writers = writers_among(session, keys)
    count = take_all(session, subfolder(folder, own_key), sharing & writers)
    compare_if_online(session)
    if count:
        fetch_family_news(session)
    for colleague in read_colleagues(session.store).all:
        if colleague.key in sharing:
            allowed = reading_rights(session, keys, colleague.key)
            if colleague.is_names_only or colleague.key not in writers:
                allowed = replace(allowed, scopes=())
            updated = write_for_colleague(session, colleague, allowed, subfolder(folder, colleague.key))
        else:  # if the colleague gets the rights again, all files are written again
            updated = replace(colleague, given={}, unread={}, names_given=b"")
        current = read_colleagues(session.store)
        if updated != colleague:
            write_colleagues(session.store, current.with_colleague(updated))
    return count


def exchange_with_colleagues(session: Session) -> LedgerError | None:
    """Run `exchange`. If the folder or the node fails, tell the user and return the error."""
    try:
        exchange(session)
    except (StoreError, Unreachable, ProblemAnswer) as error:
        session.screen.tell(News(code="colleagues.failed", detail=str(error)))
        return error
    return None


def _is_exchange_open(session: Session, colleague: Colleague) -> bool:
    return not colleague.until or colleague.until >= session.now().date().isoformat()
