"""The drill: a file of each sort in an agency's folder gets a flipped bit, is emptied, or is deleted.

Then a night passes, with a restart, a round of scrubbing and the backup. The operator does what the manual
says: types what the doctor prints. Afterwards each acknowledged record can be read, and no erased record can.
The agency has recorded and erased both before and after its last backup.
"""

import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from ledger.errors import LedgerError
from ledger.governance.roster import format_roster, parse_roster
from ledger.tlog.note import TYPE_COSIGNATURE, format_vkey, verifier_of
from node.admin.backups.backup import back_up
from node.admin.membership.signed_drafts import note_draft
from node.service.file_inventory import SORTS, Remedy, Sort, files_in, sort_of
from node.service.scrubbing import ROUND_S
from node.store import status_files
from tests.support.agencies import PASSPHRASE, Agency, Nodes, wait_for
from tests.support.clerks import Clerk, clerk_of, stopped_node
from tests.support.damaged_bytes import flip_bit
from tests.support.damaged_records import wait_listed
from tests.support.memory_folder import MEMORY
from tests.support.memory_ledger import key
from tests.support.operator_commands import ask, founded, grant_by_command, say, write_secret
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

HARMS = ("flipped", "emptied", "deleted")
CLASS = [f"7a-{number:02}" for number in range(35)]
NAMES = [
    f"{surname} {name}"
    for surname in ("Сказкин", "Небывалов", "Придумов", "Выдумкин", "Тридевятов")
    for name in ("Тихон", "Елисей", "Иван", "Фёдор", "Захар", "Пётр", "Матвей")
]
NAMED_AS = {
    Remedy.COPY: {"file", "settings"},
    Remedy.BACKUP: {"damaged", "restored", "keys"},
    Remedy.STICK: {"root_key"},
    Remedy.NOT_NEEDED: {"spare"},
}
"""The doctor's findings for the files of each remedy."""
FLIPPED_IN = {
    "node.toml": b"agency =",
    "agency.json": b"{",
    "witnesses.txt": b"quorum",
    "signed-drafts.txt": b" ",
    "data/log.signed": b'"size": ',
}
"""Where a bit flips in files that people can edit or that name paths; elsewhere it is the middle."""
TYPED = re.compile(r"(?:^|: )((?:install|rm|pledger node restore|pledger repair) .*?)(?: && |$)")
"""The first command in the doctor's advice."""


@dataclass
class Drill:
    """An agency with a clerk, and the copies of their folders to which each case goes back."""

    base: Path
    agency: Agency
    clerk: Clerk
    acknowledged: set[bytes]
    erased: list[bytes]
    flips: dict[str, bytes]
    """For each database, stored bytes that matter. Much of a small database is free space."""
    nights: Iterator[int]

    def go_back(self, to: str) -> None:
        shutil.rmtree(self.base)
        shutil.copytree(self.base.with_name(to), self.base)

    def files(self) -> dict[str, Path]:
        return files_in(self.agency.directory, self.agency.directory / "data")

    def record_marks(self, subject: str) -> None:
        rows = [f"{pupil};2024/2025;q1;{subject};ru5;5;term" for pupil in CLASS]
        text = "\n".join(["local_id;school_year;term;subject;scale;value;result_type", *rows])
        self.clerk.type("import", "--yes", self.clerk.file("marks.csv", text))
        self.acknowledged |= {record.hash for record in self.clerk.records()}

    def erase_a_mark(self, nodes: Nodes) -> None:
        self.erased.append(self.clerk.records()[-1].hash)
        with stopped_node(self.agency, nodes) as node:
            node.stores.bodies.eraser.erase(self.erased[-1:])

    def back_up(self) -> None:
        file = self.base / "disk" / f"district-2027-01-01-{next(self.nights):06}.backup"
        back_up(self.agency.config(), PASSPHRASE, file, self.base / "apart", int(time.time()), keep=1)

    def night(self) -> None:
        """Let the node start and check its data, then make the backup. Either may fail."""
        with contextlib.suppress(LedgerError), contextlib.closing(self.agency.node(found=False)) as node:
            while node.scrubbing.step(int(time.time()) + next(self.nights) * ROUND_S):
                pass
        with contextlib.suppress(LedgerError):
            self.back_up()

    def findings(self) -> list[dict[str, Any]]:
        """Return what the doctor finds, except that the node does not run and the test has one disk."""
        found = ask("node", "doctor", "--dir", self.agency.directory, code=None)["findings"]
        return [finding for finding in found if finding["state"] not in ("start", "backup_place")]

    def harm(self, name: str, harm: str) -> None:
        path = self.files()[name]
        data = path.read_bytes()
        if harm == "deleted":
            path.unlink()
        elif harm == "emptied":
            path.write_bytes(b"")
        elif mark := (FLIPPED_IN | self.flips).get(name):
            flip_bit(path, data.index(mark) + len(mark) - 1)
        elif data:
            flip_bit(path, 4096 if name.startswith("outbox/") else len(data) // 2)

    def follow(self, finding: dict[str, Any]) -> None:
        """Type the command that the doctor names."""
        typed = TYPED.search(finding["do"])
        assert typed is not None, finding
        program, *words = shlex.split(typed[1])
        if program == "pledger":
            say(*words, "--root-key", self.base / "stick.key", "--yes")
        else:
            subprocess.run([program, *words], check=True)


def put_drafts(agency: Agency) -> None:
    """Give an agency a signed second roster as a rival, as an open vote, and in its list of signed drafts."""
    first = agency.world.roster
    schema = json.loads(first.raw)["record_schema"]
    raw = format_roster(
        ledger="test",
        agencies=first.agencies,
        record_schema=schema,
        version=2,
        prev=first.hash,
        recovery_key=first.recovery_key,
    )
    draft = parse_roster(raw)
    for stem in ("rivals/2", "votes/draft"):
        path = agency.directory / f"{stem}.json"
        path.parent.mkdir()
        path.write_bytes(raw)
        path.with_suffix(".note").write_bytes(agency.world.sign_roster(draft, ["district"]))
    status_files.write_note(
        agency.directory / "votes/paused.note", status_files.VoteNote(version=1, agencies=[])
    )
    note_draft(
        [agency.directory / "signed-drafts.txt"], first.agencies["district"], draft, may_overrule=False
    )


@pytest.fixture(scope="module")
def memory() -> Iterator[Path]:
    """Yield a folder in memory, where the many syncs of the drill take no time."""
    with tempfile.TemporaryDirectory(dir=MEMORY if os.access(MEMORY, os.W_OK) else None) as folder:
        yield Path(folder)


@pytest.fixture(scope="module")
def drill(memory: Path) -> Iterator[Drill]:
    """Yield an agency in its second era, with a file of each sort.

    Its copy "killed" has SQLite's side files.
    """
    base, nodes = memory / "now", Nodes()
    agency = founded(base)["district"]
    made = Drill(base, agency, clerk_of(agency, base / "clerk"), set(), [], {}, count(1))
    shutil.copy(agency.directory / "keys" / "root.key", base / "stick.key")
    (agency.directory / "agency.json").write_text('{"agency": "district"}')
    witness = format_vkey(verifier_of("witness.example", key("notary").public_key, TYPE_COSIGNATURE))
    (agency.directory / "witnesses.txt").write_text(f"witness notary {witness}\nquorum notary\n")
    write_secret(agency.directory / "keys" / "recovery.key", "recovery", "recovery")
    agency.change_config("notify = []", 'notify = ["true"]')
    (base / "disk").mkdir()
    try:
        nodes.serve(agency).stop()
        say("repair", "--dir", agency.directory, "--reason", "restored", "--yes")
        running = nodes.serve(agency)
        at_rest(nodes)
        assert running.status()["era"] == 2
        grant_by_command(agency, "clerk")
        rows = [f"{pupil};{name};basic;7;new;2026-09-01;7а" for pupil, name in zip(CLASS, NAMES, strict=True)]
        made.clerk.enrol(roster="\n".join(["local_id;name;stage;class_level;entry_type;date;class", *rows]))
        made.record_marks("Алгебра")
        made.erase_a_mark(nodes)
        put_drafts(agency)
        made.night()
        (agency.directory / "votes").rename(base / "votes")  # or the node would carry the vote
        nodes.serve(agency)
        made.record_marks("Физика")
        made.erase_a_mark(nodes)
        nodes.serve(agency)
        made.record_marks("Химия")
        say("node", "doctor", "--dir", agency.directory, "--notify", code=None)
        subprocess.run(["cp", "-a", base, base.with_name("killed")], check=True)
        with stopped_node(agency, nodes) as node:
            mark = [made.clerk.records()[-1].hash]
            sealed = node.stores.database.value("SELECT sealed FROM record WHERE record_hash = ?", mark)
            made.flips["data/log.db"] = sealed[:24]
            made.flips["data/keys.db"] = node.stores.keys_database.value("SELECT max(sealed) FROM data_keys")[
                :24
            ]
        (base / "votes").rename(agency.directory / "votes")
        failure = status_files.FailureNote(problem="the disk was full", is_damage=False)
        status_files.write_note(agency.config().data / status_files.FAILED_BACKUP_FILE, failure)
        status_files.write_note(
            agency.config().data / status_files.REHEARSAL_FILE, status_files.RehearsalNote(checked_s=0)
        )
        answered = status_files.AnsweredNote(url="https://school.example", machine="server")
        status_files.write_note(agency.directory / status_files.ANSWERED_FILE, answered)
        extent = {"era": 1, "decisions": 0, "entries": 0}
        for name, note in (
            (f"data/{status_files.WHOLE_FILE}", status_files.WholeNote(opening="00", **extent)),
            (f"data/{status_files.BEHIND_FILE}", status_files.BehindNote(database="another", **extent)),
            (f"data/{status_files.PAUSED_FILE}", status_files.PausedNote(loss="00")),
            (f"data/{status_files.GIVEN_UP_FILE}", status_files.GivenUpNote(loss="00", keys=[])),
            (f"data/{status_files.LATE_FILE}", status_files.LateNote()),
            (f"data/{status_files.TOLD_FILE}", status_files.ToldNote()),
            (status_files.OLD_STORES_FILE, status_files.OldStoresNote(addresses=[])),
        ):
            status_files.write_note(agency.directory / name, note)
        shutil.copytree(base, base.with_name("stopped"))
        yield made
    finally:
        nodes.end()


def test_each_file_in_the_folder_has_its_sort(drill: Drill) -> None:
    """A new sort of file needs a line in `SORTS`."""
    folder = drill.base.with_name("killed") / "district"
    names = [path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()]
    assert [name for name in names if sort_of(name) is None] == []


@pytest.mark.parametrize(
    ("sort", "harm"),
    [
        # Each sort suffers one harm in the slow tests, in turn, and the other harms in the long tests.
        pytest.param(
            sort, harm, id=f"{sort.pattern}-{harm}", marks=pytest.mark.long if turn % len(HARMS) else ()
        )
        for number, sort in enumerate(SORTS)
        for turn, harm in enumerate(HARMS, start=number)
        if sort.check or sort.is_needed
    ],
)
def test_the_doctor_names_the_damage_and_its_remedy_works(
    drill: Drill, nodes: Nodes, sort: Sort, harm: str
) -> None:
    is_side_file = sort.pattern.endswith("db-???")
    drill.go_back("killed" if is_side_file else "stopped")
    name = (
        "data/log.db-wal" if is_side_file else next(name for name in drill.files() if sort_of(name) is sort)
    )
    drill.harm(name, harm)
    heals = (name, harm) == ("data/log.db", "flipped")  # in a clerk's record
    named = [found for found in drill.findings() if found["state"] != "backup"]
    if harm == "deleted" and sort.is_optional and not is_side_file:
        assert named == []
    else:
        assert named and named[0]["state"] in ({"healing"} if heals else NAMED_AS[sort.remedy]), named
        assert Path(name).name.removesuffix("-wal").replace(".signed", ".") in named[0]["text"]

    drill.night()
    if not heals:
        for finding in [found for found in drill.findings() if found["state"] != "backup"][:1]:
            drill.follow(finding)  # the node may have written the file anew

    if sort.remedy is Remedy.BACKUP:
        shutil.rmtree(drill.agency.directory / "votes", ignore_errors=True)
        running = nodes.serve(drill.agency)
        at_rest([running])
        if heals:
            wait_listed(drill.agency)
        drill.clerk.type("outbox", "send", code=None)
        wait_for(lambda: all(found["state"] != "healing" for found in drill.findings()), "the healing")
        for left_over in [found for found in drill.findings() if found["state"] != "backup"]:
            assert left_over["state"] == "left_over"  # after a restore; a repair leaves nothing over
            drill.follow(left_over)
    with stopped_node(drill.agency, nodes) as node:
        unread = {name for name in drill.acknowledged if node.stores.bodies.get(name) is None}
        assert unread == set(drill.erased) and len(drill.acknowledged) == 5 * len(CLASS)
        assert node.own.waiting is None
    drill.back_up()
    assert drill.findings() == []
