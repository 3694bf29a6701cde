"""The part of ``pledger verify`` that checks and explains the evidence of a fork."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from cli.commands.auditor.trust import TrustAnchor
from cli.terminal import output
from ledger.errors import VerificationError
from ledger.forks.evidence import Fork, SuspectKeys, accused_key, check_evidence, parse_evidence
from ledger.origin import Origin
from ledger.verify.ledger import open_agencies
from pledger.base.files import is_file
from pledger.base.workers import verify_many
from pledger.dossier.addresses import open_source

_PROVES = {
    "size": "two checkpoints of {index} entries with different roots, both signed by the log key of {origin}",
    "leaf": "two checkpoints signed by the log key of {origin}, with different entries at index {index}",
    "opening": "two openings of {origin} with different log keys, both signed by the agency's root key",
}
"""The explanation of each kind of evidence."""
KEY_NOT_PERSON = "The evidence identifies a key, not a person: a clone, a restore or a theft can cause it."
BRANCH_COLUMNS = ("branch", "entries", "diverges at", "certified", "status")
_STATUSES = {"part": "kept", "open": "unresolved", "ended": "cut off by roster", "late": "found after repair"}
"""Readable names for the values of `ledger.forks.standing.BranchStatus`, which ``--json`` keeps."""


def verify_evidence(raw: bytes, keys: str, trust: TrustAnchor) -> None:
    """Check the evidence of a fork with the agencies' keys at ``keys``, and print the verdict."""
    fork = check_evidence(raw, suspects_of(keys, trust, parse_evidence(raw).origin))
    output.show(
        {"verdict": "proven", "bytes": len(raw), **fork_value(fork)},
        f"PROVEN: {explanation(fork)}",
        KEY_NOT_PERSON,
    )


def suspects_of(keys: str, trust: TrustAnchor, origin: Origin) -> SuspectKeys:
    """Return the log keys and root keys that could have signed a fork of ``origin``.

    ``keys`` is a node's directory or any source of logs. Raises `VerificationError` for another ledger.
    """
    if is_file(Path(keys) / "node.toml"):
        from node.admin.forks import stored_suspects

        return stored_suspects(Path(keys), trust.ledger_id, origin)
    with open_source(keys) as source:
        agencies = open_agencies(source, trust.ledger_id, trust.rosters_in(source), verify_many)
        for agency in agencies:
            if agency.tree.origin(origin.era) == origin:
                agency.run()
                return agency.standing.suspects(origin.era)
    raise VerificationError("the log {origin} does not belong to any agency in the known rosters", origin)


def explanation(fork: Fork) -> str:
    """Return a sentence that explains the proven fork."""
    return _PROVES[fork.kind].format(index=fork.index, origin=fork.origin)


def branch_row(branch: Mapping[str, Any]) -> list[object]:
    """Return a branch's cells for `BRANCH_COLUMNS`. A running node reports only the branch's name."""
    sizes = [branch.get(name, "") for name in ("size", "parts_at", "certified_size")]
    status = branch.get("status", "")
    return [branch["name"][:16] or "main", *sizes, _STATUSES.get(status, status)]


def fork_value(fork: Fork) -> dict[str, Any]:
    """Return a proven fork for ``--json``: its log, its kind, its index, and the key that signed it."""
    accused = accused_key([fork.evidence])
    return {"origin": str(fork.origin), "kind": fork.kind, "index": fork.index, "accused": accused}
