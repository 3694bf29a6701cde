"""Keeps the name under which the agency has registered the workspace's school, for pages and papers.

The workspace keeps a copy, so that report cards can be printed without the node.
"""

from __future__ import annotations

from pledger.protocol.organisation import Organisation
from pledger.protocol.signed_request import ask_organisations
from pledger.workspace.store.encrypted import SealedStore, SealedValue
from pledger.workspace.sync.session import Session

_REGISTRATION = SealedValue("registration", Organisation)


def registration(store: SealedStore) -> Organisation:
    """Return the school as the node named it last. All fields are empty before the first answer."""
    return _REGISTRATION.read(store)


def refresh_registration(session: Session) -> Organisation:
    """Fetch, store and return the school's registered name.

    Raises `Unreachable` without an answer, and `ProblemAnswer` if the key has no rights.
    """
    known = registration(session.store)
    unit = session.workspace.settings.unit
    named = next((school for school in session.ask(ask_organisations) if school.id == unit), known)
    if named != known:
        _REGISTRATION.write(session.store, named)
    return named
