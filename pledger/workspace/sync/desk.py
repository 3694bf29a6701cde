"""Opens and closes the school's desk, and remembers who has it.

The desk is the staff key that receives families' proposals. The workspace stores no proposals, only their
number, so that each page can show it without asking the node.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Literal

from ledger import codec
from pledger.errors import Usage
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer
from pledger.protocol.proposal import DeskReport
from pledger.protocol.signed_request import ask_staff
from pledger.workspace.store.encrypted import SealedValue
from pledger.workspace.sync.receipts import LOOK_TIMEOUT_S
from pledger.workspace.sync.session import Session


@dataclass(frozen=True, slots=True, kw_only=True)
class Desk:
    """The node's last answer about who receives the school's proposals, and how many are pending."""

    state: Literal["unknown", "old_node", "no_right", "closed", "own", "unasked", "colleague"] = "unknown"
    """``unasked``: the node names this key, but nobody has switched proposals on in this workspace."""
    count: int = 0
    """Number of pending proposals."""
    loss: bytes = b""
    """The id of the node's most recent data loss at the time of the answer."""


DESK = SealedValue("desk", Desk)


def fetch_desk(session: Session, *, is_chosen: bool = False) -> DeskReport | None:
    """Ask which key receives the families' proposals for the school, and store the answer in `DESK`.

    Returns None if this key may not receive proposals, or the node is too old. If a restored node has
    forgotten that this key receives them, registers the key again. The node alone cannot make this key the
    receiver: the clerk must have asked for it, earlier or just now (``is_chosen``). Raises `Unreachable`
    without the node.
    """
    before = DESK.read(session.store)
    school = {"school": session.workspace.settings.unit}
    try:
        answer = session.ask(partial(ask_staff, "proposals", school), LOOK_TIMEOUT_S)
    except ProblemAnswer as refusal:
        if not refusal.is_unknown_action and refusal.problem.code != "node.unreadable":
            raise
        DESK.refresh(session.store, Desk(state="old_node" if refusal.is_unknown_action else "no_right"))
        return None
    report = codec.typed(DeskReport, answer, "proposals")
    if not report.desk:
        if before.state == "own" and before.loss != report.loss:
            return set_desk(session, is_open=True)
        if before.state in ("own", "colleague") and before.loss == report.loss:
            session.screen.tell(News(code="desk.closed"))
        desk = Desk(state="closed")
    elif report.desk != session.signer.public_key:
        desk = Desk(state="colleague", count=report.count, loss=report.loss)
    elif is_chosen or before.state == "own":
        desk = Desk(state="own", count=report.count, loss=report.loss)
    else:
        DESK.refresh(session.store, Desk(state="unasked"))
        return None
    DESK.refresh(session.store, desk)
    return report


def set_desk(session: Session, *, is_open: bool) -> DeskReport | None:
    """Start receiving the school's proposals with this key, or stop all proposals; return `fetch_desk`.

    Proposals that are pending for another key are lost, and their senders are notified.
    """
    change = {"school": session.workspace.settings.unit, "is_open": int(is_open)}
    try:
        session.ask(partial(ask_staff, "desk", change))
    except ProblemAnswer as refusal:
        if refusal.problem.code != "node.unreadable":
            raise
        raise Usage(
            "only a clerk with the rights to issue slips and record achievements can start or stop "
            "receiving families' proposals"
        ) from None
    DESK.write(session.store, Desk())  # so that `fetch_desk` does not take this for the effect of a restore
    return fetch_desk(session, is_chosen=is_open)
