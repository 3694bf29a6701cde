"""Signs awards for wallets and other verifiers, as Open Badges 3.0 (W3C Verifiable Credentials 2.0).

A credential is a JSON-LD document. The signature covers the document's RDF statements (cryptosuite
``eddsa-rdfc-2022``). The credentials use only a few terms, and `_TERMS` says how each term is written in RDF,
so no JSON-LD library is needed. This works only if no document has two objects without an id.
``tests/system/test_credentials.py`` checks the credentials with other verifiers.

As evidence, the file also contains the ledger's own proof that the record is in the ledger. `parse_award`
accepts only files that `award_document` could have built, so no member of a file goes unchecked.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeAlias

from ledger.crypto import SIGNATURE_BYTES, Signer, is_signature
from ledger.errors import Malformed
from ledger.json_reader import parse_json
from ledger.records.award_texts import AwardTexts

Document: TypeAlias = dict[str, Any]

CONTEXT = "https://www.w3.org/ns/credentials/v2"
BADGE_CONTEXT = "https://purl.imsglobal.org/spec/ob/v3p0/context-3.0.3.json"
DID_CONTEXTS = ("https://www.w3.org/ns/did/v1", "https://w3id.org/security/multikey/v1")
LIST_SIZE = 1 << 17
"""Number of bits in a status list: the smallest size that the specification allows."""
LIST_PLACES = LIST_SIZE // 2
"""Number of awards in a status list. Each award has two bits: see `status_list`."""

_BADGE = "https://purl.imsglobal.org/spec/vc/ob/vocab.html#"
_CREDENTIAL = "https://www.w3.org/2018/credentials#"
_SECURITY = "https://w3id.org/security#"
_STATUS = "https://www.w3.org/ns/credentials/status#"
_TYPE = "http://www.w3.org/1999/02/22-rdf-syntax-ns#type"
_TIME = "^^<http://www.w3.org/2001/XMLSchema#dateTime>"
_LINK = "link"
"""Says that the value of a term is an IRI, not a text."""
_TERMS: Mapping[str, tuple[str, str]] = {
    **dict.fromkeys(("name", "description"), ("https://schema.org/", "")),
    **dict.fromkeys(("achievementType", "narrative"), (_BADGE, "")),
    "achievement": (_BADGE, _LINK),
    "criteria": (_BADGE, _LINK),
    **dict.fromkeys(("credentialStatus", "credentialSubject", "evidence", "issuer"), (_CREDENTIAL, _LINK)),
    **dict.fromkeys(("validFrom", "validUntil"), (_CREDENTIAL, _TIME)),
    **dict.fromkeys(("statusListIndex", "statusPurpose"), (_STATUS, "")),
    "statusListCredential": (_STATUS, _LINK),
    "encodedList": (_STATUS, f"^^<{_SECURITY}multibase>"),
    "created": ("http://purl.org/dc/terms/", _TIME),
    "cryptosuite": (_SECURITY, f"^^<{_SECURITY}cryptosuiteString>"),
    "proofPurpose": (_SECURITY, _LINK),
    "verificationMethod": (_SECURITY, _LINK),
}
"""Term to the first part of its IRI, and to the text that follows its values in RDF."""
_OTHER_NAMES = {"criteria": "Criteria"}
_STATUS_TYPES = ("BitstringStatusList", "BitstringStatusListCredential", "BitstringStatusListEntry")
_TYPES = {
    "VerifiableCredential": _CREDENTIAL,
    "DataIntegrityProof": _SECURITY,
    **dict.fromkeys(_STATUS_TYPES, _STATUS),
}
"""Type to the first part of its IRI. Types of Open Badges are left out."""
_ESCAPED = str.maketrans({"\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r"})
_DIGITS = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
_DATA = "data:text/plain;base64,"
_PLAIN = re.compile(r"[^\s<>]{1,2000}")
"""An id, address or time. With other characters, two documents could have the same RDF text."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Award:
    """The variable content of an award (an Open Badges credential). Times are ``2026-12-21T00:00:00Z``."""

    ids: tuple[str, str, str]
    """Random URNs of the credential, of its subject, and of the achievement."""
    issuer: str
    issuer_name: str
    """The title of the agency, as a roster has it."""
    texts: AwardTexts
    narrative: str
    """The record schema's explanation of the record's kind."""
    valid_from: str
    valid_until: str
    status_list: str
    status_index: str
    record_proof: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedAward:
    """An award from a file, with a signature that is not checked yet."""

    award: Award
    key_id: str
    signature: bytes

    def names(self, public_key: bytes) -> bool:
        """Return whether the file claims to be signed by this key."""
        return self.key_id == key_id(self.award.issuer, public_key)

    def is_signed_by(self, public_key: bytes) -> bool:
        """Return whether the file names this key, and has its signature."""
        award = self.award
        message = _message(_proof_options(self.key_id, award.valid_from), award_document(award))
        return self.names(public_key) and is_signature(public_key, message, self.signature)


def award_document(award: Award) -> Document:
    """Return an award as an Open Badges credential without a signature."""
    return {
        "@context": [CONTEXT, BADGE_CONTEXT],
        "id": award.ids[0],
        "type": ["VerifiableCredential", "OpenBadgeCredential"],
        "name": award.texts.name,
        "issuer": {"id": award.issuer, "type": ["Profile"], "name": award.issuer_name},
        "validFrom": award.valid_from,
        "validUntil": award.valid_until,
        "credentialSubject": {
            "id": award.ids[1],
            "type": ["AchievementSubject"],
            "achievement": {
                "id": award.ids[2],
                "type": ["Achievement"],
                "achievementType": award.texts.achievement_type,
                "name": award.texts.name,
                "description": award.texts.description,
                "criteria": {"narrative": award.narrative},
            },
        },
        "credentialStatus": {
            "id": f"{award.status_list}#{award.status_index}",
            "type": "BitstringStatusListEntry",
            "statusPurpose": "revocation",
            "statusListIndex": award.status_index,
            "statusListCredential": award.status_list,
        },
        "evidence": _evidence_of(award.record_proof),
    }


def proof_document(record_proof: bytes) -> Document:
    """Wrap a record proof in a JSON-LD document. The document claims nothing else, so it is not signed."""
    return {"@context": [CONTEXT], "evidence": _evidence_of(record_proof)}


def signed(document: Document, issuer: str, signer: Signer, created: str) -> Document:
    """Return a copy of a W3C credential or status list with a Data Integrity ``proof``, signed by ``signer``.

    ``created`` is the time of signing, such as ``2026-12-21T00:00:00Z``.
    """
    options = _proof_options(key_id(issuer, signer.public_key), created)
    return _with_proof(document, options, signer.sign(_message(options, document)))


def key_id(issuer: str, public_key: bytes) -> str:
    """Return the URL that names a public key in the ``did:web`` document of a credential's issuer.

    The id contains a hash of the key, not the key. Otherwise a verifier could use the key in the id, without
    checking that the issuer's document has this key.
    """
    return f"{issuer}#key-{hashlib.sha256(public_key).hexdigest()[:16]}"


def issuer_document(issuer: str, keys: Iterable[bytes]) -> Document:
    """Return the document in which verifiers find the keys of a ``did:web`` issuer."""
    methods = [
        {
            "id": key_id(issuer, key),
            "type": "Multikey",
            "controller": issuer,
            "publicKeyMultibase": _base58(b"\xed\x01" + key),
        }
        for key in keys
    ]
    return {
        "@context": list(DID_CONTEXTS),
        "id": issuer,
        "verificationMethod": methods,
        "assertionMethod": [method["id"] for method in methods],
    }


def place_of(number: int) -> int:
    """Return the bit index of award ``number`` in a status list. It is always in the first half of a byte."""
    return number // 4 * 8 + number % 4


def status_list(issuer: str, url: str, in_force: Iterable[int], valid: tuple[str, str]) -> Document:
    """Build the W3C status list in which verifiers see whether an award (a credential) is revoked.

    ``in_force`` has the places of the valid awards: all other places are marked as revoked. ``valid`` has the
    first and the last moment at which verifiers may use the list.

    The specification counts the bits of a byte from the left, and LearnCard counts them from the right. So an
    award has a place in the left half of a byte (`place_of`), and its mirror image in the right half too.
    """
    bits = bytearray(b"\xff") * (LIST_SIZE // 8)
    for place in in_force:
        bits[place // 8] &= ~(0x80 >> place % 8 | 0x01 << place % 8)
    packed = base64.urlsafe_b64encode(gzip.compress(bytes(bits), mtime=0)).decode().rstrip("=")
    subject = {"id": f"{url}#list", "type": "BitstringStatusList", "statusPurpose": "revocation"}
    return {
        "@context": [CONTEXT],
        "id": url,
        "type": ["VerifiableCredential", "BitstringStatusListCredential"],
        "issuer": issuer,
        "validFrom": valid[0],
        "validUntil": valid[1],
        "credentialSubject": subject | {"encodedList": f"u{packed}"},
    }


def award_text(document: Document) -> str:
    """Return a credential as indented JSON, for a file."""
    return json.dumps(document, ensure_ascii=False, indent=1) + "\n"


def parse_award(data: bytes) -> tuple[bytes, SignedAward | None]:
    """Return the record proof in a JSON file, and the award; None for a `proof_document`.

    Spacing and the order of members may be a wallet's. Raises `Malformed` if a member is missing, added or
    repeated, or differs from what this program writes.
    """
    document = parse_json(data, "award")
    try:
        record_proof = base64.b64decode(document["evidence"][0]["id"].removeprefix(_DATA), validate=True)
        if document == proof_document(record_proof):
            return record_proof, None
        found = _signed_award_in(document, record_proof)
        options = _proof_options(found.key_id, found.award.valid_from)
        if document == _with_proof(award_document(found.award), options, found.signature):
            return record_proof, found
    except (LookupError, TypeError, AttributeError, ValueError, OverflowError):  # JSON of another shape
        pass
    raise Malformed("this award was changed, or has no signature")


def _signed_award_in(document: Document, record_proof: bytes) -> SignedAward:
    """Pick the values of an award from its JSON; raise a built-in error if a value is absent or unfit."""
    subject = document["credentialSubject"]
    status = document["credentialStatus"]
    [proof] = document["proof"]
    achievement = subject["achievement"]
    award = Award(
        ids=(_plain(document["id"]), _plain(subject["id"]), _plain(achievement["id"])),
        issuer=_plain(document["issuer"]["id"]),
        issuer_name=str(document["issuer"]["name"]),
        texts=AwardTexts(*(str(achievement[name]) for name in ("name", "description", "achievementType"))),
        narrative=str(achievement["criteria"]["narrative"]),
        valid_from=_plain(document["validFrom"]),
        valid_until=_plain(document["validUntil"]),
        status_list=_plain(status["statusListCredential"]),
        status_index=_plain(status["statusListIndex"]),
        record_proof=record_proof,
    )
    number = 0
    for digit in _plain(proof["proofValue"])[1:]:
        number = number * 58 + _DIGITS.index(digit)
    return SignedAward(
        award=award, key_id=_plain(proof["verificationMethod"]), signature=number.to_bytes(SIGNATURE_BYTES)
    )


def _plain(text: str) -> str:
    if not _PLAIN.fullmatch(text):
        raise ValueError(text)
    return text


def _evidence_of(record_proof: bytes) -> list[Document]:
    data = _DATA + base64.b64encode(record_proof).decode()
    return [{"id": data, "type": ["Evidence"], "name": "Proof that the record stands in the ledger"}]


def _proof_options(method: str, created: str) -> Document:
    return {
        "type": "DataIntegrityProof",
        "cryptosuite": "eddsa-rdfc-2022",
        "created": created,
        "verificationMethod": method,
        "proofPurpose": "assertionMethod",
    }


def _message(options: Document, document: Document) -> bytes:
    return _hash(options) + _hash(document)


def _with_proof(document: Document, options: Document, signature: bytes) -> Document:
    return document | {"proof": [options | {"proofValue": _base58(signature)}]}


def _hash(document: Mapping[str, Any]) -> bytes:
    """Return the SHA-256 of a JSON-LD document's RDF statements in canonical order."""
    return hashlib.sha256("".join(sorted(set(_statements(document)))).encode()).digest()


def _statements(node: Mapping[str, Any]) -> Iterator[str]:
    """Yield all statements about an object and the objects inside it, in canonical N-Quads (RDFC-1.0)."""
    name = _rdf_name(node)
    for type_name in _as_list(node.get("type", [])):
        yield f"{name} <{_TYPE}> <{_TYPES.get(type_name, _BADGE)}{type_name}> .\n"
    for term in node.keys() - {"@context", "id", "type"}:
        start, form = _TERMS[term]
        for value in _as_list(node[term]):
            if isinstance(value, dict):
                written = _rdf_name(value)
                yield from _statements(value)
            elif form == _LINK:
                written = f"<{_SECURITY if term == 'proofPurpose' else ''}{value}>"
            else:
                written = f'"{value.translate(_ESCAPED)}"{form}'
            yield f"{name} <{start}{_OTHER_NAMES.get(term, term)}> {written} .\n"


def _rdf_name(node: Mapping[str, Any]) -> str:
    """Return an object's id as RDF writes it, or the name of the only object without an id."""
    return f"<{node['id']}>" if "id" in node else "_:c14n0"


def _as_list(value: Any) -> Sequence[Any]:
    return value if isinstance(value, list) else [value]


def _base58(data: bytes) -> str:
    """Return bytes in base58 after the letter ``z``, which names the encoding (multibase)."""
    number = int.from_bytes(data)
    text = ""
    while number:
        number, digit = divmod(number, 58)
        text = _DIGITS[digit] + text
    return f"z{'1' * (len(data) - len(data.lstrip(bytes(1))))}{text}"
