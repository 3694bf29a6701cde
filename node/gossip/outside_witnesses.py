"""Asks witnesses from outside the ledger to cosign the own log (C2SP tlog-witness).

Nothing waits for them, and their cosignatures never count for the quorum: they are shown in a file of their
own, for auditors who trust these witnesses. Nothing is stored either. After a restart the witnesses say which
size they have seen, and cosign again. A witness that has seen another history refuses for ever.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from ledger.errors import LedgerError, MissingData, VerificationError
from ledger.origin import Origin, parse_origin
from ledger.tlog.checkpoint import Checkpoint
from ledger.tlog.merkle import prove_consistency
from ledger.tlog.note import format_line, parse_note
from ledger.tlog.policy import Policy, has_quorum
from node.gossip.cosigning import TURNS_MAX, OtherSizeAnswer, RetryAnswer, format_add_checkpoint, read_answer
from node.gossip.pull_schedule import loop_time
from node.replicas.certification import is_good, with_lines
from node.replicas.published import PublishedFiles
from node.store.logs import LogStore
from pledger.base import jsonlog
from pledger.protocol.environment import Environment
from pledger.protocol.messages import Request

ROUND_S = 1.0
"""Seconds between two looks at the published checkpoint. A witness is asked only about a new one."""
ANSWER_S = 10.0
"""Seconds for a witness to answer. All are asked about the same checkpoint, so a round waits for each."""
PAUSE_MAX_S = 300.0
"""Longest pause for a witness that fails. The pause doubles with each failure."""
ANSWER_BYTES_MAX = 64 * 1024


@dataclass(slots=True)
class _Witness:
    """What an outside witness has answered about the current era."""

    old: int = 0
    """The size that the witness has cosigned last, as far as it has said."""
    cosigned: Checkpoint | None = None
    line: str = ""
    """The cosignature on ``cosigned``."""
    pause_s: float = 0.0
    due: float = 0.0
    failure: jsonlog.LastingFault = field(default_factory=lambda: jsonlog.LastingFault("witness.outside"))


class OutsideWitnesses:
    """Gathers the cosignatures of the witnesses in a policy, and publishes them."""

    def __init__(
        self,
        policy: Policy,
        own_origin: Callable[[], Origin],
        published: PublishedFiles,
        leaves: LogStore,
        env: Environment,
    ) -> None:
        """Prepare the loop. ``own_origin`` returns the own log's name, which changes with each era."""
        self._policy = policy
        self._own_origin = own_origin
        self._published = published
        self._leaves = leaves
        self._env = env
        self._witnesses: dict[tuple[str, str], _Witness] = {}
        """By origin and name of the witness."""
        self._with_quorum: set[str] = set()
        """The origins whose published note has the policy's quorum."""

    async def run(self) -> None:
        """Ask the witnesses until the task is cancelled."""
        while True:
            await self.run_once()
            await asyncio.sleep(ROUND_S)

    async def run_once(self) -> None:
        """Ask each witness that is due about the published checkpoint, and publish the cosignatures.

        A note with the policy's quorum is replaced only by another such note.
        """
        shown = await self._env.run_in_db_thread(lambda: self._published.checkpoint(self._own_origin()))
        if shown is None:
            return
        note, checkpoint = shown
        witnesses = {
            name: self._witnesses.setdefault((checkpoint.origin, name), _Witness())
            for name in self._policy.witnesses
        }
        due = [
            name
            for name, witness in witnesses.items()
            if witness.cosigned != checkpoint and witness.due <= loop_time()
        ]
        await asyncio.gather(*(self._ask(name, witnesses[name], note, checkpoint) for name in due))
        lines = [witness.line for witness in witnesses.values() if witness.cosigned == checkpoint]
        if not (due and lines):
            return
        cosigned = with_lines(note, lines)
        if has_quorum(self._policy, parse_note(cosigned)):
            self._with_quorum.add(checkpoint.origin)
        elif checkpoint.origin in self._with_quorum:
            return
        await self._env.run_in_db_thread(
            self._published.publish_witnessed, parse_origin(checkpoint.origin), cosigned
        )

    async def _ask(self, name: str, witness: _Witness, note: bytes, checkpoint: Checkpoint) -> None:
        """Ask one witness; after a failure, log the reason and let the witness pause."""
        failure: LedgerError | None = None
        try:
            async with asyncio.timeout(ANSWER_S):
                witness.line = await self._fetch_cosignature(name, witness, note, checkpoint)
            witness.cosigned, witness.old = checkpoint, checkpoint.size
        except TimeoutError:
            failure = MissingData("outside witness {name} does not cosign: {reason}", name, "timeout")
        except LedgerError as error:
            failure = error
        witness.failure.note(failure)
        witness.pause_s = 0.0 if failure is None else min(PAUSE_MAX_S, 2 * witness.pause_s or ROUND_S)
        witness.due = loop_time() + witness.pause_s

    async def _fetch_cosignature(
        self, name: str, witness: _Witness, note: bytes, checkpoint: Checkpoint
    ) -> str:
        """Return the witness's checked line for ``note``; raise `LedgerError` if it gives none."""
        key, reason = self._policy.witnesses[name], "it names another size each time"
        for _ in range(TURNS_MAX):
            body = await self._env.run_in_db_thread(self._body, witness.old, note, checkpoint)
            request = Request(
                method="POST", path="/add-checkpoint", body=body, answer_bytes_max=ANSWER_BYTES_MAX
            )
            response = await self._env.exchange(self._policy.urls[name], request)
            match read_answer(response, witness.old):
                case OtherSizeAnswer(size) if size <= checkpoint.size:
                    witness.old = size
                    continue
                case _ if response.status in (409, 422):
                    raise VerificationError(
                        "outside witness {name} has cosigned another history of this log", name
                    )
                case RetryAnswer(reason=reason):
                    pass
                case list(lines):
                    for line in lines:
                        if is_good(parse_note(note).text, line, key):
                            return format_line(line)
                    reason = "its answer has no good cosignature of its own"
            break
        raise MissingData("outside witness {name} does not cosign: {reason}", name, reason)

    def _body(self, old: int, note: bytes, checkpoint: Checkpoint) -> bytes:
        proof = prove_consistency(self._leaves.reader(checkpoint.origin), old, checkpoint.size)
        return format_add_checkpoint(old, proof, note)
