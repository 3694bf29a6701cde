"""Two agencies and a school's clerk in one folder, who type commands by a clock that the caller sets."""

import datetime
import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from cli.terminal import options
from node.directory.config import load_config
from node.service import service
from tests.support.agencies import PASSPHRASE, ROOT_PASSPHRASE, Agency, Nodes, ServedNode, wait_for
from tests.support.new_users import NewUser
from tests.support.rest import at_rest

AGENCIES = ("district", "sport")


class Clock:
    """The clock of nodes and commands. It runs, but never shows the real date."""

    def __init__(self, patch: pytest.MonkeyPatch, start: datetime.datetime) -> None:
        self._offset_s = start.timestamp() - time.time()
        real = time.time
        patch.setattr(time, "time", lambda: real() + self._offset_s)
        patch.setattr(time, "time_ns", lambda: int(time.time() * 10**9))

    def advance(self, **span: float) -> None:
        """Let time pass, given as for `datetime.timedelta`."""
        self._offset_s += datetime.timedelta(**span).total_seconds()


@dataclass
class People:
    """Those who work in ``folder``: it has a directory for each agency, and the workspace ``clerk``."""

    folder: Path
    clock: Clock
    nodes: Nodes
    passphrases: Sequence[str] = (PASSPHRASE, ROOT_PASSPHRASE)

    @property
    def user(self) -> NewUser:
        """The person at the keyboard, who has the district's agency and the clerk's workspace."""
        names = ("PLEDGER_PASSPHRASE", "PLEDGER_ROOT_PASSPHRASE")
        home = {"PLEDGER_HOME": str(self.folder / "clerk")}
        return NewUser(
            self.folder, port=0, environment=dict(zip(names, self.passphrases, strict=True)) | home
        )

    def ask(self, *words: object) -> dict[str, Any]:
        """Run a command that has to succeed, and return its JSON."""
        return self.user.ask(*words)

    def agency(self, name: str) -> Agency:
        return Agency(None, name, self.folder / name, load_config(self.folder / name).port)  # type: ignore[arg-type]

    def url(self, name: str = "district") -> str:
        return self.agency(name).url

    def serve(self, *names: str, is_vouched: bool = False) -> list[ServedNode]:
        """Start the nodes of these agencies, or of all."""
        return [self.nodes.serve(self.agency(name), is_vouched=is_vouched) for name in names or AGENCIES]

    def stop(self) -> None:
        self.nodes.end()
        self.nodes.served.clear()

    def pause(self, **span: float) -> None:
        """Switch the nodes off for an hour or more, then wait until each has done its hourly work."""
        at_rest(self.nodes)
        sizes = [node.status()["size"] for node in self.nodes.served]
        self.stop()
        self.clock.advance(**span)
        pairs = list(zip(self.serve(), sizes, strict=True))
        wait_for(lambda: all(node.status()["size"] > size for node, size in pairs), "the hourly entries")
        at_rest(self.nodes)

    def award(self, title: str, *more: str, pupil: str = "p1") -> dict[str, Any]:
        """Let the clerk record a prize of today."""
        fields = (f"title={title}", "result=Silver", f"date={options.now().date()}")
        return self.ask("append", "contest_award", *fields, "--pupil", pupil, *more)


def vote(people: People, draft: str, sign: str, post: str) -> str:
    """Type the three commands of a vote, with the placeholders filled in; return what the draft says."""

    def typed(command: str, agency: str) -> str:
        return people.user.say(*shlex.split(command)[1:], "--dir", people.folder / agency)

    told = typed(draft, "district")
    for agency in AGENCIES:
        key = people.folder / agency / "keys/root.key"
        typed(sign.replace("KEYFILE", str(key)).replace("AGENCY", agency) + " --yes", agency)
    typed(post.replace("AGENCY.sig", " ".join(f"{agency}.sig" for agency in AGENCIES)), "district")
    for path in (*people.folder.glob("*.sig"), people.folder / "next.json"):
        path.unlink()
    return told


@contextmanager
def people_in(folder: Path, start: datetime.datetime) -> Iterator[People]:
    """Yield the people of a folder, which is the working directory meanwhile. Their nodes end afterwards."""
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setattr(service, "HOURLY_ENTRY_TICK_S", 0.1)
        people = People(folder, Clock(patch, start), Nodes())
        try:
            yield people
        finally:
            people.stop()
