"""Kills each command of an operator before and after each file that it writes, and types it again.

The second attempt has to succeed, or to print a step that works. The last round follows a success.
"""

import re
import shlex
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import pytest

from node.admin.folder.setup import is_begun
from pledger.base.keyfile import read_public_keys
from tests.drill.advice import EMPTY_FILE
from tests.drill.program import Screen
from tests.drill.region import RIGHTS, Region
from tests.drill.server import KILLED
from tests.support.agencies import PASSPHRASE, wait_for
from tests.support.ports import free_ports
from tests.support.postgres_server import PostgresServer

pytestmark = pytest.mark.slow


@dataclass(frozen=True, kw_only=True)
class Case:
    """A command, with what is typed before it, and what has to work afterwards."""

    before: tuple[str, ...] = ()
    command: str
    after: tuple[str, ...] = ()
    when_done: str = ""
    """What the command may refuse with if its work is done. ``after`` then has the next step."""


START = "systemctl start pledger@district"
WORKS = ("systemctl restart pledger@district", f"pledger staff grant {{new_key}} {RIGHTS}")
NODE = "--node-passphrase-file passphrase"
NEWCOMER = f"--agency-title Lyceum --url {{free_url}} --dir lyceum {NODE}"
NEW = f"pledger agency new lyceum --ledger-name region {NEWCOMER} --root-key stick/lyceum.key"
FIRST_ROSTER = (
    "pledger roster draft lyceum/agency.json --recovery-key {new_key} -o first.json",
    "pledger agency sign first.json --dir lyceum --root-key stick/lyceum.key -o first.sig",
    "pledger agency post first.json first.sig --dir lyceum --root-key stick/lyceum.key",
)
JOIN = f"pledger join {{invitation}} --agency lyceum {NEWCOMER} --keys-to stick --no-wait"
OUTSIDER = "pledger join {invitation} --recovery --keys-to stick"
ADMIT = "pledger admit {codes[0]} {codes[1]} --root-key district.key"
APPLICANT = "pledger join {invitation} --school school-2 --home applicant --passphrase-file passphrase"
ACCEPT = "pledger join --dir lyceum --recovery-code {codes[1]}"
INSTALL = f"pledger node install lyceum --root server --tweetnacl {{tweetnacl}} {NODE} -o Caddyfile --url"
CARD = (
    "pledger agency card --rotate witness --rotate registrar -o card.draft",
    "systemctl restart pledger@district",
    "pledger agency sign card.draft --root-key district.key -o card.entry",
    "pledger agency post card.entry",
)
NEXT_ROSTER = (
    "pledger roster draft --next --last-write-day 2099-01-01 -o next.json",
    "pledger agency sign next.json --root-key district.key -o next.sig",
    (
        "pledger agency sign next.json --previous founded/roster/1.json --recovery-key-file recovery.key "
        "-o recovery.sig"
    ),
    "pledger agency post next.json next.sig recovery.sig",
)
ERA = (
    "pledger repair --reason key_stolen -o era.draft",
    "pledger agency sign era.draft --root-key district.key -o era.entry",
    "pledger agency post era.entry",
)
RESTORE = "pledger node restore --dir {folder} --root-key district.key"
TO_SERVER = "pledger node store copy --log-store '{stores[0]}' --key-store '{stores[1]}'"


def each_of(
    name: str, steps: tuple[str, ...], before: tuple[str, ...], after: tuple[str, ...]
) -> dict[str, Case]:
    """Return a case for each of the commands in a series."""
    return {
        f"{name} {index + 1}": Case(
            before=before + steps[:index], command=step, after=steps[index + 1 :] + after
        )
        for index, step in enumerate(steps)
        if step.startswith("pledger")
    }


CASES = {
    "agency new": Case(command=NEW, after=FIRST_ROSTER),
    "node install": Case(command=f"{INSTALL} https://a.example", after=(f"{INSTALL} https://b.example",)),
    "node store copy": Case(command=TO_SERVER, after=WORKS),
    "node store copy, back": Case(
        before=(TO_SERVER, "rm -r {folder}/data/log.db {folder}/data/keys.db"),
        command="pledger node store copy",
        after=WORKS,
    ),
    "init": Case(
        command=f"pledger init {NEWCOMER} --keys-to stick --no-school", after=("pledger invite --dir lyceum",)
    ),
    "join": Case(before=(START,), command=JOIN, after=(OUTSIDER, ADMIT, ACCEPT)),
    "join --recovery": Case(before=(START, JOIN), command=OUTSIDER, after=(ADMIT, ACCEPT)),
    "join --recovery -o": Case(command="pledger join --recovery -o stick/recovery.key"),
    "admit an agency": Case(
        before=(START, JOIN, OUTSIDER), command=ADMIT, after=(ACCEPT,), when_done="is already admitted"
    ),
    "admit staff": Case(
        before=(START, APPLICANT),
        command="pledger admit {codes[0]} --role clerk --until 2099-01-01 --title Elmfield",
        after=(APPLICANT, "pledger pupils --home applicant --passphrase-file passphrase"),
        when_done="was used already",
    ),
    "join, accepted": Case(
        before=(START, JOIN, OUTSIDER, ADMIT), command=ACCEPT, after=("pledger invite --dir lyceum",)
    ),
    **each_of("first roster", FIRST_ROSTER, (NEW,), ("pledger invite --dir lyceum",)),
    **each_of("next roster", NEXT_ROSTER, (START,), WORKS),
    **each_of("new keys", CARD, (START,), WORKS),
    **each_of("new era", ERA, (START,), WORKS),
    "repair": Case(before=(START,), command="pledger repair --reason key_stolen", after=WORKS),
    "repair, lost databases": Case(
        before=("rm -r {folder}/data",),
        command="pledger repair --backup {newest_backup} --keys {keys} --root-key district.key",
        after=WORKS,
    ),
    "new address": Case(
        before=(START,), command="pledger agency card --url {local_url} --root-key district.key", after=WORKS
    ),
    "agency passphrase": Case(command="pledger agency passphrase", after=WORKS),
    "staff grant": Case(before=(START,), command=WORKS[-1], after=WORKS),
    "staff renew": Case(before=(START,), command="pledger staff renew --until 2099-06-01", after=WORKS),
    "staff revoke": Case(before=(START,), command="pledger staff revoke {clerk}", after=WORKS),
    "staff recorded": Case(
        before=(START,), command="pledger staff recorded --since 2026-12-14 --like 2026-10-19 -o schools.csv"
    ),
    "node backup": Case(
        command="pledger node backup --to {backups} --keys {keys}",
        after=("pledger node restore {newest_backup} --keys {keys} --dir {folder} --check",),
    ),
    "node restore": Case(command=f"{RESTORE} {{newest_backup}} --keys {{keys}}", after=WORKS),
    "node restore, new keys": Case(command=f"{RESTORE} --new-keys", after=WORKS),
    "node restore --moved": Case(command="pledger node restore --moved", after=WORKS),
}
IN_CI = ("node install",)
OWN_CONFIGURATION = b"# the operator's own web site\n"


class Desk:
    """An operator at the district's server, who can begin again with the same files."""

    def __init__(self, region: Region, postgres: PostgresServer, tweetnacl: Path) -> None:
        self.region = region
        self.server = region.district
        self._postgres = postgres
        self._tweetnacl = tweetnacl
        self._saved = region.folder.with_name("saved")
        self._invitation = self.server.pledger("invite").text.split()[0]
        self._free_url = f"http://127.0.0.1:{free_ports(1)[0]}"
        self._codes = list[str]()
        self._stores = list[str]()
        self.server.systemctl("stop")
        (region.folder / "stick").mkdir()
        (region.folder / "passphrase").write_text(PASSPHRASE)
        (region.folder / "Caddyfile").write_bytes(OWN_CONFIGURATION)
        shutil.copytree(region.folder, self._saved)

    def begin(self, case: Case) -> None:
        self.server.power_off()
        shutil.rmtree(self.region.folder)
        shutil.copytree(self._saved, self.region.folder)
        self.region.transcript.clear()
        self._codes.clear()
        if "store copy" in case.command:
            self._stores = [self._postgres.new_database(), self._postgres.new_database()]
        self.must(*case.before)

    def type(self, command: str) -> Screen:
        server = self.server
        filled = command.format(
            invitation=shlex.quote(self._invitation),
            free_url=self._free_url,
            local_url=server.local_url,
            folder=server.directory,
            backups=server.backups,
            keys=server.key_copy,
            newest_backup=max(server.backups.glob("*.backup")),
            clerk=self.region.clerks[1].key,
            new_key=self.region.clerks[0].key,
            codes=self._codes,
            stores=self._stores,
            tweetnacl=self._tweetnacl,
        )
        screen = server.type(filled)
        if filled.startswith("systemctl") and server.is_running:
            wait_for(lambda: server.status().get("is_sequencing"), "the node to record")
        codes = re.findall(r"Check code: (\S+)", screen.text)
        self._codes += [code for code in codes if code not in self._codes]
        return screen

    def must(self, *commands: str) -> None:
        for command in commands:
            assert self.type(command).code == 0, self.transcript

    @property
    def transcript(self) -> str:
        return "\n".join(self.region.transcript)

    def type_again(self, case: Case) -> None:
        """Type a command, and follow the step that it prints if it fails."""
        command = case.command
        screen = self.type(command)
        if screen.code == 0 or (case.when_done and case.when_done in screen.text):
            return
        if empty := EMPTY_FILE.search(screen.text):
            (self.region.folder / empty[1]).unlink()
            self.must(command)
        elif "move them back beside that folder" in screen.text:
            for path in list(self.server.directory.glob("data/*.lost-*/*")):
                path.rename(path.parents[1] / path.name)
            self.must(command)
        elif "wait a second" in screen.text:
            wait_for(lambda: self.type(command).code == 0, "the next second")
        elif "choose another name" in screen.text:
            self.must(f"{command}.{next(self.region.numbers)}")
        else:
            doctor = re.search(r"type: (pledger node doctor(?: --dir \S*\w)?)", screen.text)
            assert doctor and self.type(doctor[1]).code in (0, 3), self.transcript

    def published_keys(self) -> dict[Path, set[bytes]]:
        """Return the offline keys that anybody may have seen; a new agency first needs its settings."""
        folder = self.region.folder
        paths = [folder / "district.key", folder / "recovery.key"]
        if is_begun(folder / "lyceum"):
            paths += (folder / "stick").glob("*.key")
        return {path: set(read_public_keys(path).keys.values()) for path in paths if path.stat().st_size}


@pytest.fixture(scope="module")
def desk(
    tmp_path_factory: pytest.TempPathFactory, postgres: PostgresServer, fetched_tweetnacl: Path
) -> Iterator[Desk]:
    with Region(tmp_path_factory.mktemp("typed") / "region") as region:
        region.folder.mkdir()
        region.found(1)
        yield Desk(region, postgres, fetched_tweetnacl)


@pytest.mark.parametrize(
    "name", [name if name in IN_CI else pytest.param(name, marks=pytest.mark.long) for name in CASES]
)
def test_a_command_can_be_typed_again(desk: Desk, name: str) -> None:
    case = CASES[name]
    for operations in count():
        desk.begin(case)
        desk.server.light_fuse("command", operations)
        code = desk.type(case.command).code
        desk.server.remove_fuses()
        assert code in (0, KILLED), desk.transcript
        published = desk.published_keys()

        desk.type_again(case)
        desk.must(*case.after)
        assert published.items() <= desk.published_keys().items()
        assert OWN_CONFIGURATION in {path.read_bytes() for path in desk.region.folder.glob("Caddyfile*")}
        if code == 0:
            break
    assert operations > 0, "nothing was killed"
