"""Keeps the list of all that an agency's node has confirmed, and looks for it at the restored node.

The list is made from the answers on the wire, and checked by requests. Nothing here looks into a node.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from ledger.crypto import SigningKey, sealing_public_key
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND
from pledger.protocol.environment import drive
from pledger.protocol.messages import ProblemAnswer, Procedure, Request, Response, Unreachable
from pledger.protocol.procedures import fetch_kept_receipt
from pledger.protocol.resend import ask_losses
from pledger.protocol.signed_request import Asker, ask_read
from pledger.protocol.submission import Submission
from tests.simulator.host import Host
from tests.simulator.network import SCHEME
from tests.simulator.trace import Trace
from tests.support.agencies import Agency
from tests.support.family_client import ask_family
from tests.support.memory_ledger import key, seed
from tests.support.raw_requests import ask_staff

OFFICE = "office"
"""The clerk who looks after the families, and reads the records after a restore."""
UNDECIDED = "node.undecided"
"""The refusal of all that is paused."""


class Inspector:
    """Asks a node from beside its machine, so that no fault of the network comes between. Writes nothing."""

    def __init__(self, host: Host, agency: Agency) -> None:
        self._host = host
        self._agency = agency
        self._random = host.options.chance(host.name, "askers")
        self.office = key(f"{agency.name} {OFFICE}")

    def asker(self, signer: SigningKey) -> Asker:
        """Return somebody whose clock agrees with the node's."""
        return Asker(
            signer=signer,
            ledger_id=self._agency.world.ledger_id,
            agency=self._agency.name,
            sealing_key=sealing_public_key(seed(f"{self._agency.name} sealing")),
            now_ms=self._host.clock.now_ms(),
            random=self._random.randbytes,
        )

    async def run[Result](self, procedure: Callable[[], Procedure[Result]]) -> Result | str:
        """Return a procedure's result, or the code of a refusal. Wait while the node is down or busy."""
        while True:
            try:
                return await drive(self._carry, f"{SCHEME}{self._agency.name}", procedure())
            except ProblemAnswer as answer:
                code = answer.problem.code
                if code == UNDECIDED or (answer.problem.status not in (429, 503) and code != "node.stale"):
                    return code
            except Unreachable:
                pass
            await asyncio.sleep(0.5)

    async def as_family(self, signer: SigningKey, name: str) -> dict[str, Any]:
        """Return the answer to a request without arguments; a refusal is ``{refusal}``."""
        return _as_mapping(await self.run(lambda: ask_family(name, {}, self.asker(signer))))

    async def as_office(self, name: str, **arguments: Any) -> dict[str, Any]:
        """The same for a clerk's request."""
        return _as_mapping(await self.run(lambda: ask_staff(name, arguments, self.asker(self.office))))

    async def can_read(self, record: Record) -> bool:
        return await self.run(lambda: ask_read(record.hash, self.asker(self.office))) == record

    async def reports_loss(self) -> bool:
        """Return whether the node tells staff of a loss, which is what pauses a school."""
        report = await self.run(lambda: ask_losses(self.asker(self.office)))
        return isinstance(report, str) or bool(report.loss or report.waits or report.suspended)

    async def _carry(self, url: str, request: Request) -> Response:
        return await self._host.serve(replace(request, address="inspector"))


def _as_mapping(answer: Mapping[str, Any] | str) -> dict[str, Any]:
    return {"refusal": answer} if isinstance(answer, str) else dict(answer)


@dataclass(frozen=True, slots=True, kw_only=True)
class Promise:
    """Something that a person has read "done" about."""

    is_kept: Callable[[], Awaitable[bool]]
    is_entry: bool = False
    """Whether staff can send this again."""
    may_pause: bool = False
    """Whether this stops working after a restore that says that it pauses."""
    keeps_secret: bool = False
    """Whether this is about a link that must show nothing, even after a loss that is excused."""


class ConfirmedList:
    """The promises of one agency, by a text that says what was promised."""

    def __init__(self, inspector: Inspector, trace: Trace) -> None:
        self.promises = dict[str, Promise]()
        self.hidden = set[bytes]()
        """The records that a family may have had hidden."""
        self.on_promise: Callable[[], None] = lambda: None
        """Is called in the very moment of a confirmation."""
        self._inspector = inspector
        self._trace = trace

    def add(self, kind: str, subject: str, promise: Promise) -> None:
        self.promises[f"{kind} {subject}"] = promise
        self._trace.note(f"confirmed {kind}", subject)
        self.on_promise()

    def release(self, kind: str, subject: str) -> None:
        """End a promise before a request against it is sent: that may act, and get no answer."""
        self.promises.pop(f"{kind} {subject}", None)

    def add_entry(self, submission: Submission) -> None:
        subject = submission.entry.header.entry_id.hex()[:8]
        self.add("entry", subject, Promise(is_kept=partial(self._has_entry, submission), is_entry=True))

    async def broken(self, *, is_paused: bool, with_entries: bool = True) -> dict[str, Promise]:
        """Return the promises that the node does not keep."""
        due = [
            (text, promise)
            for text, promise in self.promises.items()
            if not (is_paused and promise.may_pause) and (with_entries or not promise.is_entry)
        ]
        return {text: promise for text, promise in due if not await promise.is_kept()}

    async def _has_entry(self, submission: Submission) -> bool:
        kept = await self._inspector.run(partial(fetch_kept_receipt, submission.entry.header.entry_id))
        if isinstance(kept, str) or kept[1]:
            return False
        for record in submission.private.records if submission.private else ():
            is_readable = record.kind != KEY_KIND and record.hash not in self.hidden
            if is_readable and not await self._inspector.can_read(record):
                return False
        return True
