"""Stores the node's word on the corrections and withdrawals whose entries have not reached this computer.

The node's word is taken without proof. It only keeps a record from being shown as live, and the record is
shown again once the node no longer names the entry.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from ledger.records.state import RecordState
from pledger.protocol.signed_request import Replacement, StaffKey
from pledger.workspace.store.encrypted import Backup, SealedStore, SealedValue
from pledger.workspace.store.index import RecordTag


@dataclass(frozen=True, slots=True, kw_only=True)
class Replaced:
    """The records that the school's other computers have replaced."""

    by_entry: Mapping[bytes, Mapping[RecordTag, Replacement]] = field(default_factory=dict)
    rights: tuple[StaffKey, ...] = ()
    """The key's rights when the node was asked. The answers cover only the kinds that they allow."""


REPLACED = SealedValue("replaced_elsewhere", Replaced, Backup.WITH_RECORDS)


def replaced_elsewhere(store: SealedStore) -> dict[RecordTag, RecordState]:
    """Return how each of the `REPLACED` records has ended."""
    entries = REPLACED.read(store).by_entry.values()
    return {tag: RecordState[how.upper()] for records in entries for tag, how in records.items()}
