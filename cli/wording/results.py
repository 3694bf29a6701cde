"""Formats the outcomes of signed records as text and JSON."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from cli.wording.advice import cell_problem
from cli.wording.answer import Answer, Part, Table
from ledger.sentence import Sentence
from pledger.i18n import headings, say, say_label
from pledger.workspace.recording.submit import SubmitResult
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.delivery import Outcome

IDS_SHOWN = 4
"""Most waiting entries to name in a line. ``outbox list`` shows all."""
KNOWN_SHOWN = 10
"""Most known records to show. A list that is imported twice would otherwise fill the screen."""
_NOT_ACCEPTED = Sentence(
    "{count} record is signed and kept in the outbox ({names}), but the node has not accepted it. To send, "
    "type: pledger outbox send",
    plural="{count} records are signed and kept in the outbox ({names}), but the node has not accepted them. "
    "To send, type: pledger outbox send",
)
_NOT_SENT = Sentence(
    "{count} record is signed and kept in the outbox ({names}); nothing was sent. To send, type: pledger "
    "outbox send",
    plural="{count} records are signed and kept in the outbox ({names}); nothing was sent. To send, type: "
    "pledger outbox send",
)


def answer_of(recording: SubmitResult) -> Answer:
    """Return a command's output: which records were added, already existed, were refused, or are unsent."""
    return Answer(
        value={
            "recorded": recording.recorded,
            "already_recorded": recording.known,
            "waiting": recording.waiting,
            "refused": [cell_problem(refusal) for refusal in recording.refusals],
            "entries": [*map(_entry_value, recording.outcomes), *map(_waiting_value, recording.unsent)],
        },
        parts=tuple(_result_lines(recording)),
        errors=recording.errors,
    )


def count_by_kind(kinds: Iterable[str]) -> str:
    """Return the number of records of each kind, in words."""
    parts = [
        say("{count} {kind} record", count=count, kind=kind, plural="{count} {kind} records")
        for kind, count in Counter(kinds).items()
    ]
    return ", ".join(parts) or say("no records")


def issuers_caveat(recording: SubmitResult) -> str:
    """Return the warning for an issuer, such as a club, that a former pupil's family will not see a record.

    Return "" for a school's own records. The warning is the same for every pupil, because a club must not
    learn who has left the school.
    """
    if not recording.has_issuers_records or recording.is_refused:
        return ""
    return say(
        "If a pupil has already left the school, the family will not see your record, unless it is a "
        "graduate's examination result. You are not told who has left, so ask the school for current class "
        "lists."
    )


def _result_lines(recording: SubmitResult) -> Iterator[Part]:
    outcomes = recording.outcomes
    for outcome in outcomes:
        if outcome.stored is not None and outcome.problem is None:
            yield _accepted_line(outcome.stored, outcome.index)
    known_records = [record for outcome in outcomes for record in outcome.known]
    if known_records:
        yield say("{count} already recorded and left unchanged:", len(known_records))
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
    repeated = recording.known - recording.not_signed - len(known_records)
    if repeated:
        yield say("records of the refused list that were already recorded: {count}", repeated)
    if recording.unsent:
        yield _waiting_line(recording.unsent, is_stopped=recording.stopped is not None)
    if caveat := issuers_caveat(recording):
        yield caveat
    if recording.pupils_left:
        yield say(
            "{count} pupil is marked in the register as having left",
            recording.pupils_left,
            plural="{count} pupils are marked in the register as having left",
        )


def _accepted_line(stored: OutboxEntry, index: int | None) -> str:
    count = len(stored.records)
    entry = stored.entry_id.hex()[:16]
    if count == 1:
        record = stored.records[0].hash.hex()[:16]
        return say(
            "Added record {record} (entry {entry}, log index {index}).",
            record=record,
            entry=entry,
            index=index,
        )
    return say(
        "Added {count} record (entry {entry}, log index {index}).",
        count=count,
        entry=entry,
        index=index,
        plural="Added {count} records (entry {entry}, log index {index}).",
    )


def _waiting_line(left: Sequence[OutboxEntry], *, is_stopped: bool) -> str:
    count = sum(len(stored.records) for stored in left)
    names = ", ".join(stored.entry_id.hex()[:16] for stored in left[:IDS_SHOWN])
    names += ", …" if len(left) > IDS_SHOWN else ""
    return say(_NOT_ACCEPTED if is_stopped else _NOT_SENT, count=count, names=names)


def _entry_value(outcome: Outcome) -> dict[str, Any]:
    if outcome.stored is None:
        return _value(outcome.signed, "already_recorded", None, is_kept=False)
    return _value(outcome.stored, outcome.stored.state, outcome.index)


def _waiting_value(stored: OutboxEntry) -> dict[str, Any]:
    return _value(stored, "waiting", None)


def _value(stored: OutboxEntry, state: str, index: int | None, *, is_kept: bool = True) -> dict[str, Any]:
    records = [record.hash.hex() for record in stored.records] if is_kept else []
    return {"entry_id": stored.entry_id.hex(), "state": state, "index": index, "records": records}
