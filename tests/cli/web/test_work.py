"""Pieces of work, begun by one thread and asked about by another."""

from __future__ import annotations

from cli.web.work import Work, Worker


def test_what_runs_can_be_asked_while_something_begins() -> None:
    """A page is made, and the look whether anybody still works comes in between."""
    worker = Worker()

    class InterruptingWork(Work):
        @property
        def is_running(self) -> bool:
            worker.all[1] = Work(number=1, title="")
            return False

    worker.all[0] = InterruptingWork(number=0, title="")
    assert worker.running is None
    worker.close()
