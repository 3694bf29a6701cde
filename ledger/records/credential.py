"""Signs awards as W3C Verifiable Credentials 2.0, in the form of Open Badges 3.0, for wallets and other
verifiers.

A credential is a JSON-LD document. The signature covers the document's RDF statements (cryptosuite
``eddsa-rdfc-2022``). The credentials use only a few terms, and `_TERMS` says how each term is written in RDF,
so no JSON-LD library is needed. This works only if no document has two objects without an id.
``tests/system/test_credentials.py`` checks the credentials with other verifiers.

As evidence, the file also contains the ledger's own proof that the record is in the ledger. ``pledger
verify`` checks only this proof.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeAlias

from ledger.crypto import Signer
from ledger.errors import Malformed

Document: TypeAlias = dict[str, Any]

CONTEXT = "https://www.w3.org/ns/credentials/v2"
BADGE_CONTEXT = "https://purl.imsglobal.org/spec/ob/v3p0/context-3.0.3.json"
DID_CONTEXTS = ("https://www.w3.org/ns/did/v1", "https://w3id.org/security/multikey/v1")
LIST_SIZE = 1 << 17
"""Number of awards in a status list: the smallest size that the specification allows."""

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


def signed(document: Document, issuer: str, signer: Signer, created: str) -> Document:
    """Return a copy of a W3C credential or status list with a Data Integrity ``proof``, signed by ``signer``.

    ``created`` is the time of signing, such as ``2026-12-21T00:00:00Z``.
    """
    proof = {
        "type": "DataIntegrityProof",
        "cryptosuite": "eddsa-rdfc-2022",
        "created": created,
        "verificationMethod": key_id(issuer, signer.public_key),
        "proofPurpose": "assertionMethod",
    }
    signature = signer.sign(_hash(proof) + _hash(document))
    return document | {"proof": [proof | {"proofValue": _base58(signature)}]}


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


def status_list(issuer: str, url: str, in_force: Iterable[int], valid: tuple[str, str]) -> Document:
    """Build the W3C status list in which verifiers see whether an award (a credential) is revoked.

    ``in_force`` has the places of the valid awards: all other places are marked as revoked. ``valid`` has the
    first and the last moment at which verifiers may use the list.
    """
    bits = bytearray(b"\xff") * (LIST_SIZE // 8)
    for place in in_force:
        bits[place // 8] &= ~(0x80 >> place % 8)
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


def evidence_of(proof: bytes) -> list[Document]:
    """Wrap the ledger's proof of a record as the ``evidence`` member of a W3C credential."""
    data = _DATA + base64.b64encode(proof).decode()
    return [{"id": data, "type": ["Evidence"], "name": "Proof that the record stands in the ledger"}]


def is_award(data: bytes) -> bool:
    """Return whether a file's first bytes look like a W3C credential in JSON, ours or a wallet's."""
    return re.match(rb'\s*\{\s*"@context"', data) is not None


def award_text(document: Document) -> str:
    """Return a credential as indented JSON, for a file."""
    return json.dumps(document, ensure_ascii=False, indent=1) + "\n"


def proof_in(data: bytes) -> bytes:
    """Extract the ledger's record proof from a credential's file; return all other files unchanged.

    Raises `Malformed` if the award is damaged.
    """
    if not is_award(data):
        return data
    try:
        match json.loads(data):
            case {"evidence": [{"id": str(text)}]} if text.startswith(_DATA):
                return base64.b64decode(text.removeprefix(_DATA), validate=True)
    except (ValueError, RecursionError):
        pass
    raise Malformed("this award is damaged, or cut short")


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
    number, text = int.from_bytes(data), ""
    while number:
        number, digit = divmod(number, 58)
        text = _DIGITS[digit] + text
    return f"z{'1' * (len(data) - len(data.lstrip(bytes(1))))}{text}"
