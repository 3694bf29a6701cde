"""Passes pupils' names to a club or an examination office, which does not see the school's shared folder.

Each side tells the other a check code. The club's code finds its request to join at a node, and so its key.
The school's code is a hash of the key that signs the file.
"""

import hashlib

from ledger.days import day_number
from ledger.errors import VerificationError
from pledger.errors import Usage
from pledger.protocol.check_code import format_code
from pledger.protocol.join_request import NewStaff, fetch_join_request
from pledger.workspace.sync.colleagues.file import writer_of
from pledger.workspace.sync.colleagues.merge import ColleagueFileSummary, add_file
from pledger.workspace.sync.family_news import fetch_family_news
from pledger.workspace.sync.session import Session

_DOMAIN = b"pledger/sender-code/v1\x00"


def find_club_key(session: Session, code: str) -> bytes:
    """Return the key of the club that has read out a check code; raise `Usage` for any other code."""
    with session.client() as client:
        request = client.run(fetch_join_request(code))
    if request is None:
        raise Usage(
            "The server does not know the check code {code}. Ask the club to press “Get a check code” and to "
            "read the code out again.",
            code,
        )
    request.check_current(session.workspace.rosters(), day_number(session.now().date()))
    if not (isinstance(request.applicant, NewStaff) and request.applicant.is_issuer):
        raise Usage("{code} is not the check code of a club or an examination office.", code)
    return request.key


def sender_code(key: bytes) -> str:
    """Return the check code by which a club recognises the files that ``key`` has signed."""
    return format_code(hashlib.sha256(_DOMAIN + key).digest())


def add_school_file(session: Session, data: bytes, code: str) -> ColleagueFileSummary:
    """Store the names in a school's file; raise `VerificationError` unless ``code`` is its sender's."""
    writer = writer_of(data)
    if sender_code(writer) != code:
        raise VerificationError(
            "This file was not made by the person with the check code {code}. Ask the organisation to read "
            "its code out again.",
            code,
        )
    taken = add_file(session, data, writer)
    fetch_family_news(session)  # the families of the new pupils may decline some records
    return taken
