"""Fetches logs from folders. In ``node.toml``, `[peers]` may name a folder instead of an address.

`pledger export` writes the folder, on a USB drive or on a disk that agencies share. The files are fetched
and checked by the same code as the answers of a node. Then this node cosigns the other agencies' logs, and
stores the cosignatures for its own log. So logs are certified even if their nodes have no connection.

A folder is read whenever it has changed. If anything went wrong, it is also read again every minute.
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
RETRY_S = 60.0
"""Seconds until a folder with a fault is read again. A fault can end while the change markers stay the same:
a copy is completed, or this node may cosign again."""
_CHANGE_MARKERS = re.compile("roster/[0-9]+[.]json|log/.+/(checkpoint|(evidence|unexplained)/[0-9]+)")
"""Files that show whether a folder has changed: every new content changes at least one of them."""


class _Folder:
    """A folder's files, and the faults that its latest reading has met."""

    def __init__(self, path: Path) -> None:
        self.source = DirectorySource(path)
        self._path = path
        self._faults = set[tuple[str, str]]()
        self._earlier_faults = set[tuple[str, str]]()

    def begin_reading(self) -> None:
        self._earlier_faults = self._faults
        self._faults = set()

    def note_fault(self, origin: str, detail: str) -> None:
        """Note a fault, and log it unless the reading before has met it too."""
        self._faults.add((origin, detail))
        if (origin, detail) not in self._earlier_faults:
            jsonlog.event(
                "folder.fault", level=logging.WARNING, folder=str(self._path), origin=origin, detail=detail
            )

    @property
    def has_faults(self) -> bool:
        return bool(self._faults)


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

    async def _pull_folder_forever(self, path: Path) -> None:
        folder = _Folder(path)
        seen = ""
        retry_at_s = 0.0
        warn = partial(jsonlog.event, "folder.slow", level=logging.WARNING, folder=str(path))
        while True:
            alarm = asyncio.get_running_loop().call_later(SLOW_S, warn)
            try:
                with contained("peer"):
                    shown = await self._env.run_in_thread(_folder_digest, folder.source)
                    has_changed = shown != seen
                    if has_changed or (folder.has_faults and self._env.elapsed_s() >= retry_at_s):
                        new = await self._pull_logs(folder)
                        retry_at_s = self._env.elapsed_s() + RETRY_S
                        if has_changed or new:
                            jsonlog.event("folder.took", folder=str(path), leaves=new)
            except LedgerError as error:
                shown = f"failed: {error}"  # tried again, but logged only once
                if shown != seen:
                    jsonlog.fault("folder.failed", error, folder=str(path))
            finally:
                alarm.cancel()
            seen = shown
            await asyncio.sleep(self._config.pull_interval_s)

    async def _pull_logs(self, folder: _Folder) -> int:
        """Fetch all logs, rosters and forks that are new in a folder; return the number of new leaves.

        After that this node cosigns the logs of the other agencies. If a log cannot be fetched, the node's
        status shows the reason. Raises `VerificationError` for a folder of another ledger.
        """

        async def ask(work: Callable[[], Procedure[Any]]) -> Any:
            """Run a client procedure over the files, in a thread."""
            return await self._env.run_in_thread(run_on_files, work(), folder.source)

        folder.begin_reading()
        pairs = await self._env.run_in_thread(_rosters_in, folder, self._rosters.ledger_id)
        await self._env.run_in_db_thread(self._add_rosters, pairs)
        await self._check_own_log(folder)
        new = 0
        for replica in await self._env.run_in_db_thread(self._pulled_replicas):
            new += await self._pull_log(replica, folder, ask)
        new += await self._pull_forks(folder, ask)
        for origin in await self._env.run_in_db_thread(self._replicas.logs):
            await self._pull_cosignatures(origin, folder, ask)
            if origin != self._replicas.own_origin:
                await self._env.run_in_db_thread(self._cosign, origin, folder)
        return new

    def _add_rosters(self, pairs: list[SignedRoster]) -> None:
        for pair in pairs[len(self._rosters) :]:
            self._replicas.add_roster(pair)

    async def _check_own_log(self, folder: _Folder) -> None:
        """Stop writing if a folder's checkpoint of the own log is ahead of the database.

        In that case the node was restored from a backup.
        """
        try:
            note = await self._env.run_in_thread(_checkpoint, folder.source, self._replicas.own_origin)
            if note is not None:
                await self._env.run_in_db_thread(self._replicas.check_own_checkpoint, "a folder", note)
        except (Malformed, VerificationError) as error:  # not signed by this node, so it proves nothing
            folder.note_fault(str(self._replicas.own_origin), str(error))

    def _pulled_replicas(self) -> list[Replica]:
        """Return the replicas of the other agencies' logs and, during a restore, of the own log."""
        return [
            replica
            for origin in self._replicas.logs()
            if (replica := self._replicas.replica_of(origin)) is not None
        ]

    async def _pull_cosignatures(self, origin: Origin, folder: _Folder, ask: Ask) -> None:
        """Store a folder's cosignatures for a log."""
        try:
            note = await self._env.run_in_thread(_checkpoint, folder.source, origin)
            if note is None:
                return
            missing = await self._env.run_in_db_thread(self._replicas.add_cosigned, origin, [note])
            if missing is not None:
                notes = await ask(lambda: pull_certified(origin, missing))
                await self._env.run_in_db_thread(self._replicas.add_cosigned, origin, notes)
        except (Malformed, MissingData, VerificationError) as error:
            folder.note_fault(str(origin), str(error))

    def _cosign(self, origin: Origin, folder: _Folder) -> None:
        """Cosign a log. It is no fault if the witness's rules refuse a log that has ended."""
        try:
            self._witnessing.cosign_newest(origin, self._env.now_ms() // 1000)
        except LedgerError as error:
            is_expected = isinstance(error, VerificationError) and self._has_ended(origin)
            if not is_expected:
                folder.note_fault(str(origin), str(error))

    def _has_ended(self, origin: Origin) -> bool:
        """Return whether a log is not the newest era of another agency in the roster."""
        return (
            origin.agency not in self._rosters.others or self._replicas.newest[origin.agency].origin != origin
        )

    async def _pull_forks(self, folder: _Folder, ask: Ask) -> int:
        """Import a folder's fork evidence, branches and repaired logs; return the repaired logs' new leaves.

        The eras are fetched in their order, because each era builds on the era before.
        """
        new = 0
        pulls = ForkPulls(self._replicas, self._env.run_in_db_thread)
        agencies = dict.fromkeys(name for roster in self._rosters for name in roster.agencies)
        ledger = self._replicas.own_origin.ledger
        eras = dict(await self._env.run_in_thread(_eras_in, folder.source, ledger, agencies))
        for origin, branches in eras.items():
            with self._noting_pull_error(origin, folder):
                if await self._env.run_in_db_thread(self._replicas.is_missing, origin):
                    begun = await pulls.begin_era(ask, origin, eras)
                    if begun is None:
                        continue
                    new += await self._pull_log(begun, folder, ask)
                await pulls.fetch_branch(ask, origin)
                await pulls.fetch_forks(ask, origin, branches)
        return new

    async def _pull_log(self, replica: Replica, folder: _Folder, ask: Ask) -> int:
        """Fetch the leaves of a log that this node does not have yet; return their number."""

        def copy() -> Replica:
            # Another folder may have begun the era.
            return self._replicas.replica_of(replica.origin) or replica

        append_leaves = partial(self._replicas.append_leaves, replica.origin, begun=replica)
        with self._noting_pull_error(replica.origin, folder):
            return await pull_to_end(ask, self._env.run_in_db_thread, copy, append_leaves)
        return 0

    @contextlib.contextmanager
    def _noting_pull_error(self, origin: Origin, folder: _Folder) -> Iterator[None]:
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
            folder.note_fault(str(origin), str(error))


def _folder_digest(source: Source) -> str:
    """Return a digest that changes with the folder; an empty text for an empty or missing folder."""
    names = filter(_CHANGE_MARKERS.fullmatch, source.names() or ())
    data = b""
    for name in names:
        with contextlib.suppress(LedgerError):  # anybody can put an invalid file there
            data += read_file(source, layout.parse_tree_path(name)) or b""
    return hashlib.sha256(data).hexdigest() if data else ""


def _rosters_in(folder: _Folder, ledger_id: bytes) -> list[SignedRoster]:
    """Return the roster versions in a folder, with signatures, up to the first invalid version."""
    rosters, problems = read_rosters(folder.source, ledger_id)
    if not rosters:
        raise problems[0].rule.error(str(problems[0]))
    for problem in problems:
        folder.note_fault("roster", str(problem))
    notes = [read_file(folder.source, RosterPath(roster.version, is_note=True)) for roster in rosters]
    return [(roster.raw, note or b"") for roster, note in zip(rosters, notes, strict=True)]


def _checkpoint(source: Source, origin: Origin) -> bytes | None:
    return read_file(source, LogPath(origin.agency, origin.era, "", "checkpoint"))


def _eras_in(source: Source, ledger: str, agencies: Iterable[str]) -> list[tuple[Origin, list[str]]]:
    """List the logs (agency and era) that a folder has files of, each with the names of its branches."""
    origins = [Origin(ledger, agency, era) for agency in agencies for era in listed_eras(source, agency)]
    return [(origin, listed_branches(source, origin)) for origin in origins]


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
