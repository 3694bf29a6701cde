"""A child's way through school: each step is taken at a real workspace, and noted in a plain model.

The model imports nothing of the program's rules. Time is the number of a term in `TERMS`.
"""

import os
from dataclasses import dataclass, field
from datetime import date, timedelta

from hypothesis import strategies as st

from ledger.crypto import SigningKey
from ledger.records.family import OPEN_DOMAIN
from ledger.records.slip import slip_key
from tests.support.clerks import NOTICE, Clerk
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.pupil_changes import leave, move_up

TERMS = (
    ("2025/2026", "q1", date(2025, 9, 25)),
    ("2025/2026", "q2", date(2025, 11, 20)),
    ("2025/2026", "q3", date(2026, 2, 1)),
    ("2025/2026", "q4", date(2026, 4, 20)),
    ("2026/2027", "q1", date(2026, 9, 25)),
    ("2026/2027", "q2", date(2026, 11, 20)),
)
"""School year, term, and a day well within the term."""
SUBJECTS = {7: ("Биология", "История"), 9: ("Физика", "История")}
"""What the classes 7а and 9а are taught."""
_STEPS = ("marks", "marks", "move", "leave", "back", "back", "correct", "again", "restrict", "erase")
WAYS = st.lists(st.lists(st.sampled_from(_STEPS), max_size=4), min_size=len(TERMS), max_size=len(TERMS))
"""The steps in each term. A child who is at school in the second September repeats the year."""

Fact = tuple[int, str]
"""The number of a term, and a subject."""


def enrol(clerk: Clerk, local_id: str, name: str, level: int, *, how: str, day: date | str) -> None:
    header = "local_id;name;stage;class_level;entry_type;date;class"
    file = clerk.file("class.csv", f"{header}\n{local_id};{name};basic;{level};{how};{day};{level}а\n")
    clerk.type("import", file, "--yes", *NOTICE, f"--set=enrol:{local_id}=yes")


def import_marks(clerk: Clerk, local_id: str, marks: dict[Fact, str], *options: str) -> str:
    """Import a file with a pupil's marks, and return what the command prints."""
    rows = ["local_id;school_year;term;subject_title;scale;value;result_type"]
    for (time, subject), value in marks.items():
        year, term, _ = TERMS[time]
        rows.append(f"{local_id};{year};{term};{subject};ru5;{value};term")
    return clerk.type("import", clerk.file("marks.csv", "\n".join(rows)), "--yes", *options, code=None).output


def enrol_classmates(clerk: Clerk) -> None:
    """Put a pupil with all marks into each class."""
    for (level, subjects), name in zip(SUBJECTS.items(), ("Ольхова Анна", "Буков Борис"), strict=True):
        enrol(clerk, f"mate{level}", name, level, how="new", day="2025-09-01")
        marks = {(time, subject): "4" for time in range(len(TERMS)) for subject in subjects}
        import_marks(clerk, f"mate{level}", marks)


@dataclass
class ModelStay:
    """What one portfolio should hold."""

    pseudonym: bytes
    since: date
    slip: HeldSlip
    key: SigningKey
    marks: dict[Fact, str] = field(default_factory=dict)
    levels: dict[int, set[int]] = field(default_factory=dict)
    """The years of study in each term. 0 stands for the time before a return."""
    left: int | None = None
    is_declined: bool = False
    erased: set[str] = field(default_factory=set)

    def refuses(self, time: int) -> bool:
        return self.is_declined or TERMS[time][0] in self.erased

    def shown(self) -> dict[Fact, str]:
        return {fact: value for fact, value in self.marks.items() if TERMS[fact[0]][0] not in self.erased}


class Child:
    """A child who has taken some steps in each term. Steps that make no sense are skipped."""

    def __init__(self, clerk: Clerk, local_id: str, way: list[list[str]]) -> None:
        self.clerk = clerk
        self.local_id = local_id
        self.stays = list[ModelStay]()
        self.file = dict[Fact, str]()
        """All marks that teachers have given, also those that must not be recorded."""
        self.ended_in = dict[int, int]()
        """The year of study at the end of each term that the child ended at school."""
        self.level = 9
        self.time = 0
        self.day = date(2025, 9, 1)
        self._enrol("new")
        for time, steps in enumerate(way):
            self._begin_term(time)
            for step in steps:
                self.day += timedelta(days=2)
                if self.is_here or step in ("back", "erase"):
                    getattr(self, step)()
            if self.is_here:
                self.ended_in[time] = self.level

    @property
    def is_here(self) -> bool:
        return self.stays[-1].left is None

    def _begin_term(self, time: int) -> None:
        self.time = time
        _, term, self.day = TERMS[time]
        self.stays[-1].levels[time] = {self.level}
        if self.is_here and time and term == "q1":
            assert not move_up(self.clerk, "", f"{self.level}а", "2026-09-01", local_id=self.local_id).errors

    def _enrol(self, how: str) -> None:
        enrol(self.clerk, self.local_id, "Бубенцов Глеб", self.level, how=how, day=self.day)
        [slip] = slips_of(self.clerk, self.local_id)
        key = SigningKey(os.urandom(32))
        printed = slip_key(slip.seed)
        proof = key.sign(OPEN_DOMAIN + printed.public_key)
        slip.ask("open", {"key": key.public_key, "key_signature": proof}, printed)
        self.stays.append(
            ModelStay(self.clerk.register().pupils[self.local_id].pseudonym, self.day, slip, key)
        )

    # The steps

    def marks(self) -> None:
        for subject in SUBJECTS[self.level]:
            self.file.setdefault((self.time, subject), "3")
        self.again()

    def again(self) -> None:
        import_marks(self.clerk, self.local_id, self.file, "--skip-bad")
        for fact, value in self.file.items():
            is_signed = any(fact in stay.marks for stay in self.stays)
            if not (is_signed or self.stays[-1].refuses(fact[0]) or self._was_refused(fact[0])):
                self.stays[-1].marks[fact] = value

    def correct(self) -> None:
        """Correct the first mark of each stay, in one file."""
        changed = dict[Fact, str]()
        for stay in self.stays:
            if stay.shown() and not (stay.is_declined or self.stays[-1].is_declined):
                fact = min(stay.shown())
                changed[fact] = "5"
                stay.marks[fact] = "5"
        self.file |= changed
        import_marks(self.clerk, self.local_id, changed, "--correct")

    def move(self) -> None:
        self.level = 7 if self.level == 9 else 9
        assert not move_up(self.clerk, "", f"{self.level}а", str(self.day), local_id=self.local_id).errors
        self.stays[-1].levels[self.time].add(self.level)

    def leave(self) -> None:
        assert not leave(self.clerk, self.local_id, str(self.day)).errors
        self.stays[-1].left = self.time

    def back(self) -> None:
        """Come back, after a day's absence if still at school; in even terms to the other class."""
        if self.is_here:
            self.leave()
            self.day += timedelta(days=1)
        if self.time % 2 == 0:
            self.level = 7 if self.level == 9 else 9
        self._enrol("re_entry")
        self.stays[-1].levels[self.time] = {0, self.level}

    def restrict(self) -> None:
        stay = self.stays[-1]
        if not stay.is_declined:
            stay.slip.ask("restrict", {"scope": "recording"}, stay.key)
            stay.is_declined = True

    def erase(self) -> None:
        """Have a school year erased in the first stay that still shows marks."""
        if stay := next((stay for stay in self.stays if stay.shown()), None):
            year = TERMS[min(stay.shown())[0]][0]
            stay.slip.ask("erase", {"kinds": ["subject_result"], "period": year}, stay.key)
            stay.erased.add(year)

    # What the papers should say

    def _was_refused(self, time: int) -> bool:
        return any(
            stay.left is not None and time <= stay.left and stay.refuses(time) for stay in self.stays[:-1]
        )

    def report_card(self) -> dict[Fact, str]:
        """Return the marks, and "–" for each missing mark."""
        card = {fact: value for stay in self.stays for fact, value in stay.shown().items()}
        for time, level in self.ended_in.items():
            for subject in SUBJECTS[level]:
                is_signed = any((time, subject) in stay.marks for stay in self.stays)
                if not (is_signed or self.stays[-1].is_declined or self._was_refused(time)):
                    card[time, subject] = "–"
        return card
