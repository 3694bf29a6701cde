"""Formats the outcomes of signed records as text and JSON."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from cli.wording.advice import cell_problem
from cli.wording.answer import Answer, Part, Table, Waiting
from ledger.records.record import Record
from ledger.schema.record_types import RecordSchema
from ledger.sentence import Sentence
from pledger.i18n import headings, say, say_label
from pledger.spoken import spoken, value_text
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.store.register import Register
from pledger.workspace.sync.delivery import Outcome
from pledger.workspace.sync.receipts import place_in
from pledger.workspace.tasks.recording.submit import SubmitResult
lazy from pledger.workspace.tasks.pupils.enrolment import Enrolment

IDS_SHOWN = 4
"""Most waiting entries to name in a line. ``outbox list`` shows all."""
KNOWN_SHOWN = 10
"""Most known records to show. A list that is imported twice would otherwise fill the screen."""
_NOT_SENT = Sentence(
    "{count} record is signed and kept in the outbox ({names}); nothing was sent. To send, type: pledger "
    "outbox send",
    plural="{count} records are signed and kept in the outbox ({names}); nothing was sent. To send, type: "
    "pledger outbox send",
)
_SUMMARY_FIELDS = ("subject_title", "title", "result", "value")

type AcceptedLines = Callable[[OutboxEntry, str], Iterable[str]]
"""Says what an accepted entry has done, given the entry and its place."""


def added_lines(stored: OutboxEntry, place: str) -> Iterator[str]:
    """Yield the line for an accepted list. Commands take the entry's id to work on the whole list."""
    entry = stored.entry_id.hex()[:16]
    if {record.kind for record in stored.records} == {"notice", "enrolment"}:  # two records for each
        yield say(
            "Enrolled {count} pupil as entry {entry} ({place}).",
            count=sum(record.kind == "enrolment" for record in stored.records),
            entry=entry,
            place=place,
            plural="Enrolled {count} pupils as entry {entry} ({place}).",
        )
    elif len(stored.records) == 1:
        record = stored.records[0].hash.hex()[:16]
        yield say(
            "Added record {record} as entry {entry} ({place}).", record=record, entry=entry, place=place
        )
    else:
        yield say(
            "Added {count} record as entry {entry} ({place}).",
            count=len(stored.records),
            entry=entry,
            place=place,
            plural="Added {count} records as entry {entry} ({place}).",
        )


def record_line(sentence: Sentence, record: Record, place: str, register: Register) -> str:
    """Fill a sentence with a record's pupil, its main values or else its kind, and a place."""
    pupil = register.with_pupil(record.pseudonym)
    fields = record.fields
    values = [value_text(name, fields[name], fields) for name in _SUMMARY_FIELDS if name in fields]
    return say(
        sentence,
        name=pupil.name if pupil else say("a pupil who is not in the register"),
        what=", ".join(values) or spoken("title", record.kind),
        place=place,
    )


def check_line(record: Record) -> str:
    """Return the line with the command that verifies a new record."""
    return say("To check it, type: {command}", f"pledger verify {record.hash.hex()[:16]}")


def answer_of(recording: SubmitResult, accepted_lines: AcceptedLines = added_lines) -> Answer:
    """Return a command's output: which records were added, already existed, were refused, or are unsent."""
    cause = recording.stopped if recording.unsent else None
    return Answer(
        value={
            "recorded": recording.recorded,
            "already_recorded": recording.known,
            "waiting": recording.waiting,
            "refused": [cell_problem(refusal) for refusal in recording.refusals],
            "entries": [*map(_entry_value, recording.outcomes), *map(_waiting_value, recording.unsent)],
        },
        parts=tuple(_result_lines(recording, accepted_lines)),
        errors=recording.errors,
        waiting=Waiting(records=recording.waiting, cause=cause) if cause else None,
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


def withdrawn_links_texts(withdrawn: Iterable[Record], record_schema: RecordSchema) -> tuple[str, ...]:
    """Return the warning that a withdrawal ends certificates' links; nothing if no record is lasting."""
    count = sum(record.kind in record_schema.lasting for record in withdrawn)
    text = say(
        "The link of {count} certificate will end for good, also on paper: it will say that the record was "
        "withdrawn.",
        count,
        plural="The links of {count} certificates will end for good, also on paper: they will say that the "
        "record was withdrawn.",
    )
    return (text,) if count else ()


def _result_lines(recording: SubmitResult, accepted_lines: AcceptedLines) -> Iterator[Part]:
    outcomes = recording.outcomes
    for outcome in outcomes:
        if outcome.stored is not None and outcome.problem is None:
            assert outcome.stored.receipt is not None
            yield from accepted_lines(outcome.stored, place_in(outcome.stored.receipt))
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
    if recording.unsent and recording.stopped is None:
        yield _waiting_line(recording.unsent)
    if caveat := issuers_caveat(recording):
        yield caveat
    if recording.pupils_left:
        yield say(
            "{count} pupil is marked in the register as having left",
            recording.pupils_left,
            plural="{count} pupils are marked in the register as having left",
        )


def _waiting_line(left: Sequence[OutboxEntry]) -> str:
    count = sum(len(stored.records) for stored in left)
    names = ", ".join(stored.entry_id.hex()[:16] for stored in left[:IDS_SHOWN])
    names += ", …" if len(left) > IDS_SHOWN else ""
    return say(_NOT_SENT, count=count, names=names)


def _entry_value(outcome: Outcome) -> dict[str, Any]:
    if outcome.stored is None:
        return _value(outcome.signed, "already_recorded", None, is_kept=False)
    return _value(outcome.stored, outcome.stored.state, outcome.index)


def _waiting_value(stored: OutboxEntry) -> dict[str, Any]:
    return _value(stored, "waiting", None)


def _value(stored: OutboxEntry, state: str, index: int | None, *, is_kept: bool = True) -> dict[str, Any]:
    records = [record.hash.hex() for record in stored.records] if is_kept else []
    return {"entry_id": stored.entry_id.hex(), "state": state, "index": index, "records": records}


def earlier_admission_texts(enrolment: Enrolment) -> list[str]:
    """Say which day is signed for the pupils who came before this school year; nothing if there are none."""
    if not (children := enrolment.admitted_earlier):
        return []
    text = say(
        "{count} pupil came before this school year. An enrolment states this year's class, so it is dated "
        "1 September {year}. Older marks and achievements can still be recorded.",
        count=len(children),
        year=children[0].row.cells["date"][:4],
        plural="{count} pupils came before this school year. An enrolment states this year's class, so it is "
        "dated 1 September {year}. Older marks and achievements can still be recorded.",
    )
    return [text]
