"""Measures a served node while a slip and a stranger send their costliest requests without pause.

The portfolio has the term marks of eleven school years, each from a class list of its own, and all that the
slip's limits allow. Meanwhile a clerk appends marks, and a second agency asks for cosignatures. The nodes run
in threads of this process, so that the turns of the visitors can be watched.
"""

import asyncio
import contextlib
import gc
import itertools
import logging
import os
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from email.utils import formatdate
from pathlib import Path
from typing import Any
from unittest import mock

import aiohttp

from cli.main import GC_THRESHOLDS
from ledger import crypto
from ledger.records.family import OPEN_DOMAIN
from ledger.records.portfolio import add, portfolio_records
from ledger.records.record import Record
from ledger.records.slip import LINK_RECORDS_MAX
from node.records.family.links import LINKS_MAX
from node.records.family.slip_limits import CHANGES_A_YEAR, LIVE_MAX
from node.scheduler import Scheduler
from node.service.service import Service
from node.witness.witness import ADD_CHECKPOINT_PATH
from pledger.base.version import VERSION
from pledger.protocol.entries import BATCH_MAX, BATCH_PATH, ENTRIES_PATH, format_batch
from pledger.protocol.messages import Request, Response
from pledger.protocol.release import RELEASE_HEADER
from pledger.protocol.signed_request import (
    CHECK,
    REQUESTS_PATH,
    Action,
    OfFamily,
    check_of,
    format_request,
)
from tests.support.agencies import Agency, Nodes, found_agencies, mark, records_of
from tests.support.links import OF_FAMILY, LinkReader, terms
from tests.support.memory_ledger import HOUR, seed
from tests.support.rest import at_rest
from tests.support.school import ANNA, SHARED, Parent, School, opened
from tests.support.staff_requests import HOUR_MS, NOW_MS, Person
from tools.bench import filled
from tools.bench.measuring import Measurement, Size

AGENCIES = ("district", "sport")
MARKS = {"full": 11 * 4 * 14, "quick": 2 * LIVE_MAX}
"""Years, terms and subjects. All marks name the same year here, so that none is past its last day."""
CLASS_SIZE = 35
FLOOD_S = {"full": 15.0, "quick": 2.0}
CONNECTIONS = 4
"""Of the slip, and of the stranger."""
CLERK = "127.0.2.1"
SLIP = "127.0.2.2"
STRANGER = "127.0.2.3"
LAST_DIGITS = seed("the last digits")
LINK = seed("a link")[:16]

Sent = tuple[str, bytes | None]
"""The path of a request, and the body of a ``POST``."""


def prepare(scratch: Path, size: Size) -> None:
    """Found two agencies, and fill Anna's portfolio at the first."""
    agencies = found_agencies(
        scratch, AGENCIES, replication=True, publish_interval_s=1.0, pull_interval_s=1.0
    )
    filled.found(agencies["sport"]).close()
    agency = agencies["district"]
    school = School(agency, filled.found(agency))
    others = [f"pupil {number}" for number in range(CLASS_SIZE - 1)]
    school.enter(*ANNA, *(record for pupil in others for record in records_of(pupil)))
    marks = _marks_of("anna", size)
    for number, class_list in enumerate(
        zip(marks, *(_marks_of(pupil, size) for pupil in others), strict=True)
    ):
        school.enter(*class_list, number=1000 + number)
    parent = opened(school.print_slip("anna"))
    for number in range(LINKS_MAX):
        asked = terms(os.urandom(16) if number else LINK, *marks[:LINK_RECORDS_MAX], days=366)
        assert parent.ask("link", **OF_FAMILY, **asked) == {}
    _FastSlip(school, parent).use_up_limits(marks)
    for hour in range(4):  # a record enters the log an hour after the record that it ends
        school.node.records.enter_journal(NOW_MS + hour * HOUR_MS)
    school.node.close()


def _marks_of(pupil: str, size: Size) -> list[Record]:
    return [mark(pupil, f"s{number}", number=1000 + number) for number in range(MARKS[size])]


class _FastSlip:
    """Has the node write a slip's requests, without reading the portfolio again for each."""

    def __init__(self, school: School, parent: Parent) -> None:
        self._requests = school.node.records.requests
        self._parent = parent
        self._portfolio = self._requests.portfolios.of(ANNA[0].pseudonym)

    def use_up_limits(self, marks: Sequence[Record]) -> None:
        for number in range(CHANGES_A_YEAR - LIVE_MAX):
            self.ask("withdraw", record=self.ask("allow", **SHARED | {"share": f"{number:064x}"}))
        for year in range(2026, 2026 + LIVE_MAX):
            self.ask("erase", kinds=["subject_result"], period=f"{year}/{year + 1}")
        for _ in range(CHANGES_A_YEAR):
            self.ask("withdraw", record=self.ask("restrict", scope="showing"))
        for record in marks:
            self.ask("dispute", record=record.hash, reason="wrong_fact")
        for record in marks[:LIVE_MAX]:
            self.ask("dispute", record=record.hash, reason="wrong_fact", right="4")
        for digits in [*(os.urandom(32) for _ in range(CHANGES_A_YEAR - 2)), LAST_DIGITS]:
            new = crypto.SigningKey(digits)
            self.ask(
                "open",
                key=new.public_key,
                key_signature=new.sign(OPEN_DOMAIN + self._parent.signer.public_key),
            )
            self._parent.own = new

    def ask(self, name: str, **arguments: Any) -> bytes:
        """Return the hash of the record that the node has written."""
        asked = self._parent.sign(OfFamily(name=name, arguments=arguments))
        held = portfolio_records(self._portfolio)
        answer = self._requests.families._write_requested(asked, self._portfolio, held, HOUR)
        assert answer and "limit" not in answer, (name, answer)
        written = self._requests.stores.journal.pending()[-1]
        self._portfolio = add(self._portfolio, written)
        return written.hash


def works(scratch: Path, size: Size) -> Iterator[Measurement]:
    """Yield the longest hold of the thread, and how many turns an append and a cosignature waited for."""
    agencies = filled.reopened(scratch, AGENCIES)
    nodes = Nodes()
    watch = _Watch()
    logging.getLogger("pledger").addHandler(logging.NullHandler())
    gc.set_threshold(*GC_THRESHOLDS)  # as in `pledger node run`
    gc.freeze()
    try:
        with watch.watching():
            at_rest([nodes.serve(agencies[name], is_vouched=True) for name in AGENCIES], deadline_s=300)
            filled.wait_replicated(agencies["district"])
            asyncio.run(_flood(agencies["district"], agencies["sport"], FLOOD_S[size]))
    finally:
        nodes.end()
    lines = (
        ("longest hold of the thread by a slip", "s", 0.2, watch.holds_s[SLIP]),
        ("longest hold of the thread by a stranger", "s", 0.2, watch.holds_s[STRANGER]),
        ("an append waits behind at most", "requests", 1, watch.waits[ENTRIES_PATH]),
        ("a cosignature waits behind at most", "requests", 1, watch.waits[ADD_CHECKPOINT_PATH]),
    )
    for name, unit, goal, figures in lines:
        yield Measurement(
            name=f"in a flood, {name}",
            unit=unit,
            ours=lambda figures=figures: max(figures),
            goal=goal,
            at_least=False,
            rounds=1,
        )


@dataclass
class _Watch:
    """Notes the processor time of each turn, and the turns during each append and cosignature."""

    holds_s: dict[str, list[float]] = field(default_factory=lambda: {SLIP: [], STRANGER: []})
    waits: dict[str, list[int]] = field(default_factory=lambda: {ENTRIES_PATH: [], ADD_CHECKPOINT_PATH: []})
    begun: int = 0
    ended: int = 0

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        run_charged = Scheduler._run_charged
        answer = Service.answer

        def run_timed(turns: Scheduler, payer: Any, *call: Any) -> Any:
            holds_s = self.holds_s.get(payer.address.rpartition(" at ")[2])
            if holds_s is None:
                return run_charged(turns, payer, *call)
            self.begun += 1
            start_s = time.thread_time()
            try:
                return run_charged(turns, payer, *call)
            finally:
                holds_s.append(time.thread_time() - start_s)
                self.ended += 1

        async def answer_counted(service: Service, request: Request) -> Response:
            before = self.ended
            is_flooded = service._node.config.agency == "district"
            response = await answer(service, request)
            if is_flooded and self.begun and request.path in self.waits and response.is_success:
                self.waits[request.path].append(self.begun - before)
            return response

        with (
            mock.patch.object(Scheduler, "_run_charged", run_timed),
            mock.patch.object(Service, "answer", answer_counted),
        ):
            yield


async def _flood(district: Agency, sport: Agency, seconds: float) -> None:
    """Let the slip, the stranger and the clerks of both agencies send for so long."""
    end_s = time.monotonic() + seconds
    numbers = itertools.count(10_000)

    def append() -> Sent:
        number = next(numbers)
        return ENTRIES_PATH, district.seal(
            district.entry([mark("pupil 0", f"s{number}", number=number)], number=number)
        )

    def grant() -> Sent:
        return ENTRIES_PATH, sport.seal(sport.grant(f"clerk {next(numbers)}"))

    slip = _of_slip(district)
    stranger = _of_stranger(district)
    await asyncio.gather(
        _send(district, CLERK, append, end_s, pause_s=0.1),
        _send(sport, CLERK, grant, end_s, pause_s=0.5),
        *(_send(district, SLIP, slip.__next__, end_s) for _ in range(CONNECTIONS)),
        *(_send(district, STRANGER, stranger.__next__, end_s) for _ in range(CONNECTIONS)),
    )


def _signed(person: Person, action: Action) -> Sent:
    request = format_request(person.sign(action, created_ms=time.time_ns() // 1_000_000))
    return REQUESTS_PATH, crypto.seal(crypto.SealPurpose.REQUEST, person.asker().sealing_key, request)


def _of_slip(agency: Agency) -> Iterator[Sent]:
    """Yield the slip's requests: the page with proofs, a link, a request beyond the limits, and an award."""
    parent = Parent(agency, None, own=crypto.SigningKey(LAST_DIGITS))  # type: ignore[arg-type]
    link = LinkReader(agency, None, secret=LINK)  # type: ignore[arg-type]
    while True:
        yield _signed(parent, OfFamily(name="see", arguments={"proofs": 1}))
        yield _signed(link, OfFamily(name="shown", arguments={}))
        yield _signed(parent, OfFamily(name="erase", arguments={"kinds": ["project"], "period": ""}))
        yield _signed(parent, OfFamily(name="award", arguments={"record": ANNA[2].hash, "lang": "en"}))


def _of_stranger(agency: Agency) -> Iterator[Sent]:
    """Yield the stranger's requests, with bodies nearly as large as the node reads from a stranger."""
    stranger = Person(agency, None, "stranger")  # type: ignore[arg-type]
    records = [mark("anna", f"s{number}", number=number) for number in range(300)]
    large = agency.seal(agency.entry(records, by="stranger"))
    batch = format_batch([agency.seal(agency.entry(records[:1], by="stranger"))] * (BATCH_MAX // 2))
    while True:
        yield _signed(stranger, CHECK.request(check_of(tuple(records))))
        yield _signed(stranger, OfFamily(name="slip_state", arguments={}))
        yield from ((ENTRIES_PATH, large), (BATCH_PATH, batch))
        for path in ("/award/status/1", "/v1/status", "/v1/heads", "/log/district/1/tile/entries/000"):
            yield path, None


async def _send(
    agency: Agency, address: str, draw: Callable[[], Sent], end_s: float, pause_s: float = 0.0
) -> None:
    """Send requests from an address, one after the other, until ``end_s``."""
    connector = aiohttp.TCPConnector(limit=1, local_addr=(address, 0))
    async with aiohttp.ClientSession(connector=connector) as session:
        while time.monotonic() < end_s:
            path, body = draw()
            headers = {"Date": formatdate(usegmt=True), RELEASE_HEADER: VERSION}
            method = "GET" if body is None else "POST"
            async with session.request(method, agency.url + path, data=body, headers=headers) as answer:
                text = await answer.read()
            assert answer.status == 200 or (address != CLERK and answer.status < 500), text
            assert answer.status != 413, "the body was not even read"
            await asyncio.sleep(pause_s)
