"""Signs, stores and sends records, and describes the result for a terminal or a page."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ledger.records.record import Record
from ledger.sentence import Sentence
from pledger.answer import Answer, Part, Table, cell_problem
from pledger.drafts.cells import shown_value
from pledger.drafts.rows import LOCAL_ID, UNIT_FIELD, Draft, Row, draft_row
from pledger.errors import CellProblem, ListRefused, advice_on
from pledger.i18n import headings, say, say_label, translated_under
from pledger.protocol.messages import ReportedViolation
from pledger.workspace.delivery import Delivery, Outcome, is_repetition
from pledger.workspace.outbox import OutboxEntry
from pledger.workspace.pupil import Change
from pledger.workspace.register import NOBODY, PupilNames
from pledger.workspace.session import Session

IDS_SHOWN = 4
"""Most waiting entries to name in a line. ``outbox list`` shows all."""

KNOWN_SHOWN = 10
"""Most known records to show. A list that is imported twice would otherwise fill the screen."""


def typed_draft(
    session: Session, kind_name: str, local_id: str, cells: Mapping[str, str], typed: str
) -> Draft:
    """Return the draft of a record that was typed by hand; raise `ListRefused` with all errors.

    ``typed`` stands in error messages where a file name would be.
    """
    all_cells = {LOCAL_ID: local_id, **{name: text for name, text in cells.items() if text}}
    draft = draft_row(
        Row(number=0, cells=all_cells, file=typed), session.record_schema.kinds[kind_name], session.writer()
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
    offline: bool,
) -> Answer:
    """Sign and store records, send them unless ``offline``, and return the result.

    ``records`` are the records of ``drafts``, if the caller has made them already. ``named`` has names and
    classes that records do not contain. ``settled`` are changes from records in the ledger that the class
    register does not have yet.
    """
    if drafts and not offline:
        session.check_alone()
    pupils_before = session.register.pupils
    session.settle(settled)
    entries = session.sign(drafts, records)
    session.store_entries(entries, named)
    answer = deliver(session, entries, drafts, offline=offline)
    left_count = sum(
        bool(pupil.left) and not old.left
        for local_id, pupil in session.register.pupils.items()
        if (old := pupils_before.get(local_id, pupil)) is not pupil
    )
    return (
        replace(
            answer,
            parts=(
                *answer.parts,
                say(
                    "{count} pupil is marked in the class register as having left",
                    left_count,
                    plural="{count} pupils are marked in the class register as having left",
                ),
            ),
        )
        if left_count
        else answer
    )


def deliver(
    session: Session, entries: Sequence[OutboxEntry], drafts: Sequence[Draft] = (), *, offline: bool
) -> Answer:
    """Send ``entries`` and all other waiting entries unless ``offline``; return the result for
    ``entries``."""
    delivery = None if offline or not entries else session.send()
    if delivery is not None:
        remark_others(session.screen.remark, delivery, entries)
    return delivery_answer(entries, delivery, drafts)


def delivery_answer(
    entries: Sequence[OutboxEntry], delivery: Delivery | None, drafts: Sequence[Draft] = ()
) -> Answer:
    """Build the answer that says which ``entries`` were recorded, were refused, or wait.

    ``delivery`` is None if nothing was sent. ``drafts`` give the columns for refused records.
    """
    delivery = delivery or Delivery(outcomes=())
    outcomes = delivery.of(entry.entry_id for entry in entries)
    sent_ids = {outcome.signed.entry_id for outcome in outcomes}
    unsent = [entry for entry in entries if entry.entry_id not in sent_ids]
    by_label = {draft.label: draft for draft in drafts}
    refusals = sorted(
        (refusal for outcome in outcomes for refusal in _refusals(outcome, by_label)),
        key=lambda refusal: refusal.row or 0,
    )
    errors = [ListRefused(refusals)] if refusals else []
    stopped = [delivery.stopped] if delivery.stopped else []
    return Answer(
        value={
            "recorded": sum(
                len(outcome.stored.records) for outcome in outcomes if outcome.stored and not outcome.problem
            ),
            "already_recorded": sum(map(_count_known, outcomes)),
            "waiting": sum(len(stored.records) for stored in unsent),
            "refused": [cell_problem(refusal) for refusal in refusals],
            "entries": [_entry_value(outcome) for outcome in outcomes]
            + [_waiting_value(stored) for stored in unsent],
        },
        parts=tuple(_result_lines(outcomes, unsent, is_stopped=bool(stopped))),
        errors=(*errors, *stopped),
    )


def count_by_kind(kinds: Iterable[str]) -> str:
    """Return the number of records of each kind, in words."""
    parts = [
        say("{count} record of {kind}", count, kind, plural="{count} records of {kind}")
        for kind, count in Counter(kinds).items()
    ]
    return ", ".join(parts) or say("no records")


def remark_others(remark: Callable[[str], None], delivery: Delivery, entries: Sequence[OutboxEntry]) -> None:
    """Tell the user about entries from earlier commands that were sent now."""
    entry_ids = {entry.entry_id for entry in entries}
    for outcome in delivery.outcomes:
        if outcome.signed.entry_id in entry_ids:
            continue
        name = outcome.signed.entry_id.hex()[:16]
        if outcome.known:
            text = Sentence(
                "entry {entry}, which had waited, has records that the node calls recorded already. They "
                "were dropped here: {records}"
            )
            remark(say(text, entry=name, records=len(outcome.known)))
        if outcome.problem is None and outcome.stored is not None:
            remark(say("entry {entry}, which had waited, is recorded now", name))
        elif outcome.problem is not None:
            detail = (
                f"{outcome.problem.code}: {translated_under(outcome.problem.code, outcome.problem.detail)}"
            )
            remark(say("entry {entry}, which had waited, was refused: {detail}", name, detail))


def _result_lines(
    outcomes: Sequence[Outcome], left: Sequence[OutboxEntry], *, is_stopped: bool
) -> Iterator[Part]:
    """Yield the result in words: recorded entries, known records, and entries that still wait."""
    for outcome in outcomes:
        if outcome.stored is not None and outcome.problem is None:
            yield _accepted_line(outcome.stored, outcome.index)
    known_records = [record for outcome in outcomes for record in outcome.known]
    if known_records:
        yield say("{count} already recorded, left alone:", len(known_records))
        rows = [
            [
                say_label(record.label),
                record.record.kind,
                record.existing.hex()[:16] if record.existing else "",
            ]
            for record in known_records[:KNOWN_SHOWN]
        ]
        yield Table(columns=headings(["from", "kind", "recorded as"]), rows=rows)
        if len(known_records) > KNOWN_SHOWN:
            yield say("… and {count} more", len(known_records) - KNOWN_SHOWN)
    repeated = sum(map(_count_known, outcomes)) - len(known_records)
    if repeated:
        yield say("{count} of the refused list are recorded already", repeated)
    if left:
        yield _waiting_line(left, is_stopped=is_stopped)


def _accepted_line(stored: OutboxEntry, index: int | None) -> str:
    """Return the message for an entry that the node has accepted."""
    count, entry = len(stored.records), stored.entry_id.hex()[:16]
    if count == 1:
        record = stored.records[0].hash.hex()[:16]
        return say(
            "{count} recorded: entry {entry} at index {index}, record {record}", count, entry, index, record
        )
    return say("{count} recorded: entry {entry} at index {index}", count, entry, index)


def _waiting_line(left: Sequence[OutboxEntry], *, is_stopped: bool) -> str:
    """Return the message for entries that are still in the outbox."""
    count = sum(len(stored.records) for stored in left)
    why = say("the node has not accepted them") if is_stopped else say("nothing was sent")
    names = ", ".join(stored.entry_id.hex()[:16] for stored in left[:IDS_SHOWN])
    names += ", …" if len(left) > IDS_SHOWN else ""
    return say(
        "{count} signed and kept in the outbox ({names}); {why}. To send, type: pledger outbox send",
        count,
        names,
        why,
    )


def _refusals(outcome: Outcome, drafts: Mapping[str, Draft]) -> list[CellProblem]:
    """Return the node's reasons against an entry, with row and column if the reason is about a record."""
    problem, stored = outcome.problem, outcome.stored or outcome.signed
    if problem is None:
        return []
    violations = problem.violations or (ReportedViolation(code=problem.code, detail=problem.detail),)
    return [
        _violation_problem(violation, stored, drafts)
        for violation in violations
        if not is_repetition(violation)
    ]


def _count_known(outcome: Outcome) -> int:
    """Return the number of records that are in the ledger already, including those in refused entries."""
    repeated = sum(map(is_repetition, outcome.problem.violations)) if outcome.problem else 0
    return len(outcome.known) + repeated


def _violation_problem(
    violation: ReportedViolation, stored: OutboxEntry, drafts: Mapping[str, Draft]
) -> CellProblem:
    """Return a reason against an entry as a problem, with row and column if the draft is known."""
    text = f"{violation.code}: {translated_under(violation.code, violation.detail)}"
    if violation.existing is not None:
        text = say("{text} (recorded as {record})", text, violation.existing.hex()[:16])
    if advice := advice_on(violation.code):
        text += f"; {advice}"
    label = stored.label_of(violation.record) if violation.record else ""
    draft = drafts.get(label)
    if draft is None:
        return CellProblem(file=label or say("entry {entry}", stored.entry_id.hex()[:16]), text=text)
    return row_problem(draft, violation.detail, text)


def row_problem(draft: Draft, detail: str, text: str) -> CellProblem:
    """Return the error ``text`` about a draft record as a `CellProblem`, with its file, row, columns and
    values.

    The column is named too if ``detail`` begins with the name of a field.
    """
    named = [name for name in draft.fields if detail.startswith((f"{name}:", f"{name} "))]
    columns = named or [name for name in draft.fields if name != UNIT_FIELD]
    return CellProblem(
        file=draft.file,
        row=draft.row,
        column=", ".join(columns),
        value=shown_value(", ".join(str(draft.fields[name]) for name in columns)),
        text=text,
        cell=draft.cell,
    )


def _entry_value(outcome: Outcome) -> dict[str, Any]:
    """Return the outcome of a sent entry for ``--json``: entry id, state, index in the log, and record
    hashes."""
    if outcome.stored is None:
        return _value(outcome.signed, "already_recorded", None, is_kept=False)
    return _value(outcome.stored, outcome.stored.state, outcome.index)


def _waiting_value(stored: OutboxEntry) -> dict[str, Any]:
    """Return an entry that still waits in the outbox for ``--json``: entry id, state and record hashes."""
    return _value(stored, "waiting", None)


def _value(stored: OutboxEntry, state: str, index: int | None, *, is_kept: bool = True) -> dict[str, Any]:
    """Return an entry's id, ``state``, log ``index`` and record hashes as JSON. Without ``is_kept``, list no
    records."""
    records = [record.hash.hex() for record in stored.records] if is_kept else []
    return {"entry_id": stored.entry_id.hex(), "state": state, "index": index, "records": records}
