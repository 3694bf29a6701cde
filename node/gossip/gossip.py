"""Spreads logs and roster versions: this node watches the heads of some other nodes, and pulls their news.

Up to three agencies are watched by long poll. One is the next agency in the roster, so that every agency is
watched by somebody. The others are random, and change every few minutes. If an agency is ahead of this node,
the log is pulled from that agency (``node.gossip.pull_schedule``). Every agency is also asked for its own log
now and then. So a node learns the truth within minutes, even if all watched agencies lie. Heads only start
pulls, and everything that is pulled is checked. Agencies that fail or lie are asked less often.

The node also looks at the heads of its own log. If another node has a checkpoint that this node does not
know, this node was restored or copied. Then it stops sequencing.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from typing import TypeVar

from ledger.errors import (
    Conflict,
    LedgerError,
    Malformed,
    MissingData,
    Refused,
    StoreError,
    VerificationError,
)
from ledger.log.layout import RosterPath, format_tree_path
from ledger.log.state import ChainState
from ledger.origin import Origin
from node.gossip.clock_check import Clocks
from node.gossip.fork_pulls import ForkPulls
from node.gossip.heads import Heads
from node.gossip.peers import Peers
from node.gossip.pull_schedule import PAUSE_MAX_S, Backoff, PeerAndLog, Pulls, jitter, retry_after_s
from node.rate_limits import Rate, TokenBuckets
from node.replicas.replica import PulledLeaves, Replica, fetch_opening, pull, pull_certified
from node.replicas.replicas import Replicas
from pledger.base import jsonlog
from pledger.base.workers import verify_many
from pledger.protocol.environment import Environment, drive
from pledger.protocol.heads import WAIT_MAX_S, HeadList, HeadRow, merge, parse_query
from pledger.protocol.messages import MSGPACK, OtherAnswer, Procedure, Request, Response, Unreachable
from pledger.protocol.procedures import fetch_checkpoint, fetch_file, fetch_head_list
from pledger.protocol.signed_request import authenticated

WATCHED_MAX = 3
"""Agencies that are watched at a time. News passes 89 nodes in some four steps, and one honest agency is
enough for that."""
REDRAW_S = 180.0
"""Average seconds for which an agency is watched. If only attackers were drawn, they can hide news for
some minutes."""
OWNERS_ROUND_S = 600.0
"""Seconds in which every agency is asked for its own log once. With 88 agencies this means a request every
seven seconds."""
PEER_PAUSE_MAX_S = 60.0
"""Longest pause for an agency that does not answer. The pause ends when the agency asks this node."""
ANSWER_TIMEOUT_S = 20.0
"""Seconds for an answer, beyond the time of the long poll. All heads together take 8 kB."""
ROSTERS_AT_ONCE = 16
"""Most roster versions that are fetched in a row. A ledger has a new version every few years."""
POLLS = Rate(per_second=2.0, burst=8.0)
"""Limit for answers from an agency in each `pull_interval_s`, even if the agency always has news."""
WAKES = Rate(per_second=5.0, burst=20.0)
"""Limit for pulls of a log by `Gossip.fetch`. A busy agency shows a checkpoint after each quorum."""
FETCH_S = 2.0
"""Seconds for a pull while the asker waits. A pull takes a tenth of a second. A busy node says `later`."""
EXCHANGES = Rate(per_second=0.2, burst=8.0)
"""Limit for fetching the evidence and branches of a log from an agency. A fork needs a few fetches in a
row. An agency that shows new evidence each time costs little."""
PARTS_S = 4.0
"""Seconds in which a pull goes on with further parts of a log. Soon after that, a second agency is asked."""
POLLS_OF_PEER_MAX = 3
"""Most long polls of an agency that wait here at a time. Further polls are answered at once."""
Result = TypeVar("Result")
Choose = Callable[[str | None], str | None]
"""Returns the agency to watch, given the agency that is watched now; None if no agency is free."""


class Gossip:
    """Polls the other nodes for new leaves, cosignatures, forks and rosters, and answers their polls."""

    def __init__(self, replicas: Replicas, heads: Heads, others: Peers, env: Environment) -> None:
        """Prepare the exchange. Nothing runs before `loops`."""
        self._replicas, self._heads, self._others = replicas, heads, others
        self._own, self._config, self._rosters, self._stores = (
            replicas.own,
            replicas.config,
            replicas.rosters,
            replicas.stores,
        )
        self._env = env
        self._interval_s = replicas.config.pull_interval_s
        base_s = min(1.0, self._interval_s)
        self.peers: Backoff[str] = Backoff(env.random, base_s=base_s, pause_max_s=PEER_PAUSE_MAX_S)
        pairs: Backoff[PeerAndLog] = Backoff(env.random, base_s=base_s, pause_max_s=PAUSE_MAX_S)
        self._pairs = pairs
        self.pulls = Pulls(self._pull, heads.is_ahead, self.peers, pairs)
        self.clocks = Clocks(env.elapsed_s)
        self._watched: dict[str, None] = {}
        self._known: dict[str, HeadList] = {}
        self._fork_pulls = ForkPulls(replicas, env.run_in_db_thread)
        self._forks_seen: dict[PeerAndLog, int] = {}
        """`HeadRow.fork_mark` of a log at an agency, from the last time that the forks were fetched."""
        self._silent: dict[str, bool] = {}
        """Whether an agency gave no answer at its last failure. False means a wrong answer."""
        rate = Rate(per_second=POLLS.per_second / self._interval_s, burst=POLLS.burst)
        self._polls = TokenBuckets(rate)
        self._wakes = TokenBuckets(WAKES)
        self._exchanges = TokenBuckets(EXCHANGES)
        self._awaited: dict[Origin, asyncio.Event] = {}
        """Logs whose owner has shown a newer checkpoint, until the pull from the owner is done."""
        self._changed = asyncio.Event()
        self._polling: dict[str, int] = {}
        self._is_ending = False
        self.pulled = (0, 0.0)
        """Number of pulls that brought new leaves, and the seconds that they took together."""

    def loops(self) -> list[Coroutine[None, None, None]]:
        """Return the loops that run until the node stops."""
        drawn = [self._watch_forever(self._choose_random) for _ in range(WATCHED_MAX - 1)]
        return [
            self._watch_forever(self._choose_neighbour),
            *drawn,
            self._ask_owners_forever(),
            self.pulls.run(),
        ]

    async def drive(self, agency: str, procedure: Callable[[], Procedure[Result]]) -> Result:
        """Run a client procedure with an agency's node, and return the result.

        The addresses of the agency are tried until the node answers. This node signs every request
        (``signed_request``). Raises `Unreachable` if no address answers, or the errors of the procedure. If a
        different server answers at an address, the status shows this.
        """
        failed, others = list[Unreachable](), dict[str, str]()
        try:
            for url in self._others.addresses(agency):
                try:
                    return await drive(
                        lambda url, request: self._env.exchange(url, self._signed(agency, request)),
                        url,
                        procedure(),
                    )
                except Unreachable as error:
                    failed.append(error)
                    if isinstance(error, OtherAnswer):
                        others[url] = str(error)
            raise failed[0] if failed else Unreachable("no address of {agency} is known", agency)
        finally:
            self._others.note_wrong_servers(agency, others)

    async def fetch(self, origin: Origin) -> bool:
        """Pull a log from its owner now, because somebody has shown a newer checkpoint.

        Waits `FETCH_S` seconds at most; returns whether the owner was asked in this time.
        """
        is_asked = self._awaited.get(origin)
        if is_asked is None:
            is_held = self._replicas.replica_of(origin) is not None or self._replicas.is_missing(origin)
            if not is_held or self._wakes.spend(origin, 1, _now()):
                return False
            self._pairs.clear((origin.agency, origin))
            self.pulls.send(origin.agency, origin)
            is_asked = self._awaited[origin] = asyncio.Event()
        try:
            async with asyncio.timeout(FETCH_S):
                return await is_asked.wait()
        except TimeoutError:
            self._awaited.pop(origin, None)
            return False

    async def ask_time(self, agency: str) -> None:
        """Ask an agency's node for its time, which is compared with the clock of this node."""
        head_list = await self.drive(agency, lambda: fetch_head_list(None, 0))
        assert head_list is not None, "only who names a digest hears that nothing is new"
        self.clocks.observe_time(agency, head_list.now_s)

    def fail(self, agency: str, error: LedgerError) -> None:
        """Back off from an agency after an error, and note whether it gave no answer at all."""
        self.peers.fail(agency, _now(), pause_min_s=retry_after_s(error))
        self._silent[agency] = isinstance(error, Unreachable)

    def heard_from(self, agency: str) -> None:
        """End the pause of an agency that did not answer, because its node has just sent a request."""
        if self._silent.pop(agency, False):
            self.peers.clear(agency)

    def end_waiting(self) -> None:
        """Answer all waiting polls, and let no new polls wait, because the node stops."""
        self._is_ending = True
        self._changed.set()

    async def publish_heads(self) -> None:
        """Update the published size and root of each log. If they have changed, answer the waiting polls."""
        if await self._env.run_in_db_thread(self._heads.show_head_list):
            self._changed.set()
            self._changed = asyncio.Event()

    async def answer(self, query: str, asker: str | None) -> Response:
        """Answer a request for the size and root of each log here; a long poll waits for a change.

        Only a known agency (``asker``) may wait for news. Raises `Malformed` for an invalid query.
        """
        since, wait_s = parse_query(query)
        await self.publish_heads()
        changed = self._changed
        body = await self._env.run_in_db_thread(self._heads.head_list.answer, since, self._now_s())
        is_free = asker is not None and self._polling.get(asker, 0) < POLLS_OF_PEER_MAX
        if body is None and wait_s and asker is not None and is_free and not self._is_ending:
            await self._wait_for(changed, asker, wait_s)
            body = await self._env.run_in_db_thread(self._heads.head_list.answer, since, self._now_s())
        if body is None:
            return Response(status=304, headers={"Cache-Control": "no-store"})
        headers = {"Cache-Control": "no-store"}
        return Response(status=200, body=body, content_type=MSGPACK, headers=headers)

    async def _wait_for(self, changed: asyncio.Event, asker: str, wait_s: int) -> None:
        """Hold a long poll until ``changed`` is set or ``wait_s`` seconds pass; count it as open for
        ``asker``.
        """
        self._polling[asker] = self._polling.get(asker, 0) + 1
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await changed.wait()
        finally:
            self._polling[asker] -= 1

    async def _watch_forever(self, choose: Choose) -> None:
        """Long-poll one agency after another for new leaves, without end. ``choose`` selects the agencies."""
        while True:
            agency = choose(None)
            if agency is None:
                await asyncio.sleep(jitter(self._env.random, self._interval_s))
                continue
            self._watched[agency] = None
            try:
                await self._watch(agency, choose)
            finally:
                del self._watched[agency]

    def _choose_random(self, chosen: str | None) -> str | None:
        """Return the agency that is watched already, otherwise a random free agency; None if none is free."""
        free = [] if chosen else [name for name in self._rosters.others if self._is_free(name)]
        return self._env.random.choice(free) if free else chosen

    def _choose_neighbour(self, chosen: str | None) -> str | None:
        """Return the next agency after this one in the roster that can be polled now, wrapping around.

        If 89 nodes watched only random agencies, about four agencies would be watched by nobody. Other nodes
        would hear minutes later what was certified there.
        """
        names = list(self._rosters[-1].agencies)
        position = names.index(self._config.agency) if self._config.agency in names else 0
        ring = (name for name in names[position + 1 :] + names[:position] if name in self._rosters.others)
        return next((name for name in ring if name == chosen or self._is_free(name)), None)

    def _is_free(self, name: str) -> bool:
        """Return whether an agency can be watched: not watched yet, not in a pause, and with an address."""
        is_due = name not in self._watched and self.peers.due_at(name) <= _now()
        return is_due and bool(self._others.addresses(name))

    async def _watch(self, agency: str, choose: Choose) -> None:
        """Poll an agency until its time is over, a request fails, or ``choose`` selects another agency."""
        end = _now() + jitter(self._env.random, REDRAW_S)
        while (left := end - _now()) > 0 and agency in self._rosters.others and choose(agency) == agency:
            await asyncio.sleep(self._polls.spend(agency, 1, _now()))
            is_known = agency in self._known
            asked_at, wait_s = _now(), min(WAIT_MAX_S, int(left) + 1)
            try:
                is_news = await self._poll(agency, wait_s)
            except LedgerError as error:
                if self.peers.failures(agency) == 0:
                    jsonlog.fault("watch.failed", error, agency=agency)
                self.fail(agency, error)
                self._known.pop(agency, None)
                return
            if is_known:  # a first answer proves little, and a liar's pauses would stay short
                self.peers.clear(agency)
            if not is_news and _now() - asked_at < wait_s / 2:  # the agency does not let polls wait
                await asyncio.sleep(jitter(self._env.random, self._interval_s))

    async def _poll(self, agency: str, wait_s: int) -> bool:
        """Ask an agency for size and root of its logs, and schedule fetches; return whether any changed."""
        before = self._known.get(agency)
        since = before.digest if before else None
        try:
            async with asyncio.timeout(wait_s + ANSWER_TIMEOUT_S):
                answer = await self.drive(agency, lambda: fetch_head_list(since, wait_s))
        except TimeoutError:
            raise Unreachable(
                "{agency} did not answer within {seconds} s", agency, f"{wait_s + ANSWER_TIMEOUT_S:.0f}"
            ) from None
        if answer is None:
            return False
        if answer.ledger_id != self._rosters.ledger_id:
            raise VerificationError("{agency} belongs to another ledger", agency)
        after = merge(before, answer)
        if after.digest == since:  # without news the right answer is 304, after a wait
            raise Malformed("{agency} reports old data as new", agency)
        self.clocks.observe_time(agency, after.now_s)
        # if the known heads were forgotten meanwhile, all heads are checked again
        known_rows = set(before.rows if before and agency in self._known else ())
        self._known[agency] = after
        await self._follow_rosters(agency, after)
        await self._follow_rows(agency, [row for row in after.rows if row not in known_rows])
        return True

    async def _follow_rows(self, agency: str, rows: list[HeadRow]) -> None:
        """Schedule or drop fetches of logs, according to the sizes and roots that an agency newly shows."""
        news = set(await self._env.run_in_db_thread(self._heads.news, rows))
        for row in rows:
            origin = Origin(self._config.ledger, *row.log)
            if row in news and origin == self._own.origin and self._own.gate.stopped is None:
                await self._check_own_log(agency)
            if self._has_other_forks(agency, origin, row) and self._has_leaves(origin):
                self._ask_about_fork(agency, origin)
            if row not in news:
                self.pulls.withdraw(agency, origin)
            elif self._heads.is_ahead(row):
                self.pulls.claim(agency, origin, row)
            else:  # a different history: its checkpoint can prove a fork
                self._ask_about_fork(agency, origin)

    def _ask_about_fork(self, agency: str, origin: Origin) -> None:
        """Schedule a fetch of a log's branches and evidence from an agency, until the agency answers.

        A forked log stands still, so no later change of the agency's heads would cause another try.
        """
        self.pulls.send(agency, origin, until_answered=True)

    async def _check_own_log(self, agency: str) -> None:
        """Fetch and check a checkpoint of the own log from an agency that shows an unknown state of it.

        If the checkpoint is genuine, this node was restored or copied, and stops sequencing.
        """
        with contextlib.suppress(Unreachable):
            fetched = await self.drive(agency, lambda: fetch_checkpoint(self._own.origin))
            if fetched is None:
                return
            await self._env.run_in_db_thread(self._replicas.check_peer_checkpoint, agency, fetched[0])
            if self._own.gate.stopped is not None:
                jsonlog.event("sequencing.ends", reason=self._own.gate.stopped)
                self._known.clear()  # now this log can be pulled from the agencies that have it

    async def _follow_rosters(self, agency: str, head_list: HeadList) -> None:
        """Fetch the roster versions that an agency has and this node lacks."""
        newest = self._rosters[-1].version
        for version in range(newest + 1, min(head_list.roster[0], newest + ROSTERS_AT_ONCE) + 1):
            paths = [format_tree_path(RosterPath(version, is_note)) for is_note in (False, True)]
            pair = [await self.drive(agency, lambda path=path: fetch_file(path)) for path in paths]  # type: ignore[misc]
            if None in pair:
                raise MissingData(
                    "{agency} does not have the roster version {version} that it names", agency, version
                )
            try:
                is_new = await self._env.run_in_db_thread(self._add_roster, version, (pair[0], pair[1]))
            except (StoreError, Conflict) as error:  # an error of this node, not of the agency
                jsonlog.fault("roster.failed", error, version=version)
                return
            if is_new:
                jsonlog.event("roster.took", version=version, agencies=len(self._rosters.others) + 1)
                self._known.clear()  # new agencies, and leaves under the new version, count now
                self.pulls.retry()

    def _add_roster(self, version: int, pair: tuple[bytes, bytes]) -> bool:
        """Store a roster version; return False if the node has the version already."""
        if version <= self._rosters[-1].version:  # another agency was faster
            return False
        self._replicas.add_roster(pair)
        return True

    async def _ask_owners_forever(self) -> None:
        """Ask every agency for its own log, in random order, again and again."""
        while True:
            names = list(self._rosters.others)
            self._env.random.shuffle(names)
            for name in names:
                await asyncio.sleep(jitter(self._env.random, OWNERS_ROUND_S / len(names)))
                if self._others.addresses(name):
                    self.pulls.send(name, self._replicas.newest[name].origin)
            if not names:
                await asyncio.sleep(OWNERS_ROUND_S)

    async def _pull(self, agency: str, origin: Origin, bundles_max: int) -> int:
        """Download and store a log's new leaves and forks from an agency, and publish the new sizes.

        Return the number of new leaves, -1 if the agency lacks the log.
        """
        start = _now()
        try:
            try:
                new = await self._pull_leaves(agency, origin, bundles_max)
            finally:  # also after an error, because evidence may explain the error
                await self._pull_forks(agency, origin)
        except Unreachable:
            raise
        except LedgerError as error:
            self._replicas.set_pull_error(origin, f"from {agency}: {error}")
            raise
        finally:
            if agency == origin.agency and origin in self._awaited and not self.pulls.is_sent(agency, origin):
                self._awaited.pop(origin).set()
        if new > 0:
            self.pulled = self.pulled[0] + 1, self.pulled[1] + _now() - start
            size = await self._env.run_in_db_thread(self._stores.leaves.size, str(origin))
            jsonlog.event("replica.extended", origin=str(origin), leaves=new, size=size)
            for watched in self._watched:  # their evidence may need the new leaves
                if (row := self._row_of(watched, origin)) and self._has_other_forks(watched, origin, row):
                    self._ask_about_fork(watched, origin)
        await self.publish_heads()
        return new

    async def _pull_leaves(self, agency: str, origin: Origin, bundles_max: int) -> int:
        """Pull the leaves that follow this node's copy; return their number.

        If the leaves do not fit the copy, check whether there is a fork.
        """
        begun = await self._begin_replica(agency, origin)
        replica = self._replicas.replica_of(origin) or begun
        if replica is None:
            return await self._check_own_fork(agency, origin)
        state, held_bytes = await self._env.run_in_db_thread(lambda: (replica.state, replica.held_bytes()))
        try:
            if self._is_only_certified(agency, origin, state):
                await self._pull_cosigned(agency, origin)
                self._replicas.set_pull_error(origin, None)
                return 0
            pulled = await self.drive(agency, lambda: pull(state, held_bytes, bundles_max))
            if pulled is None:
                return -1
            new = await self._pull_parts(agency, state, pulled, bundles_max, begun)
        except (Malformed, Refused, VerificationError):
            # a different history is read from the middle, so its bytes may not even be leaves
            looked = (
                -1 if self._replicas.replica_of(origin) is None else await self._check_fork(agency, origin)
            )
            if looked < 0:
                raise
            return looked
        return new

    async def _pull_parts(
        self, agency: str, state: ChainState, pulled: PulledLeaves, bundles_max: int, begun: Replica | None
    ) -> int:
        """Store a fetched part of a log, and the parts after it; return the number of new leaves.

        While a part is stored, the next part is fetched and its signatures are checked. Otherwise all cores
        but one would wait for the store.
        """
        origin, end, new = state.origin, _now() + PARTS_S, 0

        async def pull_after(part: PulledLeaves) -> PulledLeaves | None:
            """Fetch the leaves that follow ``part`` ahead of time; return None after an error."""
            start = part.start + len(part.leaves)  # a part ends with a whole bundle
            with contextlib.suppress(LedgerError):  # the next pull meets the error again, and handles it
                return await self.drive(agency, lambda: pull(state, 0, bundles_max, start=start))
            return None

        while True:
            goes_on = pulled.consistency and state.size and _now() < end
            ahead = asyncio.create_task(pull_after(pulled)) if goes_on else None
            try:
                took = await self._env.run_in_db_thread(
                    self._replicas.append_leaves, origin, pulled, verify_many, begun
                )
                following = await ahead if ahead and took else None
            finally:
                if ahead:
                    ahead.cancel()
            new += took
            if following is None or not following.leaves:
                break
            pulled = following
        await self._pull_cosigned(agency, origin, pulled.note)
        if new and pulled.consistency:
            self.pulls.send(agency, origin)  # for the next part of the log
        return new

    async def _begin_replica(self, agency: str, origin: Origin) -> Replica | None:
        """Fetch the first leaf of a repaired log that this node lacks; return an empty copy, or None."""
        if not self._replicas.is_missing(origin):
            return None
        opening = await self.drive(agency, lambda: fetch_opening(origin))
        if opening is None:
            return None
        return await self._env.run_in_db_thread(self._replicas.begin_replica, origin, opening)

    async def _check_fork(self, agency: str, origin: Origin) -> int:
        """Fetch a history that differs from the copy; return 1 for a new fork, 0 for a known one, else -1."""
        if await self._fork_pulls.fetch_branch(lambda work: self.drive(agency, work), origin):
            jsonlog.event("fork.found", origin=str(origin), agency=agency)
            return 1
        return 0 if await self._env.run_in_db_thread(self._replicas.forks.is_forked, origin) else -1

    async def _check_own_fork(self, agency: str, origin: Origin) -> int:
        """Check another node's copy of this node's own log for a fork; return the result of `_check_fork`.

        A copy cannot have new leaves of this log, because only this node extends it. Returns -1 for other
        agencies' logs.
        """
        if origin != self._own.origin:
            return -1
        return await self._check_fork(agency, origin)

    def _has_leaves(self, origin: Origin) -> bool:
        """Return whether a log is the own log or has stored leaves here, so that its forks can be checked.

        Without any leaves of the log it cannot, and attackers could show thousands of invented forks.
        """
        copy = self._replicas.replica_of(origin)
        return origin == self._own.origin or (copy is not None and copy.state.size > 0)

    def _has_other_forks(self, agency: str, origin: Origin, row: HeadRow) -> bool:
        """Return whether an agency shows different evidence or branches than at the last fetch."""
        return row.fork_mark != self._forks_seen.get((agency, origin), 0)

    async def _pull_forks(self, agency: str, origin: Origin) -> None:
        """Fetch the evidence and branches of a log from an agency, if they have changed."""
        row = self._row_of(agency, origin)
        copy = self._replicas.replica_of(origin)
        if row is None or not self._has_other_forks(agency, origin, row) or not self._has_leaves(origin):
            return
        if pause_s := self._exchanges.spend((agency, origin), 1, _now()):
            asyncio.get_running_loop().call_later(pause_s, self._ask_about_fork, agency, origin)
            return
        if await self._fork_pulls.fetch_forks(lambda work: self.drive(agency, work), origin):
            jsonlog.event("fork.took", origin=str(origin), agency=agency)
        is_held = await self._env.run_in_db_thread(self._stores.histories.holding, origin, row.size, row.root)
        if copy is None or is_held is not None:
            self._forks_seen[agency, origin] = row.fork_mark  # else a branch may need missing leaves

    def _is_only_certified(self, agency: str, origin: Origin, state: ChainState) -> bool:
        """Return whether an agency has the same leaves as this node, and perhaps more of them certified."""
        shown = self._row_of(agency, origin) if agency in self._watched else None
        if shown is None or not state.size or (shown.size, shown.root) != (state.size, state.tree.root()):
            return False
        return self._may_have_more_certified(agency, origin)

    async def _pull_cosigned(self, agency: str, origin: Origin, *notes: bytes) -> None:
        """Store the cosignatures on pulled checkpoints, and fetch those that a quorum still needs."""
        missing = await self._env.run_in_db_thread(self._replicas.add_cosigned, origin, notes)
        if missing or (missing is not None and self._may_have_more_certified(agency, origin)):
            fetched = await self.drive(agency, lambda: pull_certified(origin, missing))
            await self._env.run_in_db_thread(self._replicas.add_cosigned, origin, fetched)

    def _may_have_more_certified(self, agency: str, origin: Origin) -> bool:
        """Return whether an agency may have more certified leaves of a log than this node.

        While a log grows, most of its heads show nothing newly certified. Without this check, a quarter of
        all requests would be useless.
        """
        if agency == origin.agency and origin in self._awaited:  # the agency has just asked for a cosignature
            return False
        shown = self._row_of(agency, origin) if agency in self._watched else None
        own_row = self._heads.head_list.row((origin.agency, origin.era))
        return shown is None or own_row is None or shown.certified_size > own_row.certified_size

    def largest_sizes(self) -> dict[str, int]:
        """Return the largest size that another node shows, for each log."""
        sizes: dict[str, int] = {}
        for row in (row for head_list in self._known.values() for row in head_list.rows):
            name = str(Origin(self._config.ledger, *row.log))
            sizes[name] = max(row.size, sizes.get(name, 0))
        return sizes

    def _row_of(self, agency: str, origin: Origin) -> HeadRow | None:
        """Return the size and root of a log as an agency last showed them; None if it showed none."""
        head_list = self._known.get(agency)
        rows = head_list.rows if head_list else ()
        return next((row for row in rows if row.log == (origin.agency, origin.era)), None)

    def _signed(self, agency: str, request: Request) -> Request:
        """Return a request with this node's signature for an agency."""
        return authenticated(
            request,
            ledger_id=self._rosters.ledger_id,
            sender=self._config.agency,
            recipient=agency,
            signer=self._own.node_signer,
            now_s=self._now_s(),
        )

    def _now_s(self) -> int:
        return max(0, self._env.now_ms() // 1000)


def _now() -> float:
    """Return the time of the event loop in seconds."""
    return asyncio.get_running_loop().time()
