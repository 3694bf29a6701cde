"""Parses the file in which a family saves the records of its child, each with a proof."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field

from ledger import codec
from ledger.entry import check_signature_length
from ledger.errors import UNKNOWN_FORMAT, LedgerError, Malformed
from ledger.json_reader import Json, parse_json
from ledger.origin import check_name
from ledger.proofs.claim import Claim, claim_of_record, parse_claim
from ledger.proofs.kinds import kind_of
from ledger.proofs.record_proof import RecordProof, parse_record_proof
from ledger.records.record import Record, parse_record
from ledger.tlog.merkle import HASH_BYTES

VERSION = 1
FILE_BYTES_MAX = 64 * 1024 * 1024
"""Largest file of a family: ten thousand records with their proofs."""


class NoPupil(Malformed):
    """A record proof cannot be compared with a family's file, because it does not say whose record it is."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Inventory:
    """A node's signed list of all records that it has of a child. It is parsed, but not verified."""

    raw: bytes = field(repr=False)
    signature: bytes = field(repr=False)
    ledger_id: bytes
    agency: str
    request_id: bytes
    size: int
    log_root: bytes
    count: int
    records_root: bytes

    @property
    def head(self) -> tuple[int, bytes]:
        """Size and root of the log when the inventory was made."""
        return self.size, self.log_root


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedRecords:
    """The content of a file that a family saved or was shown: records of a child, each with a proof."""

    inventory: Inventory | None = None
    """None if the node signed no inventory, or if the file is a single proof."""
    records: Mapping[bytes, Record] = field(repr=False)
    claims: Mapping[bytes, Claim] = field(repr=False)
    unproven_kinds: Sequence[str] = ()
    """The kind of each record that people can read in the file, and that has no proof."""
    others: Set[bytes] = frozenset()
    """Hashes of the records that name the recipients of another slip's shares. The node discloses only their
    hashes."""

    @property
    def hashes(self) -> Set[bytes]:
        """Hashes of all records that the node says it holds of the child."""
        return self.records.keys() | self.others

    @property
    def is_whole(self) -> bool:
        """Whether the family's file shows every record of the node's signed list (the inventory).

        The owner of the file can delete a record, for example a correction, and leave only the hash.
        """
        return self.inventory is not None and not self.others

    @property
    def agency(self) -> str:
        """The agency whose log is said to have the records."""
        return next(iter(self.claims.values())).agency

    @property
    def pseudonym(self) -> bytes:
        """The child's pseudonym at this agency."""
        return next(iter(self.records.values())).pseudonym


def parse_inventory(raw: bytes, signature: bytes) -> Inventory:
    """Parse a node's signed list of a child's records, unverified; raise `Malformed` for any other form."""
    check_signature_length(signature)
    value = codec.decode(raw)
    if not codec.is_array(value, int, bytes, str, bytes, int, bytes, int, bytes):
        raise Malformed(
            "invalid inventory of records: expected [version, ledger, agency, request, size, root, count, "
            "root]"
        )
    version, ledger_id, agency, request_id, size, log_root, count, root = value
    if version != VERSION:
        raise Malformed(UNKNOWN_FORMAT, version)
    if {len(part) for part in (ledger_id, request_id, log_root, root)} != {HASH_BYTES}:
        raise Malformed(
            "invalid inventory of records: ledger id, request id and roots must have 32 bytes each"
        )
    return Inventory(
        raw=raw,
        signature=signature,
        ledger_id=ledger_id,
        agency=check_name(agency, "agency"),
        request_id=request_id,
        size=size,
        log_root=log_root,
        count=count,
        records_root=root,
    )


def parse_saved(data: bytes) -> SavedRecords:
    """Parse a file of records and proofs that a family saved; raise `Malformed` for any other file.

    The file is a node's answer to ``see`` with proofs, or a record proof that says whose record it shows. The
    answer is JSON, with bytes in hex; the parts without proofs are for people, but must not
    contradict the proofs. A proof that names no pupil may be true, and so raises `NoPupil`.
    """
    if kind_of(data) != "saved":
        return _saved_proof(parse_claim(data))
    try:
        match parse_json(data, "records"):
            case {"inventory": list(signed), "proofs": [_, *_] as rows, **rest}:
                pairs = [_read_row(row) for row in rows if len(row) > 1]
                unproven = list(_unproven_kinds(rest.get("records", []), [proof for _, proof in pairs]))
                others = {_read_hash(*row) for row in rows if len(row) <= 1}
                inventory = parse_inventory(*map(bytes.fromhex, signed)) if signed else None
            case _:
                raise Malformed("the family's saved file has no proofs of its records")
    except (ValueError, TypeError, LedgerError) as error:
        raise Malformed(
            "this is not a file that a family saved with proofs, or it was changed: {problem}", error
        ) from None
    if len({(record.pseudonym, proof.leaf.header.agency) for record, proof in pairs}) != 1:
        raise Malformed("the file has records of more than one child")
    records = {record.hash: record for record, _ in pairs}
    claims = {record.hash: claim_of_record(proof) for record, proof in pairs}
    return SavedRecords(
        inventory=inventory,
        records=records,
        claims=claims,
        unproven_kinds=unproven,
        others=others - records.keys(),
    )


def _saved_proof(claim: Claim) -> SavedRecords:
    if claim.record is None or claim.record.owner_part is None:
        raise NoPupil(
            "this proof does not identify the pupil; a proof that does is made with pledger prove "
            "--for-family"
        )
    record = parse_record(claim.record.owner_part, claim.record.shown_part)
    return SavedRecords(records={record.hash: record}, claims={record.hash: claim})


def _unproven_kinds(readable: Json, proofs: Iterable[RecordProof]) -> Iterator[str]:
    """Yield the kinds of readable records without a proof; raise `Malformed` if a proof says otherwise."""
    proven = {proof.record_hash.hex(): proof.content for proof in proofs}
    for item in readable:
        match item:
            case {"record": str(name), "kind": str(kind), "period": period, "fields": fields}:
                if name not in proven:
                    yield kind
                elif proven[name] != {"kind": kind, "period": period, "fields": fields}:
                    raise Malformed("the text of record {hash}… does not match its proof", name[:16])
            case _:
                raise Malformed("a record lacks its hash, kind, period or fields")


def _read_hash(text: str) -> bytes:
    """Parse a record's hash. With other lengths, two lists of hashes could have one root."""
    return codec.typed(codec.Hash, bytes.fromhex(text), "hash")


def _read_row(row: Sequence[str]) -> tuple[Record, RecordProof]:
    """Parse a record and its proof from three texts in a family's saved file.

    Raise `Malformed` if the proof is for another record.
    """
    owner, shown, proof = row
    record = parse_record(bytes.fromhex(owner), bytes.fromhex(shown))
    record_proof = parse_record_proof(str(proof).encode())
    if record_proof.record_hash != record.hash:
        raise Malformed("a proof is attached to the wrong record")
    return record, record_proof
