"""The request by which staff give the node the links of lasting records (PROTOCOL, section 10.2)."""

from collections.abc import Sequence
from typing import Annotated, Literal

from ledger.codec import Hash, ListForm, MapForm, bounded
from ledger.errors import Malformed
from ledger.records.slip import SEALED_BYTES
from pledger.protocol.messages import Procedure
from pledger.protocol.signed_request import Asker, StaffAction

ISSUED_MAX = 32
"""Most links in an ``issue``. The node decrypts a whole portfolio for each."""

type LinkState = Literal["open", "paused", "ended", "withheld", "unknown", "nameless"]
"""What a node says of a link.

- open: it works.
- paused: its holder has to confirm it after a data loss.
- ended: its holder has ended it, or a stolen key has made it.
- withheld: the record may not be shown, or has a successor.
- unknown: the node does not have the record.
- nameless: the node does not have the link, and did not get the signed name to make it.
"""


class LinkTerms(MapForm, frozen=True, kw_only=True, omit_defaults=True):
    """A lasting record and its link. Staff who do not know the signed name leave out the last two members."""

    pseudonym: Hash
    record: Hash
    key: Hash
    who: Hash | None = None
    sealed_name: Annotated[bytes, bounded(SEALED_BYTES, SEALED_BYTES)] | None = None


class Issue(MapForm, frozen=True):
    """The arguments of ``issue``."""

    links: Annotated[tuple[LinkTerms, ...], bounded(1, ISSUED_MAX)]


class IssuedLink(ListForm, frozen=True):
    """The state of a link, and the name that the node keeps for it; no bytes unless it is open or paused."""

    state: LinkState
    sealed_name: bytes


class IssueAnswer(MapForm, frozen=True):
    """The answer to ``issue``, in the order of the request."""

    links: tuple[IssuedLink, ...]


ISSUE = StaffAction("issue", Issue, IssueAnswer)


def ask_to_issue(links: Sequence[LinkTerms], asker: Asker) -> Procedure[tuple[IssuedLink, ...]]:
    """Have the node store at most `ISSUED_MAX` links, unless it knows them; return the state of each."""
    issued = (yield from ISSUE.ask(Issue(tuple(links)), asker)).links
    if len(issued) != len(links):
        raise Malformed("the node has not answered for each link")
    return issued
