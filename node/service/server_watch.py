"""Keeps a process answering while its work waits for a PostgreSQL server.

A commit that waits for a synchronous standby blocks the thread of the databases for as long as it takes.
Giving up would not help: the server would keep the lock, and each new attempt would use up a connection.
"""

import asyncio
from collections.abc import Coroutine, Iterator
from contextlib import suppress

from ledger.errors import StoreError
from ledger.sentence import Sentence
from node.api import operations, routes
from node.api.server import Answer
from node.directory.config import Config
from node.service.metrics import METRICS_PATH, answer_standing_by
from node.store.connect import load_postgres
from node.store.database import CannotCommit
from pledger.base import jsonlog
from pledger.protocol.environment import Environment
from pledger.protocol.messages import TEXT, Request, Response

PATIENCE_S = 1.0
"""Seconds for which work may wait before the servers are asked why."""
_MONITORED = (operations.HEALTH.path, operations.READINESS.path, operations.STATUS.path, METRICS_PATH)


def server_fault(config: Config) -> StoreError | None:
    """Return why a database server of this node cannot commit now, or None. This writes nothing."""
    try:
        for address in filter(None, (config.log_store, config.key_store)):
            load_postgres(address).check_server(address)
    except StoreError as error:
        return error
    return None


def checksum_warnings(config: Config) -> Iterator[str]:
    """Yield a warning for each database whose server would not notice a damaged page."""
    for address in filter(None, (config.log_store, config.key_store)):
        with suppress(StoreError):  # `server_fault` reports it
            if not load_postgres(address).has_checksums(address):
                yield Sentence(
                    "{path} has data_checksums = off, so its server does not notice a damaged page. Stop the "
                    "server, and run as its user: pg_checksums --enable --pgdata DATA_FOLDER",
                    address,
                )


def answer_despite(fault: StoreError, request: Request) -> Response:
    """Answer without the databases. The text is public, so it does not say where they are."""
    if request.path == operations.HEALTH.path:
        return Response(status=200, body=b"ok\n", content_type=TEXT)
    return routes.error_response(public_error(fault))


def public_error(fault: StoreError) -> StoreError:
    """Return as much of a database's fault as strangers may know."""
    reason = (
        fault.reason
        if isinstance(fault, CannotCommit)
        else Sentence("it cannot reach its databases, or cannot write to them")
    )
    return StoreError("the node is not ready: {reason}", reason)


class ServerWatch:
    """Finds out why work on the databases does not end, and answers requests meanwhile."""

    def __init__(self, config: Config, env: Environment) -> None:
        self._config = config
        self._env = env
        self._fault: StoreError | None = None
        self._failure = jsonlog.LastingFault("database.waits")

    async def run(self) -> None:
        """Watch the thread of the databases until the task is cancelled."""
        while self._config.log_store:
            await self.watching(self._env.run_in_db_thread(lambda: None))
            await asyncio.sleep(PATIENCE_S)

    async def watching[Result](
        self, work: Coroutine[None, None, Result], stop: asyncio.Event | None = None
    ) -> Result | None:
        """Return the result of ``work``, or None after ``stop``. While it is late, ask the servers why."""
        task = asyncio.create_task(work)
        try:
            while await _is_late(task):
                if stop is not None and stop.is_set():
                    return None
                self._note(await self._env.run_in_thread(server_fault, self._config))
            return task.result()
        finally:
            task.cancel()
            self._note(None)

    def _note(self, fault: StoreError | None) -> None:
        self._fault = fault
        self._failure.note(fault)

    def answering(self, answer: Answer, *, is_metrics: bool = False) -> Answer:
        """Wrap ``answer``, so that requests get the server's fault instead of joining the queue."""

        async def answer_or_explain(request: Request) -> Response:
            if self._fault is None and request.path not in _MONITORED:
                return await answer(request)
            task = asyncio.ensure_future(answer(request))
            try:
                while self._fault is None:  # a monitor may have asked just before the fault was found
                    if not await _is_late(task):
                        return task.result()
            finally:
                task.cancel()
            return (
                answer_standing_by(request, {"disk"}) if is_metrics else answer_despite(self._fault, request)
            )

        return answer_or_explain if self._config.log_store else answer


async def _is_late[Result](task: asyncio.Future[Result]) -> bool:
    await asyncio.wait([task], timeout=PATIENCE_S)
    return not task.done()
