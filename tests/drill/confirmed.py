"""Keeps the list of all that the district's node has confirmed, and looks for it after each repair.

Clerks, families and the registrar act in the drill's own process, so the drill sees the headers of their
answers. The list is checked by requests that use no workspace, before any clerk's computer sends anything.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import patch

from pledger.client import http_exchange
from pledger.protocol.entries import BATCH_PATH, ENTRIES_PATH
from pledger.protocol.messages import UNSAVED, Request, Response
from pledger.protocol.signed_request import REQUESTS_PATH
from tests.drill.pauses import Repair


@dataclass
class Answers:
    """Whether the last successful answer to a submission, and to a signed request, has lacked `UNSAVED`."""

    is_entry_confirmed: bool = False
    is_request_confirmed: bool = False


@contextmanager
def watched_answers() -> Iterator[Answers]:
    """Read the headers of all answers that this process gets in the block."""
    answers = Answers()
    exchange = http_exchange.exchange

    async def watch(session: Any, url: str, request: Request) -> Response:
        response = await exchange(session, url, request)
        is_confirmed = response.is_success and UNSAVED not in response.headers
        if request.method == "POST" and request.path in (ENTRIES_PATH, BATCH_PATH):
            answers.is_entry_confirmed = is_confirmed
        elif request.path == REQUESTS_PATH and response.is_success:
            answers.is_request_confirmed = is_confirmed
        return response

    with patch.object(http_exchange, "exchange", watch):
        yield answers


@dataclass(frozen=True, slots=True, kw_only=True)
class Excuses:
    """What the unmended accidents allow. By default a promise ends only if the operator gives it up."""

    may_pause: bool = True
    may_lose: bool = False
    """Whether a pause is excuse enough, because no partner need have everything."""
    may_go_unnoticed: bool = False
    """Whether the whole machine has gone back, and no partner need know better."""
    needs_resending: bool = False
    """Whether the node may lack the work of staff until their computers have connected."""
    losses: frozenset[str] = frozenset()
    """The causes for which the node may pause without a plan."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Promise:
    """Something that the node has confirmed."""

    is_kept: Callable[[], bool]
    is_paused: Callable[[], bool]
    """Whether the node still has it, and only waits for the family to confirm it."""
    is_resent: bool
    """Whether a computer of the staff sends it again."""


@dataclass
class ConfirmedList:
    """The promises of the district's node, by a text that says what was promised."""

    note: Callable[[str], None]
    excuses: Callable[[], Excuses] | None = None
    """Nothing is promised without it."""
    found: list[str] = field(default_factory=list)
    """The promises that were found after a repair."""
    _promises: dict[str, Promise] = field(default_factory=dict)

    def add(
        self,
        text: str,
        is_kept: Callable[[], bool],
        *,
        is_paused: Callable[[], bool] = lambda: False,
        is_resent: bool = False,
    ) -> None:
        if self.excuses:
            self._promises[text] = Promise(is_kept=is_kept, is_paused=is_paused, is_resent=is_resent)
            self.note(f"confirmed: {text}")

    def release(self, text: str) -> None:
        """End a promise before a request against it is sent: that may act, and get no answer."""
        self._promises.pop(text, None)

    def check(self, repair: Repair | None, excuses: Excuses, *, has_paused: bool, is_mended: bool) -> None:
        """Assert that the node keeps every promise that no excuse covers.

        ``repair`` has just opened its era. ``is_mended`` says that all computers have resent their work.
        """
        assert excuses.may_pause or not has_paused, "families are paused, although nothing was in doubt"
        may_lose = has_paused and (excuses.may_lose or bool(repair and repair.gives_up))
        for text, promise in list(self._promises.items()):
            if promise.is_kept():
                self.found += [text] if repair else []
            elif has_paused and promise.is_paused():
                self.release(text)
            elif promise.is_resent and excuses.needs_resending and not is_mended:
                if may_lose:
                    self.release(text)
            else:
                how = "although no partner was given up" if has_paused else "without a pause"
                assert may_lose or excuses.may_go_unnoticed, f"confirmed, and lost {how}: {text}"
                self.note(f"lost, {'with a pause' if has_paused else 'unnoticed'}: {text}")
                self.release(text)
                if repair:
                    repair.has_lost = True
        self.note(f"the list of what was confirmed is checked: {len(self._promises)} left")
