"""Does for a program what the open office does each minute: sends, renews receipts, and meets colleagues."""

from __future__ import annotations

from ledger.errors import StoreError
from pledger.errors import CellProblem, ListRefused
from pledger.news import News
from pledger.protocol.messages import ProblemAnswer, Unreachable
from pledger.workspace.colleagues.exchange import exchange
from pledger.workspace.sync.receipts import ProvenPlace, fetch_place
from pledger.workspace.sync.session import Session


def catch_up(session: Session, *, renews: bool = True) -> None:
    """Send the waiting entries and exchange entries with colleagues; with ``renews``, renew receipts first.

    Afterwards no entry waits. Raises `Unreachable` without the node, and `ProblemAnswer` if the node cannot
    take entries now.
    """
    followed = session.follow()
    if followed.cards is None:
        url = session.workspace.settings.url
        raise followed.failed or Unreachable(
            "no valid answer from {url}: check that the agency's node runs there", url
        )
    if renews:
        session.screen.tell(*session.look_after().news())
    if session.outbox.waiting():
        delivery = session.send()
        session.screen.tell(*delivery.news())
        if delivery.stopped is not None:
            raise delivery.stopped
    exchange_with_colleagues(session)


def exchange_with_colleagues(session: Session) -> None:
    """Exchange entries and names through the shared folder, if there is such a folder. A failure is news."""
    try:
        exchange(session)
    except (StoreError, Unreachable, ProblemAnswer) as error:
        session.screen.tell(News(code="colleagues.failed", detail=str(error)))


def fetch_place_of(session: Session, record_hash: bytes, entry_id: bytes) -> tuple[bytes, ProvenPlace]:
    """Return the id of a record's entry, and the place that its receipt proves. Call `catch_up` first.

    ``entry_id`` is the entry in which the record was first signed. A waiting entry is signed again if the
    node has some of its records already. Raises `ListRefused` if the node has refused the entry.
    """
    for stored in session.outbox.about([record_hash.hex()]):
        if any(record.hash == record_hash for record in stored.records):
            entry_id = stored.entry_id
            if stored.state == "refused":
                rule, _, text = stored.reason.partition(": ")
                raise ListRefused([CellProblem(file=stored.label_of(record_hash), text=text, code=rule)])
    cards = session.follow().cards
    assert cards is not None
    with session.client() as client:
        return entry_id, client.run(fetch_place(entry_id, cards))
