"""Simulates an agency's staff, who submit entries until they get an answer, and keep every receipt.

The invariants later look for every acknowledged entry, and must find no refused entry.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from email.utils import formatdate
from pathlib import Path

from ledger.crypto import SigningKey, sealing_public_key
from ledger.entry import sign_public
from ledger.errors import LedgerError, VerificationError
from ledger.governance.public_records import Card, card_in
from ledger.origin import Origin, Place, parse_origin
from ledger.tlog.checkpoint import parse_checkpoint
from ledger.tlog.note import NoteVerifier, parse_note, verifier_of
from ledger.tlog.proof import parse_proof
from node.directory.opening_file import ERA_FILE, read_repair
from node.service.file_inventory import REGISTRAR_KEY_FILE
from node.service.node import Node
from pledger.base.keyfile import read_key_file
from pledger.protocol.environment import drive
from pledger.protocol.messages import UNSAVED, ProblemAnswer, Request, Response
from pledger.protocol.procedures import check_receipt, submit
from pledger.protocol.submission import Submission, format_submission
from tests.simulator.network import SCHEME, SimulatedNetwork
from tests.simulator.options import RunOptions
from tests.simulator.trace import Trace
from tests.support.agencies import PASSPHRASE, Agency
from tests.support.memory_ledger import seed

BUSY = {429, 503}
"""Come back later: the node waits, is full, or its clock is wrong."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AcknowledgedEntry:
    """An entry whose receipt somebody holds."""

    origin: Origin
    entry_id: bytes
    index: int
    receipt: bytes
    machine: str
    """The machine that gave the receipt; each machine of a fork answers for its own branch."""


@dataclass
class AgencyStaff:
    """The registrar and the clerks of an agency, who use a single machine."""

    agency: Agency
    machine: str
    options: RunOptions
    network: SimulatedNetwork
    trace: Trace
    fail: Callable[[str, BaseException | None], None]
    now_ms: Callable[[], int]
    """The clock of their computers, which is right."""
    acknowledged: list[AcknowledgedEntry] = field(default_factory=list)
    sent: dict[bytes, Submission] = field(default_factory=dict)
    """All that was ever signed, by entry id."""
    receipts: set[bytes] = field(default_factory=set)
    """Entry ids that were acknowledged."""
    refused: set[bytes] = field(default_factory=set)
    """Entry ids that were refused, and never sent again."""
    turned_down: set[bytes] = field(default_factory=set)
    """Entry ids whose refusal staff have seen, also while they did not trust the node."""
    log_keys: set[bytes] = field(default_factory=set)
    """The public log keys that repairs have made."""
    is_done: bool = False
    is_trusting: bool = True
    """False where the node may refuse valid entries (after a fork), or its answers are lies."""
    on_confirmed: Callable[[Submission], None] = lambda submission: None
    """Is called for each receipt that comes without the header `UNSAVED`."""

    def __post_init__(self) -> None:
        self._chance = self.options.chance(self.machine, "staff")
        self.verifiers: dict[Origin, NoteVerifier] = {self.agency.origin: self.agency.verifier}
        """The log key of each era that the agency opened."""
        self._outdated = set[bytes]()
        """The ids of a replaced registrar's grants, which nobody sends any more."""
        self._wire = f"staff of {self.machine}"
        self.network.routes[self._wire, self.agency.name] = self.machine

    async def work(self, entries: int, seconds: float) -> None:
        """Grant a clerk, then enrol pupils over ``seconds``, some of them twice, until all is answered."""
        clerk = f"clerk {self.machine}"
        await asyncio.sleep(self._chance.uniform(0, 2))
        await self._deliver(self.agency.grant(clerk))
        waiting = []
        for number in range(entries):
            await asyncio.sleep(self._chance.expovariate(entries / seconds))
            waiting.append(asyncio.create_task(self._deliver(self._entry(clerk, number))))
        for task in waiting:
            await task
        self.is_done = True

    async def post_lost(self, node: Node) -> None:
        """Post the acknowledged entries that a node lacks again, until all are answered, grants first.

        An entry that only a lost disk held is refused if staff have recorded the same fact anew; its receipt
        is then void. Any other refusal fails the run.
        """
        lacking = [
            submission
            for entry_id, submission in self.sent.items()
            if entry_id in self.receipts
            and (node.own.sequencer.find(entry_id) is None or node.contents.is_missing_bodies(entry_id))
        ]
        for submission in sorted(lacking, key=lambda one: one.private is not None):
            if refusal := await self._deliver(submission):
                if refusal.problem.code != "record.identity":
                    self.fail(f"{self._wire}: what was acknowledged is refused: {refusal.problem}", refusal)
                lost = submission.entry.header.entry_id
                self.acknowledged = [entry for entry in self.acknowledged if entry.entry_id != lost]

    def double_enrolments(self) -> list[bytes]:
        """Return the ids of the acknowledged entries that enrol a pupil whom another one enrols too."""
        pupils = {
            entry_id: record.pseudonym
            for entry_id, submission in self.sent.items()
            if entry_id in self.receipts and submission.private
            for record in submission.private.records
            if record.kind == "enrolment"
        }
        counts = Counter(pupils.values())
        return [entry_id for entry_id, pupil in pupils.items() if counts[pupil] > 1]

    async def grant_again(self) -> None:
        """Let a new registrar admit the clerk again, because a repair may cancel the old one's grants."""
        if (self.agency.directory / REGISTRAR_KEY_FILE).exists():
            clerk = f"clerk {self.machine}"
            self._outdated.add(self.agency.grant(clerk).entry.header.entry_id)
            await self._deliver(self._grant(clerk))

    async def go_on(self, number: int) -> None:
        """Write a further entry with a new clerk's key."""
        clerk = f"clerk {number} after {self.machine}"
        await self._deliver(self._grant(clerk))
        pupil = self.agency.enrol(f"{self.machine} {number} after", by=clerk, number=number)
        await self._deliver(pupil)

    def _grant(self, clerk: str) -> Submission:
        """Return a grant by the registrar, whose key is in the folder once a repair has replaced it."""
        grant = self.agency.grant(clerk)
        path = self.agency.directory / REGISTRAR_KEY_FILE
        if not path.exists():
            return grant
        *_, secret = read_key_file(path, PASSPHRASE).values()
        header = grant.entry.header
        fields = {"ledger_id": header.ledger_id, "agency": header.agency, "created_day": header.created_day}
        return replace(grant, entry=sign_public(grant.entry.bodies, signer=SigningKey(secret), **fields))

    def know_opening(self, directory: Path) -> None:
        """Learn the log key of the era whose opening a real command has put into the agency's folder."""
        self.know_card(card_in(read_repair(directory / ERA_FILE).opening.bodies))

    def know_card(self, card: Card) -> None:
        """Learn the log key of a card's era."""
        self.verifiers[parse_origin(card.origin)] = verifier_of(card.origin, card.log_key)
        self.log_keys.add(card.log_key)

    @contextmanager
    def sent_to(self, machine: str) -> Iterator[None]:
        """Let the agency's address lead staff and families to another machine."""
        self.network.routes[self._wire, self.agency.name] = machine
        try:
            yield
        finally:
            self.network.routes[self._wire, self.agency.name] = self.machine

    def take_over(self, other: AgencyStaff) -> None:
        """Take over the entries and receipts of the staff at the agency's other machine."""
        self.sent |= other.sent
        self.receipts |= other.receipts
        self.acknowledged += [replace(entry, machine=self.machine) for entry in other.acknowledged]

    def _entry(self, clerk: str, number: int) -> Submission:
        """Return the enrolment of a new pupil; every sixth entry repeats a pupil, to cause a conflict."""
        pupil = number - 1 if number % 6 == 5 else number
        return self.agency.enrol(f"{self.machine} {pupil}", by=clerk, number=number)

    async def place(self, submission: Submission) -> Place:
        """Send an entry that must be accepted; return the entry's place."""
        if refusal := await self._deliver(submission):
            raise refusal
        entry_id = submission.entry.header.entry_id
        found = next(entry for entry in reversed(self.acknowledged) if entry.entry_id == entry_id)
        return Place(found.origin.era, found.index)

    async def attempt(self, submission: Submission) -> str:
        """Send an entry that may be refused; return the rule, or "" for a receipt."""
        refusal = await self._deliver(submission, finally_refused=(403, 409))
        return refusal.problem.code if refusal else ""

    async def _deliver(
        self, submission: Submission, finally_refused: tuple[int, ...] = (409,)
    ) -> ProblemAnswer | None:
        """Send until there is a receipt or a refusal; return the refusal."""
        entry_id = submission.entry.header.entry_id
        self.sent[entry_id] = submission
        sealing_key = sealing_public_key(seed(f"{self.agency.name} sealing"))
        data = format_submission(submission, sealing_key)
        responses = list[Response]()

        async def carry(url: str, request: Request) -> Response:
            responses.append(await self.carry(url, request))
            return responses[-1]

        wait_s = 0.2
        while entry_id not in self._outdated:
            was_trusting = self.is_trusting
            try:
                receipt = await drive(carry, f"{SCHEME}{self.agency.name}", submit(data))
                self._keep(receipt, entry_id)
                if UNSAVED not in responses[-1].headers:
                    self.on_confirmed(submission)
                return None
            except ProblemAnswer as answer:
                # The node may have been restored, or mended, while the request was on its way.
                is_trusting = was_trusting and self.is_trusting
                if self._is_final(answer, entry_id, finally_refused, is_trusting=is_trusting):
                    return answer
            except LedgerError:  # no answer, or a lie
                pass
            await asyncio.sleep(wait_s * self._chance.uniform(0.5, 1.5))
            wait_s = min(wait_s * 2, 5.0)
        return None

    def _is_final(
        self, answer: ProblemAnswer, entry_id: bytes, finally_refused: tuple[int, ...], *, is_trusting: bool
    ) -> bool:
        if answer.problem.status in finally_refused:
            self.turned_down.add(entry_id)
            if is_trusting:
                self.refused.add(entry_id)
            return True
        if is_trusting and answer.problem.status not in BUSY:
            self.fail(f"{self._wire}: what is good was refused: {answer.problem}", answer)
        return False

    def _keep(self, receipt: bytes, entry_id: bytes) -> None:
        origin = origin_of(receipt)
        if origin not in self.verifiers:
            raise VerificationError(f"a receipt of {origin}, which is not this log")
        proof, _, checkpoint = check_receipt(receipt, entry_id, self.verifiers[origin])
        self.receipts.add(entry_id)
        self.trace.note("acknowledged", self.machine, proof.index, checkpoint.size, entry_id.hex()[:8])
        self.acknowledged.append(
            AcknowledgedEntry(
                origin=origin,
                entry_id=entry_id,
                index=proof.index,
                receipt=receipt,
                machine=self.machine,
            )
        )

    async def carry(self, url: str, request: Request) -> Response:
        """Send a request from the school's computers."""
        date = formatdate(self.now_ms() / 1000, usegmt=True)
        return await self.network.carry(self._wire, url, replace(request, headers={"Date": date}))


def origin_of(receipt: bytes) -> Origin:
    """Return the origin that a receipt names; raise `Malformed` if there is none."""
    return parse_origin(parse_checkpoint(parse_note(parse_proof(receipt).checkpoint).text).origin)
