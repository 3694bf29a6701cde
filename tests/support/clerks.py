"""Clerks at their computers, a workspace each, connected to a real or absent node of one agency.

Their keys come from fixed seeds, so a test can grant them before they have typed anything.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result

from cli.imports.subjects import curricula
from cli.main import pledger
from cli.workspace.colleagues import file_for, names_for, take_file
from cli.workspace.outbox import Outbox, Stored
from cli.workspace.register import Register, read_register
from cli.workspace.settings import Settings, Workspace, connect_workspace, make_workspace, open_workspace
from ledger.governance.events import Grant, format_governance, scope_commitment
from node.protocol.http_client import HttpClient
from node.protocol.messages import ProblemDocument
from node.protocol.sources import DirectorySource
from node.protocol.submission import Submission
from tests.support.advised_options import command_of, unknown_options
from tests.support.agencies import REPOSITORY, Agency, Nodes, found_agencies, post
from tests.support.memory_ledger import DAY, key, seed
from tests.support.pupil_changes import at_work
from tests.support.staff_workspace import PASSPHRASE, UNIT, attended, register_of, target

ROSTER = (
    "local_id;name;stage;class_level;entry_type;date;class\n"
    "7a-01;Сказкина Алёна;basic;7;next_year;2024-09-01;7а\n"
    "7a-02;Небывалов Тихон;basic;7;new;2024-09-01;7а\n"
    "7b-01;Придумов Елисей;basic;7;new;2024-09-01;7б\n"
)
RESULTS = (
    "local_id;school_year;term;subject_code;scale;value;result_type\n"
    "7a-01;2024/2025;q1;Алгебра;ru5;5;term\n"
    "7a-02;2024/2025;q1;Алгебра;ru5;4;term\n"
)
NOTICE = ("--notice-hash", "ab" * 32, "--shown-on", "2024-09-01")


def other_marks(rows: str, number: int) -> str:
    """Return rows of `RESULTS` in another subject; each number below 40 has its own."""
    others = [names[0] for names in curricula()["ru"] if "Алгебра" not in names]
    return rows.replace("Алгебра", others[number])


def awards(count: int, first: int = 0) -> str:
    """Return a list of so many awards of one pupil, each of another contest."""
    rows = (
        f"7a-01;CONTEST-{number};Алгебра;school;winner;2024-10-14" for number in range(first, first + count)
    )
    return "\n".join(["local_id;event_code;subject_code;level;status;date", *rows])


@dataclass
class Clerk:
    """One staff member's computer."""

    agency: Agency
    name: str
    home: Path

    @property
    def key(self) -> str:
        """The public key as one tells it to a colleague."""
        return key(f"{self.agency.name} {self.name}").public_key.hex()

    @property
    def workspace(self) -> Workspace:
        return open_workspace(self.home)

    def environment(self) -> dict[str, str]:
        return {
            "PLEDGER_HOME": str(self.home),
            "PLEDGER_PASSPHRASE": PASSPHRASE,
            "PLEDGER_PASSPHRASE_FILE": "",
        }

    def type(self, *words: str | Path, code: int | None = 0, answer: str | None = None) -> Result:
        """Run a command in this process, at a terminal if there is an answer; no traceback, and this code."""
        typed = [str(one) for one in words]
        with attended(answer):
            result = CliRunner().invoke(pledger, typed, env=self.environment(), input=answer)
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        assert code is None or result.exit_code == code, result.output
        assert list(unknown_options(command_of(typed), result.output)) == []
        return result

    def ask(self, *words: str | Path, code: int = 0) -> dict[str, Any]:
        """The JSON object that a command answers."""
        value: dict[str, Any] = json.loads(self.type(*words, "--json", code=code).stdout)
        return value

    def start(self, *words: str | Path, stdin: int = subprocess.DEVNULL) -> subprocess.Popen[str]:
        """Start a command as a process of its own."""
        return subprocess.Popen(
            [sys.executable, "-m", "cli.main", *map(str, words)],
            env={**os.environ, **self.environment(), "PYTHONUNBUFFERED": "1"},
            cwd=REPOSITORY,
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def file(self, name: str, text: str) -> Path:
        path = self.home.with_name(f"{self.name}-{name}")
        path.write_text(text)
        return path

    def enrol(self, *words: str, roster: str = ROSTER) -> dict[str, Any]:
        return self.ask("import", "--yes", self.file("roster.csv", roster), *NOTICE, *words)

    def register(self) -> Register:
        """The class register as a command sees it: after what waits."""
        return register_of(self.workspace, key(f"{self.agency.name} {self.name}"))

    def settled(self) -> Register:
        """The class register as it lies on the disk."""
        return read_register(self.workspace.register_path, key(f"{self.agency.name} {self.name}"))

    def entries(self) -> list[Stored]:
        signer = key(f"{self.agency.name} {self.name}")
        return Outbox(self.workspace.outbox_path, signer, os.urandom).entries()

    def states(self) -> list[str]:
        return [one.state for one in self.entries()]


def clerk_of(
    agency: Agency, home: Path, name: str = "clerk", *, unit: str = UNIT, is_office: bool = False
) -> Clerk:
    """A connected workspace whose key follows from the name."""
    draws = count()
    ledger_id = agency.world.ledger_id.hex()
    settings = Settings(ledger_id=ledger_id, agency=agency.name, unit=unit, is_office=is_office)
    workspace = make_workspace(
        home, settings, PASSPHRASE, lambda size: seed(f"{agency.name} {name}{' ' * next(draws)}")[:size]
    )
    to = target(agency.world.logs[agency.name], agency.url)
    connect_workspace(workspace, DirectorySource(agency.directory), to, 1)
    return Clerk(agency, name, home)


def grant(agency: Agency, *clerks: str, until: int = DAY + 36_500, **scope: Any) -> None:
    """Let the running node take these clerks' entries, until a day; ``scope`` as `Scope`."""
    grant_keys(agency, {name: key(f"{agency.name} {name}").public_key for name in clerks}, until, **scope)


def grant_keys(agency: Agency, keys: Mapping[str, bytes], until: int = DAY + 36_500, **scope: Any) -> None:
    """The same for any keys, by names of their owners."""
    with HttpClient(agency.url) as client:
        for name, public_key in keys.items():
            opening = agency.scope_opening(name, **scope)
            given = Grant(
                key=public_key,
                scope=scope_commitment(opening),
                valid_from=0,
                valid_until=until,
            )
            entry = agency.public([format_governance(given)])
            answer = post(client, agency, Submission(entry=entry, scopes=(opening,)))
            assert not isinstance(answer, ProblemDocument), answer


def enrolled_clerk(folder: Path, nodes: Nodes, home: str = "clerk") -> Clerk:
    """Return a clerk of a new agency's served node, which has taken the clerk's class list."""
    agency = found_agencies(folder / "agencies")["district"]
    nodes.serve(agency)
    grant(agency, "clerk")
    made = clerk_of(agency, folder / home)
    made.enrol()
    return made


def give_names(giver: Clerk, taker: Clerk) -> None:
    """Hand over the names of all pupils, and no records."""
    with at_work(giver) as session:
        classes = {(one.school, one.class_name) for one in session.register.pupils.values()}
        data = names_for(session, bytes.fromhex(taker.key), classes)
    with at_work(taker) as session:
        take_file(session, data, bytes.fromhex(giver.key))


def exchange(giver: Clerk, taker: Clerk) -> None:
    """Hand over names and records in a file."""
    with at_work(giver) as session:
        data = file_for(session, bytes.fromhex(taker.key))
    with at_work(taker) as session:
        take_file(session, data, bytes.fromhex(giver.key))
