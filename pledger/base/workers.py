"""Checks signatures in parallel: in threads for a batch, in processes or on Dask for the bundles of a log.

libsodium releases the GIL, so threads are enough for signatures (1.8 times faster on two cores). A verifier
also parses and hashes bundles, which is a tenth of the work. Therefore it forks processes that judge whole
bundles. The results come back in order, so no verdict depends on the number of cores.

A Dask cluster must belong to the auditor, and be reached over TLS or a trusted network. It would not help to
check the results again: Dask unpickles everything that scheduler and workers send, so they can run code on
this machine anyway. If a worker fails, the scheduler gives its work to another worker. Workers need pledger
installed.
"""

import multiprocessing
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor, Future, ProcessPoolExecutor, ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import cache, partial
from pkgutil import resolve_name

lazy from distributed import Client

from ledger import crypto
from ledger.errors import MissingData
from ledger.sentence import Sentence
from ledger.verify.fast_path import (
    Judge,
    JudgeAhead,
    PlainLeaves,
    judge_bundle,
    judge_later,
    judge_plain_leaves,
)
from pledger.base.system import CORES
from pledger.base.version import VERSION

CHUNK = 32
"""Signatures that a thread checks at a time. They take 2 ms, far more than passing them to the thread."""
PROCESS_BUNDLES = 4
"""Bundles in a task for a process. Passing a task and its result takes as long as seven signatures."""
POLL_S = 1
"""Seconds between two checks of the connection to a cluster, while a result is awaited."""


@cache
def _threads() -> ThreadPoolExecutor:
    return ThreadPoolExecutor(CORES, thread_name_prefix="verify")


def verify_many(batch: Sequence[crypto.SignedMessage]) -> list[bool]:
    """Return whether each signature is valid, in order. A `ledger.crypto.VerifyMany` on all cores."""
    if len(batch) <= CHUNK:
        return crypto.verify_many(batch)
    chunks = [batch[start : start + CHUNK] for start in range(0, len(batch), CHUNK)]
    return [outcome for outcomes in _threads().map(crypto.verify_many, chunks) for outcome in outcomes]


def judge_soon(leaves: Sequence[bytes]) -> Judge:
    """Start checking a batch of log leaves in a thread; return a function that waits for the result."""
    return _threads().submit(judge_plain_leaves, leaves).result


def _process_pool() -> Executor:
    """Return a pool of forked processes, or a pool of threads on systems without fork.

    There a new process would have to load the whole program before it can help.
    """
    if "fork" not in multiprocessing.get_all_start_methods():
        return ThreadPoolExecutor(CORES)
    return ProcessPoolExecutor(CORES, mp_context=multiprocessing.get_context("fork"))


@contextmanager
def judging_ahead(warn: Callable[[str], None]) -> Iterator[JudgeAhead]:
    """Yield a function that checks bundles of leaves in the background, on all cores.

    Its processes start with the first bundle and end with the block. See `judging_by` for ``warn``.

    Enter the context before any thread is started, because the processes are forks of this process.
    """
    if CORES == 1:
        yield judge_later
        return
    with _process_pool() as pool:
        yield judging_by(pool, warn, PROCESS_BUNDLES)


def judging_by(
    executor: Executor,
    warn: Callable[[str], None],
    task_bundles: int = 1,
    check_connection: Callable[[], None] = lambda: None,
) -> JudgeAhead:
    """Return a function that checks bundles of leaves on ``executor``, ``task_bundles`` in each task.

    If a process was killed or the cluster is gone, the result is None, and the full check decides.
    ``warn`` gets a sentence about the first such failure. ``check_connection`` raises if no result can come.
    """
    has_warned = False

    def report(error: Exception) -> None:
        """Tell the user about the first failure. A lost cluster fails again for every bundle."""
        nonlocal has_warned
        if not has_warned:
            has_warned = True
            text = Sentence(
                "The worker processes or the Dask cluster failed ({error}), so this command does their "
                "work itself. That takes longer, but the verdict is the same.",
                type(error).__name__,
            )
            warn(text)

    task = _Task(executor, check_connection, report)

    def judge_ahead(bundle: bytes, width: int) -> Judge:
        """Add a bundle to the next task; return a function that waits for the result."""
        nonlocal task
        if not task.unsent:
            task = _Task(executor, check_connection, report)
        judge = partial(task.result, len(task.unsent))
        task.unsent.append((bundle, width))
        if len(task.unsent) == task_bundles:
            task.send()
        return judge

    return judge_ahead


class _Task:
    """Bundles that go to a worker together."""

    def __init__(
        self, executor: Executor, check_connection: Callable[[], None], report: Callable[[Exception], None]
    ) -> None:
        self._executor = executor
        self._check_connection = check_connection
        self._report = report
        self._future: Future[list[PlainLeaves | None]] | None = None
        self.unsent: list[tuple[bytes, int]] = []

    def send(self) -> None:
        try:
            self._check_connection()
            self._future = self._executor.submit(_judge_bundles, self.unsent)
        except Exception as error:  # noqa: BLE001 - each executor raises its own classes
            self._report(error)
        self.unsent = []

    def result(self, index: int) -> PlainLeaves | None:
        """Wait for the result of a bundle; report any error, and return None then."""
        if self.unsent:  # the log has ended, or its bundles are so large that few are read ahead
            self.send()
        if self._future is None:
            return None
        try:
            while not self._future.done():
                self._check_connection()
                wait([self._future], POLL_S)
            return self._future.result()[index]
        except Exception as error:  # noqa: BLE001 - each executor raises its own classes
            self._report(error)
            return None


def _judge_bundles(bundles: Sequence[tuple[bytes, int]]) -> list[PlainLeaves | None]:
    return [judge_bundle(bundle, width) for bundle, width in bundles]


CONNECT_TIMEOUT_S = 10
RETRIES = 10
"""How often a task is given to another worker after a failure."""
TASK_BUNDLES = 8
"""Bundles in a task for Dask, whose client and scheduler spend some milliseconds on each task."""


@contextmanager
def judging_on(address: str, warn: Callable[[str], None]) -> Iterator[JudgeAhead]:
    """Yield a function that checks bundles of leaves on the Dask cluster at ``address``.

    Raises `MissingData` if Dask is not installed, if no scheduler or worker answers, or if a worker
    lacks this version of the program. See `judging_by` for ``warn``.
    """
    try:
        client = Client(address, timeout=CONNECT_TIMEOUT_S, set_as_default=False)
    except ImportError:
        raise MissingData(
            "Dask is not installed: pip install distributed (or: pipx inject portfolio-ledger distributed)"
        ) from None
    except (OSError, ValueError, TimeoutError) as error:
        raise MissingData(
            "no Dask scheduler answers at {address}: {reason}", address=address, reason=error
        ) from None
    with client:
        _check_workers(client, address)
        executor = client.get_executor(pure=False, retries=RETRIES)
        yield judging_by(executor, warn, TASK_BUNDLES, partial(_check_scheduler, client))


def _check_scheduler(client: Client) -> None:
    """Raise `ConnectionError` if the scheduler is gone. Dask may accept tasks then, and never finish them."""
    connection = client.scheduler_comm
    if connection is None or connection.closed():
        raise ConnectionError


def _check_workers(client: Client, address: str) -> None:
    """Raise `MissingData` if a worker does not have this version of pledger.

    Otherwise the worker would end at its first bundle, without any message.
    """
    versions = client.run(resolve_name, "pledger.base.version:VERSION", on_error="return")
    if not versions:
        raise MissingData("the Dask scheduler at {address} has no workers", address)
    for worker, answer in versions.items():
        if answer != VERSION:
            raise MissingData(
                "the Dask worker {worker} does not have pledger {version}: install it there",
                worker=worker,
                version=VERSION,
            )
