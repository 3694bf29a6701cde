"""A school at a real node, and all that can happen to its records. Nothing here knows what should follow."""

import os
import random
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from datetime import date
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from ledger.schema.kinds_file import compile_kinds
from pledger import Fact, Newcomer, Workspace
from pledger.base import failures
from pledger.base.system import BACKUP_VARIABLE
from tests.simulator.remembered import worked_out_once
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, clerk_of, give_names, grant
from tests.support.diplomas import COURSE
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.home_folder import empty_backup_folder
from tests.support.moved_clock import MovedClock
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.operator_commands import ask, back_up, destroy_left_overs, founded
from tests.support.programs import FIRST_DAY, NOTICE, TERM, program_of
from tests.support.pupil_changes import refile
from tests.support.rest import at_rest, wait_cleared
from tests.support.school_staff import introduce

MARK = "subject_result"
LICENCE = "licence"
COURSE_KIND = "course"
DIPLOMA = "diploma"
AWARDED_ON = date(2026, 10, 1)
FIRST_RESULT = "9"
_EXPIRING = """
title = "Licence"
explanation = "What somebody may do after a course."
kept_years = 50
fields.expires = { label = "Expires on", date = true }
"""
_KINDS = {
    "school": f'based_on = "england"\n[kinds.licence]\nlaw = "uk-gdpr"\narticle = "art. 6(1)"{_EXPIRING}',
    "institute": f"{COURSE}[kinds.diploma]\nlasting = true{_EXPIRING}",
}
SORTS = tuple(_KINDS)
"""Only a school has marks and report cards, and only an institute has lasting diplomas."""
_FORTNIGHT = (8, 1, 1, 1, 1, 1, 1)
"""A node that was off on the day of an erasure gives the family more days."""


@dataclass(frozen=True, kw_only=True)
class Signed:
    """One version of a record. Only its other versions have the same ``title``."""

    id: str
    entry: str
    """The clerk's own entry with the first version; "" if there is none."""
    pupil: str
    kind: str
    title: str
    result: str
    expires: date | None
    is_of_club: bool

    @property
    def result_field(self) -> str:
        return "value" if self.kind == MARK else "result"

    @property
    def next_result(self) -> str:
        """What a correction writes: one less, and so a valid mark too."""
        return str(int(self.result) - 1 or FIRST_RESULT)


@dataclass(frozen=True)
class HandedOut:
    """What an outsider was given while a record was live."""

    award: Path
    link: str
    """The link of a diploma; "" for another kind, and for a club's diploma."""


class School:
    """The only school of a ledger's only agency. ``clerk`` is the computer at which the observers sit."""

    def __init__(self, sort: str, folder: Path, nodes: Nodes, patch: pytest.MonkeyPatch) -> None:
        self.has_classes = sort == "school"
        self.kinds = (MARK, LICENCE) if self.has_classes else (DIPLOMA, COURSE_KIND)
        self.kind_of_clubs = LICENCE if self.has_classes else DIPLOMA
        self._folder = folder
        self._shared = folder / "shared"
        self._shared.mkdir()
        self._nodes = nodes
        self._numbers = count(1)
        self._errors = failures.counts()
        self._office: OfficeClient | None = None
        self._programs = dict[str, Workspace]()
        self._staff = list[Clerk]()
        self.slips = dict[str, HeldSlip]()
        self.handed_out = dict[str, HandedOut]()
        record_schema, mistakes = compile_kinds(_KINDS[sort].encode())
        assert not mistakes, mistakes
        self.agency = founded(folder / "agencies", record_schema=record_schema)["district"]
        nodes.serve(self.agency)
        self._clock = MovedClock(patch, self.agency, nodes)
        self.clerk = self.hire()

    def new_path(self, suffix: str = "") -> Path:
        return self._folder / f"{next(self._numbers)}{suffix}"

    def check_no_internal_error(self) -> None:
        """Fail if the node or the office has contained an exception."""
        assert failures.counts() == self._errors, "an internal error: see the event `unforeseen` in the log"

    # Computers

    def hire(self, *, is_club: bool = False) -> Clerk:
        """Return a new computer with all rights, at the school or at a new club."""
        name = f"staff{next(self._numbers)}"
        unit = {"unit": f"club-of-{name}", "is_issuer": True} if is_club else {}
        grant(self.agency, name, **unit)
        self._staff.append(clerk_of(self.agency, self._folder / name, name, **unit))
        return self._staff[-1]

    def new_club(self) -> Clerk:
        """Return the computer of a new club, which has the pupils' names."""
        club = self.hire(is_club=True)
        give_names(self.clerk, club)
        return club

    def new_colleague(self) -> Clerk:
        """Return a new computer that shares a folder with the clerk's, and has all that it has."""
        colleague = self.hire()
        introduce(self.clerk, colleague, self._shared)
        self.exchange_files(self.clerk, colleague)
        return colleague

    def exchange_files(self, *computers: Clerk) -> None:
        for computer in computers:
            computer.type("workspace", "colleagues")

    def empty_shared_folder(self) -> None:
        shutil.rmtree(self._shared)
        self._shared.mkdir()

    def catch_up(self) -> None:
        """Do at the clerk's computer what an open office does each minute."""
        self.clerk.type("outbox", "send")

    def program(self, computer: Clerk | None = None) -> Workspace:
        """Return the program that runs all the time at a computer; by default at the clerk's."""
        computer = computer or self.clerk
        if computer.name not in self._programs:
            self._programs[computer.name] = program_of(computer)
        return self._programs[computer.name]

    @property
    def office(self) -> OfficeClient:
        """The clerk's office, which stays open until `close_office`."""
        self._office = self._office or unlocked_office(self.clerk.home)
        return self._office

    def close_office(self) -> None:
        if self._office is not None:
            self._office.close()
            self._office = None

    def restore_computer(self, *, has_records: bool) -> None:
        """Lose the clerk's workspace. Restore a saved backup, or the automatic one, which has no records."""
        self.close_office()
        if has_records:
            stick = self.new_path()
            stick.mkdir()
            self.clerk.type("workspace", "backup", stick)
        else:
            [stick] = Path(os.environ[BACKUP_VARIABLE]).glob(f"*-{self.clerk.key[:8]}")
        shutil.rmtree(self.clerk.home)
        self._programs.pop(self.clerk.name, None)
        self.clerk.type("workspace", "restore", stick)

    # Staff

    def enrol(self, *pupils: str) -> None:
        """Enrol pupils, whose families open their slips."""
        place = {"class_name": "10A", "how": "new"} if self.has_classes else {}
        newcomers = (Newcomer(pupil, f"Robin {pupil}", since=FIRST_DAY, **place) for pupil in pupils)
        self.program().enrol(*newcomers, notice=NOTICE)
        slips = slips_of(self.clerk, *pupils)
        self.slips |= {pupil: slip.open() for pupil, slip in zip(pupils, slips, strict=True)}

    def record(
        self, computer: Clerk, pupil: str, kind: str, *, expires: date | None = None, is_offline: bool = False
    ) -> Signed:
        """Sign a new fact as an entry of its own."""
        title = f"Course {next(self._numbers)}"
        fields = {"title": title, "result": FIRST_RESULT, "date": AWARDED_ON}
        if kind == MARK:
            fields = {**TERM, "subject_title": title, "value": FIRST_RESULT}
        if expires:
            fields["expires"] = expires
        if is_offline:
            cells = (f"{name}={value}" for name, value in fields.items())
            options = ("--confirm", "subject.new", "--offline")
            [entry] = computer.ask("append", kind, "--pupil", pupil, *cells, *options)["entries"]
            ids = {"id": entry["records"][0], "entry": entry["entry_id"]}
        else:
            [new] = (
                self.program(computer).append(Fact(pupil, kind, fields, confirmed=["subject.new"])).records
            )
            ids = {"id": new.id, "entry": new.entry if computer is self.clerk else ""}
        about = {"pupil": pupil, "kind": kind, "title": title, "result": FIRST_RESULT, "expires": expires}
        return Signed(**ids, **about, is_of_club=computer.workspace.settings.is_issuer)

    def correct(self, computer: Clerk, record: Signed, *options: str) -> Signed:
        """Correct a record to its next result, and return the new version."""
        cell = f"{record.result_field}={record.next_result}"
        [change] = computer.ask("correct", record.id, cell, "--yes", *options)["mended"]
        return replace(record, id=change["new"][0]["record"], result=record.next_result)

    def withdraw(self, computer: Clerk, record: Signed, *options: str) -> str:
        """Withdraw a record, and return the id of the withdrawal."""
        answer = computer.ask("withdraw", record.id, "--reason", "decision_changed", "--yes", *options)
        return str(answer["mended"][0]["new"][0]["record"])

    def move(self, computer: Clerk, record: Signed, right_pupil: str, *, is_offline: bool = False) -> None:
        """Withdraw a record as misfiled, and give its fact to the right pupil."""
        refile(computer, record.id, right_pupil, offline=is_offline)

    def live_version(self, record: Signed, result: str) -> Signed:
        """Return the version of a record that the clerk has just signed, which must have this result."""
        rows = self.program().portfolio(record.pupil)
        [new] = [row for row in rows if record.title in row.fields.values()]
        assert new.fields[record.result_field] == result
        return replace(record, id=new.id, result=result)

    def leave(self, pupil: str, last_day: date) -> None:
        self.program().leave(pupil, on=last_day, how="transferred")

    def hand_out(self, computer: Clerk, record: Signed) -> None:
        """Give an outsider the family's award file, and the link of a diploma."""
        award = self.new_path(".json")
        award.write_text(self.ask(record.pupil, "award", record=bytes.fromhex(record.id), lang="en")["file"])
        has_link = record.kind == DIPLOMA and not record.is_of_club
        certificates = self.program(computer).certificates(record.id) if has_link else ()
        self.handed_out[record.id] = HandedOut(award, "".join(row.link for row in certificates))

    # Families

    def ask(self, pupil: str, action: str, **arguments: Any) -> dict[str, Any]:
        """Send a request of a pupil's family."""
        return self.slips[pupil].ask(action, arguments)

    def dispute(self, record: Signed) -> bytes:
        """Object to a record; return the id of the wish, as the next two methods do."""
        return self._wish(record.pupil, "dispute", record=bytes.fromhex(record.id), reason="wrong_fact")

    def restrict(self, pupil: str, scope: str = "showing") -> bytes:
        return self._wish(pupil, "restrict", scope=scope)

    def ask_to_erase(self, pupil: str, kind: str) -> bytes:
        return self._wish(pupil, "erase", kinds=[kind], period="")

    def undo(self, pupil: str, wish: bytes) -> None:
        self._wish(pupil, "withdraw", record=wish)

    def _wish(self, pupil: str, action: str, **arguments: Any) -> bytes:
        return bytes(self.ask(pupil, action, **arguments)["record"])

    # The agency, and time

    def report_stolen(self, computer: Clerk) -> None:
        """Revoke a key, and make all that it has signed since the school's first day suspect."""
        since = FIRST_DAY.isoformat()
        ask("staff", "revoke", computer.key, "--since", since, "--yes", "--dir", self.agency.directory)
        self._staff.remove(computer)
        self.wait_until_published()

    def wait_until_published(self) -> None:
        at_rest(self._nodes)

    def pass_hours(self) -> None:
        self.close_office()
        self._clock.log_requests()
        self.wait_until_published()

    def pass_night(self) -> None:
        self._pass_days(1)

    def pass_fortnight(self) -> None:
        """Let enough days pass for the node to carry out every request to erase."""
        self._pass_days(*_FORTNIGHT)

    def _pass_days(self, *jumps: int) -> None:
        self.close_office()
        for days in jumps:
            self._clock.later(days)
        self.wait_until_published()

    @contextmanager
    def node_off(self) -> Iterator[None]:
        self.close_office()
        for node in self._nodes:
            node.stop()
        yield
        self.close_office()
        self._nodes.serve(self.agency)
        self.wait_until_published()

    @contextmanager
    def node_losing(self, watch: Callable[[], object] = lambda: None, seed: int = 0) -> Iterator[None]:
        """Back up the node, and restore that backup after the block. Then all computers resend.

        The seed chooses their order, and ``watch`` is called before each.
        """
        restore = back_up(self.agency, self.new_path())
        yield
        with self.node_off():
            ask(*restore)
            destroy_left_overs(self.agency)
        for computer in random.Random(seed).sample(self._staff, len(self._staff)):
            watch()
            computer.type("outbox", "send")
        wait_cleared(self.agency)

    def resume_links(self, pupil: str) -> None:
        """Let a family confirm the links that a loss has paused."""
        if paused := self.ask(pupil, "see").get("paused"):
            assert self.ask(pupil, "resume", loss=paused["loss"], items=paused["items"]) == {}


@contextmanager
def open_school(sort: str, folder: Path) -> Iterator[School]:
    """Yield a new school, and stop all that runs for it afterwards."""
    with ExitStack() as stack:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        stack.enter_context(empty_backup_folder())
        stack.enter_context(worked_out_once())
        nodes = Nodes()
        stack.callback(nodes.end)
        school = School(sort, folder, nodes, patch)
        stack.callback(school.close_office)
        yield school
