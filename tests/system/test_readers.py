"""Parents visit through nginx while things are withdrawn, and node, readers and PostgreSQL fail in turn.

The promise: no answer shows what had been withdrawn before its request began. Each answered visit is in its
slip's hours or its link's count, and nothing more is stored. A seed fixes the steps, but not the timing.
"""

import http.client
import itertools
import os
import random
import re
import signal
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ledger.origin import Place
from ledger.records.record import Record
from ledger.records.requests import KEY_KIND
from ledger.records.slip import slip_key
from node.records.family.stored_links import Link, link_table
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import Request, Response
from pledger.protocol.release import RELEASE_HEADER
from tests.support.agencies import DEADLINE_S, Nodes, mark, records_of, wait_for
from tests.support.family_client import ask_family
from tests.support.links import OF_FAMILY, LinkReader, terms
from tests.support.memory_ledger import DAY, HOUR, record, seed
from tests.support.nginx import nginx
from tests.support.operator_commands import accept, founded, say
from tests.support.ports import free_ports
from tests.support.postgres_server import PostgresServer
from tests.support.procedures import drive, send
from tests.support.raw_requests import ask_staff
from tests.support.school import MARKS, Parent, School, opened
from tests.support.staff_requests import HOUR_MS, NOW_MS, Person

pytestmark = pytest.mark.slow

WITHDRAWALS = ("end_slip", "end_link", "say_no", "ask_to_erase", "destroy", "revoke")
FAULTS = (
    "kill_node",
    "kill_reader",
    "kill_database",
    "freeze_node",
    "freeze_reader",
    "freeze_database",
    "repair",
)
SUBJECTS = ("art", "music")
VISITORS = 2
READER_BYTES_MAX = 120_000_000
TLS = ssl._create_unverified_context()


def now_ms() -> int:
    return time.time_ns() // 1_000_000


@dataclass(kw_only=True)
class Family:
    """A pupil with a slip and a link, and what the drill knows of them."""

    name: str
    parent: Parent
    link: LinkReader
    marks: list[Record]
    withdrawn: set[tuple[str, str]] = field(default_factory=set)
    """Action and subject of each mark that must not be shown any more."""
    sent: list[tuple[str, int]] = field(default_factory=list)
    """Action and hour of each visit."""
    answered: list[tuple[str, int]] = field(default_factory=list)
    is_ended: bool = False

    def withdraw(self, *actions: str, subjects: Sequence[str] = SUBJECTS) -> None:
        self.withdrawn = self.withdrawn | set(itertools.product(actions, subjects))


def new_family(school: School, name: str) -> Family:
    """Enrol a pupil whose parent has visited long ago. Each slip is printed by a clerk of its own."""
    agency, drawn = school.agency, seed(name)[:16]
    marks = [mark(name, subject) for subject in SUBJECTS]
    printed = slip_key(drawn)
    fields: dict[str, Any] = {"made_by": "agency", "holder": "guardian", "scope": "full"}
    slip = record(KEY_KIND, pseudonym=name, printed=printed, key=printed.public_key.hex(), **fields)
    school.take(
        agency.entry([*records_of(name)[:2], *marks]), agency.grant(name), agency.entry([slip], by=name)
    )
    parent = opened(Parent(agency, school.node, seed=drawn))
    parent.see()
    return Family(name=name, parent=parent, link=LinkReader(agency, school.node, secret=drawn), marks=marks)


class Drill:
    """A node, two readers, and the steps that a seed can draw."""

    proxy: int

    def __init__(self, folder: Path, nodes: Nodes, postgres: PostgresServer, number: int, steps: int) -> None:
        self.nodes = nodes
        self.postgres = postgres
        self.chance = random.Random(number)
        self.agency = agency = founded(folder, publish_interval_s=0.2, pull_interval_s=1.0)["district"]
        postgres.keep(agency.directory)
        agency.change_config("proxies = []", 'proxies = ["127.0.0.1"]')
        self.school = school = School(agency, agency.node())
        with closing(school.node):
            school.take(agency.grant("clerk"), agency.grant("deputy", role="deputy_head"))
            school.node.records.enter_journal(NOW_MS)
            self.families = [new_family(school, f"pupil {index}") for index in range(steps + 1)]
            self.rare = [new_family(school, f"rare {index}") for index in range(steps)]
            """Each visits only once, so that no later visit makes up for a lost note."""
            school.node.records.enter_journal(NOW_MS + 2 * HOUR_MS)
        self.target, *self.untouched = self.families
        self.readers = {
            port: nodes.start(agency, "--reader", str(port), wait=False) for port in free_ports(2)
        }
        self.node = nodes.start(agency)
        self.sealing_key = bytes.fromhex(agency.status()["sealing_key"])
        self.frozen_port: int | None = None

    def post(self, port: int, timeout_s: float, request: Request) -> Response:
        """Send a request from any of many addresses; raise `OSError` if the page would try again."""
        source = (f"127.0.0.{random.randrange(2, 200)}", 0)
        connect: Any = partial(http.client.HTTPSConnection, context=TLS)
        if port != self.proxy:
            connect = http.client.HTTPConnection
        with closing(connect("127.0.0.1", port, timeout=timeout_s, source_address=source)) as connection:
            headers = {**request.headers, RELEASE_HEADER: request.release}
            connection.request("POST", request.path, request.body, headers)
            answer = connection.getresponse()
            if answer.status in (409, 429, 502, 503, 504):
                raise ConnectionError(answer.status)
            return Response(
                status=answer.status, body=answer.read(), content_type=answer.headers["Content-Type"]
            )

    def ask(self, port: int, by: Person, action: str, timeout_s: float = DEADLINE_S, **arguments: Any) -> Any:
        asker = replace(by.asker(), now_ms=now_ms(), sealing_key=self.sealing_key)
        ask = ask_family if isinstance(by, Parent | LinkReader) else ask_staff
        return drive(ask(action, arguments, asker), partial(self.post, port, timeout_s))

    def change(self, by: Person, action: str, **arguments: Any) -> None:
        """Make a request that only the node answers. A frozen reader would hold a family up for long."""
        may_wait = self.frozen_port and isinstance(by, Parent)
        self.ask(self.agency.port if may_wait else self.proxy, by, action, **arguments)

    def visit(self, port: int, family: Family, action: str, timeout_s: float = DEADLINE_S) -> bool:
        """Open a page or a link, and judge the answer; return whether there was an answer."""
        withdrawn, hour = family.withdrawn, now_ms() // HOUR_MS
        family.sent.append((action, hour))
        try:
            answer = self.ask(port, family.parent if action == "see" else family.link, action, timeout_s)
        except OSError, http.client.HTTPException:
            return False
        visible = (found for found in answer.get("records", ()) if not found.get("is_hidden"))
        shown = {(action, found["fields"].get("subject_title")) for found in visible}
        assert not shown & withdrawn, f"{family.name}: shown although withdrawn"
        if family in self.untouched:
            assert shown >= {(action, subject) for subject in SUBJECTS}, f"{family.name}: a mark is missing"
        if not (answer.get("ended") or answer.get("waits")):
            family.answered.append((action, answer.get("visits", [hour])[-1]))
        return True

    def ask_each_reader(self, actions: Sequence[str] = ("shown", "see")) -> None:
        """Ask the readers themselves until they answer, so that the node cannot keep the promise for them."""
        for port, action in itertools.product(self.readers.keys() - {self.frozen_port}, actions):
            wait_for(partial(self.visit, port, self.target, action), f"a reader to answer {action}")

    @contextmanager
    def visitors(self) -> Iterator[None]:
        """Let parents visit through nginx, mostly those about whom something is being withdrawn."""
        is_over = threading.Event()

        def keep_visiting() -> None:
            while not is_over.wait(0.03):
                family = random.choice([self.target, random.choice(self.families)])
                self.visit(self.proxy, family, random.choice(["see", "shown"]))

        with ThreadPoolExecutor(VISITORS) as pool:
            visiting = [pool.submit(keep_visiting) for _ in range(VISITORS)]
            try:
                yield
            finally:
                is_over.set()
            for visitor in visiting:
                visitor.result()

    def count_answers(self, port: int) -> float:
        with HttpClient(f"http://127.0.0.1:{port}") as client:
            metrics = client.run(send("GET", "/metrics")).body.decode()
        return float(re.findall(r'outcome="answered"} (.*)', metrics)[0])

    def run(self, steps: Sequence[str]) -> None:
        for reader in self.readers.values():
            self.nodes.wait_ready(reader)
        for family in self.families:
            asked = terms(family.link.secret, *family.marks, days=now_ms() // HOUR_MS // 24 - DAY + 2)
            self.change(family.parent, "link", **OF_FAMILY, **asked)
        with self.visitors():
            wait_for(
                lambda: all(map(self.count_answers, self.readers)), "both readers to answer through nginx"
            )
            for step, rare in zip(steps, self.rare, strict=True):
                self.target = self.untouched.pop()
                self.ask_each_reader()
                wait_for(
                    partial(self.visit, self.chance.choice([*self.readers]), rare, "see"), "a rare visit"
                )
                getattr(self, step)()
                wait_for(partial(self.visit, self.agency.port, self.families[0], "see"), "the node")
                self.ask_each_reader(["see"] if step == "repair_loss" else ["shown", "see"])
        for reader in self.readers.values():
            [kilobytes] = re.findall(
                r"VmRSS:\s+(\d+)", Path(f"/proc/{reader.process.pid}/status").read_text()
            )
            assert int(kilobytes) * 1024 <= READER_BYTES_MAX
            reader.kill()
        self.node.kill()
        assert not [event for event in self.node.events() if event["event"] == "unforeseen"]

    def check_stored(self) -> None:
        """Compare the database with the visits. A visit whose answer was lost may have been noted too."""
        everybody = [*self.families, *self.rare]
        with closing(self.agency.node()) as node:
            database, journal = node.stores.database, node.stores.journal
            links = link_table(database, node.stores.data_keys).find("TRUE", columns="key")
            openings = {key: Link.of(*parts).openings for parts, key in links}
            for family in everybody:
                pupil = family.marks[0].pseudonym
                least, most = (_hours(visits, "shown") for visits in (family.answered, family.sent))
                assert len(least) <= openings.get(family.link.signer.public_key, 0) <= len(most), family.name
                stored, _ = journal._stored_visits(journal._tag(pupil, "slip", family.parent.slip))
                possible = range(min(_hours(family.sent, "see")), now_ms() // HOUR_MS + 1)
                assert family.is_ended or {*_hours(family.answered, "see")} <= {*stored.hours}, family.name
                assert {*stored.hours} <= {HOUR, *possible}, family.name
                held = node.records.requests.portfolios.of(pupil).live.values()
                assert "access" not in {found.kind for found in held}, family.name
            assert database.value("SELECT count(*) FROM visits") == sum(not one.is_ended for one in everybody)

    # Withdrawals. Each counts from the moment at which the node has confirmed it.

    def end_slip(self) -> None:
        slip = {"pseudonym": self.target.marks[0].pseudonym, "slip": self.target.parent.slip}
        self.change(self.school.person(), "end_slip", **slip, reason="court")
        self.target.withdraw("see", "shown")
        self.target.is_ended = True

    def end_link(self) -> None:
        self.change(self.target.parent, "end_link", key=self.target.link.signer.public_key)
        self.target.withdraw("shown")

    def say_no(self) -> None:
        self.change(self.target.parent, "restrict", scope="showing")
        self.target.withdraw("shown")

    def ask_to_erase(self) -> None:
        self.change(self.target.parent, "erase", **MARKS)
        self.target.withdraw("see", "shown")

    def destroy(self) -> None:
        wrong = self.target.marks[0]
        hidden = record(
            pseudonym=self.target.name, supersedes=wrong.hash, period=wrong.period, reason_code="misfiled"
        )
        accept(self.agency, self.agency.entry([hidden]))
        self.target.withdraw("see", "shown", subjects=SUBJECTS[:1])
        self.change(self.school.person("deputy"), "confirm", request=hidden.hash)

    def revoke(self) -> None:
        accept(self.agency, self.agency.revoke(self.target.name, Place(1, 0)))
        self.target.withdraw("see", "shown")

    # Faults.

    def repair(self, reason: str = "key_lost") -> None:
        era = self.agency.status()["era"]
        say("repair", "--reason", reason, "--rotate", "sealing", "--yes", "--dir", self.agency.directory)
        assert self.agency.status()["era"] == era + 1
        self.sealing_key = bytes.fromhex(self.agency.status()["sealing_key"])

    def repair_theft(self) -> None:
        self.repair("key_stolen")

    def repair_loss(self) -> None:
        """Nothing may be shown until the school has resent its requests, so this step comes last."""
        self.repair("restored")
        for family in self.families:
            family.withdraw("see", "shown")

    def kill_node(self) -> None:
        self.node.kill()
        self.node = self.nodes.start(self.agency)

    def kill_reader(self) -> None:
        port = self.chance.choice([*self.readers])
        self.readers[port].kill()
        getattr(self, self.chance.choice(WITHDRAWALS))()
        self.readers[port] = self.nodes.start(self.agency, "--reader", str(port))

    def kill_database(self) -> None:
        self.postgres.kill()
        self.postgres.start()

    def freeze_node(self) -> None:
        with _frozen(self.node.process.send_signal):
            wait_for(lambda: not any(self.visit(port, self.target, "see", 2) for port in self.readers), "503")

    def freeze_reader(self) -> None:
        self.frozen_port = self.chance.choice([*self.readers])
        with _frozen(self.readers[self.frozen_port].process.send_signal):
            getattr(self, self.chance.choice(WITHDRAWALS))()
            self.ask_each_reader()
        self.frozen_port = None

    def freeze_both_readers(self) -> None:
        """Wait until nginx gives up on a reader, and asks the node."""
        first, second = (reader.process.send_signal for reader in self.readers.values())
        with _frozen(first), _frozen(second):
            assert self.visit(self.proxy, self.target, "shown")

    def freeze_database(self) -> None:
        with _frozen(self.postgres.send_signal):
            assert not any(self.visit(port, self.target, "see", 0.5) for port in self.readers)


def _hours(visits: Sequence[tuple[str, int]], action: str) -> list[int]:
    return [hour for name, hour in visits if name == action]


@contextmanager
def _frozen(send_signal: Callable[[int], None]) -> Iterator[None]:
    send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        send_signal(signal.SIGCONT)


def drawn_steps(number: int, steps: Sequence[str]) -> list[str]:
    return random.Random(number).sample(steps, len(steps))


def play(folder: Path, nodes: Nodes, postgres: PostgresServer, number: int, steps: Sequence[str]) -> None:
    print(f"seed {number}: {' '.join(steps)}")  # noqa: T201
    drill = Drill(folder, nodes, postgres, number, len(steps))
    with nginx(folder, drill.agency.port, [*drill.readers]) as drill.proxy:
        drill.run(steps)
    drill.check_stored()


def test_nothing_withdrawn_is_shown_and_each_visit_is_noted(
    tmp_path: Path, nodes: Nodes, postgres: PostgresServer
) -> None:
    steps = drawn_steps(0, [*WITHDRAWALS, "repair", "freeze_reader", "kill_database"])
    play(tmp_path, nodes, postgres, 0, steps)


@pytest.mark.long
def test_the_promise_holds_through_every_fault(
    tmp_path: Path, nodes: Nodes, postgres: PostgresServer
) -> None:
    number = int(os.environ.get("READERS_SEED", "1"))
    steps = drawn_steps(number, [*WITHDRAWALS * 3, *FAULTS * 2, "freeze_both_readers"])
    play(tmp_path, nodes, postgres, number, [*steps, "repair_theft", "say_no", "repair_loss"])
