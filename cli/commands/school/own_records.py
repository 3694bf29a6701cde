"""Finds and describes the records and entries that a workspace has."""

from dataclasses import dataclass
from typing import Any

from cli.commands.school.receipt import NODES_WORD
from cli.commands.school.record_text import (
    earlier_lines,
    earlier_receipts,
    record_lines,
    record_value,
)
from cli.terminal.prompts import update_receipts
from cli.wording.answer import Answer
from ledger.days import hour_text
from ledger.origin import parse_origin
from ledger.records.record import Record
from ledger.records.state import names_of
from ledger.tlog.proof import TlogProof
from pledger.i18n import say, say_word, translated
from pledger.workspace.store.folder import WorkspaceFolder
from pledger.workspace.store.history import History
from pledger.workspace.store.outbox import OutboxEntry
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.reading import view_to_read


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedReceipt:
    """A checked receipt, with the place of the entry in the log."""

    proof: TlogProof
    hour: int
    """Hour in which the node received the entry, in hours since 1970."""
    origin: str
    size: int
    """Size of the checkpoint in the receipt."""
    cosigned: tuple[str, ...]
    """The agencies that have cosigned the checkpoint; empty if it is not certified."""

    @property
    def value(self) -> dict[str, Any]:
        place = {"origin": self.origin, "index": self.proof.index, "received": hour_text(self.hour)}
        certified = {"certified": bool(self.cosigned), "cosigned": list(self.cosigned)}
        return place | {"checkpoint_size": self.size} | certified

    @property
    def line(self) -> str:
        names = ", ".join(self.cosigned)
        return say(
            "receipt   valid: {place}, received {hour}, included in a signed "
            "checkpoint of {count} entries; {certified}",
            place=parse_origin(self.origin).place(self.proof.index),
            hour=hour_text(self.hour),
            count=self.size,
            certified=say("certified by a quorum, cosigned by {agencies}", names)
            if names
            else say("the saved receipt is not certified yet (pledger outbox send fetches a newer one)"),
        )


def describe_own(session: Session, name: str) -> Answer:
    """Describe the record or entry whose id starts with ``name``, and check its receipt."""
    update_receipts(session)
    history = view_to_read(session).history
    stored, record = find_own(session, history, name)
    receipt = None if stored.receipt is None else checked_receipt(stored, session.workspace)
    shown = [record] if record else stored.records
    records = list[dict[str, Any]]()
    lines = list[str]()
    for one in shown:
        state = history.state(one)
        later = history.later_change(one)
        records.append(record_value(session, stored, one, later) | {"flags": names_of(state)})
        lines += record_lines(session, records[-1], state, later)
    value = {
        "entry_id": stored.entry_id.hex(),
        "state": stored.state,
        "reason": stored.reason or None,
        "receipt": receipt.value if receipt else None,
        "earlier_receipts": earlier_receipts(stored),
        "records": records,
    }
    parts = (
        _entry_line(stored),
        receipt.line if receipt else say("receipt   none yet; to send the entry, type: pledger outbox send"),
        *([say(NODES_WORD)] if receipt else []),
        *earlier_lines(stored),
        *lines,
    )
    return Answer(value=value, parts=parts)


def checked_receipt(stored: OutboxEntry, workspace: WorkspaceFolder) -> CheckedReceipt:
    """Verify an entry's receipt with the log's key; return the entry's place, hour and cosigners."""
    assert stored.receipt is not None
    proof, leaf, checkpoint = workspace.check_receipt(stored.receipt, stored.entry_id)
    return CheckedReceipt(
        proof=proof,
        hour=leaf.received_hour,
        origin=checkpoint.origin,
        size=checkpoint.size,
        cosigned=stored.cosigned,
    )


def find_own(session: Session, history: History, prefix: str) -> tuple[OutboxEntry, Record | None]:
    """Return the entry or record whose hash starts with ``prefix``, even if its content is withheld."""
    if len(empty := [pair for pair in history.named(prefix, with_hidden=True) if not pair[1].fields]) == 1:
        return empty[0]
    entries = history.entries_about(prefix)
    if not all(history.shows(stored.state) for stored in entries):
        history.check_key()
    return session.outbox.find(prefix, entries)


def _entry_line(stored: OutboxEntry) -> str:
    state = say_word("state", stored.word)
    reason = translated(stored.reason)
    return say(
        "entry     {entry}, {state} {reason}", entry=stored.entry_id.hex(), state=state, reason=reason
    ).rstrip()
