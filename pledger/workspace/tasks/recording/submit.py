"""Signs, stores and sends records, and returns the outcomes.

Lists, typed records and corrections all go through `sign_entries` and `submit_entries`. The former brings the
workspace up to date, and judges at the moment of signing.
"""

import os
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, replace

from ledger.errors import LedgerError
from ledger.records.record import Record
from ledger.sentence import Sentence
from pledger.base.refusals import parse_reason
from pledger.drafts.rows import LOCAL_ID, Draft, Row, WriterContext, draft_row, make_records
from pledger.errors import CellProblem, ExistingRecord, ListRefused
from pledger.i18n import say
from pledger.protocol.messages import ReportedViolation
from pledger.protocol.receipt_checks import ProvenPlace, fetch_place
from pledger.workspace.model.pupil import Change
from pledger.workspace.store.from_node.thefts import VOUCHED
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.store.register import NOBODY, PupilNames
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues.second_place import check_may_enrol
from pledger.workspace.sync.delivery import Delivery, Outcome, is_repetition, sign_records
from pledger.workspace.sync.family_news import fetch_family_news
from pledger.workspace.sync.session import Session
from pledger.workspace.sync.vouching import carried_by, check_vouched


@dataclass(frozen=True, slots=True, kw_only=True)
class SubmitResult:
    """The result of signing and sending some records."""

    outcomes: Sequence[Outcome] = ()
    """The entries that the node has answered."""
    unsent: Sequence[OutboxEntry] = ()
    """The entries that wait in the outbox."""
    refusals: Sequence[CellProblem] = ()
    stopped: LedgerError | None = None
    """The error that keeps entries waiting; None if nothing was to be sent."""
    not_signed: int = 0
    """Number of records that were not signed, because the ledger has them already."""
    pupils_left: int = 0
    """Number of pupils who have left the school by these records."""

    @property
    def entries(self) -> list[OutboxEntry]:
        """The entries as they are in the outbox now: accepted, refused or waiting."""
        return [*(outcome.stored for outcome in self.outcomes if outcome.stored), *self.unsent]

    @property
    def recorded(self) -> int:
        """Number of records that the node has accepted."""
        return sum(len(stored.records) for stored in self.entries if stored.state == "accepted")

    @property
    def known(self) -> int:
        """Number of records that were in the ledger already."""
        return self.not_signed + sum(map(_count_known, self.outcomes))

    @property
    def waiting(self) -> int:
        """Number of records that wait in the outbox."""
        return sum(len(stored.records) for stored in self.unsent)

    @property
    def has_issuers_records(self) -> bool:
        """Whether a club or an examination office has added records to the portfolios of a school."""
        return any(record.issuer for stored in self.entries for record in stored.records)

    @property
    def is_refused(self) -> bool:
        """Whether a record was refused, so that a person must correct something."""
        return bool(self.refusals)

    @property
    def errors(self) -> tuple[LedgerError, ...]:
        """The refusal and the error that stopped the sending, as far as there are any."""
        return tuple(filter(None, [ListRefused(self.refusals) if self.refusals else None, self.stopped]))


def current_writer(session: Session, *, dry_run: bool = False) -> WriterContext:
    """Return what drafts are made with, after asking for the newest record schema and families' refusals.

    A draft about a pupil whose family declines is refused on this computer, so the node would never be asked.
    """
    session.follow()
    if session.register.declined() and not session.is_offline:
        if dry_run:  # sends nothing, not even to a restored node
            fetch_family_news(session)
        else:
            catch_up(session)
    return session.writer()


def typed_draft(
    writer: WriterContext, kind_name: str, local_id: str, cells: Mapping[str, str], typed: str
) -> Draft:
    """Return the draft of a record that was typed by hand; raise `ListRefused` with all errors.

    ``typed`` stands in error messages where a file name would be.
    """
    all_cells = {LOCAL_ID: local_id, **{name: text for name, text in cells.items() if text}}
    draft = draft_row(
        Row(number=0, cells=all_cells, file=typed), writer.record_schema.kinds[kind_name], writer
    )
    if not isinstance(draft, Draft):
        raise ListRefused(draft)
    return draft


def record_drafts(
    session: Session,
    drafts: Sequence[Draft],
    records: Sequence[Record] | None = None,
    *,
    named: PupilNames = NOBODY,
    settled: Sequence[Change] = (),
) -> SubmitResult:
    """Sign and store records, send them unless the session is offline, and return the result.

    ``records`` are the records of ``drafts``, if the caller has made them already. ``named`` has names and
    classes that records do not contain. ``settled`` are changes from records in the ledger that the class
    register does not have yet.
    """
    records = make_records(drafts, os.urandom) if records is None else records
    entries = sign_entries(session, records, [draft.label for draft in drafts])
    pupils_before = session.register.pupils
    session.settle(settled)
    result = submit_entries(session, entries, drafts, named=named)
    pseudonyms = {record.pseudonym for record in records if record.kind == "transfer"}
    pseudonyms |= {change.pupil.pseudonym for change in settled}
    left_count = sum(
        bool(pupil.left) and not pupils_before.get(pupil.local_id, pupil).left
        for pupil in filter(None, map(session.register.enrolled, pseudonyms))
    )
    return replace(result, pupils_left=left_count)


def sign_entries(
    session: Session, records: Sequence[Record], labels: Sequence[str], *, vouched: Set[bytes] = frozenset()
) -> list[OutboxEntry]:
    """Sign new records or corrections, and return the entries for `submit_entries`.

    ``labels`` are the sources of the records. ``vouched`` are the hashes of the records that the user was
    shown as suspect. Raises `ListRefused` if a correction repeats the values of any other suspect record, and
    `OtherWorkspace` in a copied workspace.
    """
    if not records:
        return []
    catch_up(session)
    pairs = zip(map(carried_by, records), labels, strict=True)
    carried = {name: label for name, label in pairs if name}
    check_vouched(session, carried, vouched)
    if newly := carried.keys() & vouched:
        VOUCHED.write(session.store, VOUCHED.read(session.store) | newly)
    with session.screen.progress() as progress:
        return sign_records(records, labels, session.author(), progress)


def submit_entries(
    session: Session,
    entries: Sequence[OutboxEntry],
    drafts: Sequence[Draft] = (),
    *,
    named: PupilNames = NOBODY,
) -> SubmitResult:
    """Store signed entries, and return what happened to them.

    Unless the session is offline, all waiting entries are sent. The result is only about ``entries``; without
    any, it is that of `send_earlier`. Raises `NoBackupFolder`, and stores nothing, if the workspace's first
    names would have no second place.
    """
    if entries and named.newcomers:
        check_may_enrol(session)
    session.store_entries(entries, named)
    if not entries:
        return send_earlier(session)
    delivery = catch_up(session, "send").delivery
    session.screen.tell(*delivery.news(besides=entries))
    return submit_result(entries, delivery, drafts)


def send_earlier(session: Session) -> SubmitResult:
    """Send the entries that were signed earlier; return those that still wait, and why.

    Work that finds nothing new to sign may have found its records in these entries. It is not done until the
    node has them.
    """
    if session.is_offline or not session.outbox.waiting():
        return SubmitResult()
    delivery = catch_up(session, "send").delivery
    session.screen.tell(*delivery.news())
    unsent = session.outbox.waiting()
    return SubmitResult(unsent=unsent, stopped=delivery.why_waiting(stored.entry_id for stored in unsent))


def submit_result(
    entries: Sequence[OutboxEntry], delivery: Delivery, drafts: Sequence[Draft] = ()
) -> SubmitResult:
    """Return which ``entries`` were recorded, were refused, or wait.

    ``drafts`` give the columns for refused records.
    """
    outcomes = delivery.of(entry.entry_id for entry in entries)
    sent_ids = {outcome.signed.entry_id for outcome in outcomes}
    unsent = [entry for entry in entries if entry.entry_id not in sent_ids]
    by_label = {draft.label: draft for draft in drafts}
    refusals = sorted(
        (refusal for outcome in outcomes for refusal in _refusals(outcome, by_label)),
        key=lambda refusal: refusal.row or 0,
    )
    stopped = delivery.why_waiting(entry.entry_id for entry in unsent)
    return SubmitResult(outcomes=outcomes, unsent=unsent, refusals=refusals, stopped=stopped)


def fetch_place_of(session: Session, record_hash: bytes, entry_id: bytes) -> tuple[bytes, ProvenPlace]:
    """Return the id of a record's entry, and the place that its receipt proves.

    ``entry_id`` is the entry in which the record was first signed. A waiting entry is signed again if the
    node has some of its records already. Raises `ListRefused` if the node has refused the entry, and
    `Unreachable` without the node.
    """
    for stored in session.outbox.about([record_hash.hex()]):
        if any(record.hash == record_hash for record in stored.records):
            entry_id = stored.entry_id
            if stored.state == "refused":
                raise ListRefused(_reasons_against(session, stored, record_hash))
    cards = session.require_cards()
    with session.client() as client:
        return entry_id, client.run(fetch_place(entry_id, cards))


def _reasons_against(session: Session, stored: OutboxEntry, record_hash: bytes) -> list[CellProblem]:
    """Return a problem for each record for which an entry was refused, or else one for ``record_hash``."""
    faults = session.outbox.faults_in(stored)
    rule, text = parse_reason(stored.reason)
    return [
        CellProblem(
            file=stored.label_of(record.hash),
            text=_naming(session, record, fault.detail),
            code=fault.code,
            existing=ExistingRecord(hash=fault.existing) if fault.existing else None,
        )
        for record in stored.records
        if (fault := faults.get(record.hash))
    ] or [CellProblem(file=stored.label_of(record_hash), text=text, code=rule)]


def _naming(session: Session, record: Record, reason: str) -> str:
    pupil = session.register.with_pupil(record.pseudonym)
    return Sentence(
        "record {record} of {local_id}: {reason}",
        record=record.hash.hex(),
        local_id=pupil.local_id if pupil else "–",
        reason=reason,
    )


def _refusals(outcome: Outcome, drafts: Mapping[str, Draft]) -> list[CellProblem]:
    """Return the node's reasons against an entry, with row and column if the reason is about a record."""
    stored = outcome.stored or outcome.signed
    return [
        replace(_violation_problem(violation, stored, drafts), pseudonym=pseudonym)
        for violation, pseudonym in outcome.refusals()
    ]


def _count_known(outcome: Outcome) -> int:
    """Return the number of records that are in the ledger already, including those in refused entries."""
    repeated = sum(map(is_repetition, outcome.problem.violations)) if outcome.problem else 0
    return len(outcome.known) + repeated


def _violation_problem(
    violation: ReportedViolation, stored: OutboxEntry, drafts: Mapping[str, Draft]
) -> CellProblem:
    """Return a reason against an entry as a problem, with row and column if the draft is known."""
    label = stored.label_of(violation.record) if violation.record else ""
    if label in drafts:
        problem = drafts[label].problem(violation.code, violation.detail, violation.field)
    else:
        file = label or say("entry {entry}", stored.entry_id.hex()[:16])
        problem = CellProblem(file=file, text=violation.detail, code=violation.code)
    return replace(problem, existing=ExistingRecord(hash=violation.existing) if violation.existing else None)
