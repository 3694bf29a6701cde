"""Keeps the name under which the agency has registered the workspace's school, for pages and papers.

The workspace keeps a copy, so that report cards can be printed without the node.
"""

from __future__ import annotations

from pledger.protocol.organisation import Organisation
from pledger.protocol.signed_request import ask_organisations
from pledger.workspace.store.encrypted import SealedValue
from pledger.workspace.sync.session import Session

REGISTRATION = SealedValue("registration", Organisation)
"""The school as the node named it last. All fields are empty before the first answer."""


def refresh_registration(session: Session) -> Organisation:
    """Fetch, store and return the school's registered name.

    Raises `Unreachable` without an answer, and `ProblemAnswer` if the key has no rights.
    """
    known = REGISTRATION.read(session.store)
    unit = session.workspace.settings.unit
    named = next((school for school in session.ask(ask_organisations) if school.id == unit), known)
    if named != known:
        REGISTRATION.write(session.store, named)
    return named
