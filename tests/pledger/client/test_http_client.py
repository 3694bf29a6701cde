"""`HttpClient` runs procedures from synchronous code."""

from __future__ import annotations

import signal

from pledger.client.http_client import HttpClient
from pledger.protocol.messages import Procedure


class _Answer:
    written = 0

    def __repr__(self) -> str:
        self.written += 1
        return ""


def test_an_answer_is_not_written_out_for_the_signal_handler() -> None:
    """Python formats the signal handler, and with it the task's result, when it reports the handler."""

    def ask() -> Procedure[_Answer]:
        yield from ()
        return _Answer()

    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with HttpClient("http://127.0.0.1:1") as client:
            assert client.run(ask()).written == 0
    finally:
        signal.signal(signal.SIGINT, before)
