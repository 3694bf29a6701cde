"""Fetches logs from folders. In ``node.toml``, `[peers]` may name a folder instead of an address.

`pledger export` writes the folder, on a USB drive or on a disk that agencies share. The files are fetched
and checked by the same code as the answers of a node. Then this node cosigns the other agencies' logs, and
stores the cosignatures for its own log. So logs are certified even if their nodes have no connection.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import logging
import re
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from ledger.errors import LedgerError, Malformed, MissingData, StoreError, VerificationError
from ledger.log import layout
from ledger.log.layout import LogPath, RosterPath, Source, read_file
from ledger.origin import Origin
from ledger.verify.rosters import read_rosters
from node.directory.config import Config
from node.directory.rosters import Rosters, SignedRoster
from node.gossip.fork_pulls import Ask, ForkPulls, pull_to_end
from node.replicas.replica import Replica, pull_certified
from node.replicas.replicas import Replicas
from node.witness.witnessing import Witnessing
from pledger.base import jsonlog
from pledger.base.failures import contained
from pledger.dossier.archive import listed_branches, listed_eras
from pledger.dossier.sources import DirectorySource
from pledger.protocol.environment import Environment
from pledger.protocol.messages import Procedure, Request, Response

Result = TypeVar("Result")
SLOW_S = 600.0
"""Seconds of reading after which the node's log mentions the folder, because its disk may hang."""
_CHANGE_MARKERS = re.compile("roster/[0-9]+[.]json|log/.+/(checkpoint|(evidence|unexplained)/[0-9]+)")
"""Files that show whether a folder has changed: every new content changes at least one of them."""


class FolderPulls:
    """Fetches logs, rosters, forks and cosignatures from the folders in ``node.toml``."""

    def __init__(
        self, config: Config, rosters: Rosters, replicas: Replicas, witnessing: Witnessing, env: Environment
    ) -> None:
        """Prepare the loop. No folder is read before `run`."""
        self._config = config
        self._rosters = rosters
        self._replicas = replicas
        self._witnessing = witnessing
        self._env = env

    async def run(self) -> None:
        """Fetch the logs in all folders of ``node.toml``, whenever a folder has changed."""
        begun = set[Path]()
        async with asyncio.TaskGroup() as tasks:  # a disk that hangs delays only its own folder
            while True:
                for folder in self._config.folders:
                    if folder not in begun:
                        begun.add(folder)
                        tasks.create_task(self._pull_folder_forever(folder))
                await asyncio.sleep(self._config.pull_interval_s)

    async def _pull_folder_forever(self, folder: Path) -> None:
        source = DirectorySource(folder)
        seen = ""
        warn = partial(jsonlog.event, "folder.slow", level=logging.WARNING, folder=str(folder))
        while True:
            alarm = asyncio.get_running_loop().call_later(SLOW_S, warn)
            try:
                with contained("peer"):
                    shown = await self._env.run_in_thread(_folder_digest, source)
                    if shown != seen:
                        new = await self._pull_logs(source)
                        jsonlog.event("folder.took", folder=str(folder), leaves=new)
            except LedgerError as error:
                shown = f"failed: {error}"  # tried again, but logged only once
                if shown != seen:
                    jsonlog.fault("folder.failed", error, folder=str(folder))
            finally:
                alarm.cancel()
            seen = shown
            await asyncio.sleep(self._config.pull_interval_s)

    async def _pull_logs(self, source: Source) -> int:
        """Fetch all logs, rosters and forks that are new in a folder; return the number of new leaves.

        After that this node cosigns the logs of the other agencies. If a log cannot be fetched, the node's
        status shows the reason. Raises `VerificationError` for a folder of another ledger.
        """

        async def ask(work: Callable[[], Procedure[Any]]) -> Any:
            """Run a client procedure over the files, in a thread."""
            return await self._env.run_in_thread(run_on_files, work(), source)

        pairs = await self._env.run_in_thread(_rosters_in, source, self._rosters.ledger_id)
        await self._env.run_in_db_thread(self._add_rosters, pairs)
        await self._check_own_log(source)
        new = 0
        for replica in await self._env.run_in_db_thread(self._pulled_replicas):
            new += await self._pull_log(replica, ask)
        new += await self._pull_forks(source, ask)
        for origin in await self._env.run_in_db_thread(self._replicas.logs):
            await self._exchange_cosignatures(origin, source, ask)
        return new

    def _add_rosters(self, pairs: list[SignedRoster]) -> None:
        for pair in pairs[len(self._rosters) :]:
            self._replicas.add_roster(pair)

    async def _check_own_log(self, source: Source) -> None:
        """Stop writing if a folder's checkpoint of the own log is ahead of the database.

        In that case the node was restored from a backup.
        """
        try:
            note = await self._env.run_in_thread(_checkpoint, source, self._replicas.own_origin)
            if note is not None:
                await self._env.run_in_db_thread(self._replicas.check_own_checkpoint, "a folder", note)
        except (Malformed, VerificationError) as error:  # not signed by this node, so it proves nothing
            _log_fault(str(self._replicas.own_origin), str(error))

    def _pulled_replicas(self) -> list[Replica]:
        """Return the replicas of the other agencies' logs and, during a restore, of the own log."""
        return [
            replica
            for origin in self._replicas.logs()
            if (replica := self._replicas.replica_of(origin)) is not None
        ]

    async def _exchange_cosignatures(self, origin: Origin, source: Source, ask: Ask) -> None:
        """Store a folder's cosignatures for a log. Then cosign the log, unless it is this node's own log."""
        # Errors are ignored, because leaves do not depend on cosignatures.
        with contextlib.suppress(Malformed, MissingData, VerificationError):
            note = await self._env.run_in_thread(_checkpoint, source, origin)
            missing = (
                await self._env.run_in_db_thread(self._replicas.add_cosigned, origin, [note])
                if note is not None
                else None
            )
            if missing is not None:
                notes = await ask(lambda: pull_certified(origin, missing))
                await self._env.run_in_db_thread(self._replicas.add_cosigned, origin, notes)
        if origin != self._replicas.own_origin:
            await self._env.run_in_db_thread(
                self._witnessing.cosign_newest, origin, self._env.now_ms() // 1000
            )

    async def _pull_forks(self, source: Source, ask: Ask) -> int:
        """Import a folder's fork evidence, branches and repaired logs; return the repaired logs' new leaves.

        The eras are fetched in their order, because each era builds on the era before.
        """
        new = 0
        pulls = ForkPulls(self._replicas, self._env.run_in_db_thread)
        agencies = dict.fromkeys(name for roster in self._rosters for name in roster.agencies)
        ledger = self._replicas.own_origin.ledger
        eras = dict(await self._env.run_in_thread(_eras_in, source, ledger, agencies))
        for origin, branches in eras.items():
            with self._noting_pull_error(origin):
                if await self._env.run_in_db_thread(self._replicas.is_missing, origin):
                    begun = await pulls.begin_era(ask, origin, eras)
                    if begun is None:
                        continue
                    new += await self._pull_log(begun, ask)
                await pulls.fetch_branch(ask, origin)
                await pulls.fetch_forks(ask, origin, branches)
        return new

    async def _pull_log(self, replica: Replica, ask: Ask) -> int:
        """Fetch the leaves of a log that this node does not have yet; return their number."""

        def copy() -> Replica:
            return (
                self._replicas.replica_of(replica.origin) or replica
            )  # another folder may have begun the era

        append_leaves = partial(self._replicas.append_leaves, replica.origin, begun=replica)
        with self._noting_pull_error(replica.origin):
            return await pull_to_end(ask, self._env.run_in_db_thread, copy, append_leaves)
        return 0

    @contextlib.contextmanager
    def _noting_pull_error(self, origin: Origin) -> Iterator[None]:
        """Note why a log cannot be fetched, for the node's status.

        The other logs are fetched all the same.
        """
        try:
            with contained("peer"):
                yield
        except StoreError:
            raise
        except LedgerError as error:
            self._replicas.note_pull_error(origin, "a folder", error)
            _log_fault(str(origin), str(error))


def _folder_digest(source: Source) -> str:
    """Return a digest that changes with the folder; an empty text for an empty or missing folder."""
    names = filter(_CHANGE_MARKERS.fullmatch, source.names() or ())
    data = b""
    for name in names:
        with contextlib.suppress(LedgerError):  # anybody can put an invalid file there
            data += read_file(source, layout.parse_tree_path(name)) or b""
    return hashlib.sha256(data).hexdigest() if data else ""


def _rosters_in(source: Source, ledger_id: bytes) -> list[SignedRoster]:
    """Return the roster versions in a folder, with signatures, up to the first invalid version."""
    rosters, problems = read_rosters(source, ledger_id)
    if not rosters:
        raise problems[0].rule.error(str(problems[0]))
    for problem in problems:
        _log_fault("roster", str(problem))
    notes = [read_file(source, RosterPath(roster.version, is_note=True)) for roster in rosters]
    return [(roster.raw, note or b"") for roster, note in zip(rosters, notes, strict=True)]


def _checkpoint(source: Source, origin: Origin) -> bytes | None:
    return read_file(source, LogPath(origin.agency, origin.era, "", "checkpoint"))


def _eras_in(source: Source, ledger: str, agencies: Iterable[str]) -> list[tuple[Origin, list[str]]]:
    """List the logs (agency and era) that a folder has files of, each with the names of its branches."""
    origins = [Origin(ledger, agency, era) for agency in agencies for era in listed_eras(source, agency)]
    return [(origin, listed_branches(source, origin)) for origin in origins]


def _log_fault(origin: str, detail: str) -> None:
    jsonlog.event("folder.fault", level=logging.WARNING, origin=origin, detail=detail)


def run_on_files(procedure: Procedure[Result], source: Source) -> Result:
    """Run a client procedure with files instead of a node, and return its result."""
    try:
        request = next(procedure)
        while True:
            request = procedure.send(_answer(source, request))
    except StopIteration as stop:
        result: Result = stop.value
        return result


def _answer(source: Source, request: Request) -> Response:
    """Answer a ``GET`` from the files in ``source`` as a node would; 404 if the file is missing."""
    path = request.path.removeprefix("/")
    data = source.read(path, request.offset, bytes_max=layout.bytes_max(layout.parse_tree_path(path)))
    if data is None:
        return Response(status=404)
    return Response(status=206 if request.offset else 200, body=data)
