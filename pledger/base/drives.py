"""Limits the wait for a removable drive or a network drive.

If a drive hangs, each call that touches it blocks, and nothing interrupts that call. So the call runs in a
thread, which is left behind when the time is up.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path

from pledger.base import system

SLOWEST_BYTES_PER_S = 100_000
"""A drive that is slower than this counts as hanging."""

_left_behind = dict[Path, threading.Thread]()


def on_drive[Result](
    folder: Path, work: Callable[[], Result], *, patience_s: int | None = None, size_bytes: int = 0
) -> Result:
    """Return the result of ``work``, which uses a folder's drive; raise `StoreError` if that takes too long.

    The limit is ``patience_s``, by default `system.DISK_ANSWER_S`, plus the time to move ``size_bytes``. Work
    that was given up may still finish later. Until then, all further work for the folder fails at once.
    """
    seconds = (patience_s or system.DISK_ANSWER_S) + size_bytes // SLOWEST_BYTES_PER_S
    if (earlier := _left_behind.get(folder)) and earlier.is_alive():
        raise system.silent_disk_error(folder, seconds)
    outcome = Future[Result]()

    def run() -> None:
        try:
            outcome.set_result(work())
        except BaseException as error:  # noqa: BLE001 - the waiting thread raises it
            outcome.set_exception(error)

    thread = threading.Thread(target=run, name="drive", daemon=True)
    thread.start()
    thread.join(seconds)
    if not outcome.done():
        _left_behind[folder] = thread
        raise system.silent_disk_error(folder, seconds)
    return outcome.result()
