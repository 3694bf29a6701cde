"""Checks that an award says what its record says, and that the record's agency signed the file.

The record proof inside an award shows only that some record is in a log. People read the text around it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeAlias

from ledger.errors import VerificationError
from ledger.records.credential import SignedAward, is_award, parse_award
from ledger.records.record_types import RecordSchema
from ledger.verify.record_proof import parse_record_proof

AwardTexts: TypeAlias = Callable[[str, Mapping[str, Any], str], tuple[str, str]]
"""A function from a record's kind, its fields and a language to the name and description of its award."""


def open_award(data: bytes, texts_of: AwardTexts) -> tuple[bytes, SignedAward | None]:
    """Return the proof in a file, and the award around it, if any. Proof and signature are not checked yet.

    Raises `Malformed` for a changed file, and `VerificationError` if the award's text or agency is not that
    of its record.
    """
    proof, signed = parse_award(data) if is_award(data) else (data, None)
    if signed is not None:
        award, found = signed.award, parse_record_proof(proof)
        texts = [texts_of(found.shown.kind, found.shown.fields, language) for language in ("en", "ru")]
        if (award.name, award.description) not in texts or award.agency != found.leaf.header.agency:
            raise VerificationError("the text of this award does not follow from its record")
    return proof, signed


def check_award(signed: SignedAward, system_keys: Iterable[bytes], schemas: Iterable[RecordSchema]) -> None:
    """Raise `VerificationError` unless a system key signed the award, and a schema has its explanation.

    ``system_keys`` are those of all cards of the record's agency, ``schemas`` those of all roster versions.
    """
    if not any(map(signed.is_signed_by, system_keys)):
        raise VerificationError(
            "{agency} did not sign this award as it is, or signed it with a key that is newer than your copy "
            "of the log",
            signed.award.agency,
        )
    name = parse_record_proof(signed.award.record_proof).shown.kind
    kinds = (schema.kinds[name] for schema in schemas if name in schema.kinds)
    if not any(signed.award.narrative in kind.explanation.values() for kind in kinds):
        raise VerificationError("the text of this award does not follow from its record")
