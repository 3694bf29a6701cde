"""Finds the records for which a list was refused, and signs the list again without them.

The node records an entry whole or not at all. The rest is signed only when a person asks for it, because one
wrong row can mean that the whole list is wrong.
"""

from dataclasses import dataclass

from ledger.records.portfolio import is_plain, replaces_result
from ledger.records.record import Record
from ledger.schema.record_types import is_misfiled
from pledger.errors import Usage
from pledger.workspace.store.history import History
from pledger.workspace.store.outbox import OutboxEntry, RecordFault
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.delivery import replace_by_rest
from pledger.workspace.sync.session import Session


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedRecord:
    """A record of a refused entry, with the reason if the node has named this record."""

    record: Record
    label: str
    fault: RecordFault | None
    existing: Record | None
    """The record that states the same fact with other values, if this computer has it."""
    is_in_rest: bool
    """Whether `sign_rest` signs the record again."""


def refused_records(history: History, stored: OutboxEntry) -> list[RefusedRecord]:
    """Return all records of a refused entry, in the order of its list."""
    faults = history.faults_in(stored)
    rest = _rest_of(stored, set(faults))
    found = list[RefusedRecord]()
    for record in stored.records:
        fault = faults.get(record.hash)
        held = history.find(record.pseudonym, fault.existing) if fault and fault.existing else None
        found.append(
            RefusedRecord(
                record=record,
                label=stored.label_of(record.hash),
                fault=fault,
                existing=held.record if held else None,
                is_in_rest=record.hash in rest,
            )
        )
    return found


def sign_rest(session: Session, stored: OutboxEntry) -> None:
    """Replace a refused entry by a waiting entry without the refused records; `Usage` if none can stay."""
    catch_up(session)
    rest = _rest_of(stored, set(session.outbox.faults_in(stored)))
    if not rest:
        raise Usage("entry {entry} has no records that can be signed separately", stored.entry_id.hex()[:16])
    left_out = {record.hash for record in stored.records} - rest
    replace_by_rest(session.outbox, stored, left_out, session.author())
    session.note_requeued()


def _rest_of(stored: OutboxEntry, refused: set[bytes]) -> set[bytes]:
    """Return the records that do not depend on the ``refused`` records.

    A notice, an enrolment or a leaving takes the pupil's other records with it. A move to the right pupil
    cannot be split. Nor can an entry that once had a receipt: it may be the last copy of logged records.
    """
    if not refused or stored.receipt or any(is_misfiled(record.fields) for record in stored.records):
        return set()
    wrong = (record for record in stored.records if record.hash in refused)
    pupils = {record.pseudonym for record in wrong if not (is_plain(record) or replaces_result(record))}
    return {record.hash for record in stored.records if record.pseudonym not in pupils} - refused
