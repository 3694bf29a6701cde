"""Defines the actions by which staff read a whole portfolio, and show records to outsiders."""

from typing import Annotated, Literal

from ledger.codec import Hash, MapForm, bounded
from pledger.protocol.refetch import AboutPupil
from pledger.protocol.signed_request import Empty, StaffAction

ASKED_MAX = 200
"""Most records in a ``sample``. The node writes an access to disk for each, which must fit into a timeout."""


class SampleQuestion(MapForm, frozen=True):
    """The hashes of the records."""

    records: Annotated[list[Hash], bounded(1, ASKED_MAX)]


class SampleAnswer(MapForm, frozen=True):
    """The hash of each record that may be shown, with the scope opening for its proof, or empty bytes."""

    shown: list[tuple[Hash, bytes]]


class PortfolioAnswer(MapForm, frozen=True):
    """A pupil's live records that the asker may read, and those to which the family has objected."""

    records: list[tuple[bytes, bytes, Hash, Hash]]
    """Owner part, shown part, id of the entry, and key of the entry's author."""
    objected: list[Hash]


class AwardQuestion(MapForm, frozen=True):
    """Asks for a record as an award, with texts in a language."""

    record: bytes
    lang: Literal["en", "ru"]


class ProofAnswer(MapForm, frozen=True, omit_defaults=True):
    """A record as an Open Badges credential.

    The file is "" for a kind that has no credentials. Staff then make a plain proof from their own copy,
    with the ``scope`` opening that names their school.
    """

    file: str
    scope: bytes | None = b""


class CertificateTerms(MapForm, frozen=True, kw_only=True):
    """The link of a printed certificate. The node checks the lengths, as for a family's link."""

    pseudonym: bytes
    who: bytes
    key: bytes
    sealed_name: bytes
    records: bytes
    until: int


PORTFOLIO = StaffAction("portfolio", AboutPupil, PortfolioAnswer)
PROVE = StaffAction("prove", AwardQuestion, ProofAnswer)
SAMPLE = StaffAction("sample", SampleQuestion, SampleAnswer)
MAKE_CERTIFICATE = StaffAction("certificate", CertificateTerms, Empty)
