"""``pledger correct`` and ``pledger withdraw``: correct or withdraw records.

RECORD is the hash of a record, or the first digits that other commands print. The content of the record comes
from the outbox. A record that was signed on another computer needs the whole hash, and is read from the node;
the family will see this access.

The command shows the old and the new record and asks for confirmation, unless ``--yes`` is given. If the node
can be reached, it checks the change first, so that nothing is signed that it would refuse. Without a network
the change is signed and stays in the outbox; that works only if the outbox has the old content.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import click

from cli.commands.school.fields import with_today
from cli.terminal import output
from cli.terminal.options import (
    cells_argument,
    command,
    confirm_option,
    offline_option,
    sign_option,
)
from cli.terminal.prompts import with_session
from cli.wording.answer import Answer, Table
from cli.wording.results import answer_of
from ledger.records.record import Record
from pledger.errors import Undone
from pledger.i18n import headings, say, say_label
from pledger.spoken import spoken
from pledger.workspace.recording.corrections import (
    DEFAULT_REASON,
    REASONS,
    Correction,
    Corrector,
    check_corrections,
    record_corrections,
    records_of,
)
from pledger.workspace.sync.session import Session

ROWS_SHOWN = 40
"""Most changes to show before the question. The title of a longer list gives the number of further
changes."""


@command("correct", "pledger correct RECORD result=Silver")
@click.argument("name", metavar="RECORD")
@cells_argument(required=True)
@click.option(
    "--reason",
    type=click.Choice(REASONS),
    default=DEFAULT_REASON,
    show_default=True,
    help="Why the record is being corrected or withdrawn.",
)
@confirm_option
@sign_option
@offline_option
@with_session
def correct_command(
    session: Session,
    *,
    name: str,
    cells: Mapping[str, str],
    reason: str,
    confirmed: tuple[str, ...],
    yes: bool,
    offline: bool,
) -> None:
    """Correct fields of a record; the old record stays visible.

    To remove a field, give it without a value, such as result=.
    """
    if not offline:
        session.follow()  # a vote may have added a field or a choice
    corrector = Corrector(session)
    old = corrector.find(name.lower(), offline=offline)
    cells = with_today(cells, session.record_schema.kinds[old.kind])
    correction = corrector.correct(old, cells, reason, _record_label(name))
    answer = _confirm_and_record(session, [correction], yes=yes, offline=offline, confirmed=confirmed)
    output.show_answer(answer, mended=[_correction_value(correction)])


@command(
    "withdraw",
    "pledger withdraw RECORD --reason decision_changed",
    "pledger withdraw ENTRY --reason entered_in_error",
)
@click.argument("names", metavar="RECORD|ENTRY...", nargs=-1, required=True)
@click.option(
    "--reason",
    type=click.Choice(REASONS),
    required=True,
    help="Why the record is being corrected or withdrawn.",
)
@sign_option
@offline_option
@with_session
def withdraw_command(
    session: Session, *, names: tuple[str, ...], reason: str, yes: bool, offline: bool
) -> None:
    """Withdraw a record, or a whole entry that was signed on this computer.

    Any changes that it made to the register are undone.

    If a record was entered for the wrong pupil, move it instead: open the pupil's page in pledger office.
    """
    corrector = Corrector(session)
    entries = {name: records_of(session, name) for name in map(str.lower, names)}
    single = corrector.find_all((name for name, whole in entries.items() if not whole), offline=offline)
    corrections: list[Correction] = []
    for name, whole in entries.items():
        if whole:
            corrections += [
                corrector.take_back(record, reason, _record_label(record.hash.hex())) for record in whole
            ]
        else:
            corrections.append(corrector.withdraw(single[name], reason, _record_label(name)))
    answer = _confirm_and_record(session, corrections, yes=yes, offline=offline)
    output.show_answer(answer, mended=[_correction_value(correction) for correction in corrections])


def _record_label(name: str) -> str:
    return say("record {record}", name[:16])


def _correction_value(correction: Correction) -> dict[str, Any]:
    return {
        "action": correction.action,
        "from": correction.label,
        "old": {
            "record": correction.old.hash.hex(),
            "kind": correction.old.kind,
            "fields": correction.old.fields,
        },
        "new": [{"record": record.hash.hex(), "fields": record.fields} for record in correction.new],
    }


def _confirm_and_record(
    session: Session,
    corrections: Sequence[Correction],
    *,
    yes: bool,
    offline: bool,
    confirmed: Sequence[str] = (),
) -> Answer:
    """Check corrections with the node, show old and new values, ask the user, then sign and send them."""
    is_new = any(correction.new for correction in corrections)
    if is_new:
        check_corrections(session, corrections, confirmed=confirmed, offline=offline)
        if not yes and not output.ask_yes(say("Sign these changes?"), _preview(session, corrections)):
            raise Undone("not confirmed: nothing was signed")
    answer = answer_of(record_corrections(session, corrections, offline=offline))
    if is_new:
        return answer
    unchanged = say("nothing to change; records that are already correct: {count}", len(corrections))
    return replace(answer, parts=(unchanged,))


def _preview(session: Session, corrections: Sequence[Correction]) -> Table:
    rows = [row for correction in corrections if correction.new for row in _preview_rows(session, correction)]
    title = say("Records to change: {count}", len(corrections))
    if len(rows) > ROWS_SHOWN:
        title += " (" + say("… and {count} more", len(rows) - ROWS_SHOWN) + ")"
    columns = headings(["from", "pupil", "kind", "field", "old", "new"])
    return Table(columns=columns, rows=rows[:ROWS_SHOWN], title=title)


def _preview_rows(session: Session, correction: Correction) -> list[list[str]]:
    """Return the changes for the old record's pupil, and the new records for another pupil."""
    kind = spoken("title", correction.old.kind)
    rows = [
        [say_label(correction.label), _local_id_of(session, correction.old), kind, *row]
        for row in _changes(correction)
    ]
    entered = [record for record in correction.new if record.pseudonym != correction.old.pseudonym]
    return rows + [
        [
            say_label(correction.label),
            _local_id_of(session, record),
            spoken("title", record.kind),
            "",
            "",
            _fields_text(record.fields),
        ]
        for record in entered
    ]


def _local_id_of(session: Session, record: Record) -> str:
    pupil = session.register.with_pupil(record.pseudonym)
    return pupil.local_id if pupil else say("not in the register")


def _changes(correction: Correction) -> list[tuple[str, str, str]]:
    """Return the changes for the old record's pupil, as (field, old value, new value)."""
    latest = correction.new[-1] if correction.new else correction.old
    if correction.action != "correct":
        now = say("withdrawn: {reason}", correction.new[0].fields["reason_code"]) if correction.new else ""
        return [("", _fields_text(correction.old.fields), now)]
    names = dict.fromkeys([*correction.old.fields, *latest.fields])
    pairs = [(name, correction.old.fields.get(name, ""), latest.fields.get(name, "")) for name in names]
    return [(name, str(was), str(now)) for name, was, now in pairs if was != now]


def _fields_text(fields: Mapping[str, Any]) -> str:
    return ", ".join(f"{name}={value}" for name, value in fields.items())


COMMANDS = [correct_command, withdraw_command]
