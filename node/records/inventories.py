"""Signs inventories of a child's records for the family, with a proof for each record.

A node that hides a record thus leaves evidence. ``ledger.verify.inventory`` says which inventories convict a
node. An honest node must never be convicted. Therefore the node signs no inventory in these cases:

- The log has not grown since the start of the node. An earlier run, or another copy of this database, may
  have signed a different inventory for the same state. An erasure that a crash interrupted is also finished
  by then.
- The log has no leaf of today. The day of the log decides which records are past their last day.
- The node has signed a different inventory of the child for the same state of the log. A record was destroyed
  since.
- A record of the child cannot be decrypted, as after the return to an older ``keys.db``.

The family still gets the records with their proofs, and a signed inventory within the hour.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from ledger.crypto import Signer
from ledger.records.entry import PrivateBodies
from ledger.records.record import Record, parse_record
from ledger.tlog.proof import parse_proof
from ledger.verify.inventory import sign_inventory
from ledger.verify.record_proof import make_record_proof
from node.records.read import RecordAccess
from pledger.protocol.signed_request import SignedRequest


class Inventories:
    """Signs inventories, and remembers the inventories that were signed since the node started."""

    def __init__(self, access: RecordAccess, system: Callable[[], Signer]) -> None:
        """Note the log's state at the start. ``system`` returns the key that signs the inventories."""
        self._access = access
        self._system = system
        self._first = self._at = self._head()
        self._said: dict[bytes, bytes] = {}
        """Pseudonym to the records root of the signed inventory, for the state ``_at`` of the log."""

    def list_with_proofs(
        self, asked: SignedRequest, pseudonym: bytes, day: int, is_shown: Callable[[Record], bool]
    ) -> dict[str, Any]:
        """Return a child's logged records, each with its proof, and a signed list of their hashes.

        The inventory is an empty list if the node must not sign now. ``is_shown`` says whether the asker may
        see a record. Hidden records are returned as a hash only, because the inventory covers them too.
        """
        self._access.sequencer.report_commit()
        proofs = list(self._proofs(pseudonym))
        is_today = self._access.sequencer.state.hour // 24 == day
        signed = (
            self._sign_inventory(asked, pseudonym, [record.hash for record, _ in proofs]) if is_today else []
        )
        rows = [
            [record.owner_part, record.shown_part, proof.decode()] if is_shown(record) else [record.hash]
            for record, proof in proofs
        ]
        return {"inventory": signed, "proofs": rows}

    def _head(self) -> tuple[int, bytes]:
        tree = self._access.sequencer.state.tree
        return tree.size, tree.root()

    def _sign_inventory(self, asked: SignedRequest, pseudonym: bytes, hashes: list[bytes]) -> list[bytes]:
        """Sign the list of a child's record ``hashes``; return [] if the node must not sign now."""
        head = self._head()
        if head != self._at:
            self._at, self._said = head, {}
        tag = self._access.data_keys.pseudonym_tag(pseudonym)
        if head == self._first or not self._access.bodies.can_decrypt_all(tag):
            return []
        inventory = sign_inventory(
            self._system(),
            hashes,
            ledger_id=asked.ledger_id,
            agency=asked.agency,
            request_id=asked.id,
            head=head,
        )
        is_said = self._said.setdefault(pseudonym, inventory.records_root) == inventory.records_root
        return [inventory.raw, inventory.signature] if is_said else []

    def proof_of(self, record: Record) -> bytes | None:
        """Return the proof for outsiders that a record is in this log; None if the log lacks the record."""
        place = self._access.bodies.find(record.hash)
        receipt = None if place is None else self._access.sequencer.receipt(place.entry_id)
        if place is None or receipt is None:
            return None
        return make_record_proof(parse_proof(receipt), record, self._hashes(place.entry_id))

    def _proofs(self, pseudonym: bytes) -> Iterator[tuple[Record, bytes]]:
        """Yield the child's records in the log with their proofs, in the order of the log."""
        bodies, sequencer = self._access.bodies, self._access.sequencer
        entries: dict[bytes, tuple[bytes | None, list[bytes]]] = {}
        for body in bodies.bodies_of(self._access.data_keys.pseudonym_tag(pseudonym)):
            record = parse_record(body.owner, body.shown)
            place = bodies.find(record.hash)
            if record.pseudonym != pseudonym or place is None:  # two children can have the same tag
                continue
            if place.entry_id not in entries:
                entries[place.entry_id] = sequencer.receipt(place.entry_id), self._hashes(place.entry_id)
            receipt, hashes = entries[place.entry_id]
            if receipt is not None:  # without a receipt the entry is on a branch that the log does not have
                yield record, make_record_proof(parse_proof(receipt), record, hashes)

    def _hashes(self, entry_id: bytes) -> list[bytes]:
        """Return the hashes of all records in an entry, including padding."""
        bodies = self._access.bodies
        real = [name for _, name in bodies.records_of(entry_id)]
        seed = bodies.padding_seed(entry_id) or b""
        return list(PrivateBodies(padding_seed=seed, records=(), gone=real).hashes)
