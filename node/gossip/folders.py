"""Fetches logs from folders. In ``node.toml``, `[peers]` may name a folder instead of an address.

`pledger publish` writes such a folder, on a USB stick or on a disk that agencies share. The files are fetched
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
from ledger.log.state import ChainState
from ledger.origin import Origin
from ledger.verify.rosters import read_rosters
from node.directory.rosters import SignedRoster
from node.gossip.fork_pulls import Ask, ForkPulls
from node.replicas.replica import Replica, fetch_opening, pull, pull_certified
from node.replicas.replicas import Replicas
from node.witness.witnessing import Witnessing
from pledger.base import jsonlog
from pledger.base.workers import verify_many
from pledger.dossier.archive import listed_branches, listed_eras
from pledger.dossier.sources import DirectorySource
from pledger.protocol.environment import Environment
from pledger.protocol.messages import Procedure, Request, Response

Result = TypeVar("Result")
SLOW_S = 600.0
"""Seconds of reading after which the node's log mentions the folder, because its disk may hang."""
_TELLING = re.compile("roster/[0-9]+[.]json|log/.+/(checkpoint|(evidence|unexplained)/[0-9]+)")
"""Files that show whether a folder has changed: every new content changes at least one of them."""


async def pull_forever(witnessing: Witnessing, env: Environment) -> None:
    """Fetch the logs in all folders of ``node.toml``, whenever a folder has changed."""
    begun = set[Path]()
    async with asyncio.TaskGroup() as tasks:  # a disk that hangs delays only its own folder
        while True:
            for folder in witnessing.config.folders:
                if folder not in begun:
                    begun.add(folder)
                    tasks.create_task(_pull_folder_forever(witnessing, env, folder))
            await asyncio.sleep(witnessing.config.pull_interval_s)


async def _pull_folder_forever(witnessing: Witnessing, env: Environment, folder: Path) -> None:
    """Fetch the logs in a single folder whenever the folder has changed."""
    source, seen = DirectorySource(folder), ""
    tell = partial(jsonlog.event, "folder.slow", level=logging.WARNING, folder=str(folder))
    while True:
        alarm = asyncio.get_running_loop().call_later(SLOW_S, tell)
        try:
            shown = await env.run_in_thread(_folder_digest, source)
            if shown != seen:
                new = await pull_logs(witnessing, source, env)
                jsonlog.event("folder.took", folder=str(folder), leaves=new)
        except LedgerError as error:
            shown = f"failed: {error}"  # tried again, but logged only once
            if shown != seen:
                jsonlog.fault("folder.failed", error, folder=str(folder))
        finally:
            alarm.cancel()
        seen = shown
        await asyncio.sleep(witnessing.config.pull_interval_s)


async def pull_logs(witnessing: Witnessing, source: Source, env: Environment) -> int:
    """Fetch all logs, rosters and forks that are new in a folder; return the number of new leaves.

    After that this node cosigns the logs of the other agencies. If a log cannot be fetched, the node's status
    shows the reason. Raises `VerificationError` for a folder of another ledger.
    """

    async def ask(work: Callable[[], Procedure[Any]]) -> Any:
        """Run a client procedure over the files, in a thread."""
        return await env.run_in_thread(run_on_files, work(), source)

    replicas = witnessing.replicas
    pairs = await env.run_in_thread(_rosters_in, source, replicas.rosters.ledger_id)
    await env.run_in_db_thread(_add_rosters, replicas, pairs)
    await _check_own_log(replicas, source, env)
    new = 0
    for replica in await env.run_in_db_thread(_copies, replicas):
        new += await _pull_log(replicas, replica, ask, env)
    new += await _pull_forks(replicas, source, ask, env)
    for origin in await env.run_in_db_thread(replicas.logs):
        await _exchange_cosignatures(witnessing, origin, source, ask, env)
    return new


def _folder_digest(source: Source) -> str:
    """Return a digest that changes with the folder; an empty text for an empty or missing folder."""
    names = filter(_TELLING.fullmatch, source.names() or ())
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


def _add_rosters(replicas: Replicas, pairs: list[SignedRoster]) -> None:
    """Store the roster versions that this node does not have yet."""
    for pair in pairs[len(replicas.rosters) :]:
        replicas.add_roster(pair)


def _checkpoint(source: Source, origin: Origin) -> bytes | None:
    """Return the checkpoint of a log in a folder; None if the folder does not have the log."""
    return read_file(source, LogPath(origin.agency, origin.era, "", "checkpoint"))


async def _check_own_log(replicas: Replicas, source: Source, env: Environment) -> None:
    """Compare a folder's checkpoint of the own log with the database; stop writing if the folder has more.

    In that case the node was restored from a backup.
    """
    try:
        note = await env.run_in_thread(_checkpoint, source, replicas.own.origin)
        if note is not None:
            await env.run_in_db_thread(replicas.check_own_checkpoint, "a folder", note)
    except (Malformed, VerificationError) as error:  # not signed by this node, so it proves nothing
        _log_fault(str(replicas.own.origin), str(error))


def _copies(replicas: Replicas) -> list[Replica]:
    """Return the copies of the other agencies' logs, and of the own log while it is being restored."""
    return [replica for origin in replicas.logs() if (replica := replicas.replica_of(origin)) is not None]


async def _exchange_cosignatures(
    witnessing: Witnessing, origin: Origin, source: Source, ask: Ask, env: Environment
) -> None:
    """Store a folder's cosignatures for a log. Then cosign the log, unless it is this node's own log."""
    replicas = witnessing.replicas
    # Errors are ignored, because leaves do not depend on cosignatures.
    with contextlib.suppress(Malformed, MissingData, VerificationError):
        note = await env.run_in_thread(_checkpoint, source, origin)
        missing = (
            await env.run_in_db_thread(replicas.add_cosigned, origin, [note]) if note is not None else None
        )
        if missing is not None:
            notes = await ask(lambda: pull_certified(origin, missing))
            await env.run_in_db_thread(replicas.add_cosigned, origin, notes)
    if origin != replicas.own.origin:
        await env.run_in_db_thread(witnessing.cosign_newest, origin, env.now_ms() // 1000)


async def _pull_forks(replicas: Replicas, source: Source, ask: Ask, env: Environment) -> int:
    """Import a folder's fork evidence, branches and repaired logs; return the repaired logs' new leaves.

    The eras are fetched in their order, because each era builds on the era before.
    """
    new, pulls = 0, ForkPulls(replicas, env.run_in_db_thread)
    agencies = dict.fromkeys(name for roster in replicas.rosters for name in roster.agencies)
    for origin, branches in await env.run_in_thread(_eras_in, source, replicas.own.origin.ledger, agencies):
        with _noting_pull_error(replicas, origin):
            if await env.run_in_db_thread(replicas.is_missing, origin):
                opening = await ask(partial(fetch_opening, origin))
                if opening is None:
                    continue
                begun = await env.run_in_db_thread(replicas.begin_replica, origin, opening)
                new += await _pull_log(replicas, begun, ask, env)
            await pulls.fetch_branch(ask, origin)
            await pulls.fetch_forks(ask, origin, branches)
    return new


def _eras_in(source: Source, ledger: str, agencies: Iterable[str]) -> list[tuple[Origin, list[str]]]:
    """List the logs (agency and era) that a folder has files of, each with the names of its branches."""
    origins = [Origin(ledger, agency, era) for agency in agencies for era in listed_eras(source, agency)]
    return [(origin, listed_branches(source, origin)) for origin in origins]


async def _pull_log(replicas: Replicas, replica: Replica, ask: Ask, env: Environment) -> int:
    """Fetch the leaves of a log that this node does not have yet; return their number."""

    def resume_point() -> tuple[ChainState, int]:
        """Return the state of the copy, and the stored bytes of its newest bundle."""
        copy = replicas.replica_of(replica.origin) or replica  # another folder may have begun the same era
        return copy.state, copy.held_bytes()

    new = 0
    with _noting_pull_error(replicas, replica.origin):
        while True:
            state, held_bytes = await env.run_in_db_thread(resume_point)
            pulled = await ask(partial(pull, state, held_bytes))
            if pulled is None:
                break
            new += await env.run_in_db_thread(
                replicas.append_leaves, replica.origin, pulled, verify_many, replica
            )
            if not pulled.leaves:
                break
    return new


@contextlib.contextmanager
def _noting_pull_error(replicas: Replicas, origin: Origin) -> Iterator[None]:
    """Note why a log cannot be fetched, for the node's status. The other logs are fetched all the same."""
    try:
        yield
    except StoreError:
        raise
    except LedgerError as error:
        replicas.set_pull_error(origin, f"from a folder: {error}")
        _log_fault(str(origin), str(error))


def _log_fault(origin: str, detail: str) -> None:
    """Write an event about a problem in a folder."""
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
