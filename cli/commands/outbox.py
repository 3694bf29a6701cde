"""``pledger outbox``: lists the signed entries, sends waiting entries, and discards refused entries."""

from __future__ import annotations

import datetime
from typing import Any

import click

from cli.answer import Table
from cli.commands.outbox_send import send_command
from cli.errors import Usage, advice_on
from cli.i18n import headings, say, say_word, translated
from cli.terminal import output
from cli.terminal.options import command, group, now
from cli.terminal.prompts import check_wanted, with_session, yes_option
from cli.workspace.outbox import Stored
from cli.workspace.session import Session
from cli.workspace.submit import counted
from ledger.sentence import Sentence
from node.protocol.environment import HOUR_MS
from node.protocol.signed_request import ask_newest


@command("list", "pledger outbox list", "pledger outbox list --json")
@with_session
def list_command(session: Session) -> None:
    """Show every entry signed here: waiting, accepted, certified, or refused and why."""
    entries = session.outbox.entries()
    columns = ["entry", "signed", "waits", "state", "records", "kinds", "reason"]
    rows = [
        [
            entry.entry_id.hex()[:16],
            _signed(entry),
            _waits(entry),
            say_word("state", entry.word),
            len(entry.records),
            _kinds(entry),
            translated(entry.reason),
        ]
        for entry in entries
    ]
    waiting = sum(entry.state == "waiting" for entry in entries)
    todo = [say("{count} waiting: pledger outbox send", waiting)] if waiting else []
    todo += [
        f"{entry.entry_id.hex()[:16]}: {advice}" for entry in entries if (advice := advice_on(entry.reason))
    ]
    if any(entry.state == "refused" for entry in entries):
        todo.append(say("what is not wanted any more: pledger outbox discard ENTRY"))
    output.show(
        {"entries": [_value(entry) for entry in entries]},
        Table(columns=headings(columns), rows=rows) if rows else say("the outbox is empty"),
        *todo,
    )


@command("discard", "pledger outbox discard 1f0c9a2b", "pledger outbox discard 1f0c9a2b --yes")
@click.argument("entry")
@yes_option
@with_session
def discard_command(session: Session, entry: str, yes: bool) -> None:
    """Throw a signed ENTRY away that the node has not accepted; it asks before."""
    stored, record = session.outbox.find(entry, session.outbox.about([entry]))
    name, records = stored.entry_id.hex(), counted(signed.kind for signed in stored.records)
    if record is not None:
        raise Usage("{record} names a record: name its entry, {entry}", entry, name[:16])
    if stored.state == "accepted":
        raise Usage(
            "entry {entry} is recorded: the log forgets nothing; a record in it can be corrected", entry
        )
    key = (
        Sentence("Discard entry {entry} ({records})?")
        if stored.state == "refused"
        else Sentence(
            "Discard entry {entry} ({records})? If it reached the node, it stands there all the same."
        )
    )
    check_wanted(say(key, entry=name[:16], records=records), yes=yes)
    session.outbox.drop(stored)
    output.show(
        {"discarded": name, "records": len(stored.records), "state": stored.state},
        say("discarded: entry {entry} ({records})", name[:16], records),
        *([say("the class register is as it was before that entry")] if stored.changes else []),
    )


@command("only-here", "pledger outbox only-here")
@yes_option
@with_session
def only_here_command(session: Session, yes: bool) -> None:
    """Go on in this workspace, after the class register of the other one was taken over.

    A key that signs in two workspaces gives children a second pseudonym: neither knows whom the other
    enrolled. Should the other one sign again, you are told again.
    """
    newest = session.ask(ask_newest)
    is_other = newest is not None and not session.outbox.knows(newest[0])
    if newest is not None and is_other:
        check_wanted(
            say(
                "Is the register of the other workspace, which signed entry {entry}, taken over, and "
                "is that workspace not used any more?",
                newest[0].hex()[:16],
            ),
            yes=yes,
        )
        session.outbox.note_other(newest[0])
    output.show(
        {"entry_id": newest[0].hex() if newest else None, "noted": is_other},
        say(
            Sentence("this workspace goes on alone")
            if is_other
            else Sentence("this key signed nothing in another workspace")
        ),
    )


def _signed(stored: Stored) -> str:
    """Return the time of signing as text, in UTC."""
    moment = datetime.datetime.fromtimestamp(stored.created_ms / 1000, datetime.UTC)
    return f"{moment:%Y-%m-%d %H:%M}"


def _waits(stored: Stored) -> str:
    """Return how long an entry has waited, as people read it; "" for an accepted entry."""
    if stored.state == "accepted":
        return ""
    hours = max(0, int(now().timestamp() * 1000) - stored.created_ms) // HOUR_MS
    return (
        say("{count} day", hours // 24, plural="{count} days")
        if hours >= 48
        else say("{count} hour", hours, plural="{count} hours")
    )


def _kinds(stored: Stored) -> str:
    """Return the kinds of an entry's records as text."""
    return ", ".join(dict.fromkeys(record.kind for record in stored.records)) or say("governance")


def _value(stored: Stored) -> dict[str, Any]:
    """Return an entry of the outbox as a JSON value."""
    return {
        "entry_id": stored.entry_id.hex(),
        "signed": _signed(stored),
        "state": stored.state,
        "certified": stored.is_certified,
        "cosigned": list(stored.cosigned),
        "reason": stored.reason,
        "do": advice_on(stored.reason),
        "waits": _waits(stored),
        "records": [
            {"record": record.hash.hex(), "kind": record.kind, "from": stored.label_of(record.hash)}
            for record in stored.records
        ],
    }


COMMANDS = [
    group(
        "outbox",
        "Signed entries: list them, send what waits, discard what cannot go.",
        list_command,
        send_command,
        discard_command,
        only_here_command,
    )
]
