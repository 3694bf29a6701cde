"""Finds confirmed decisions that a partner holds from an earlier era, and that this node lacks.

That happens if the partner was away during a repair. The decisions cannot be taken back, because only the
root key opens them, and the node has gone on. So the doctor reports them until ``pledger repair`` has told
the schools which families to ask (`node.admin.repair.lost_decisions`).
"""

import logging
import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from ledger.days import HOURS_A_DAY
from ledger.errors import LedgerError
from ledger.origin import Place
from ledger.records.requests import MS_PER_DAY
from node.gossip.peer_client import PeerClient
from node.own_log.own_log import OwnLog
from node.partners import messages
from node.partners.replica_ends import ReplicaEnd, parse_end
from node.partners.segments import Header, parse_header, partners_of
from node.records.store.losses import Loss
from node.records.store.stores import Stores
from node.store.status_files import LATE_FILE, late_name, read_late_note, write_note
from pledger.base import jsonlog
from pledger.base.failures import contained
from pledger.protocol.environment import Environment

RETRY_S = 60.0
"""Seconds after which a partner is asked again that has not given its list."""
HEADS_MAX = 256
"""Most generations of a list that are looked at. An era has three as a rule."""


class LateReplicas:
    """Asks each partner once for the replicas of earlier eras. They cannot grow once it knows this era."""

    def __init__(
        self, stores: Stores, own: OwnLog, data: Path, *, client: PeerClient, env: Environment
    ) -> None:
        """``data`` is the node's folder for databases."""
        self._stores = stores
        self._own = own
        self._data = data
        self._client = client
        self._env = env
        self._due_s = dict[tuple[str, int], float]()
        """When each partner is asked next in an era."""

    async def compare(self, partners: Sequence[str]) -> None:
        """Look at what these partners hold, unless that is done. They must know the present era."""
        era = self._own.origin.era
        for agency in (*partners, *self._former_partners()) if era > 1 else ():
            if self._env.elapsed_s() >= self._due_s.get((agency, era), 0.0):
                self._due_s[agency, era] = self._env.elapsed_s() + RETRY_S
                with suppress(LedgerError), contained("peer"):  # the partner's own task reports its faults
                    await self._env.run_in_db_thread(self._note, await self._fetch_ends(agency))
                    self._due_s[agency, era] = math.inf

    def _former_partners(self) -> list[str]:
        """Return the members that were partners under an earlier roster. They take no further segments."""
        name = self._own.origin.agency
        rosters = [placed.roster.agencies for placed in self._own.sequencer.state.authority.adopts]
        newest = rosters[-1] if rosters else {}
        ever = {partner for agencies in rosters for partner in partners_of(name, agencies)}
        return [agency for agency in sorted(ever & newest.keys()) if agency not in partners_of(name, newest)]

    async def _fetch_ends(self, agency: str) -> list[ReplicaEnd]:
        listing = await self._client.drive(agency, lambda: messages.fetch_listing(self._nonce()))
        heads = await self._env.run_in_thread(self._of_earlier_eras, listing.heads)
        ends = [await self._fetch_end(agency, head) for head in heads]
        return [end for end in ends if end is not None]

    def _of_earlier_eras(self, shown: Sequence[bytes]) -> list[Header]:
        """Return the last header of each generation that a key of this log has signed in an earlier era."""
        node_keys = {placed.card.node_key for placed in self._own.sequencer.state.authority.cards}
        eras = range(1, self._own.origin.era)
        heads = {head.generation: head for head in map(parse_header, shown[:HEADS_MAX]) if head.era in eras}
        return [
            head
            for head in heads.values()
            if head.restorable and head.node_key in node_keys and head.is_signed_by(head.node_key)
        ]

    async def _fetch_end(self, agency: str, head: Header) -> ReplicaEnd | None:
        found = await self._client.drive(
            agency, lambda: messages.fetch_segments(self._nonce(), head.generation, head.restorable)
        )
        return parse_end(agency, head, found[head.restorable])

    def _note(self, ends: Sequence[ReplicaEnd]) -> None:
        """Note the replicas with missing decisions for the doctor, unless the operator has given them up."""
        late = [end for end in ends if end.is_missing_in(self._stores.database)]
        for end in late:
            self._pause_unless_paused(end.header)
        note = read_late_note(self._data)
        wanted = (end for end in late if end.header.era > note.given_up_era)
        found = {late_name(end.agency, end.header.generation): end.header.time_ms // 1000 for end in wanted}
        if found.keys() - note.found.keys():
            jsonlog.event("replica.late", level=logging.ERROR, agency=late[0].agency)
            write_note(self._data / LATE_FILE, replace(note, found=note.found | found))

    def _pause_unless_paused(self, header: Header) -> None:
        """Note a loss if none has followed a header's era. Then a copy has run that no plan could see."""
        state = self._own.sequencer.state
        if all(loss.place.era <= header.era for loss in self._stores.losses.all()):
            opening = self._own.sequencer.leaf_at(Place(state.origin.era, 0))
            loss = Loss(
                id=header.hash,
                reason="fork",
                day=state.hour // HOURS_A_DAY,
                since=min(opening.day, header.time_ms // MS_PER_DAY) - 1,
                place=Place(state.origin.era, state.size),
            )
            self._stores.losses.note(loss)

    def _nonce(self) -> bytes:
        return self._env.random.randbytes(messages.NONCE_BYTES)
