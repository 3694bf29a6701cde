"""Runs work that takes too long for a single page request: signing, sending, and questions to the node.

Only one piece of work runs at a time. A page shows the progress, and then the result. The work continues if
the user closes the browser tab.
"""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field

from cli.office.web.answers import Answer
from cli.terminal.news import news_text
from ledger.log.layout import Progress
from pledger.news import News
from pledger.protocol.environment import CancelSwitch

KEPT = 20
"""Number of finished pieces of work whose pages can still be opened."""


@dataclass(slots=True, kw_only=True)
class Work:
    """A piece of work with progress, messages and result.

    `Session` shows messages through this object, as a `Screen`.
    """

    number: int
    title: str
    """The description of the work that pages show."""
    label: str = ""
    done: int = 0
    total: int = 0
    remarks: list[str] = field(default_factory=list)
    """Messages for the user from the running work."""
    cancel: CancelSwitch = field(default_factory=CancelSwitch)
    """Lets another thread cancel the requests to nodes."""
    result: Future[Answer] = field(default_factory=Future)

    @property
    def is_running(self) -> bool:
        """Whether the work has not ended yet."""
        return not self.result.done()

    def wait(self, time_s: float) -> bool:
        """Wait up to ``time_s`` seconds for the end of the work; return whether the work has ended."""
        return bool(wait([self.result], time_s).done)

    def tell(self, *news: News) -> None:
        """Add news that the job's result page will show."""
        self.remarks += map(news_text, news)

    @contextlib.contextmanager
    def progress(self) -> Iterator[Progress]:
        """Yield a function that updates the progress bar."""

        def step(label: str, done: int, total: int) -> None:
            """Store the name of the current step, and how much of the step is done."""
            self.label, self.done, self.total = label, done, total

        yield step


class Worker:
    """Runs pieces of work in a thread, one after the other."""

    def __init__(self) -> None:
        """Create a worker without work. The thread starts with the first piece of work."""
        self._pool = ThreadPoolExecutor(1, "office")
        self._count = 0
        self.all: dict[int, Work] = {}
        self._aside = Work(number=0, title="")
        self._aside_end: Future[None] | None = None

    @property
    def running(self) -> Work | None:
        """The background job that is running now; None if there is none."""
        return next((work for work in list(self.all.values()) if work.is_running), None)

    @property
    def is_busy_aside(self) -> bool:
        """Whether a background job without a page is running."""
        return self._aside_end is not None and not self._aside_end.done()

    def begin(self, title: str, do: Callable[[Work], Answer]) -> Work:
        """Queue ``do`` to run in the worker's thread after earlier jobs; return the job, for its page.

        The work uses the language of the current request.
        """
        self.cancel_background()
        self._count += 1
        work = self.all[self._count] = Work(number=self._count, title=title)
        for old in [finished for finished in self.all.values() if not finished.is_running][:-KEPT]:
            del self.all[old.number]
        work.result = self._pool.submit(contextvars.copy_context().run, do, work)
        return work

    def begin_aside(self, do: Callable[[Work], None]) -> None:
        """Run a background job that has no page. `cancel_background` cancels the job's requests to nodes.

        Does nothing while another background job is running.
        """
        if not self.is_busy_aside:
            self._aside = Work(number=0, title="")
            self._aside_end = self._pool.submit(do, self._aside)

    def wait_aside(self, time_s: float) -> None:
        """Wait up to ``time_s`` seconds for the end of the background job."""
        if self._aside_end is not None:
            wait([self._aside_end], time_s)

    def cancel_background(self) -> None:
        """Cancel the requests of the background job, so that no user has to wait for the job."""
        self._aside.cancel.cancel()

    def close(self) -> None:
        """Wait until the running work has ended. New work cannot begin after that."""
        self.cancel_background()
        self._pool.shutdown(cancel_futures=True)
