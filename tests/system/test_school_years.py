"""A school of 360 pupils lives through three years in the office, at a running node and with a moved clock.

At the end the downloads equal the files that went in, and the dossier verifies.
"""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import date, timedelta
from itertools import product
from pathlib import Path

import pytest

from cli.office import server
from cli.terminal.options import now
from ledger.records.record_types import default_schema_json
from pledger.drafts.curricula import curricula
from tests.support.agencies import Nodes, found_agencies
from tests.support.clerks import Clerk, clerk_of, exchange
from tests.support.moved_clock import MovedClock
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import open_class
from tests.support.operator_commands import say
from tests.support.registrars import Registrar

pytestmark = pytest.mark.slow

CLASS_SIZE, LEVELS, SUBJECTS, YEARS = 30, 6, 10, 3
TERM_ENDS = {"t1": (0, 12, 15), "t2": (1, 3, 20), "t3": (1, 5, 28)}
"""The day on which each term's lists come: years after the first September, month and day."""
NOTICE = {"notice": ("notice.txt", b"What the school records")}

Line = dict[str, str]


@dataclass(frozen=True, kw_only=True)
class Country:
    """What differs between the schools of two countries."""

    name: str
    language: str
    first_level: int
    letters: str
    scale: str
    marks: str
    syllables: str
    given_names: str
    award: tuple[str, str]
    days_header: str

    def names(self) -> Iterator[str]:
        """Yield 512 different names."""
        syllables = self.syllables.split()
        for start, end, given in product(syllables, syllables, self.given_names.split()):
            yield f"{start.capitalize()}{end} {given}"


ENGLAND = Country(
    name="england",
    language="en",
    first_level=8,
    letters="AB",
    scale="gcse",
    marks="456789",
    syllables="ban cor dil fex gum kep los mir",
    given_names="Ada Bertie Clara Dev Esme Femi José Zoë",
    award=("Regional Chess Cup", "Silver"),
    days_header="Possible sessions",
)
RUSSIA = Country(
    name="russia",
    language="ru",
    first_level=6,
    letters="аб",
    scale="ru5",
    marks="345",
    syllables="бан кор дил фек гум кеп лос мир",
    given_names="Алёна Тихон Варвара Елисей Савва Ульяна Пётр Глеб",
    award=("Кубок города по шахматам", "Диплом II степени"),
    days_header="days_possible",
)


@dataclass
class School:
    """The school's own system: who is in which class, and every line that it has given to the office."""

    country: Country
    pupils: list[Line] = field(default_factory=list)
    given: dict[str, list[Line]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._names = enumerate(self.country.names(), start=1000)
        self.subjects = [names[0] for names in curricula()[self.country.language][:SUBJECTS]]
        for level in range(LEVELS):
            self._admit(self.country.first_level + level)

    def _admit(self, level: int) -> None:
        for letter, _ in product(self.country.letters, range(CLASS_SIZE)):
            number, name = next(self._names)
            self.pupils.append({"local_id": f"P{number}", "name": name, "class": f"{level}{letter}"})

    def change_year(self) -> list[Line]:
        """Move all up, admit beginners, let two pupils swap their classes; return the leavers."""
        last = self.country.first_level + LEVELS - 1
        leavers = [pupil for pupil in self.pupils if int(pupil["class"][:-1]) == last]
        self.pupils = [
            pupil | {"class": f"{int(pupil['class'][:-1]) + 1}{pupil['class'][-1]}"}
            for pupil in self.pupils
            if pupil not in leavers
        ]
        one, other = self.pupils[0], self.pupils[CLASS_SIZE]
        one["class"], other["class"] = other["class"], one["class"]
        self._admit(self.country.first_level)
        return leavers

    def note(self, topic: str, lines: Sequence[Line]) -> Sequence[Line]:
        self.given.setdefault(topic, []).extend(lines)
        return lines

    def marks(self, year: int, term: str) -> list[Line]:
        scale, values = self.country.scale, self.country.marks
        return [
            pupil
            | {"school_year": f"{year}/{year + 1}", "term": term, "subject_title": subject, "scale": scale}
            | {"value": values[(number + year + int(term[1])) % len(values)], "result_type": "term"}
            for number, (subject, pupil) in enumerate(product(self.subjects, self.pupils))
        ]

    def attendance(self, year: int, term: str) -> list[Line]:
        return [
            pupil
            | {"school_year": f"{year}/{year + 1}", "term": term, "days_possible": "60"}
            | {
                "present": str(60 - number % 7 - number % 2),
                "excused": str(number % 7),
                "unexcused": str(number % 2),
            }
            for number, pupil in enumerate(self.pupils)
        ]

    def awards(self, day: date) -> list[Line]:
        title, result = self.country.award
        award = {"kind": "contest_award", "title": title, "result": result, "date": day.isoformat()}
        return [pupil | award for pupil in self.pupils[day.month :: 25]]

    def file(self, lines: Sequence[Line]) -> Mapping[str, tuple[str, bytes]]:
        """Return lines as the upload of a form."""
        header = ";".join(lines[0]).replace("days_possible", self.country.days_header)
        return {
            "file": ("list.csv", "\n".join([header, *(";".join(line.values()) for line in lines)]).encode())
        }


@dataclass(frozen=True)
class Desk:
    """A member of staff with the open office."""

    member: Clerk
    office: OfficeClient

    def sign_file(self, file: Mapping[str, tuple[str, bytes]], count: int) -> None:
        self.office.get("import")
        self.office.press("Next", file)
        assert f"{count} records are now in the ledger." in self.office.press("sign")

    def first_page(self) -> str:
        """Ask for the rights, as the office does each day, and return the first page."""
        self.office.get("settings")
        self.office.press("Who has a right to this school's records, and until when")
        return self.office.get("classes")

    def sign_step(self, step: str) -> None:
        assert "can be signed now" in self.office.get("classes")
        self.office.follow("The new school year")
        self.office.press(step)
        assert "Recorded." in self.office.press("Sign")


@dataclass(frozen=True, kw_only=True)
class Life:
    """The school, its staff, its registrar and the clock."""

    school: School
    clerk: Desk
    colleague: Desk
    teacher: Desk
    registrar: Registrar
    clock: MovedClock

    def first_day(self, year: int) -> None:
        office, school = self.clerk.office, self.school
        office.get("classes")
        office.follow("Import a class list")
        office.press("Next", school.file(school.pupils))
        office.press("Next", NOTICE, shown_on=f"{year}-09-01")
        assert f"{len(school.pupils)} pupils are enrolled." in office.press("sign")
        for other in (self.colleague, self.teacher):
            for adding, added in ((self.clerk, other), (other, self.clerk)):
                adding.office.get("colleagues")
                adding.office.press("Add", name=added.member.name, key=added.member.key)

    def terms(self, year: int) -> None:
        """The clerk imports marks and awards, her colleague attendance, and a teacher types a last column."""
        school = self.school
        school.note("enrolments", [pupil | {"date": f"{year}-09-01"} for pupil in school.pupils])
        exchange(self.clerk.member, self.colleague.member)
        typed = list[Line]()
        for term, (later, month, day) in TERM_ENDS.items():
            self.clock.go_to(today := date(year + later, month, day))
            marks = school.note("marks", school.marks(year, term))
            if term == "t3":
                column = school.pupils[0]["class"], school.subjects[-1]
                typed = [line for line in marks if (line["class"], line["subject_title"]) == column]
            for desk, lines in (
                (self.clerk, [line for line in marks if line not in typed]),
                (self.clerk, school.note("achievements", school.awards(today))),
                (self.colleague, school.note("attendance", school.attendance(year, term))),
            ):
                desk.sign_file(school.file(lines), len(lines))
        exchange(self.clerk.member, self.teacher.member)
        self._type_column(typed)
        for desk in (self.colleague, self.teacher):
            exchange(desk.member, self.clerk.member)

    def _type_column(self, lines: Sequence[Line]) -> None:
        office = self.teacher.office
        assert len(lines) == CLASS_SIZE
        open_class(office, lines[0]["class"])
        office.press("Type marks", subject=lines[0]["subject_title"], term=lines[0]["term"])
        for line in lines:
            office.fill(line["name"], line["value"])
        office.press("Check it")
        assert "Recorded." in office.press("Sign")

    def summer(self, year: int) -> None:
        """The draft is made in June, the leavers go in July, rights are renewed in August."""
        office, school = self.clerk.office, self.school
        self.clock.go_to(date(year, 6, 10))
        assert "Prepare the new school year" in office.get("classes")
        office.follow("The new school year")
        leavers = school.change_year()
        office.press("Read the class list", school.file(school.pupils))
        office.press("Add it to the draft of the new school year")
        office.press("Save the draft", last_day=f"{year}-07-20")
        school.note("leavers", [pupil | {"date": f"{year}-07-20"} for pupil in leavers])
        self.clock.go_to(date(year, 7, 21))
        self.clerk.sign_step("leave")
        self.clock.go_to(date(year, 8, 10))
        assert "Your rights end on" in self.clerk.first_page()
        assert len(self.registrar.staff("renew", "--until", date(year + 1, 8, 31), "--yes")["renewed"]) == 3
        self.clock.go_to(date(year, 9, 1))
        assert "Your rights end" not in self.clerk.first_page()
        for step in ("move", "enrol"):
            self.clerk.sign_step(step)
        assert school.subjects[0] in office.press("Find", typed=school.pupils[0]["local_id"])

    def download(self, desk: Desk, topic: str) -> list[Line]:
        desk.office.get("signed")
        desk.office.saved = b""
        desk.office.press(topic)
        return list(csv.DictReader(io.StringIO(desk.office.saved.decode("utf-8-sig"))))


@pytest.mark.parametrize(
    "country", [ENGLAND, pytest.param(RUSSIA, marks=pytest.mark.long)], ids=lambda country: country.name
)
def test_three_school_years(
    country: Country, tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "SWEEP_S", 3600.0)  # else an office may hold its workspace during an exchange
    agency = found_agencies(tmp_path / "agencies", record_schema=default_schema_json(country.name))[
        "district"
    ]
    nodes.serve(agency)
    first = (now() + timedelta(days=130)).year  # its September lies ahead of the moved clock's first day
    clock = MovedClock(monkeypatch, agency, nodes)
    clock.go_to(date(first, 9, 1))
    registrar, last_day = Registrar(agency), date(first + 1, 8, 31)
    members = [clerk_of(agency, tmp_path / name, name) for name in ("clerk", "colleague", "teacher")]
    registrar.grant(members[0], last_day)
    registrar.grant(members[1], last_day)
    registrar.grant(members[2], last_day, "subject_teacher", "subject_result")
    with ExitStack() as stack:
        clerk, colleague, teacher = (
            Desk(member, stack.enter_context(unlocked_office(member.home))) for member in members
        )
        school = School(country)
        life = Life(
            school=school, clerk=clerk, colleague=colleague, teacher=teacher, registrar=registrar, clock=clock
        )
        life.first_day(first)
        life.terms(first)
        for year in range(first + 1, first + YEARS):
            life.summer(year)
            life.terms(year)

        assert len(school.given["marks"]) == YEARS * 3 * SUBJECTS * 360
        for topic, lines in school.given.items():
            saved = [[row[name] for name in lines[0]] for row in life.download(clerk, topic)]
            assert sorted(saved) == sorted([*line.values()] for line in lines), topic
        assert life.download(teacher, "achievements") == life.download(teacher, "attendance") == []
        assert len(life.download(teacher, "marks")) == len(school.given["marks"])

    dossier = tmp_path / "dossier.zip"
    say("export", "--from", agency.url, "-o", dossier)
    say("verify", dossier, "--ledger", agency.world.ledger_id.hex())
