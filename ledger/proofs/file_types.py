"""Tells what kind of file is to be verified.

The sender chooses the kind. So no kind has weaker checks for a record than another, each verdict names the
kind, and a file that other programs could read as a second kind is refused.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Set

from ledger.errors import Malformed
from ledger.forks.evidence import is_evidence
from ledger.json_reader import parse_json
from ledger.proofs.award import open_award
from ledger.tlog.proof import HEADER, parse_proof
from ledger.verify.report import InputKind

_MEMBERS: Mapping[InputKind, Set[str]] = {
    "award": {"@context", "credentialSubject", "credentialStatus", "evidence", "proof"},
    "certificate": {"name_secret"},
    "roster": {"final_heads", "recovery_key"},
}
"""Any of these members decides the kind of a JSON file, whose parser then refuses all foreign members. Only a
family's file may have members that this version does not know."""
_CARD = re.compile(rb"\x93[\xc4\xc5]")
"""msgpack: a list of three, with bytes first."""


def is_single(beginning: bytes) -> bool:
    """Return whether a file that begins so has one of the kinds of `kind_of`, and is no dossier."""
    is_text = beginning.startswith(HEADER.encode()) or beginning.lstrip().startswith(b"{")
    return is_text or is_evidence(beginning) or _CARD.match(beginning) is not None


def kind_of(data: bytes) -> InputKind:
    """Return the kind of a single file. A damaged file gets the nearest kind, whose parser refuses it.

    Raise `Malformed` for a key file.
    """
    if is_evidence(data):
        return "evidence"
    if _CARD.match(data):
        return "card"
    if not data.lstrip().startswith(b"{"):
        return _kind_of_proof(data)
    try:
        members = parse_json(data, "file").keys()
    except Malformed:
        members = {name.decode() for name in re.findall(rb'"([@\w]+)"\s*:', data)}
    if "argon2id" in members:
        raise Malformed("nothing was verified: this is a key file, which no ledger can confirm")
    if members == {"@context", "evidence"}:
        return _kind_of_proof(data)
    kinds = (kind for kind, names in _MEMBERS.items() if names & members)
    return next(kinds, "saved")


def _kind_of_proof(data: bytes) -> InputKind:
    try:
        extra = parse_proof(open_award(data)[0]).extra or b""
    except Malformed:
        return "proof"
    is_list = b"\x90" <= extra[:1] <= b"\x9f"  # in msgpack; a leaf is a list, and a record's proof a map
    return "receipt" if is_list else "proof"
