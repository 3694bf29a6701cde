"""Requests to join a ledger, and the procedures that send and fetch these requests and the votes on them.

::

    request   = canonical [body, signature of the key over LABEL and body]
    body      = canonical [ledger id, hash of the newest roster, last day, key, applicant]
    applicant = ["staff", agency, unit, 0 or 1 (an issuer)] | ["agency", id, title, url] | ["recovery"]

The applicant uploads the request to a node, and reads its check code aloud to the person who admits
applicants. The code both identifies and authenticates the request: the node only stores it, and a request
gives no rights. The roster hash shows that the applicant's invitation was genuine.
"""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass

from ledger import codec
from ledger.crypto import Signer, check_signature
from ledger.errors import Malformed, VerificationError
from ledger.governance.names import check_title
from ledger.governance.roster import ROSTER_BYTES_MAX, Roster, check_url
from ledger.origin import check_name
from pledger.protocol.check_code import format_code
from pledger.protocol.messages import JSON, MSGPACK, PROBLEM_BYTES_MAX, TEXT, Procedure, Request, check_answer

JOIN_PATH = "/v1/join"
APPLICANT_PATH = "/v1/applicant"
VOTES_PATH = "/v1/votes"
DRAFT_PATH = "/v1/draft"
JOIN_BYTES_MAX = 1200
"""Longest request: the longest title and address take some 800 bytes."""
JOIN_DAYS = 14
"""Days for which a request is valid. Several agencies have to fetch their root keys from their safes."""
LABEL = b"pledger/join/v1\n"
_RECOVERY_LABEL = b"pledger/recovery/v1\n"


@dataclass(frozen=True, slots=True, kw_only=True)
class NewStaff:
    """A member of staff who asks an agency's registrar for a grant."""

    agency: str
    unit: str
    is_issuer: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class NewMember:
    """An agency that asks for a place in the roster. The request's key is its root key."""

    agency: str
    title: str
    url: str


@dataclass(frozen=True, slots=True)
class RecoveryHolder:
    """An outsider who offers to hold the recovery key of a ledger of two agencies."""


type Applicant = NewStaff | NewMember | RecoveryHolder


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinRequest:
    """A request with a verified signature, and the request's exact bytes."""

    raw: bytes
    ledger_id: bytes
    roster_hash: bytes
    last_day: int
    """Last day on which the request is valid, since 1970."""
    key: bytes
    applicant: Applicant

    @property
    def check_code(self) -> str:
        """The code that the applicant reads out.

        The code covers the signature, so nobody can derive it from a granted key and find out the key's
        school.
        """
        if isinstance(self.applicant, RecoveryHolder):
            return recovery_code(self.ledger_id, self.key)
        return format_code(hashlib.sha256(LABEL + self.raw).digest())

    def check_current(self, rosters: Sequence[Roster], today: int) -> None:
        """Raise `VerificationError` unless the request is for this roster chain, and valid ``today``."""
        if self.ledger_id != rosters[0].hash or all(one.hash != self.roster_hash for one in rosters):
            raise VerificationError(
                "the request to join was made with an invitation to another ledger, or to a conflicting "
                "history of this ledger"
            )
        if not today <= self.last_day <= today + JOIN_DAYS + 1:  # the two clocks may be on different days
            raise VerificationError(
                "the request to join has expired, or a computer's clock is wrong: the applicant has to make "
                "a new request"
            )


def recovery_code(ledger_id: bytes, key: bytes) -> str:
    """Return the check code of a recovery key. Anybody who has the roster can compare it."""
    return format_code(hashlib.sha256(_RECOVERY_LABEL + ledger_id + key).digest())


def sign_join_request(
    applicant: Applicant, rosters: Sequence[Roster], signer: Signer, today: int
) -> JoinRequest:
    """Return a new request by the key ``signer``, for the ledger of these rosters."""
    hashes = [rosters[0].hash, rosters[-1].hash]
    body = codec.encode([*hashes, today + JOIN_DAYS, signer.public_key, _applicant_value(applicant)])
    return parse_join_request(codec.encode([body, signer.sign(LABEL + body)]))


def parse_join_request(raw: bytes) -> JoinRequest:
    """Return the request in ``raw``; raise `Malformed`, or `VerificationError` for a false signature."""
    match codec.decode(raw, bytes_max=JOIN_BYTES_MAX):
        case [bytes(body), bytes(signature)]:
            match codec.decode(body):
                case [bytes(ledger_id), bytes(roster_hash), int(last_day), bytes(key), applicant]:
                    check_signature(key, LABEL + body, signature)
                    return JoinRequest(
                        raw=raw,
                        ledger_id=ledger_id,
                        roster_hash=roster_hash,
                        last_day=last_day,
                        key=key,
                        applicant=_parse_applicant(applicant),
                    )
    raise Malformed("this is not a valid request to join")


def post_join_request(request: JoinRequest) -> Procedure[None]:
    """Upload a request to join to a node. Repeating this is harmless."""
    check_answer((yield Request(method="POST", path=JOIN_PATH, body=request.raw, media_type=TEXT)))


def fetch_join_request(check_code: str) -> Procedure[JoinRequest | None]:
    """Return the request with this check code, or None if the node has none.

    Raises `VerificationError` if the node answers with another request.
    """
    path = f"{APPLICANT_PATH}?code={check_code}"
    response = yield Request(method="GET", path=path, answer_bytes_max=PROBLEM_BYTES_MAX, media_type=MSGPACK)
    if response.status == 404:
        return None
    check_answer(response)
    request = parse_join_request(response.body)
    if request.check_code != check_code:
        raise VerificationError(
            "the node returned a request to join that does not match the check code {code}", check_code
        )
    return request


def fetch_votes() -> Procedure[bytes | None]:
    """Return the signed note with the votes that a node holds for the next roster, or None.

    It is unchecked.
    """
    response = yield Request(
        method="GET", path=VOTES_PATH, answer_bytes_max=PROBLEM_BYTES_MAX, media_type=TEXT
    )
    if response.status == 404:
        return None
    check_answer(response)
    return response.body


def fetch_draft() -> Procedure[bytes]:
    """Return the unchecked draft for which a node holds votes."""
    response = yield Request(
        method="GET", path=DRAFT_PATH, answer_bytes_max=ROSTER_BYTES_MAX, media_type=JSON
    )
    check_answer(response)
    return response.body


def _applicant_value(applicant: Applicant) -> list[codec.Value]:
    match applicant:
        case NewStaff():
            return ["staff", applicant.agency, applicant.unit, int(applicant.is_issuer)]
        case NewMember():
            return ["agency", applicant.agency, applicant.title, applicant.url]
        case RecoveryHolder():
            return ["recovery"]


def _parse_applicant(value: codec.Value) -> Applicant:
    match value:
        case ["staff", str(agency), str(unit), 0 | 1 as is_issuer]:
            return NewStaff(agency=check_name(agency, "agency"), unit=unit, is_issuer=bool(is_issuer))
        case ["agency", str(agency), str(title), str(url)]:
            check_title(title)
            check_url(url)
            return NewMember(agency=check_name(agency, "agency"), title=title, url=url)
        case ["recovery"]:
            return RecoveryHolder()
    raise Malformed("this is not a valid request to join")
