"""``pledger outbox``: lists the signed entries, sends waiting entries, and discards refused entries.

``send --wait`` locks the workspace only during each attempt, so that other windows can work in between. The
command tries again if the node does not answer or is busy, or if another command uses the workspace. The
command stops if the node refuses an entry, or if an answer has no valid proof.
"""

import random
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import click

from cli.terminal import output
from cli.terminal.options import command, group, home_option, now, passphrase_option, yes_option
from cli.terminal.prompts import check_wanted, unlock_workspace, update_receipts, with_session
from cli.wording.advice import advice_on, destroy_reminder
from cli.wording.answer import Part, Table
from cli.wording.refusals import refusal_parts, refused_rows, rest_command
from cli.wording.results import answer_of, count_by_kind
from ledger.crypto import SigningKey
from ledger.days import day_of
from ledger.errors import LedgerError
from ledger.sentence import Sentence
from pledger.errors import Busy, DamagedWorkspace, EntriesRefused, Usage
from pledger.i18n import headings, say, say_word, translated
from pledger.news import News
from pledger.protocol.environment import HOUR_MS
from pledger.protocol.messages import ProblemAnswer, UnconfirmedAddress, Unreachable, is_damage, is_refusal
from pledger.protocol.signed_request import ask_newest
from pledger.workspace.opening import hold_session
from pledger.workspace.store.folder import WorkspaceFolder, open_workspace
from pledger.workspace.store.from_node.hidden import Case, requested_hashes
from pledger.workspace.store.from_node.unsaved import unsaved_entries
from pledger.workspace.store.outbox import Outbox, OutboxEntry
from pledger.workspace.sync.catch_up import catch_up, fetch_missing_records
from pledger.workspace.sync.delivery import Delivery, Outcome
from pledger.workspace.sync.erasures import erasures_of
from pledger.workspace.sync.family_news import forget_former_names
from pledger.workspace.sync.receipts import ReceiptFinding
from pledger.workspace.sync.session import Session, time_text
from pledger.workspace.tasks.families.shares import fetch_ended_shares
from pledger.workspace.tasks.recording.refusals import sign_rest
from pledger.workspace.tasks.recording.submit import submit_result

REPORTED_FINDINGS = ("certified", "moved", "sent_again", "contradicts", "cut_off")
"""The results of renewing a receipt that the JSON answer reports. The other results appear in ``outbox
list``, or as warnings."""
_CONTENT_REFUSED = ("bodies_refused", "copy_refused")
FIRST_S = 1.0
LONGEST_S = 300.0
"""Longest pause between attempts, in seconds. An outage can last long, and a request every five minutes costs
little."""
DAMAGE_LISTED_S = 2.0
"""Seconds that a node needs to list a damaged record that it has just found. A second attempt resends it."""
sleep = time.sleep
"""Waits between two attempts. Tests replace this function to bring a node back."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _SendAttempt:
    """The result of an attempt to send: the waiting entries, and their outcomes."""

    entries: tuple[OutboxEntry, ...] = ()
    outcomes: tuple[Outcome, ...] = ()
    findings: tuple[ReceiptFinding, ...] = ()
    stopped: LedgerError | None = None
    is_temporary: bool = False
    has_begun: bool = True
    """False if another command uses the workspace."""
    refused: int = 0
    """Number of refused entries in the outbox. They are not sent again automatically."""
    newly_refused: int = 0
    """Number of entries that were refused in this attempt, or whose lost content the node has refused."""
    lost: int = 0
    """Number of refused entries that the node had accepted earlier and then lost."""
    unconfirmed: int = 0
    """See `Renewal.unconfirmed`."""
    refused_parts: tuple[Part, ...] = ()
    """The rows for which the entries in the outbox were refused, and what to do."""


@command("send", "pledger outbox send", "pledger outbox send --again", "pledger outbox send --wait")
@click.argument("named", metavar="[ENTRY]...", nargs=-1)
@click.option(
    "--again",
    is_flag=True,
    help="Also resend refused entries (all, or only those specified). Fix the cause of the refusal first.",
)
@click.option(
    "--skip-bad",
    is_flag=True,
    help="Sign the specified refused entries again, and discard only the records that were refused.",
)
@click.option("--wait", is_flag=True, help="Try again until everything is sent, or you press Ctrl-C.")
@home_option
@passphrase_option
def send_command(
    *,
    named: tuple[str, ...],
    again: bool,
    skip_bad: bool,
    wait: bool,
    home: Path,
    passphrase_file: Path | None,
) -> None:
    """Send the entries that are waiting in the outbox, oldest first. Sending an entry twice is harmless.

    The command also downloads newly certified receipts, and resends any entries that the node has lost.
    If the node refuses any of this, the exit code is 4.
    """
    if skip_bad and (again or not named):
        raise Usage("with --skip-bad, specify the refused ENTRY, and leave out --again")
    if named and not (again or skip_bad):
        raise Usage("an ENTRY can be specified only with --again: waiting entries are always sent together")
    workspace = open_workspace(home)
    workspace.target()
    signer = unlock_workspace(workspace, passphrase_file)
    if skip_bad:
        with hold_session(workspace, signer, output, now) as session:
            for name in named:
                sign_rest(session, session.outbox.find(name, _refused_entries(session.outbox))[0])
    attempt = _try_to_send(workspace, signer, again=again, named=named)
    pauses_s = pauses(random.random)
    attempts = [attempt]
    while (wait and attempt.is_temporary) or (len(attempts) == 1 and is_damage(attempt.stopped)):
        pause = next(pauses_s) if wait else DAMAGE_LISTED_S
        output.remark(
            say(
                "{problem}; trying again in {count} s (press Ctrl-C to stop; nothing will be lost)",
                problem=translated(str(attempt.stopped)),
                count=f"{pause:.0f}",
            )
        )
        sleep(pause)
        again = again and not attempt.has_begun
        attempt = _try_to_send(workspace, signer, again=again, named=named)
        attempts.append(attempt)
    _show_attempts(attempts)


def pauses(random: Callable[[], float]) -> Iterator[float]:
    """Yield the seconds to wait before each further attempt to send the outbox, without end.

    The pause doubles each time, multiplied by a random factor from 0.5 to 1.5. ``random`` returns numbers
    from 0 to 1. Without the random factor, all workspaces of a district would send in the same second when
    the node is back.
    """
    pause = FIRST_S
    while True:
        yield pause * (0.5 + random())
        pause = min(pause * 2, LONGEST_S)


def is_temporary(error: LedgerError | None) -> bool:
    """Return whether an error in sending is temporary, so that another attempt may succeed."""
    if isinstance(error, ProblemAnswer):
        return not is_refusal(error.problem.status)
    return isinstance(error, Unreachable) and not isinstance(error, UnconfirmedAddress)


def _try_to_send(
    workspace: WorkspaceFolder, signer: SigningKey, *, again: bool, named: Sequence[str]
) -> _SendAttempt:
    """Renew receipts and send the waiting entries once; return the results, and whether a retry may help."""
    try:
        with hold_session(workspace, signer, output, now) as session:
            if again:
                _requeue_refused(session.outbox, named)
            refused_before = {entry.entry_id for entry in _refused_entries(session.outbox)}
            result = catch_up(session, "receipts", "send")
            if result.error is None:
                fetch_missing_records(session)
            _remind_of_notes(session)
            waiting = session.outbox.waiting()
            refused = _refused_entries(session.outbox)
            refused_parts = tuple(part for stored in refused for part in refusal_parts(session, stored))
    except Busy as error:
        return _SendAttempt(stopped=error, is_temporary=True, has_begun=False)
    delivery = result.delivery
    renewal = result.renewal
    newly_refused = {entry.entry_id for entry in refused} - refused_before
    newly_refused.update(one.stored.entry_id for one in renewal.findings if one.word in _CONTENT_REFUSED)
    return _SendAttempt(
        entries=(*(outcome.signed for outcome in delivery.outcomes), *waiting),
        outcomes=delivery.outcomes,
        findings=renewal.findings,
        stopped=result.error,
        is_temporary=is_temporary(result.error),
        refused=len(refused),
        newly_refused=len(newly_refused),
        lost=sum(entry.receipt is not None for entry in refused),
        unconfirmed=renewal.unconfirmed,
        refused_parts=refused_parts,
    )


def _remind_of_notes(session: Session) -> None:
    """Remind the user to destroy notes about records that a family no longer shares."""
    try:
        status = fetch_ended_shares(session)
    except DamagedWorkspace as error:  # the entries are sent, and their result must still be shown
        output.remark(say("warning: {warning}", output.text_of(error)))
        return
    output.remark(*map(destroy_reminder, status.ended))
    for agency, reason in status.unanswered.items():
        output.remark(
            say(
                "warning: could not ask {agency} whether families still share their records: {reason}",
                agency=agency,
                reason=output.text_of(reason),
            )
        )


def _refused_entries(outbox: Outbox) -> list[OutboxEntry]:
    return [entry for entry in outbox.waiting(with_refused=True) if entry.state == "refused"]


def _requeue_refused(outbox: Outbox, named: Sequence[str]) -> None:
    refused = _refused_entries(outbox)
    outbox.requeue([outbox.find(name, refused)[0] for name in named] if named else refused)


def _show_attempts(tries: Sequence[_SendAttempt]) -> None:
    outcomes = tuple(outcome for tried in tries for outcome in tried.outcomes)
    last = tries[-1]
    if last.stopped and not last.has_begun:
        raise last.stopped
    entries = {entry.entry_id: entry for tried in tries for entry in tried.entries}
    delivery = Delivery(outcomes=outcomes, stopped=last.stopped)
    answer = answer_of(submit_result(list(entries.values()), delivery))
    findings = [finding for tried in tries for finding in tried.findings]
    entry_ids = {word: _entry_ids_with(findings, word) for word in REPORTED_FINDINGS}
    parts = [*answer.parts, *last.refused_parts]
    refused_now = sum(outcome.problem is not None for outcome in outcomes)
    if (count := last.refused - refused_now) > 0:
        parts.append(
            say(
                "refused entries: {count}. See the reasons with pledger outbox list; after fixing the "
                "cause, type: pledger outbox send --again",
                count,
            )
        )
    if count := len(entry_ids["certified"]):
        parts.append(
            say(
                "{count} more receipt is certified now",
                count,
                plural="{count} more receipts are certified now",
            )
        )
    is_lacking = any(finding.word in ("bodies_refused", "cut_off") for finding in last.findings)
    if last.lost:
        parts.append(
            say(
                "entries that the node accepted earlier, but that are now missing from the log: {number}",
                last.lost,
            )
        )
    elif not (entries or last.unconfirmed or is_lacking):
        parts.insert(0, say("no entries are waiting"))
    if not answer.errors and (count := last.newly_refused):
        error = EntriesRefused("entries that were refused, for the reasons above: {entries}", count)
        answer = replace(answer, errors=(error,))
    output.show_answer(replace(answer, parts=tuple(parts)), **entry_ids, unconfirmed=last.unconfirmed)


def _entry_ids_with(findings: Sequence[ReceiptFinding], word: str) -> list[str]:
    return [finding.stored.entry_id.hex() for finding in findings if finding.word == word]


@command("list", "pledger outbox list", "pledger outbox list --json")
@with_session
def list_command(session: Session) -> None:
    """List every entry signed in this workspace, with its status.

    An entry is waiting, accepted, certified, or refused (with the reason).
    """
    update_receipts(session)
    if unsaved_entries(session.store.path):
        catch_up(session)
    unsaved = unsaved_entries(session.store.path)
    entries = session.outbox.entries()
    columns = ["entry", "signed", "waits", "state", "records", "kinds", "reason"]
    rows = [
        [
            entry.entry_id.hex()[:16],
            time_text(entry.created_ms),
            _waiting_time(entry),
            say("not saved safely yet") if entry.entry_id in unsaved else say_word("state", entry.word),
            len(entry.records),
            _kinds_text(entry),
            translated(entry.reason),
        ]
        for entry in entries
    ]
    todo = list[Part]()
    if waiting := sum(entry.state == "waiting" for entry in entries):
        todo.append(
            say("entries waiting to be sent: {count}. To send them, type: pledger outbox send", waiting)
        )
    todo += [
        f"{entry.entry_id.hex()[:16]}: {advice}" for entry in entries if (advice := advice_on(entry.rule))
    ]
    if refused := [entry for entry in entries if entry.state == "refused"]:
        todo += [part for entry in refused for part in refusal_parts(session, entry)]
        todo.append(say("to remove an entry that you no longer need: pledger outbox discard ENTRY"))
    values = [
        _entry_value(entry) | _refusal_value(session, entry) | {"is_unsaved": entry.entry_id in unsaved}
        for entry in entries
    ]
    output.show(
        {"entries": values},
        Table(columns=headings(columns), rows=rows) if rows else say("the outbox is empty"),
        *todo,
    )


@command("discard", "pledger outbox discard ENTRY")
@click.argument("entry")
@yes_option
@with_session
def discard_command(session: Session, *, entry: str, yes: bool) -> None:
    """Discard a signed ENTRY that the node has not accepted. The command asks for confirmation."""
    stored, record = session.outbox.find(entry)
    name = stored.entry_id.hex()
    records = count_by_kind(signed.kind for signed in stored.records)
    if record is not None:
        raise Usage(
            "{record} is a record, not an entry: specify its entry, {entry}", record=entry, entry=name[:16]
        )
    if stored.state == "accepted":
        raise Usage(
            "entry {entry} is recorded: it cannot be discarded, but you can correct its records", entry
        )
    key = (
        Sentence("Discard entry {entry} ({records})?")
        if stored.state == "refused"
        else Sentence("Discard entry {entry} ({records})? If it reached the node, it stays recorded there.")
    )
    check_wanted(say(key, entry=name[:16], records=records), yes=yes)
    session.outbox.drop(stored)
    output.show(
        {"discarded": name, "records": len(stored.records), "state": stored.state},
        say("discarded: entry {entry} ({records})", entry=name[:16], records=records),
        *([say("the entry's changes to the register were undone")] if stored.changes else []),
    )


@command("only-here", "pledger outbox only-here")
@yes_option
@with_session
def only_here_command(session: Session, *, yes: bool) -> None:
    """Confirm that this is now the only workspace that uses your key.

    Load the other workspace's register here first.

    If the same key is used in two workspaces, a person can be enrolled twice under different pseudonyms,
    because neither workspace knows whom the other has enrolled. If the other workspace signs anything again,
    you will get another warning.
    """
    newest = session.ask(ask_newest)
    is_other = newest is not None and not session.outbox.knows(newest[0])
    if newest is not None and is_other:
        check_wanted(
            say(
                "Entry {entry} was signed in another workspace. Have you loaded that workspace's register "
                "here, and stopped using that workspace?",
                newest[0].hex()[:16],
            ),
            yes=yes,
        )
        session.outbox.note_other(newest[0])
    output.show(
        {"entry_id": newest[0].hex() if newest else None, "noted": is_other},
        say(
            Sentence("from now on, use only this workspace")
            if is_other
            else Sentence("this key signed nothing in another workspace")
        ),
    )


def _waiting_time(stored: OutboxEntry) -> str:
    """Return how long an entry has waited, as people read it; "" for an accepted entry."""
    if stored.state == "accepted":
        return ""
    hours = max(0, int(now().timestamp() * 1000) - stored.created_ms) // HOUR_MS
    if hours >= 48:
        return say("{count} day", hours // 24, plural="{count} days")
    return say("{count} hour", hours, plural="{count} hours")


def _kinds_text(stored: OutboxEntry) -> str:
    """Return the kinds of an entry's records, joined by commas; "governance" if it has no such records."""
    return ", ".join(dict.fromkeys(record.kind for record in stored.records)) or say("governance")


def _refusal_value(session: Session, stored: OutboxEntry) -> dict[str, Any]:
    """Return the records for which an entry was refused, and the command that signs the rest."""
    if stored.state != "refused":
        return {}
    rows = refused_rows(stored, session.history(), session.register, session.record_schema)
    return {
        "refused": [
            {"record": row.record, "from": row.where, "pupil": row.pupil, "values": row.what, "text": row.why}
            for row in rows
            if row.why
        ],
        "command": rest_command(stored) if any(row.is_in_rest for row in rows) else None,
    }


def _entry_value(stored: OutboxEntry) -> dict[str, Any]:
    return {
        "entry_id": stored.entry_id.hex(),
        "signed": time_text(stored.created_ms),
        "state": stored.state,
        "certified": stored.is_certified,
        "cosigned": list(stored.cosigned),
        "reason": stored.reason,
        "do": advice_on(stored.rule),
        "waits": _waiting_time(stored),
        "records": [
            {"record": record.hash.hex(), "kind": record.kind, "from": stored.label_of(record.hash)}
            for record in stored.records
        ],
    }


@command("hidden", "pledger outbox hidden")
@click.argument("named", metavar="[CASE]...", nargs=-1)
@click.option(
    "--unhide",
    "keep",
    is_flag=True,
    help="Keep the hidden records and show them again: all, or the groups that you name (column CASE).",
)
@click.option(
    "--destroy",
    is_flag=True,
    help="Destroy on this computer the groups of hidden records that you name (column CASE).",
)
@yes_option
@with_session
def hidden_command(session: Session, *, named: tuple[str, ...], keep: bool, destroy: bool, yes: bool) -> None:
    """List the records that are hidden because the node reports them as destroyed but gives no proof.

    You can keep or destroy them.

    Ask the family first. If the family did not request an erasure, keep the records and tell the agency's
    operator.
    """
    if destroy and (keep or not named):
        raise Usage(
            "with --destroy, name each group of hidden records to destroy (from the column CASE), and leave "
            "out --unhide"
        )
    erasures = erasures_of(session)
    cases = erasures.cases(named or None)
    if destroy:
        question = say("Destroy these records on this computer?")
        check_wanted(question, _table_of_cases(session, cases), yes=yes)
        count = erasures.destroy(cases)
        forget_former_names(session)
        output.show({"destroyed": count}, say("records destroyed on this computer: {records}", count))
    elif keep:
        count = erasures.keep(cases)
        output.show({"kept": count}, say("records kept and shown again: {records}", count))
    else:
        if requested := requested_hashes(session.store):
            output.tell(News(code="erasure.requested", count=len(requested)))
        values = [
            {
                "case": case.name,
                "records": [record.hex() for record in case.records],
                "hidden_on": day_of(case.hidden_day).isoformat(),
                "kept": case.is_kept,
            }
            for case in cases
        ]
        text = (
            _table_of_cases(session, cases)
            if cases
            else say("No hidden records are waiting for your decision.")
        )
        output.show({"cases": values}, text)


def _table_of_cases(session: Session, cases: Sequence[Case]) -> Table:
    register = session.register
    names = {pupil.pseudonym: pupil.name for pupil in (*register.withdrawn, *register.pupils.values())}
    rows = [
        (
            case.name,
            names.get(case.pseudonym, ""),
            count_by_kind(case.kinds),
            say("kept and shown again") if case.is_kept else day_of(case.hidden_day).isoformat(),
        )
        for case in cases
    ]
    return Table(columns=("CASE", say("Pupil"), say("Records"), say("Hidden since")), rows=rows)


COMMANDS = [
    group(
        "outbox",
        "Signed entries: list them, send waiting entries, discard refused entries.",
        list_command,
        send_command,
        discard_command,
        hidden_command,
        only_here_command,
    )
]
