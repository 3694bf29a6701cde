"""Runs background jobs that take too long for a single page request: signing, sending, and querying the node.

Only one job runs at a time. A page shows the progress, and then the result. The job continues if the user
closes the browser tab.
"""

import contextlib
import contextvars
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field

from cli.office.web.errors import news_line, page_about
from cli.office.web.responses import Answer
from ledger.log.layout import Progress
from pledger.news import News
from pledger.protocol.environment import CancelSwitch

KEPT = 20
"""Number of finished jobs whose result pages can still be opened."""
_ON_EVERY_PAGE = ("node.unsaved", "node.saved")
"""News that needs no remark, because every page shows the present state."""


@dataclass(slots=True, kw_only=True)
class Work:
    """A background job with its progress, messages and result.

    It implements `Screen`, so a `Session` reports its messages and progress to this object.
    """

    number: int
    title: str
    """The description of the work that pages show."""
    label: str = ""
    done: int = 0
    total: int = 0
    remarks: list[str] = field(default_factory=list)
    """Messages for the user from the running work."""
    failures: set[str] = field(default_factory=set)
    """Those of the ``remarks`` that only say that a request to the node has failed."""
    cancel: CancelSwitch = field(default_factory=CancelSwitch)
    """Lets another thread cancel the requests to nodes."""
    result: Future[Answer] = field(default_factory=Future)

    @property
    def is_running(self) -> bool:
        """Whether the job is queued or still running."""
        return not self.result.done()

    def wait(self, time_s: float) -> bool:
        """Wait up to ``time_s`` seconds for the end of the work; return whether the work has ended."""
        return bool(wait([self.result], time_s).done)

    def tell(self, *news: News) -> None:
        """Add messages that the job's result page will show."""
        self.remarks += [news_line(item) for item in news if item.code not in _ON_EVERY_PAGE]
        self.failures.update(news_line(item) for item in news if item.code == "node.not_asked")

    @contextlib.contextmanager
    def progress(self) -> Iterator[Progress]:
        """Yield a function that updates the progress bar."""

        def step(label: str, done: int, total: int) -> None:
            self.label = label
            self.done = done
            self.total = total

        try:
            yield step
        finally:
            step("", 0, 0)  # a full bar would say that the whole job is done


def _answer_of(do: Callable[[Work], Answer], work: Work) -> Answer:
    try:
        return do(work)
    except Exception as error:  # noqa: BLE001 - the page describes the error, and the user can go on
        return page_about(error)


class Worker:
    """Runs background jobs in one thread, one after the other."""

    def __init__(self) -> None:
        """Create an idle worker. Its thread starts with the first job."""
        self._pool = ThreadPoolExecutor(1, "office")
        self._count = 0
        self.all: dict[int, Work] = {}
        self._silent = Work(number=0, title="")
        self._silent_end: Future[None] | None = None

    @property
    def running(self) -> Work | None:
        """The background job that is running now; None if there is none."""
        return next((work for work in list(self.all.values()) if work.is_running), None)

    @property
    def is_silent_running(self) -> bool:
        """Whether a background job without a page is running."""
        return self._silent_end is not None and not self._silent_end.done()

    def begin(self, title: str, do: Callable[[Work], Answer]) -> Work:
        """Queue ``do`` to run in the worker's thread after earlier jobs; return the job, for its page.

        The work uses the language of the current request.
        """
        self.cancel_silent()
        self._count += 1
        work = self.all[self._count] = Work(number=self._count, title=title)
        for old in [finished for finished in list(self.all.values()) if not finished.is_running][:-KEPT]:
            self.all.pop(old.number, None)
        work.result = self._pool.submit(contextvars.copy_context().run, _answer_of, do, work)
        return work

    def forget_pages(self, is_obsolete: Callable[[Answer], bool]) -> None:
        """Drop the finished jobs whose result is obsolete."""
        for work in list(self.all.values()):
            if not (work.is_running or work.result.cancelled()) and is_obsolete(work.result.result()):
                self.all.pop(work.number, None)

    def begin_silent(self, do: Callable[[Work], None]) -> None:
        """Run a background job that has no page. `cancel_silent` cancels the job's requests to nodes.

        Does nothing while another background job is running.
        """
        if not self.is_silent_running:
            self._silent = Work(number=0, title="")
            self._silent_end = self._pool.submit(do, self._silent)

    def wait_for_silent(self, time_s: float) -> None:
        """Wait up to ``time_s`` seconds for the job started by `begin_silent` to finish."""
        if self._silent_end is not None:
            wait([self._silent_end], time_s)

    def cancel_silent(self) -> None:
        """Cancel the requests of the job started by `begin_silent`, so that no user has to wait for it."""
        self._silent.cancel.cancel()

    def close(self) -> None:
        """Wait for the running job to finish, and drop the queued jobs. No job can be started afterwards."""
        self.cancel_silent()
        self._pool.shutdown(cancel_futures=True)
