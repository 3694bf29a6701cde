"""Messages about proposals: achievements with a photo that families ask their school to record.

A slip sends::

    propose    {desk, note, sealed}             keep this for the school's desk
    take_back  {proposal}                       destroy this proposal of mine

A clerk sends::

    desk       {is_open, school}                make my key the desk, or close the desk
    proposals  {school}                         who has the desk, and what waits there?
    proposal   {proposal}                       return this proposal
    answer     {proposal, reason, record}       it is declined, or recorded
    mute       {is_muted, pseudonym, slip}      take no proposals from this slip, or take them again

The node cannot read ``sealed``. It says which pupil a proposal is about, because it knows who sent it.
PROTOCOL.md, section 11, has the states and the limits.
"""

from __future__ import annotations

import datetime
from typing import Annotated, Literal, TypeAlias, get_args

from ledger import codec, crypto
from ledger.codec import Hash, ListForm, MapForm, Natural, bounded
from ledger.crypto import SigningKey
from ledger.records.slip import SEALED_BYTES
from ledger.schema.line import LINE_MAX
from ledger.schema.record_types import ACHIEVEMENTS

KINDS = tuple(kind for kind in ACHIEVEMENTS if kind != "certificate")
"""The kinds that can be proposed. The record schema promises that no copy of a certificate is kept."""
ID_BYTES = 16
PHOTO_BYTES_MAX = 120_000
"""Enough to read a diploma, and little enough for the 128 KiB that a node reads from a family."""
SEALED_BYTES_MAX = 124_000
"""The photo, and room for the fields."""
SCHOOL_MAX = 512
"""Most proposals that wait for one school: 64 MiB."""

Reason: TypeAlias = Literal["original", "unreadable", "mismatch", "duplicate", "too_early", "not_kept"]
REASONS: tuple[Reason, ...] = get_args(Reason)
"""The reasons for which a clerk can decline. There is no free text, which the node could read."""

_Id: TypeAlias = Annotated[bytes, bounded(ID_BYTES, ID_BYTES)]
_SlipId: TypeAlias = Annotated[str, bounded(64, 64, "^[0-9a-f]{64}$")]
_Sealed: TypeAlias = Annotated[bytes, bounded(1, SEALED_BYTES_MAX)]
_Field: TypeAlias = Literal[
    "title", "category", "result", "level", "awarded_by", "date", "hours", "document_no"
]


class Content(ListForm, frozen=True):
    """The content of a family's proposal, which is encrypted for the clerk who receives proposals."""

    slip: _SlipId
    """The sender's slip, so that nobody can pass a proposal off as another family's."""
    kind: str
    fields: dict[_Field, Annotated[str, bounded(0, LINE_MAX)]]
    photo: Annotated[bytes, bounded(1, PHOTO_BYTES_MAX)]


class Propose(MapForm, frozen=True):
    """The arguments of ``propose``, by which a family sends an achievement to its school."""

    desk: Hash
    note: Annotated[bytes, bounded(SEALED_BYTES, SEALED_BYTES)]
    sealed: _Sealed


class NamedProposal(MapForm, frozen=True):
    """The arguments of ``take_back`` and ``proposal``: the id of the proposal to cancel or to fetch."""

    proposal: _Id


class NamedSchool(MapForm, frozen=True):
    """The arguments of ``proposals``, which lists a school's pending proposals."""

    school: str


class DeskChange(NamedSchool, frozen=True):
    """The arguments of ``desk``, by which a clerk starts or stops receiving a school's proposals."""

    is_open: Literal[0, 1]


class Decision(NamedProposal, frozen=True):
    """The arguments of ``answer``, which decides on a proposal.

    They give the reason for declining the proposal, or the hash of the record made from it.
    """

    reason: Reason | Literal[""]
    record: bytes


class Mute(MapForm, frozen=True):
    """The arguments of ``mute``, which blocks or unblocks proposals from one slip."""

    is_muted: Literal[0, 1]
    pseudonym: Hash
    slip: _SlipId


class ListedProposal(NamedProposal, frozen=True):
    """The unencrypted details of a pending proposal: the pupil, the sender's slip and the date."""

    pseudonym: Hash
    slip: _SlipId
    holder: str
    """Whose slip it is: ``guardian`` or ``pupil``."""
    sent_on: datetime.date


class SealedProposal(ListedProposal, frozen=True):
    """A pending proposal with its encrypted content, as the node returns it for ``proposal``."""

    sealed: _Sealed


class DeskReport(MapForm, frozen=True):
    """The answer to ``proposals``.

    Only the key that receives the proposals gets ``waiting`` and ``muted``.
    """

    desk: bytes
    """The staff key that receives proposals; no bytes if the school takes none."""
    loss: bytes
    """The id of the node's most recent data loss, which closed all desks; empty if it has lost nothing."""
    count: Natural
    waiting: Annotated[tuple[ListedProposal, ...], bounded(0, SCHOOL_MAX)]
    muted: tuple[tuple[Hash, _SlipId], ...]


def seal_content(content: Content, desk: bytes) -> bytes:
    """Encrypt a proposal for ``desk``, the receiving clerk's X25519 key, as the family's page does."""
    return crypto.seal(crypto.Sealed.PROPOSAL, desk, codec.encode(codec.plain(content)))


def open_content(sealed: bytes, desk: SigningKey) -> Content:
    """Decrypt a proposal; raise `VerificationError` if it does not open, and `Malformed` for another form."""
    opened = crypto.open_sealed(crypto.Sealed.PROPOSAL, crypto.sealing_seed_of(desk), sealed)
    return codec.typed(Content, codec.decode(opened), "proposal")
