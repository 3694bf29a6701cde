"""Makes the proposals that a family's page sends."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ledger.records.slip import SEALED_BYTES
from pledger.protocol.proposal import Content, seal_content
from tests.support.family_slips import HeldSlip
from tests.support.school import Parent

CHESS: Mapping[Any, str] = {"title": "County Chess Championship", "result": "2nd place", "date": "2026-09-02"}
NOTE = b"n" * SEALED_BYTES


def jpeg(mark: bytes = b"", *, width: int = 800, height: int = 600) -> bytes:
    """Return the header of a JPEG of this size, with ``mark`` in place of the picture."""
    frame = b"\xff\xc0\x00\x0b\x08" + height.to_bytes(2) + width.to_bytes(2) + b"\x01\x01\x11\x00"
    scan = b"\xff\xda\x00\x08\x01\x01\x00\x00\x3f\x00"
    return b"\xff\xd8\xff\xe0\x00\x07JFIF\x00" + frame + scan + mark + b"\xff\xd9"


def proposal_terms(desk: bytes, slip: str, **changes: Any) -> dict[str, Any]:
    """Return the arguments of ``propose``. ``changes`` replace parts of the content."""
    content = {"slip": slip, "kind": "contest_award", "fields": dict(CHESS), "photo": jpeg()} | changes
    return {"desk": desk, "note": NOTE, "sealed": seal_content(Content(**content), desk)}


def propose_with(held: HeldSlip, **changes: Any) -> bytes:
    """Send a proposal to a served node, and return its id."""
    seen = held.ask("see")
    terms = proposal_terms(seen["proposing"]["desk"], changes.pop("slip", seen["key"]["slip"]), **changes)
    return bytes(held.ask("propose", terms)["proposal"])


def propose(parent: Parent, **changes: Any) -> bytes:
    """Send a proposal that the node must take, and return its id."""
    answer = parent.ask(
        "propose", **proposal_terms(parent.see()["proposing"]["desk"], parent.slip, **changes)
    )
    assert isinstance(answer, dict) and "proposal" in answer, answer
    return bytes(answer["proposal"])
