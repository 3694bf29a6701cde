"""Checks the entries and records that others have signed, before this workspace stores them.

Whoever has a log key can sign a receipt: the node, or a thief. So the workspace also checks the author's
signature, the records' form, and that a registrar has allowed the author to write them at this school. The
node supplies the grants, but cannot invent any. It can conceal that a key was revoked.
"""

from collections.abc import Sequence
from functools import partial

from ledger.crypto import is_signature
from ledger.entry import records_root
from ledger.errors import Malformed, VerificationError, Violation
from ledger.log.leaf import Leaf
from ledger.records.portfolio import RecordAuthor
from ledger.records.proven_grants import proven_registrars, rights_among
from ledger.records.received import judge_received
from ledger.records.record import Record
from ledger.records.requests import MS_PER_DAY
from ledger.records.rights import is_kept_by
from pledger.protocol.messages import ProblemAnswer
from pledger.protocol.refetch import ORIGIN, RecordOrigin
from pledger.protocol.signed_request import Read
from pledger.workspace.store.from_node.rights import PROVEN_RIGHTS
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.session import Session


def check_entry(session: Session, stored: OutboxEntry) -> Leaf:
    """Check that an entry has a receipt, its author's signature and the signed records; return its leaf.

    Raises `Malformed` or `VerificationError` otherwise.
    """
    workspace = session.workspace
    entry = stored.submission.entry
    header = entry.header
    if stored.receipt is None or stored.state != "accepted" or stored.submission.private is None:
        raise Malformed("an entry from a colleague is missing its receipt or its records")
    if abs(stored.created_ms // MS_PER_DAY - header.created_day) > 1:
        raise VerificationError("the date of an entry from a colleague does not match the agency's log")
    _, leaf, _ = workspace.check_receipt(stored.receipt, header.entry_id)
    is_for_this_log = (header.ledger_id, header.agency) == (workspace.ledger_id, workspace.settings.agency)
    if not (is_for_this_log and is_signature(*entry.signed_message)):
        raise VerificationError("an entry from a colleague was not signed by its author for this agency")
    if records_root(stored.hashes()) != header.records_root:
        raise VerificationError("the records in an entry from a colleague do not match the agency's log")
    unit = workspace.settings.unit
    if not all(is_kept_by(record.pseudonym, unit) or record.issuer == unit for record in stored.records):
        raise VerificationError("a colleague's entry is from another organisation")
    return leaf


class ReceivedEntry:
    """An entry that has passed `check_entry`, and the terms by which its records are judged."""

    def __init__(self, session: Session, stored: OutboxEntry, origin: RecordOrigin | None = None) -> None:
        """Raise as `check_entry` does. ``origin`` is the node's proof of the author, if the caller has it."""
        self._leaf = check_entry(session, stored)
        self._session = session
        self.stored = stored
        self._hashes = {*stored.gone, *(record.hash for record in stored.records)}
        self._rosters = session.workspace.rosters()
        self._scopes = PROVEN_RIGHTS.get(session.store, self._leaf.header.author) or ()
        self._origin = origin

    def check_records(self, records: Sequence[Record]) -> None:
        """Raise `VerificationError` unless the records are in the entry, and its author could write them.

        If the rights that are known here do not suffice, the node is asked for the author's grants. So this
        may also raise as `Session.ask` does.
        """
        if not all(record.hash in self._hashes for record in records):
            raise VerificationError("the records in an entry from a colleague do not match the agency's log")
        if violations := self._judge(records):
            record_hash = violations[0].record or records[0].hash
            self._note_rights(self._origin or _fetch_origin(self._session, record_hash))
            violations = self._judge(records)
        if violations:
            raise VerificationError(
                "a record is invalid, or its author had no right to write it: {problem}", violations[0].detail
            )

    def _judge(self, records: Sequence[Record]) -> list[Violation]:
        """Judge records by all known rights and record schemas, whenever they were in force."""
        record_schemas = [roster.record_schema for roster in reversed(self._rosters)]
        author = RecordAuthor(key_role="staff", scopes=self._scopes)
        return judge_received(record_schemas, records, author, day=self._leaf.day)

    def _note_rights(self, origin: RecordOrigin) -> None:
        """Store the author's rights at this school, as far as the signatures in ``origin`` prove them."""
        header = self._leaf.header
        agency = header.agency
        self._rosters = self._session.workspace.rosters()  # asking the node may have brought a new root key
        roots = {roster.agencies[agency] for roster in self._rosters if agency in roster.agencies}
        grantors = roots | proven_registrars(origin.cards, header.ledger_id, agency, roots)
        proven = (
            right.scope
            for right in rights_among(origin.grants, header.ledger_id, agency, grantors)
            if right.key == header.author and right.scope.unit == self._session.workspace.settings.unit
        )
        self._scopes = tuple(dict.fromkeys((*self._scopes, *proven)))
        PROVEN_RIGHTS.put(self._session.store, {header.author: self._scopes})


def _fetch_origin(session: Session, record_hash: bytes) -> RecordOrigin:
    try:
        return session.ask(partial(ORIGIN.ask, Read(record_hash)))
    except ProblemAnswer as answer:
        if answer.problem.code != "node.unreadable":
            raise
        raise VerificationError(
            "the node does not show a record, so its author's rights cannot be checked. If the node "
            "has lost data, this ends when the author has sent the record again"
        ) from None
