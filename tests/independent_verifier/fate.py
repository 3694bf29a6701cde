"""The independent verifier, section 14.4 of FORMAT.md: endings, promises, and the fate of a record."""

from __future__ import annotations

from typing import Any

from tests.independent_verifier.excerpt import Excerpt, Joined, ShownLog
from tests.independent_verifier.formats import H, root_of
from tests.independent_verifier.log import DOMAIN
from tests.independent_verifier.record import Claim
from tests.independent_verifier.standing import is_ended

D = b"pledger/ending/v1\0"
CAUSES = ("withdrawn", "corrected", "erased")
Tenure = tuple[str, bytes]


def pack(*items: int | str | bytes) -> bytes:
    """Return the canonical list (1) of a few small values."""
    packed = bytes([0x90 + len(items)])
    for item in items:
        if isinstance(item, int):
            packed += bytes([item])
        elif isinstance(item, bytes):
            packed += bytes([0xC4, len(item)]) + item
        else:
            packed += bytes([0xA0 + len(item)] if len(item) < 32 else [0xD9, len(item)]) + item.encode()
    return packed


def marker_id(log: ShownLog, key: bytes, day: int, seed: bytes) -> bytes:
    hashes = sorted(H(b"pledger/padding/v1\0" + seed + number.to_bytes(4)) for number in range(4))
    return H(DOMAIN + pack(1, log.ledger_id, log.agency, key, day, 0, 4, root_of(hashes)))


def ending_id(log: ShownLog, key: bytes, cause: str, claim: Claim) -> bytes:
    return marker_id(log, key, 0, H(D + pack(cause, H(D + claim.part_hashes))))


def promise_id(log: ShownLog, now: Tenure, since: Tenure) -> bytes:
    return marker_id(log, now[1], 1, H(D + pack("promise", now[0], *since)))


def cards_of(log: ShownLog) -> list[dict[str, Any]]:
    return [record for leaf in log.leaves for record in leaf["records"] if record["kind"] == "agency.card"]


def tenures_of(log: ShownLog) -> list[Tenure]:
    return [(card["origin"], card["system_keys"][0]) for card in cards_of(log)]


def keys_of(log: ShownLog) -> set[bytes]:
    return {key for card in cards_of(log) for key in card["system_keys"]}


def wanted_ids(claim: Claim, log: ShownLog) -> list[bytes]:
    """Return the ids to ask of the informant who has shown this log."""
    tenures = tenures_of(log)
    endings = [ending_id(log, key, cause, claim) for key in keys_of(log) for cause in CAUSES]
    return endings + [promise_id(log, now, since) for since in tenures for now in (since, tenures[-1])]


def fate(claim: Claim, excerpts: list[Excerpt], today: int) -> str:
    """Return the fate of a record that `judge` has proven."""
    log = Joined(excerpts)
    shown = {leaf["id"]: leaf for leaf in reversed(log.leaves)}
    fields = claim.record["fields"]
    schemas = (version["record_schema"]["kinds"] for version in log.versions)
    kinds = [schema[claim.record["kind"]] for schema in schemas if claim.record["kind"] in schema]
    is_exam = str(fields.get("result_type")).startswith("exam")
    is_achievement = all({"title", "date"} <= set(kind["schema"]["properties"]) for kind in kinds)
    if set(fields) == {"reason_code"} or not (is_exam or is_achievement):
        return "unknown"

    tenures = tenures_of(log)
    now = tenures[-1]
    promised = [since for since in tenures if promise_id(log, now, since) in shown]
    counting = [now[1]] if promised else keys_of(log)
    for cause in CAUSES:
        if any(ending_id(log, key, cause, claim) in shown for key in counting):
            return cause
    if any(ending_id(log, key, cause, claim) in shown for key in keys_of(log) for cause in CAUSES):
        return "unknown"

    leaf = shown[claim.entry_id]
    expired = [today > leaf["hour"] // 24 + round(months_of(kind, fields) * 365.25 / 12) for kind in kinds]
    if any(expired):
        return "erased" if all(expired) else "unknown"
    if is_ended(log.leaves[-1]["place"][0], log.final_heads) or was_moved(claim, leaf, log):
        return "unknown"
    era, index = leaf["place"]
    firsts = filter(None, (shown.get(promise_id(log, since, since)) for since in promised))
    return "live" if any(first["place"] <= (era, index + 1) for first in firsts) else "unknown"


def months_of(kind: dict[str, Any], fields: dict[str, Any]) -> int:
    variant = kind.get("variant")
    is_variant = variant and fields.get(variant["field"]) in variant["values"]
    return (variant if is_variant else kind)["retention_months"]


def was_moved(claim: Claim, leaf: dict[str, Any], log: ShownLog) -> bool:
    era, index = leaf["place"]
    [opening] = [one for one in log.leaves if one["place"] == (era, 0)]
    moved = [record["moved"][0] for record in opening["records"] if record["kind"] == "log.reconcile"]
    return index <= sum(moved) or leaf["bytes"] != claim.leaf["bytes"]
