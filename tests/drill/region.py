"""The agencies' servers and the district's clerks, and the truth about what has happened to them."""

import os
import re
import shutil
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import patch

import trustme

from ledger.crypto import SigningKey
from ledger.errors import MissingData
from ledger.records.record import Record
from node.admin.server import install
from node.directory.stored_passphrase import store_passphrase
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import ProblemAnswer, Procedure
from pledger.protocol.procedures import fetch_kept_receipt
from pledger.protocol.resend import SLIPS, SlipsQuestion, confirm_slips
from pledger.protocol.signed_request import Asker, ask_read, ask_scopes
from pledger.protocol.submission import Submission
from pledger.workspace.store.folder import save_settings
from tests.drill.confirmed import ConfirmedList, watched_answers
from tests.drill.pauses import Pauses, read_plan
from tests.drill.program import Screen, trust_authority
from tests.drill.server import Server
from tests.drill.web_server import HOST, WebServer
from tests.support.agencies import DEADLINE_S, PASSPHRASE, Agency, _write_directory, wait_for
from tests.support.clerks import NOTICE, RESULTS, ROSTER, Clerk, clerk_of, give_names, other_marks
from tests.support.family_slips import ask_node
from tests.support.memory_ledger import World
from tests.support.operator_commands import write_secret
from tests.support.ports import free_ports
from tests.support.pupil_changes import at_work
from tests.support.staff_workspace import UNIT

NAMES = ("district", "sport", "centre", "exams", "music")
PUPILS = ("7a-01", "7a-02", "7b-01")
RIGHTS = "--role clerk --school school-1 --title Oakfield --kinds all --since 2024-01-01 --until 2099-01-01"
INTERVAL_S = 0.5
"""How often the nodes publish and pull, and how often the drill looks at them."""
OPENING_S = 15
"""How long a repaired node gets to open its era, before a clerk's computer connects."""
OLD_COPY = "may be an old copy"
"""What a clerk's computer says if it knows more of the log than the node does."""


@dataclass
class _Proxied(Agency):
    web: WebServer | None = None

    @property
    def url(self) -> str:
        assert self.web is not None
        return self.web.url


@dataclass(kw_only=True)
class Forgery:
    """An entry with a single record, which its author had no right to write."""

    name: str
    record: Record
    submission: Submission
    guardian: SigningKey
    """The key with which the thief wants to read the pupil's records."""
    last_answer: str = ""

    @property
    def entry_id(self) -> bytes:
        return self.submission.entry.header.entry_id


class Region(ExitStack):
    """A ledger at work. All its processes end with the ``with`` block."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder = folder
        self.transcript = list[str]()
        self.servers = list[Server]()
        """The agencies' own servers, without those that are gone for good. The district's is the first."""
        self.copies = list[Server]()
        self.gone = list[str]()
        self.away = list[Server]()
        """The partners that are off, and whose operators cannot be reached for days."""
        self.clerks = list[Clerk]()
        self.turned_away = list[Clerk]()
        """The applicants who never come back. Their grants wait in the registrar's outbox, and may follow."""
        self.accepted = set[str]()
        """The hashes of the marks for which a clerk has had a receipt."""
        self.orphans = dict[str, bytes]()
        """The accepted marks that are in no outbox, each with the id of its entry."""
        self.at_node = set[str]()
        """The orphans in the district's database."""
        self.backed_up = set[str]()
        """The orphans in a good backup."""
        self.loot = list[Server]()
        """The thieves' copies of the district's server."""
        self.hideouts = list[Server]()
        """The machines of the root key's thieves."""
        self.thieves = list[Clerk]()
        self.accomplices = list[SigningKey]()
        """The teachers whom the registrar has honestly admitted, and who sign for the thieves."""
        self.unsuspected = set[str]()
        """The keys of thieves and accomplices that the true registrar has granted or renewed."""
        self.forgeries = list[Forgery]()
        self.has_replicas = False
        self.has_left = False
        self.was_rolled_back = False
        self.prefers_clones_work = False
        self.has_read_of_old_copy = False
        """Whether a clerk has read `OLD_COPY` since the last repair."""
        self.confirmed = ConfirmedList(self.note)
        self.pauses = Pauses()
        self.numbers = count()
        self._began_s = time.monotonic()

    @property
    def district(self) -> Server:
        return self.servers[0]

    @property
    def machines(self) -> list[Server]:
        return [server for server in (*self.servers, *self.copies) if server.is_enabled]

    @property
    def partners(self) -> list[Server]:
        """The two agencies that follow the district in the roster, unless they are gone for good."""
        return self.servers[1:3]

    @property
    def is_replicated(self) -> bool:
        return self.has_replicas and bool(self.partners) and not self.has_left

    @property
    def members(self) -> list[Server]:
        return self.servers[1:] if self.has_left else self.servers

    @property
    def is_root_key_stolen(self) -> bool:
        return any(hideout.root_key == self.district.root_key for hideout in self.hideouts)

    def note(self, text: str) -> None:
        for line in text.replace(str(self.folder), "").splitlines():
            self.transcript.append(f"{time.monotonic() - self._began_s:5.1f} {line}")

    def found(
        self,
        agencies: int,
        *,
        has_tls: bool = False,
        has_replicas: bool = True,
        has_fresh_processes: bool = False,
        before_backups: Callable[[], None] = lambda: None,
    ) -> None:
        """Start the nodes, and give the district two clerks, a class with marks, a backup and snapshots."""
        self.has_replicas = has_replicas
        authority = self._new_authority() if has_tls else None
        for name, port in zip(NAMES, free_ports(agencies), strict=False):
            server = Server(
                agency=name,
                root=self.folder / name,
                port=port,
                web=WebServer(port, authority if name == "district" else None),
                root_key=self.folder / f"{name}.key",
                note=self.note,
                has_fresh_processes=has_fresh_processes,
            )
            self.callback(server.web.close)
            self.callback(server.power_off)
            self.servers.append(server)
        urls = {server.agency: server.web.url for server in self.servers}
        self.world = World(urls, opened=False, urls=urls)
        if self.world.roster.recovery_key:
            write_secret(self.folder / "recovery.key", "recovery", "recovery")
        for server in self.servers:
            self._install(server)
            server.configure(replication=has_replicas)
            server.systemctl("start")
        shutil.copytree(self.district.directory / "roster", self.folder / "founded" / "roster")
        wait_for(lambda: self.district.status()["is_sequencing"], "the district's first entry")
        first = self.hire()
        self.clerk_types(first, "import", first.file("class.csv", ROSTER), *NOTICE, "--yes")
        assert self.record(self.hire())
        before_backups()
        self.wait_for_rest()
        self._take_snapshot("early snapshot")
        for server in self.servers[:2]:
            assert server.back_up().code == 0
        self._take_snapshot("snapshot")
        self.transcript.clear()

    def _take_snapshot(self, name: str) -> None:
        with self.district.frozen():
            shutil.copytree(self.district.directory.parent, self.folder / name)

    def _new_authority(self) -> trustme.CA:
        authority = trustme.CA()
        authority.cert_pem.write_to_path(self.folder / "authority.pem")
        self.enter_context(patch.dict(os.environ, SSL_CERT_FILE=str(self.folder / "authority.pem")))
        trust_authority()
        return authority

    def _agency(self, server: Server) -> Agency:
        return _Proxied(self.world, server.agency, server.directory, server.port, web=server.web)

    def _install(self, server: Server) -> None:
        for folder in (server.root / install.UNITS, server.backups):
            folder.mkdir(parents=True)
        (server.root / install.UNITS / "pledger@.service").touch()
        _write_directory(self._agency(server), [], {})
        server.configure(proxies=[HOST], publish_interval_s=INTERVAL_S, pull_interval_s=INTERVAL_S)
        store_passphrase(server.directory, PASSPHRASE)
        write_secret(server.root_key, f"{server.agency} root", "root")
        write_secret(server.directory / "keys" / "registrar.key", f"{server.agency} registrar", "registrar")

    def copy_district(self, name: str) -> Server:
        copy = self.district.copy(f"{name}{next(self.numbers)}")
        self.callback(copy.power_off)
        return copy

    def send_away(self, partner: Server) -> None:
        partner.systemctl("disable --now")
        self.away.append(partner)

    def bring_back(self) -> None:
        partner = self.away.pop()
        partner.is_enabled = True
        partner.systemctl("start")

    def new_computer(self, name: str) -> Clerk:
        """Return a workspace with a new key, and with the pupils' names."""
        name = f"{name}{next(self.numbers)}"
        founded = replace(self._agency(self.district), directory=self.folder / "founded")
        clerk = clerk_of(founded, self.folder / name, name)
        if self.clerks:
            give_names(self.clerks[0], clerk)
        return clerk

    def admit(self, clerk: Clerk, at: Server) -> bool:
        """Grant rights with the registrar's key of a server; return whether the district's node accepts."""
        node = "" if at is self.district else f" --node {self.district.web.url}"
        return at.type(f"pledger staff grant {clerk.key} {RIGHTS} --dir {at.directory}{node}").code == 0

    def hire(self) -> Clerk:
        clerk = self.new_computer("clerk")
        with watched_answers() as answers:
            is_admitted = self.admit(clerk, self.district)
        if is_admitted:
            self.clerks.append(clerk)
            if answers.is_entry_confirmed:
                has_rights = partial(self._has_rights, clerk.signer)
                self.confirmed.add(f"the grant of {clerk.name}", has_rights, is_resent=True)
        elif not self.has_left:
            self.turned_away.append(clerk)
        return clerk

    def clerk_types(self, clerk: Clerk, *words: str | Path) -> Screen:
        self.check_confirmed()
        done = clerk.type(*words, code=None)
        self.note(f"[{clerk.name}]$ pledger {' '.join(map(str, words))}")
        self.note(
            re.sub(r"(?s)To record:.*  Mark: .*?\n|period  .*?\n(?=[^─0-9 ]|$)", "", done.output)
        )  # tables
        assert not re.search("pledger (repair|node restore)", done.output), "a clerk's screen names a remedy"
        self.has_read_of_old_copy |= OLD_COPY in done.output
        return Screen(done.output, done.exit_code)

    def record(self, clerk: Clerk) -> bool:
        """Let somebody sign two new marks; return whether the node accepts them."""
        marks = clerk.file("marks.csv", other_marks(RESULTS, next(self.numbers)))
        earlier = {entry.entry_id for entry in clerk.entries()}
        with watched_answers() as answers:
            screen = self.clerk_types(clerk, "import", marks, "--yes")
        if clerk in self.clerks:
            self.accepted |= accepted_marks(clerk)
        for entry in clerk.entries() if answers.is_entry_confirmed else ():
            if entry.state == "accepted" and entry.entry_id not in earlier:
                is_kept = partial(self._has_entry, entry.entry_id, entry.records)
                self.confirmed.add(f"the entry {entry.entry_id.hex()[:8]}", is_kept, is_resent=True)
        return screen.code == 0

    def note_repair(self, command: str, screen: Screen) -> None:
        """Remember what a plan for the district's node has announced. A killed command may have signed it."""
        if repair := read_plan(command, screen.text):
            self.pauses.expect(repair)
            self.has_read_of_old_copy = False

    def check_confirmed(self) -> None:
        """After a repair, check the pause and all that was confirmed, before a clerk's computer connects.

        A node that waits for further advice takes nothing from the clerks either, so the check waits with it.
        """
        end_s = time.monotonic() + OPENING_S
        while (repair := self.pauses.waiting) and self.district.is_running and time.monotonic() < end_s:
            status = self.district.status()
            if status.get("is_sequencing") and status["era"] == repair.era:
                self.check_promises(is_mended=False)
            elif status.get("cause") in (None, "restored", "forked") and status and not status["opening"]:
                return
            else:
                self.pause()

    def check_promises(self, *, is_mended: bool) -> None:
        """Judge the node's new losses, and look for all that it has confirmed."""
        if self.confirmed.excuses is None or self.has_left:
            self.pauses.waiting = None
            return
        excuses = self.confirmed.excuses()
        with self.district.files() as files:
            repair, has_paused = self.pauses.check(files, excuses.losses)
        self.confirmed.check(repair, excuses, has_paused=has_paused, is_mended=is_mended)

    def ask_as(self, signer: SigningKey, request: Callable[[Asker], Procedure[Any]]) -> Any:
        """Send a signed request to the district's node. No workspace is opened, so nothing is sent again."""
        return ask_node(self.district.local_url, signer, request)

    def _has_rights(self, signer: SigningKey) -> bool:
        with suppress(ProblemAnswer):
            return bool(self.ask_as(signer, ask_scopes))
        return False

    def _has_entry(self, entry_id: bytes, records: Sequence[Record]) -> bool:
        with suppress(ProblemAnswer, MissingData), HttpClient(self.district.local_url) as client:
            _, lacks_records = client.run(fetch_kept_receipt(entry_id))
            signer = self.clerks[0].signer
            read = (self.ask_as(signer, partial(ask_read, record.hash)) for record in records)
            return not lacks_records and list(read) == list(records)
        return False

    def confirm_slips(self) -> None:
        """Let two clerks press the office's button that confirms the list of slips."""
        self.check_confirmed()
        for clerk in self.clerks[:2]:
            if not self.district.status().get("condition", {}).get("schools_waiting"):
                return  # the office no longer shows the button
            self.note(f"[{clerk.name}] confirms the list of slips")
            with at_work(clerk) as session:
                slips = session.ask(partial(SLIPS.ask, SlipsQuestion(UNIT)))
                session.ask(partial(confirm_slips, UNIT, slips))

    def unrest(self) -> Iterator[str]:
        """Yield what keeps the agencies from recording, and from holding the same certified logs."""
        statuses = {server.name: server.status() for server in self.members}
        for name, status in statuses.items():
            if not status.get("is_sequencing"):
                yield f"{name} does not record: {status.get('waiting')}"
                continue
            is_witnessed = len(statuses) > 1 or status["lagging"]
            for other, shown in statuses.items():
                copy = next((log for log in shown.get("logs", ()) if log["origin"] == status["origin"]), None)
                if copy is None or copy["root"] != status["root"]:
                    yield f"{other} lacks entries of {name}"
                elif is_witnessed and copy["certified_size"] < copy["size"]:
                    yield f"{other} shows the log of {name} as not certified"

    def pause(self, seconds: float = INTERVAL_S) -> None:
        time.sleep(seconds)
        for server in self.machines:
            server.supervise()

    def wait_for_rest(self) -> None:
        end_s = time.monotonic() + DEADLINE_S
        self.pause(2 * INTERVAL_S)
        while unrest := list(self.unrest()):
            assert time.monotonic() < end_s, unrest[0]
            self.pause(2 * INTERVAL_S)


def accepted_marks(clerk: Clerk) -> set[str]:
    records = (record for entry in clerk.entries() if entry.state == "accepted" for record in entry.records)
    return {record.hash.hex() for record in records if record.kind == "subject_result"}


def send_to(clerk: Clerk, url: str) -> None:
    """Let a clerk's computer find another machine at the node's address, as a changed name server would."""
    workspace = clerk.workspace
    save_settings(replace(workspace, settings=replace(workspace.settings, url=url)))
