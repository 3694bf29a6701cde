"""Defines the actions by which staff act for a family. `ledger.records.paper` judges the values."""

from typing import Any

from ledger.codec import Hash, MapForm
from ledger.records.paper import CONFIRM
from ledger.records.requests import DISOWN, PAPER
from pledger.protocol.refetch import AboutPupil
from pledger.protocol.signed_request import StaffAction


class ForFamily(MapForm, frozen=True):
    """A question about the family of the pupil with this pseudonym."""

    pseudonym: bytes


class FamilyOverview(MapForm, frozen=True, kw_only=True, omit_defaults=True):
    """A family's requests and slips. The items have the form in which the families' page gets them."""

    acts: list[dict[str, Any]]
    slips: list[dict[str, Any]]
    paused: dict[str, Any] = {}  # noqa: RUF012 (copied)
    """The certificates and paper shares that a data loss has paused."""


class NewSlip(ForFamily, frozen=True, kw_only=True):
    """Registers the key of a slip."""

    key: bytes
    slip_signature: bytes
    holder: str
    scope: str
    who: bytes


class SlipEnding(ForFamily, frozen=True, kw_only=True):
    """Ends the slip with this id."""

    slip: str
    reason: str


class PaperForm(ForFamily, frozen=True, kw_only=True):
    """A family's request, as signed on a form."""

    action: str
    arguments: dict[str, Any]
    scan: bytes
    signed_on: str
    slip: str


class Disowning(ForFamily, frozen=True):
    """Ends a family's request that rests on a stolen key."""

    record: bytes


class Confirmation(MapForm, frozen=True):
    """Confirms a colleague's request, or her withdrawal of a misfiled record."""

    request: bytes


class Entered(MapForm, frozen=True, kw_only=True, omit_defaults=True):
    """What has become of a request for a family. It has ``record``, or ``waits``, or ``dropped``."""

    record: bytes = b""
    """The hash of the new record."""
    waits: bytes = b""
    """The id of the request, which a colleague has to confirm by the day ``until``."""
    until: str = ""
    dropped: dict[str, Any] | None = None
    """The arguments of the request for a slip that was ended while it waited."""


class WaitingQuestion(MapForm, frozen=True):
    """Asks for the unconfirmed request whose id begins with these hex digits."""

    number: str


class Waiting(MapForm, frozen=True, kw_only=True, omit_defaults=True):
    """What waits for a second member of staff: a ``request``, or the withdrawal of a ``misfiled`` record."""

    request: tuple[bytes, bytes] | None = None
    """The request's bytes and signature."""
    until: str = ""
    taken_back: tuple[bytes, bytes] | None = None
    """The parts of the record that the request undoes."""
    misfiled: bytes = b""
    pseudonym: bytes = b""
    kind: str = ""


class LinkOfPupil(AboutPupil, frozen=True):
    """Names the link of a pupil's certificate."""

    key: Hash


class LinkEnded(MapForm, frozen=True):
    """The answer to ``disown_link``: 1 if the link has ended just now."""

    ended: int


FAMILY_OVERVIEW = StaffAction("family", ForFamily, FamilyOverview)
ADD_SLIP = StaffAction("slip", NewSlip, Entered)
END_SLIP = StaffAction("end_slip", SlipEnding, Entered)
ENTER_FORM = StaffAction(PAPER, PaperForm, Entered)
DISOWN_REQUEST = StaffAction(DISOWN, Disowning, Entered)
DISOWN_LINK = StaffAction("disown_link", LinkOfPupil, LinkEnded)
FIND_WAITING = StaffAction("waiting", WaitingQuestion, Waiting)
COUNTERSIGN = StaffAction(CONFIRM, Confirmation, Entered)
