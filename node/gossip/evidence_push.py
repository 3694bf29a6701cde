"""Pushes the evidence of an unrepaired fork to all other nodes.

Everything else spreads because nodes pull it. But the node that finds a fork is often a second copy of the
forked log's node, at an address that nobody knows. One piece of evidence is enough to stop the log
everywhere.
"""

from __future__ import annotations

import asyncio
from functools import partial

from ledger.errors import LedgerError
from ledger.origin import Origin
from node.directory.rosters import Rosters
from node.gossip.peer_client import PEER_PAUSE_MAX_S, PeerClient
from node.gossip.pull_schedule import Backoff, loop_time
from node.replicas.replicas import Replicas
from pledger.base import jsonlog
from pledger.base.failures import contained
from pledger.protocol.environment import Environment
from pledger.protocol.messages import TEXT, Procedure, Request, check_answer

EVIDENCE_PATH = "/v1/evidence"
ANSWER_S = 10.0
"""Seconds to wait for a node. A silent node must not hold up the next round."""


def post_evidence(piece: bytes) -> Procedure[None]:
    """Send a piece of evidence to a node. A node of 0.1.0 answers 404, and learns of the fork from others."""
    response = yield Request(method="POST", path=EVIDENCE_PATH, body=piece, media_type=TEXT)
    if response.status != 404:
        check_answer(response)


class EvidencePush:
    """Sends the evidence of each unrepaired fork to each agency, retrying until the agency has answered."""

    def __init__(self, rosters: Rosters, replicas: Replicas, client: PeerClient, env: Environment) -> None:
        self._rosters = rosters
        self._replicas = replicas
        self._client = client
        self._env = env
        self._delivered = set[tuple[str, Origin]]()
        self._backoff: Backoff[tuple[str, Origin]] = Backoff(
            env.random, base_s=1.0, pause_max_s=PEER_PAUSE_MAX_S
        )

    async def send_due(self) -> None:
        """Send evidence to the agencies that have not accepted it yet, except those that are backed off."""
        forks = await self._env.run_in_db_thread(self._replicas.open_forks)
        pairs = ((agency, origin) for origin in forks for agency in self._rosters.others)
        due = [
            pair
            for pair in pairs
            if pair not in self._delivered and self._backoff.due_at(pair) <= loop_time()
        ]
        await asyncio.gather(*(self._send(agency, origin, forks[origin]) for agency, origin in due))

    async def _send(self, agency: str, origin: Origin, piece: bytes) -> None:
        try:
            async with asyncio.timeout(ANSWER_S):
                with contained("peer"):
                    await self._client.drive(agency, partial(post_evidence, piece))
        except (LedgerError, TimeoutError) as error:
            if not self._backoff.failures((agency, origin)):
                jsonlog.event(
                    "evidence.not_taken", agency=agency, origin=str(origin), reason=str(error)[:200]
                )
            self._backoff.fail((agency, origin), loop_time())
        else:
            self._delivered.add((agency, origin))
