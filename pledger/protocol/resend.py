"""The requests by which staff help a node to catch up after a loss (PROTOCOL, section 14)."""

from collections.abc import Sequence
from hashlib import sha256
from typing import Annotated, Literal

from ledger import codec
from ledger.codec import Hash, ListForm, MapForm, bounded
from ledger.records.erasure import ErasureProof
from ledger.records.requests import Envelope, parse_envelope
from ledger.sentence import Sentence
from pledger.protocol.messages import Procedure
from pledger.protocol.signed_request import AboutPupils, Asker, Empty, StaffAction, questions_about

RESENT_MAX = 8
"""Most requests in a ``resend``. The node decrypts a whole portfolio for each."""
type _Day = Annotated[int, codec.between(0, 100_000)]
_CAUSES = {
    "restore": Sentence("the node was restored from a backup or a replica"),
    "rollback": Sentence("the node's database went back to an earlier state"),
    "fork": Sentence("the node's log had split into two histories"),
    "keys": Sentence("the node lost some of its encryption keys"),
    "repair": Sentence("the node's log was repaired"),
}


def cause_of(reason: str | None) -> Sentence:
    """Put the reason of a data loss into words. Releases up to 0.4.0 stored no reason."""
    return _CAUSES.get(reason or "", Sentence("the node was restored or repaired"))


class SharedItem(ListForm, frozen=True):
    """Something that a data loss pauses."""

    kind: Literal["link", "share"]
    """A family chooses its link's key. Without the kind, that key could pass for another slip's share."""
    name: bytes
    """The link's key, or the consent's hash."""


class Resume(MapForm, frozen=True, kw_only=True):
    """The arguments of ``resume``: the id of a loss, and the paused items that the asker still wants."""

    loss: Hash
    items: tuple[SharedItem, ...]


class ResumeFor(Resume, frozen=True, kw_only=True):
    """The arguments of ``resume_for``, with which a clerk confirms for a pupil's family."""

    pseudonym: Hash


class PausedCertificates(MapForm, frozen=True, kw_only=True):
    """The answer to ``paused``: the pupil's pseudonym and the last day of each certificate."""

    certificates: tuple[tuple[Hash, _Day], ...]


class StaffRequest(ListForm, frozen=True, kw_only=True):
    """A staff request for a family, and a colleague's confirmation, each as bytes and signature."""

    first: tuple[bytes, bytes]
    second: tuple[bytes, bytes] | None = None

    def envelopes(self) -> tuple[Envelope, Envelope | None]:
        """Parse request and confirmation; raise `Malformed` for other bytes. No signature is checked."""
        return parse_envelope(*self.first), None if self.second is None else parse_envelope(*self.second)


class Resend(MapForm, frozen=True, kw_only=True):
    """The arguments of ``resend``.

    They are the families' requests and the proofs of erasure that a restored node may have lost.
    """

    requests: Annotated[tuple[StaffRequest, ...], bounded(0, RESENT_MAX)] = ()
    proofs: Annotated[tuple[ErasureProof, ...], bounded(0, 1)] = ()
    """A proof of a finished erasure. Its check can take as long as all the requests."""


class ResendAnswer(MapForm, frozen=True, kw_only=True):
    """The answer to ``resend``: which of the resent requests could not be recorded."""

    open: tuple[int, ...]
    """Indexes of the requests that the node lacked and could not record yet."""


class LossReport(MapForm, frozen=True, kw_only=True):
    """A node's report on its most recent data loss. The defaults describe a node that has never lost data."""

    loss: bytes = b""
    """Id of the most recent data loss."""
    day: _Day = 0
    """Day of the most recent data loss, since 1970."""
    must_resend: int = 0
    """1 until the asker has confirmed, with ``resent``, that it has resent everything."""
    waits: int = 0
    """1 while one of the asker's schools has not finished recovering from the loss."""
    suspended: tuple[Hash, ...] = ()
    """Pseudonyms of the asker's pupils with a suspended request to erase."""
    reason: str = ""
    """Why data may be lost; "" if the loss is from release 0.4.0 or earlier, and so has paused no links."""
    leavers: tuple[Hash, ...] = ()
    """In a ledger of one agency: the keys of the asker's schools that have lost their rights without a theft.
    The log takes their lost entries from nobody."""
    finished: tuple[Hash, ...] = ()
    """In such a ledger: the keys from which no lost entry will come, having resent, left or been given up."""
    to_ask: tuple[Hash, ...] = ()
    """Pseudonyms of the asker's pupils whose families are known to have lost a confirmed decision."""


class ListedSlip(ListForm, frozen=True, kw_only=True):
    """A valid slip, with its pupil, holder and rights."""

    pseudonym: Hash
    slip: str
    holder: str
    scope: str


class SlipList(MapForm, frozen=True, kw_only=True):
    """The answer to ``slips``: all valid slips of a school."""

    slips: tuple[ListedSlip, ...]

    @property
    def digest(self) -> bytes:
        """The SHA-256 of the list of slips, which two members of staff confirm after a data loss."""
        return sha256(codec.dump(self)).digest()


class Resent(MapForm, frozen=True):
    """Says that the asker has sent everything again after the loss with this id."""

    loss: bytes


class SlipsQuestion(MapForm, frozen=True):
    """Asks for the `SlipList` of a school."""

    school: str


class SlipsConfirmation(SlipsQuestion, frozen=True):
    """Says that the `SlipList` with this digest is right."""

    digest: bytes


class SlipsConfirmed(MapForm, frozen=True):
    """The answer to ``confirm_slips``: 1 if a colleague still has to confirm the list too."""

    waits: int


LOSSES = StaffAction("losses", Empty, LossReport)
RESEND = StaffAction("resend", Resend, ResendAnswer)
RESENT_ALL = StaffAction("resent", Resent, Empty)
SLIPS = StaffAction("slips", SlipsQuestion, SlipList)
CONFIRM_SLIPS = StaffAction("confirm_slips", SlipsConfirmation, SlipsConfirmed)
PAUSED = StaffAction("paused", AboutPupils, PausedCertificates)
RESUME_FOR = StaffAction("resume_for", ResumeFor, Empty)


def ask_losses(asker: Asker) -> Procedure[LossReport]:
    """Ask the node for the report on lost data and on pending work at the asker's school."""
    return (yield from LOSSES.ask(Empty(), asker))


def ask_paused(pseudonyms: Sequence[bytes], asker: Asker) -> Procedure[list[tuple[bytes, int]]]:
    """Fetch the pupil and the last day (since 1970) of each paused certificate of these pupils."""
    paused = list[tuple[bytes, int]]()
    for question in questions_about(pseudonyms):
        paused += (yield from PAUSED.ask(question, asker)).certificates
    return paused


def confirm_slips(unit: str, slips: SlipList, asker: Asker) -> Procedure[bool]:
    """Confirm the list of a school's slips; return whether a colleague still has to confirm it too."""
    return (yield from CONFIRM_SLIPS.ask(SlipsConfirmation(unit, slips.digest), asker)).waits != 0
