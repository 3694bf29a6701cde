"""Fetches the achievements that families have proposed to a clerk under release 0.2.0 to 0.5.0.

The family's page has sealed each proposal to the clerk's key, so the node cannot read it.
"""

import datetime
from typing import Annotated

from ledger import codec, crypto
from ledger.codec import Hash, ListForm, MapForm, bounded
from ledger.crypto import SigningKey
from ledger.errors import Malformed
from pledger.protocol.messages import Procedure
from pledger.protocol.signed_request import Asker, StaffAction

ID_BYTES = 16
PAGE_MAX = 16
"""Most proposals in an answer. Each has a photo of up to 120 kB."""


class ProposalsQuestion(MapForm, frozen=True):
    """Asks for the next proposals, in the order of their ids."""

    after: Annotated[bytes, bounded(0, ID_BYTES)]


class SealedProposal(MapForm, frozen=True):
    """A proposal as the node holds it."""

    id: Annotated[bytes, bounded(ID_BYTES, ID_BYTES)]
    pseudonym: Hash
    slip: str
    """The slip that has signed the proposal."""
    sent_on: datetime.date
    sealed: bytes


class ProposedAchievement(ListForm, frozen=True):
    """What a family has typed and photographed. Nobody has checked it."""

    slip: str
    kind: str
    fields: dict[str, str]
    photo: bytes


class ProposalsPage(MapForm, frozen=True):
    """The next proposals."""

    proposals: Annotated[list[SealedProposal], bounded(0, PAGE_MAX)]


PROPOSALS = StaffAction("proposals", ProposalsQuestion, ProposalsPage)


def ask_proposals(asker: Asker) -> Procedure[list[SealedProposal]]:
    """Fetch all proposals that wait for the asker's key."""
    proposals = list[SealedProposal]()
    while True:
        after = proposals[-1].id if proposals else b""
        page = (yield from PROPOSALS.ask(ProposalsQuestion(after), asker)).proposals
        proposals += page
        if len(page) < PAGE_MAX:
            return proposals


def open_proposal(proposal: SealedProposal, clerk: SigningKey) -> ProposedAchievement:
    """Decrypt a proposal; raise `VerificationError` if it does not open, and `Malformed` for another form."""
    plain = crypto.open_sealed(crypto.SealPurpose.PROPOSAL, crypto.sealing_seed_of(clerk), proposal.sealed)
    achievement = codec.typed(ProposedAchievement, codec.decode(plain), "proposal")
    if achievement.slip != proposal.slip:
        raise Malformed("the proposal names another family's slip")
    return achievement
