"""The clerk, the node and the clock of a story."""

import datetime
import time
from pathlib import Path

import pytest

from pledger.workspace.tasks.families.forms import countersign, family_of, find_waiting
from pledger.workspace.tasks.families.slips import Slip, cancel_slip, make_slips
from tests.parents.model import Award
from tests.support.agencies import Nodes, found_agencies
from tests.support.clerks import RESULTS, Clerk, colleague_of, enrolled_at, live_records, stopped_node
from tests.support.moved_clock import MovedClock
from tests.support.pupil_changes import at_work

PUPIL = "7a-01"
NAME = "Сказкина Алёна"
AGENCY = "Wrenshire Council"


class School:
    """A school with an enrolled pupil who has a mark."""

    def __init__(self, folder: Path, nodes: Nodes, patch: pytest.MonkeyPatch) -> None:
        agency = found_agencies(folder / "agencies", titles={"district": AGENCY})["district"]
        nodes.serve(agency)
        self._nodes = nodes
        self._hashes = dict[Award, list[bytes]]()
        self.tasks = 0
        """Grows whenever the clerk does anything."""
        self._computer = enrolled_at(agency, folder / "clerk")
        self._colleague = colleague_of(self._clerk)
        self._clerk.ask("import", "--yes", self._clerk.file("marks.csv", RESULTS))
        self._unmoved_s = time.time
        self.clock = MovedClock(patch, agency, nodes)

    @property
    def _clerk(self) -> Clerk:
        self.tasks += 1
        return self._computer

    @property
    def ahead_s(self) -> int:
        """How far the clock has been moved."""
        return round(time.time() - self._unmoved_s())

    def print_slip(self) -> Slip:
        """Print a parent's slip, and have it confirmed if that is needed."""
        with at_work(self._clerk) as session:
            pupils = [session.known_pupil(PUPIL)]
            _, [slip] = make_slips(session, pupils, holder="guardian", scope="full", with_further=True)
        if slip.needs_colleague:
            with at_work(self._colleague) as session:
                countersign(session, find_waiting(session, slip.entered.number))
        return slip

    def cancel(self, slip: Slip) -> None:
        with at_work(self._clerk) as session:
            pupil = session.known_pupil(PUPIL)
            [listed] = [one for one in family_of(session, pupil).slips if one["number"] == slip.number]
            cancel_slip(session, pupil, listed, "lost")

    def record(self, award: Award, day: datetime.date) -> bool:
        """Enter an award, and return whether it was accepted."""
        fields = (f"title={award.title}", f"result={award.result}", f"date={day}")
        if self._clerk.type("append", award.kind, *fields, "--pupil", PUPIL, code=None).exit_code:
            return False
        self._note_version(award)
        return True

    def correct(self, award: Award) -> None:
        self._clerk.type("correct", self._hash(award), f"result={award.result}", "--yes")
        self._note_version(award)

    def withdraw(self, award: Award) -> None:
        self._clerk.type("withdraw", self._hash(award), "--reason", "entered_in_error", "--yes")

    def reply(self, award: Award) -> None:
        self._clerk.type("append", "reply", f"target={self._hash(award)}", "date=today", "--pupil", PUPIL)

    def give_mark(self, subject: str, corrections: int) -> None:
        """Enter a mark of the term that the pupil has a mark of, or correct it."""
        header = RESULTS.splitlines()[0]
        row = f"{PUPIL};2024/2025;q1;{subject};ru5;{5 - corrections % 2};term"
        file = self._clerk.file("marks.csv", f"{header}\n{row}\n")
        self._clerk.type("import", file, "--yes", *(["--correct"] if corrections else []))

    def read(self) -> None:
        self._clerk.type("portfolio", PUPIL)

    def held(self) -> list[Award]:
        """Return the awards of which the node's database has any version."""
        agency = self._computer.agency
        with stopped_node(agency, self._nodes) as node:
            state = node.stores.bodies.state
            held = [award for award, names in self._hashes.items() if "held" in map(state, names)]
        self._nodes.serve(agency)
        return held

    def _note_version(self, award: Award) -> None:
        records = live_records(self._clerk, award.kind)
        [record] = [one for one in records if one.fields["title"] == award.title]
        self._hashes.setdefault(award, []).append(record.hash)

    def _hash(self, award: Award) -> str:
        return self._hashes[award][-1].hex()
