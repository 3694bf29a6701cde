"""A feed signs what a school's journal says, night after night, and leaves the rest to the clerk.

The files in ``tests/vectors/feed`` are what a Moodle 4.3 with invented pupils gave.
"""

import html
import json
import os
import re
import shlex
import socketserver
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from cli.terminal import prompts
from ledger.records.record import Record, make_record
from ledger.schema.record_types import school_year
from node.records.access.access_log import AccessLog
from pledger.errors import ListRefused, Usage
from pledger.workspace.importing.feed.decisions import decide_cases, open_cases
from pledger.workspace.store.local.colleagues import read_colleagues
from pledger.workspace.store.local.feed_cases import OWN_LISTS, Decision, FeedCase, FeedList, received_lists
from pledger.workspace.store.local.subjects import read_lists
from pledger.workspace.sync.colleagues.exchange import exchange
from pledger.workspace.sync.colleagues.file import ColleagueFile, seal_colleague_file
from pledger.workspace.sync.colleagues.merge import add_file
from pledger.workspace.sync.session import Session
from tests.clock import python_path, set_age
from tests.support.agencies import REPOSITORY, Nodes
from tests.support.clerks import (
    NOTICE_2026,
    RESULTS,
    Clerk,
    clerk_of,
    colleague_of,
    go_online,
    grant,
    live_records,
)
from tests.support.documents import read_document
from tests.support.family_slips import slips_of
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.postgres_server import PostgresServer
from tests.support.pupil_changes import at_work, leave, rename
from tests.support.school_staff import introduce, meet
from tests.support.school_ways import enrol
from tests.support.stolen_laptop import NOTHING_LEFT, decide
from tests.support.stolen_laptop import School as StolenSchool

pytestmark = pytest.mark.slow

NIGHTS = REPOSITORY / "tests" / "vectors" / "feed"
MANUAL = read_document("FEED", "ru")
"""The half with this school's marks and terms."""
TERM = {"school_year": "2026/2027", "term": "q1", "scale": "ru5", "result_type": "term"}
PUPILS = [f"M-{number:03}" for number in range(1, 31)]


@dataclass
class School:
    """A clerk with a class of 30, and a feed, who are colleagues."""

    clerk: Clerk
    feed: Clerk
    asked: list[Record] = field(default_factory=list)
    """The records about which the node was asked in the last run."""
    looks: list[Record] = field(default_factory=list)
    """What the last run has added to "Who looked"."""

    def run(self, file: Path, *words: str | Path, code: int = 0, source: str = "moodle") -> dict[str, Any]:
        """Let the office and the feed work as in a day and a night; return the feed's answer."""
        self.meet()
        self.asked.clear()
        self.looks.clear()
        answer = self.feed.ask("import", file, "--source", source, "--unattended", *words, code=code)
        self.meet()
        return answer

    @property
    def names(self) -> dict[str, str]:
        return {local_id: pupil.name for local_id, pupil in self.clerk.register().pupils.items()}

    def lines(
        self, facts: Sequence[object], *words: str, code: int = 0, source: str = "moodle"
    ) -> dict[str, Any]:
        """Run the feed with JSON Lines. A line gets its pupil's name, unless it has the key itself."""
        names = self.names
        facts = [
            {"name": names.get(str(fact.get("pupil")), ""), **fact} if isinstance(fact, dict) else fact
            for fact in facts
        ]
        text = "".join(f"{json.dumps(fact)}\n" for fact in facts)
        return self.run(self.feed.file("marks.jsonl", text), *words, code=code, source=source)

    def meet(self) -> None:
        with at_work(self.clerk) as session:
            exchange(session)
            folder = Path(read_colleagues(session.store).folder)
        for path in folder.glob("*/*"):  # the file system does not follow a moved clock
            set_age(path, 0)

    def decide(self, reason: str, decision: Decision) -> None:
        with at_work(self.clerk) as session:
            names = [case.name for _, case in open_cases(session.store) if case.reason == reason]
            assert names
            decide_cases(session, names, decision)

    def forge(self, **content: Any) -> None:
        """Give the clerk a file that a thief of the feed's key has made."""
        file = ColleagueFile(made_ms=2**62, **content)
        with at_work(self.clerk) as session:
            add_file(session, seal_colleague_file(file, self.feed.signer, session.signer.public_key))

    def record(self, pupil: str, subject: str = "Алгебра", term: str = "q1") -> Record | None:
        """Return a live mark on the clerk's computer."""
        wanted = self.clerk.register().pseudonyms()[pupil], subject, term
        marks = live_records(self.clerk, "subject_result")
        found = [
            one for one in marks if (one.pseudonym, one.fields["subject_title"], one.fields["term"]) == wanted
        ]
        return found[0] if found else None

    def value(self, pupil: str, subject: str = "Алгебра") -> str:
        record = self.record(pupil, subject)
        return record.fields["value"] if record else ""

    def name(self, pupil: str) -> str:
        record = self.record(pupil)
        assert record is not None
        return record.hash.hex()


@pytest.fixture
def school(new_clerk: Clerk, nodes: Nodes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> School:
    go_online(new_clerk, nodes)
    facts = ("--set", "date=2026-09-01", "--set", "entry_type=next_year", "--set", "class_level=7")
    new_clerk.type("import", NIGHTS / "class.csv", "--yes", *NOTICE_2026, *facts)
    grant(
        new_clerk.agency, "feed", role="feed", kinds=("attendance_summary", "contest_award", "subject_result")
    )
    made = School(new_clerk, clerk_of(new_clerk.agency, tmp_path / "feed", "feed"))
    (tmp_path / "drive").mkdir()
    for own, other in ((made.clerk, made.feed), (made.feed, made.clerk)):
        own.type("workspace", "colleagues", "--add", other.key, "--shared-folder", tmp_path / "drive")
    check, write = Session.check, AccessLog._write

    def spy_check(session: Session, records: Sequence[Record]) -> Any:
        made.asked += records
        return check(session, records)

    def spy_write(access: AccessLog, rows: Sequence[tuple[Record, bytes | None]]) -> None:
        made.looks += [row for row, _ in rows]
        write(access, rows)

    monkeypatch.setattr(Session, "check", spy_check)
    monkeypatch.setattr(AccessLog, "_write", spy_write)
    return made


def mark(pupil: str, value: object = "4", subject: str = "Алгебра", **period: str) -> dict[str, Any]:
    return {
        "pupil": pupil,
        "kind": "subject_result",
        "fields": {**TERM, **period, "subject_title": subject, "value": value},
    }


def outcome(answer: dict[str, Any]) -> tuple[int, int, dict[str, int]]:
    return answer["recorded"], answer["corrected"], answer["cases"]


def test_a_feed_is_not_asked_about_unread_columns(school: School) -> None:
    row = f"M-001;01.10.2026;Лицей № 2;Призёр;{school.names['M-001']}"
    file = school.clerk.file("cup.csv", f"local_id;Дата;ОУ;Статус;ФИО\n{row}\n")
    saved = school.clerk.folder / "cup.json"
    options = ("--set=kind=contest_award", "--set=columns=exact", "--set=title=Cup")
    school.clerk.type("import", file, *options, "--set=ignore=C-D", "--dry-run", "--save-reading", saved)
    assert outcome(school.run(file, "--reading", saved, "--set=title=Cup")) == (1, 0, {})
    [award] = live_records(school.clerk, "contest_award")
    assert award.fields == {"title": "Cup", "date": "2026-10-01"}


def test_a_new_row_without_a_name_waits_for_the_clerk_or_for_its_name(school: School) -> None:
    first, second, third = map(mark, PUPILS[:3])
    nameless = [row | {"name": ""} for row in (first, second, third)]
    assert outcome(school.lines([first, *nameless[1:]], code=3)) == (1, 0, {"doubt": 2})
    assert outcome(school.lines([nameless[0], second, nameless[2]], code=3)) == (1, 0, {"doubt": 1})
    assert school.value(PUPILS[2]) == ""
    school.decide("doubt", "follow")
    assert school.value(PUPILS[2]) == "4"
    assert outcome(school.lines(nameless)) == (0, 0, {})


def test_attendance_is_left_out_until_its_term_is_over(
    school: School, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    def totals(days: int) -> list[dict[str, Any]]:
        fields = {"school_year": "2026/2027", "term": "q3", "excused": 0, "unexcused": 0}
        fields |= {"days_possible": days, "present": days}
        return [{"pupil": pupil, "kind": "attendance_summary", "fields": fields} for pupil in PUPILS[:12]]

    clock = MovedClock(monkeypatch, school.clerk.agency, nodes)
    for day, days in ((date(2027, 1, 12), 1), (date(2027, 4, 13), 50)):
        clock.go_to(day)
        answer = school.lines(totals(days))
        assert (outcome(answer), answer["running"]) == ((0, 0, {}), 12)
    clock.later(1)
    assert outcome(school.lines(totals(50))) == (12, 0, {})


def test_a_feed_names_the_encoding_or_has_it_from_its_mapping(school: School) -> None:
    name = school.clerk.register().pupils["M-001"].name
    text = f"local_id;name;title;date\nM-001;{name};Кубок;01.10.2026\n"
    file, saved, named = school.clerk.file("cup.csv", text), *(school.clerk.folder / one for one in "ab")
    saving = ("import", file, "--kind=contest_award", "--dry-run", "--save-reading")
    school.clerk.type(*saving, saved)
    school.clerk.type(*saving, named, "--encoding=cp866")
    file.write_bytes(text.encode("cp866"))
    assert name.split()[0] not in json.dumps(school.run(file, "--reading", saved, code=6), ensure_ascii=False)
    assert outcome(school.run(file, "--reading", named)) == (1, 0, {})


def moodle_recipe(folder: Path, year: int = 2026) -> tuple[list[str], list[str]]:
    """Return the manual's options that save the mapping, and those of each night in a school year."""
    text = MANUAL.replace("\\\n", "").replace("algebra-7.json", str(folder / "algebra-7.json"))
    text = text.replace("2026/2027", f"{year}/{year + 1}").replace("2027-07-31", f"{year + 1}-07-31")
    saving, nightly = re.findall(r"(?m)^printf .+ pledger import - (.+)", text)
    return shlex.split(saving), shlex.split(nightly.replace("--source algebra-7 --unattended", ""))


def moodle_export(school: School, value: str, entered: int = 30) -> Path:
    """Return the export of a course in which the first pupils have a mark for the first quarter."""
    header = (NIGHTS / "published.csv").read_text(encoding="utf-8").splitlines()[0]
    names = {pupil: ",".join(reversed(name.split(" ", 1))) for pupil, name in school.names.items()}
    rows = [
        f"{names[pupil]},{pupil},,,,,,{value if number < entered else '-'},-,0,0"
        for number, pupil in enumerate(PUPILS)
    ]
    return school.feed.file("course.csv", "\n".join([header, *rows]))


def test_two_changes_of_year_change_no_old_mark(
    school: School, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The course is used again each year, and its teacher enters the new marks one by one."""
    clock = MovedClock(monkeypatch, school.clerk.agency, nodes)
    first = int(school_year(prompts.now().date() + timedelta(days=40))[:4])
    saving, _ = moodle_recipe(school.feed.folder)
    school.feed.type("import", moodle_export(school, "5"), *saving, code=4)
    for year, value in enumerate("543", first):
        _, nightly = moodle_recipe(school.feed.folder, year)
        if year > first:
            clock.go_to(date(year, 10, 1))
            _, old = moodle_recipe(school.feed.folder, year - 1)
            for words in (old, old[:-2], [*old[:-1], f"{year + 9}-07-31"], old[:2]):
                school.run(moodle_export(school, value, 1), *words, code=6)
            assert outcome(school.run(moodle_export(school, value, 1), *nightly, code=4)) == (
                0,
                0,
                {"held": 1},
            )
            school.decide("held", "follow")
        assert outcome(school.run(moodle_export(school, value, 1), *nightly)) == (1, 0, {})
        assert outcome(school.run(moodle_export(school, value), *nightly)) == (29, 0, {})
    for computer in (school.feed, school.clerk):
        records = live_records(computer, "subject_result")
        marks = Counter((record.period, record.fields["value"]) for record in records)
        assert marks == {(f"{year}/{year + 1}", value): 30 for year, value in enumerate("543", first)}


def test_no_way_to_restart_in_september_signs_a_mark_for_the_wrong_year(
    school: School, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    def query(value: str, count: int, year: str) -> list[dict[str, Any]]:
        return [mark(pupil, value, "Биология", school_year=year) for pupil in PUPILS[:count]]

    def marks() -> Counter[tuple[str, str]]:
        return Counter(
            (one.period, one.fields["value"]) for one in live_records(school.feed, "subject_result")
        )

    clock = MovedClock(monkeypatch, school.clerk.agency, nodes)
    saving, old = moodle_recipe(school.feed.folder)
    _, new = moodle_recipe(school.feed.folder, 2027)
    school.feed.type("import", moodle_export(school, "5"), *saving, code=4)
    course = partial(school.run, source="course")
    course(moodle_export(school, "5"), *old)
    school.lines(query("5", 30, "2026/2027"))
    clock.go_to(date(2027, 9, 2))

    assert "name that period with --set" in course(moodle_export(school, "5"), *old, code=6)["do"]
    for source in ("course", "course", "renamed"):  # the course has not been reset
        assert school.run(moodle_export(school, "5"), *new, source=source, code=4)["cases"] == {"held": 30}
    school.decide("held", "leave")
    course(moodle_export(school, "5"), *new)
    course(moodle_export(school, "3", 1), *old[:-1], new[-1], code=6)  # only --until was moved
    school.lines(query("4", 1, "2026/2027"), code=3)
    school.lines(query("5", 30, "2027/2028"), code=4)
    course(moodle_export(school, "3", 1), *new, code=4)
    assert marks() == {("2026/2027", "5"): 60}

    school.lines(query("4", 1, "2027/2028"), code=4)
    with unlocked_office(school.clerk.home) as office:
        assert "The period is new" in office.get("journal") and "2027/2028" in office.text
        office.press("Accept all rows")
    course(moodle_export(school, "3", 2), *new)
    school.lines(query("4", 1, "2027/2028"))
    assert marks() == {("2026/2027", "5"): 60, ("2027/2028", "4"): 1, ("2027/2028", "3"): 2}


def test_a_new_fixed_term_waits_for_a_person(school: School) -> None:
    school.lines([mark("M-001")])
    school.lines([mark("M-002")], "--until", "2026-10-31", code=6)
    school.lines([mark("M-001", term="q2")], code=4)
    assert school.record("M-001", term="q2") is None
    school.lines([mark("M-001", term="q2"), mark("M-001", subject="Физика")], code=4)
    school.lines([mark("M-001", term="q2"), mark("M-002", term="q2")], code=4)
    with at_work(school.clerk) as session:
        held = [case.name for _, case in open_cases(session.store) if case.reason == "held"]
        decide_cases(session, held[:1], "follow")
    assert school.lines([mark("M-001", term="q2"), mark("M-002", term="q2")], code=4)["recorded"] == 1
    school.decide("held", "follow")
    assert school.lines([mark("M-001", term="q2"), mark("M-002", term="q2")], code=3)["recorded"] == 1
    school.lines([mark("M-001"), mark("M-002")], code=4)  # back to the earlier term


def test_no_query_slips_into_another_year(
    school: School, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    def run(source: str, *facts: object, code: int = 0) -> None:
        school.lines(facts, source=source, code=code)

    def award(pupil: str, day: str) -> object:
        return {"pupil": pupil, "kind": "contest_award", "fields": {"title": "Chess", "date": day}}

    clock = MovedClock(monkeypatch, school.clerk.agency, nodes)
    run("awards", award("M-001", "2026-09-01"))
    run("awards", award("M-001", "2026-09-02"), code=4)
    run("first", mark("M-001"))
    run("second", mark("M-002"))
    clock.go_to(date(2027, 9, 2))
    run("awards", award("M-002", "2026-09-01"), code=4)
    both = mark("M-001"), mark("M-001", school_year="2027/2028")
    run("first", *both, code=4)
    school.decide("held", "follow")
    run("first", *both)
    run("first", *both, mark("M-003", school_year="2027/2028"))
    run("first", *both, mark("M-004"), code=4)
    run("second-renamed", mark("M-002", school_year="2027/2028"), code=4)


def test_a_reading_of_release_0_1_0_with_a_fixed_period_waits_for_its_last_day(school: School) -> None:
    """A reading whose period is in columns goes on as before."""
    old = ("--reading", NIGHTS / "published-0.1.0.json")
    assert "--until DAY" in school.run(moodle_export(school, "5"), *old, code=6)["do"]
    assert school.feed.records() == []
    assert outcome(school.run(moodle_export(school, "5"), *old, "--until", str(prompts.now().date()))) == (
        30,
        0,
        {},
    )
    assert school.record("M-001", "Алгебра", "q1") is not None
    night = school.run(
        NIGHTS / "night1.csv", "--reading", NIGHTS / "night1-0.1.0.json", source="other", code=4
    )
    assert night["cases"] == {"conflict": 19, "held": 90}


def test_an_answer_about_one_row_does_not_hold_for_every_night(school: School) -> None:
    row = {"local_id": "M-001", "subject_title": "Алгебра", "value": "5", **TERM}
    file = school.feed.file("marks.csv", f"{';'.join(row)}\n{';'.join(row.values())}\n")
    reading = file.with_name("reading.json")
    school.clerk.ask("import", file, "--dry-run", "--save-reading", reading)
    assert "about one row" in str(school.run(file, "--reading", reading, "--set=pupil:2=M-002", code=6))
    assert school.value("M-002") == ""


def test_a_feed_changes_no_mark_until_the_clerk_signs_the_correction(school: School) -> None:
    """The query's term was left fixed, and the journal has begun the next term."""

    def rows(first: str) -> list[object]:
        return [mark("M-001", first), *map(mark, PUPILS[1:])]

    school.lines(rows("5"))
    for _ in range(2):
        answer = school.lines(rows("2"), code=3)
        assert (outcome(answer), answer["changed"]) == ((0, 0, {"conflict": 1}), 1)
    assert school.value("M-001") == "5" and len(school.feed.records()) == 30
    for value in "235":
        school.lines(rows(value), code=3)
        school.decide("conflict", "follow")
        assert school.value("M-001") == value and outcome(school.lines(rows(value))) == (0, 0, {})
    assert len(school.feed.records()) == 30


def test_a_row_whose_name_is_another_pupils_waits_for_a_person(school: School) -> None:
    """The journal has swapped the numbers of two pupils."""
    school.lines([mark("M-001") | {"name": "Тихон Сказкин"}, mark("M-002") | {"name": "Сказкин И."}])
    swapped = [
        mark(pupil, subject=subject) | {"name": name}
        for pupil, name in (("M-001", "Сказкин Иван"), ("M-002", "Сказкин Тихон"))
        for subject in ("Алгебра", "Физика")
    ]
    assert outcome(school.lines(swapped, code=3)) == (0, 0, {"pupil": 2})
    with unlocked_office(school.clerk.home) as office:
        assert "M-001 is Сказкин Тихон in the register" in office.get("journal")
    file = school.feed.file("row.jsonl", json.dumps(swapped[0]))
    printed = school.feed.type("import", file, "--source=moodle", "--unattended", code=3)
    assert "Сказкин" not in printed.output


def test_a_feed_that_stops_for_new_groups_says_how_to_answer(school: School, tmp_path: Path) -> None:
    """The ignored column was empty when the import settings were saved."""

    def export(*departments: str) -> Path:
        rows = (
            f"{pupil};2026/2027;q1;Алгебра;ru5;term;4;{department};{school.names[pupil]}"
            for pupil, department in zip(PUPILS, departments, strict=False)
        )
        header = "local_id;school_year;term;subject_title;scale;result_type;value;Department;name"
        return school.feed.file("marks.csv", "\n".join([header, *rows]))

    saved = tmp_path / "marks.json"
    school.meet()
    options = ("--set=kind=subject_result", "--set=columns=exact", "--set=ignore=H")
    school.feed.type("import", export("", ""), *options, "--dry-run", "--save-reading", saved)
    grouped = export("Arts", "Arts", "Science", "Science")
    said = school.run(grouped, "--reading", saved, code=6)["text"]
    assert "rows:1!H:arts, rows:1!H:science. The value yes records a group" in said
    answers = ("--set", "rows:1!H:arts=yes", "--set", "rows:1!H:science=-")
    assert outcome(school.run(grouped, "--reading", saved, *answers)) == (2, 0, {})


def test_a_former_name_beside_the_number_is_signed_unless_another_pupil_has_it_now(school: School) -> None:
    """The office has renamed a pupil, and the journal has not."""
    rename(school.clerk, "M-001", "Быль Тихон")
    former = {"name": "Сказкин Тихон"}
    assert outcome(school.lines([mark("M-001") | former])) == (1, 0, {})
    rename(school.clerk, "M-002", "Сказкин Тихон")
    assert outcome(school.lines([mark("M-001", subject="Физика") | former], code=3)) == (0, 0, {"pupil": 1})


def test_ten_nights_of_a_real_moodle(school: School) -> None:
    reading = school.feed.folder / "reading.json"
    school.feed.type("import", NIGHTS / "night1.csv", "--dry-run", "--save-reading", reading)

    def night(name: str, code: int = 0) -> tuple[int, int, dict[str, int]]:
        return outcome(school.run(NIGHTS / name, "--reading", reading, code=code))

    assert night("night1.csv") == (120, 0, {})
    assert night("night1.csv") == (0, 0, {}) and school.asked == school.looks == []
    assert night("night3.csv", 3) == (30, 0, {"conflict": 1}) and school.looks == []
    assert len(school.asked) == 31, "only the differences"
    school.decide("conflict", "follow")
    assert school.value("M-001") == "2"
    assert night("night3.csv") == (0, 0, {}) and school.asked == []
    assert night("night5.csv", 3) == (0, 0, {"missing": 1}) and school.value("M-002", "История") == "3"
    assert night("night6.csv", 3) == (1, 0, {"missing": 1, "pupil": 1})
    assert night("night7.csv", 3) == (0, 0, {"missing": 1, "pupil": 2}), "a new surname"
    for broken in ("empty.csv", "error.json", "no-such-file.csv"):
        school.run(NIGHTS / broken, "--reading", reading, code=6)
    with unlocked_office(school.clerk.home) as office:
        assert "Nothing has been received from the electronic journal “moodle”" in office.get("classes")
        page = office.follow("The electronic journal")
        assert "Глеб Новиков" in page and "M-004 is Небывалов Тихон" in page and "История" in page
        office.fill("Сказкин Иван, 7м")
        assert "История" not in office.press("Withdraw the ticked records")
        assert "Nothing from the electronic journal needs" in office.press("Leave all unchanged")
    assert school.value("M-002", "История") == ""
    rename(school.clerk, "M-004", "Отчимов Тихон")
    assert night("night7.csv") == (1, 0, {})
    assert night("night-hidden.csv", 3) == (0, 0, {"missing": 30})
    assert night("night7.csv") == (0, 0, {}) and school.looks == []

    saving, nightly = moodle_recipe(school.feed.folder)
    nightly[-1] = str(prompts.now().date() + timedelta(days=1))
    school.feed.type("import", NIGHTS / "published.csv", *saving, code=4)
    answer = school.run(NIGHTS / "published.csv", *nightly, source="algebra-7", code=3)
    assert answer["unchanged"] == 29, "M-004 has his former surname there"
    assert outcome(answer) == (0, 0, {"conflict": 1}), "an older export does not undo another source"
    with at_work(school.feed) as session:
        assert session.shared.entries() == [] and len(session.register.pupils) == 30


def test_a_persons_record_is_never_overwritten_and_asked_about_once(school: School) -> None:
    rows = [mark(pupil) for pupil in PUPILS]
    for pupil, value in (("M-001", "4"), ("M-002", "5")):
        school.clerk.type("append", "subject_result", "--pupil", pupil, *_typed(mark(pupil, value)))
    assert outcome(school.lines(rows, code=3)) == (28, 0, {"conflict": 1}) and len(school.looks) == 2
    assert (
        outcome(school.lines(rows, code=3)) == (0, 0, {"conflict": 1}) and school.asked == school.looks == []
    )

    school.clerk.type("correct", school.name("M-003"), "value=5", "--yes")
    school.clerk.type("withdraw", school.name("M-004"), "--reason=court", "--yes")
    rows[2:4] = mark("M-003", "3"), mark("M-004", "3")
    award = {"title": "Конкурс имени Сказкина", "date": "2026-10-01"}
    rows += [
        {"pupil": "M-009", "kind": "contest_award", "fields": award},
        mark("M-010", 4, "Физика"),
        mark("X"),
    ]
    cases = {"conflict": 2, "withdrawn": 1, "doubt": 1, "unclear": 1, "pupil": 1}
    assert outcome(school.lines(rows, code=3)) == (0, 0, cases)
    assert outcome(school.lines(rows, code=3)) == (0, 0, cases) and school.asked == school.looks == []
    assert [school.value(pupil) for pupil in PUPILS[1:4]] == ["5", "5", ""]
    with unlocked_office(school.clerk.home) as office:
        assert "Конкурс имени Сказкина" in office.get("journal")

    for reason in ("conflict", "withdrawn", "doubt"):
        school.decide(reason, "follow")
    for reason in ("unclear", "pupil"):
        school.decide(reason, "leave")
    assert [school.value(pupil) for pupil in PUPILS[1:4]] == ["4", "3", "3"]
    assert len(live_records(school.clerk, "contest_award")) == 1
    assert outcome(school.lines(rows)) == (0, 0, {}) and school.asked == school.looks == []


def test_new_rows_wait_while_many_others_differ(school: School) -> None:
    def rows(changed: int, added: int) -> list[object]:
        algebra = [mark(pupil, "5" if number < changed else "4") for number, pupil in enumerate(PUPILS[:28])]
        return [*algebra, *(mark(pupil, subject="Физика") for pupil in PUPILS[:added])]

    school.lines(rows(0, 0))
    assert outcome(school.lines(rows(3, 2), code=3)) == (2, 0, {"conflict": 3}), "exactly a tenth"
    assert outcome(school.lines(rows(4, 3), code=4)) == (0, 0, {"conflict": 4, "held": 1})
    with unlocked_office(school.clerk.home) as office:
        assert "Many other rows differ" in office.get("journal")
        office.press("Correct all these records")
    assert school.value("M-004") == "5"
    assert outcome(school.lines(rows(4, 4), code=4)) == (1, 0, {"held": 1})
    school.decide("held", "follow")
    assert outcome(school.lines(rows(4, 4))) == (1, 0, {})


@pytest.mark.parametrize("button", ["Undo", "Keep"])
def test_the_rows_on_which_a_stolen_key_has_decided_are_in_the_review(school: School, button: str) -> None:
    def rows(changed: int, added: int) -> list[object]:
        algebra = [mark(pupil, "5" if number < changed else "4") for number, pupil in enumerate(PUPILS[:8])]
        return [*algebra, *(mark(pupil, subject="Физика") for pupil in PUPILS[:added])]

    school.lines(rows(0, 0))
    laptop = colleague_of(school.clerk, "laptop")
    introduce(laptop, school.feed, read_colleagues(school.feed.store).folder)
    of_thief = School(laptop, school.feed)
    theft = StolenSchool(school.clerk, laptop)
    meet(laptop, school.feed)
    theft.steal()
    assert outcome(of_thief.lines(rows(1, 1), code=4)) == (0, 0, {"conflict": 1, "held": 1})
    of_thief.decide("held", "follow")
    of_thief.decide("conflict", "leave")
    assert outcome(school.lines(rows(1, 1))) == (1, 0, {})
    theft.report()
    with unlocked_office(school.clerk.home) as office:
        assert "left unchanged" in office.get("suspect") and len(open_cases(school.clerk.store)) == 1
        decide(office, button, "left unchanged")
        decide(office, button, "Физика")
        office.press("Sign")
        assert NOTHING_LEFT in office.get("suspect")
    assert school.value("M-001", "Физика") == ("4" if button == "Keep" else "")
    cases = school.lines(rows(1, 0), code=0 if button == "Keep" else 3)["cases"]
    assert cases.get("conflict", 0) == (button == "Undo")


def test_a_feed_that_demands_to_replace_the_class_register_changes_no_name(school: School) -> None:
    renamed = replace(school.clerk.register().pupils["M-001"], name="Подменов Тихон")
    school.forge(pupils=(renamed,), pupils_use="replace")
    assert school.clerk.register().pupils["M-001"].name == "Сказкин Тихон"


def test_a_feed_has_no_other_rights_and_signs_nothing_blindly(school: School, nodes: Nodes) -> None:
    school.lines([mark("M-001")])
    school.clerk.type("append", "subject_result", "--pupil", "M-002", *_typed(mark("M-002")))
    assert (
        "cannot withdraw any"
        in school.feed.type("withdraw", school.name("M-001"), "--reason=court", "--yes", code=4).output
    )
    school.feed.type("correct", school.name("M-002"), "value=2", "--yes", code=4)  # it cannot read the record
    rename(school.feed, "M-001", "Подменов Тихон")
    with at_work(school.clerk) as session:
        exchange(session)
        everything = session.outbox.entries()
    with at_work(school.feed) as session:
        exchange(session)
        assert session.shared.entries() == []
        session.shared.update(*everything)  # as if the feed had stolen a copy
    assert (
        "only its own" in school.feed.type("correct", school.name("M-002"), "value=2", "--yes", code=4).output
    )
    school.meet()
    assert school.clerk.register().pupils["M-001"].name == "Сказкин Тихон"
    assert read_colleagues(school.clerk.store).called(school.feed.signer.public_key).given == {}

    file = school.feed.file("new.jsonl", json.dumps(mark("M-003")))
    words = ("--source", "moodle", "--unattended")
    assert 'role "feed"' in school.clerk.type("import", file, *words, code=2).output
    school.feed.type(
        "import", school.feed.file("cut.jsonl", file.read_text() + '\n{"pupil": "M-'), *words, code=6
    )
    for served in nodes.served:
        served.stop()
    school.feed.type("import", file, *words, code=5)
    assert len(school.feed.records()) == 1


def test_a_feed_refuses_a_download(school: School) -> None:
    school.lines([mark("M-001")])
    download = school.clerk.folder / "download.csv"
    mapping = school.clerk.folder / "mapping.json"
    school.clerk.type("import", school.clerk.file("marks.csv", RESULTS), "--save-reading", mapping, code=4)
    school.clerk.type("portfolio", "M-001", "--only", "marks", "-o", download)
    words = ("--reading", mapping, "--source", "moodle", "--unattended")
    printed = school.feed.type("import", download, *words, code=6).output
    assert "was downloaded from pledger" in printed and "--correct" in printed
    assert len(school.feed.records()) == 1


def test_a_thief_of_the_feeds_key_adds_no_subject_without_signing_it(school: School) -> None:
    school.lines([mark("M-001")])
    [stored] = school.feed.entries()
    private, [record] = stored.submission.private, stored.records
    assert private is not None
    forged = make_record(
        pseudonym=record.pseudonym,
        kind=record.kind,
        period=record.period,
        fields={**record.fields, "subject_title": "Алхимия"},
        basis=record.basis,
        source=record.source,
        salts=(bytes(16), bytes(16)),
    )
    submission = replace(stored.submission, private=replace(private, records=(forged,)))
    school.forge(entries=(replace(stored, submission=submission),))
    assert read_lists(school.clerk.store).subjects == ("Алгебра",)


def test_a_thief_of_the_feeds_key_passes_on_no_persons_entry(school: School) -> None:
    """The thief could say that its records were erased."""
    colleague = colleague_of(school.clerk)
    colleague.type("append", "subject_result", "--pupil", "M-001", *_typed(mark("M-001")))
    [stored] = colleague.entries()
    school.forge(entries=(stored.without({record.hash for record in stored.records}),))
    with at_work(school.clerk) as session:
        assert not session.shared.has(stored.entry_id)


def test_a_thief_of_the_feeds_key_gets_no_clerk_to_change_a_persons_record_unawares(school: School) -> None:
    school.clerk.type("append", "subject_result", "--pupil", "M-001", *_typed(mark("M-001", "5")))
    record = school.record("M-001")
    assert record is not None
    missing = FeedCase(reason="missing", pseudonym=record.pseudonym, record=record.hash)
    row = replace(missing, reason="conflict", kind=record.kind, fields={**record.fields, "value": "2"})
    decoy = replace(row, pseudonym=school.clerk.register().pseudonyms()["M-002"])
    for cases in ((missing,), (replace(row, reason="doubt"),), (replace(row, record=b""), decoy)):
        school.forge(feed_lists={"moodle": FeedList(cases=cases)})
        with pytest.raises((Usage, ListRefused)):
            school.decide(cases[0].reason, "follow")
        assert school.value("M-001") == "5"
    school.forge(feed_lists={"moodle": FeedList(cases=(row,))})
    school.decide("conflict", "follow")
    assert school.value("M-001") == "2"


@pytest.mark.parametrize("page", ["classes", "journal"])
def test_a_thief_of_the_feeds_key_breaks_no_page_of_the_office(school: School, page: str) -> None:
    with at_work(school.clerk) as session:
        kinds = session.record_schema.kinds
    cases = tuple(
        FeedCase(reason="doubt", kind=name, fields={field_name: value}, written="?")
        for name in ("subject_result", "contest_award")
        for field_name in kinds[name].fields
        for value in ("9999-99-99", 7)
    )
    school.forge(feed_lists={"moodle": FeedList(read_ms=2**61, tried_ms=2**62, cases=cases)})
    with unlocked_office(school.clerk.home) as office:
        assert "The electronic journal" in html.unescape(office.get(page))


def _typed(fact: dict[str, Any]) -> Iterator[str]:
    return (f"{name}={text}" for name, text in fact["fields"].items())


def test_commands_exchange_entries_with_colleagues(clerk: Clerk, colleague: Clerk, tmp_path: Path) -> None:
    for own, other in ((colleague, clerk), (clerk, colleague)):
        own.type("workspace", "colleagues", "--add", other.key, "--shared-folder", tmp_path)
    colleague.type("append", "subject_result", "--pupil", "7a-01", *_typed(mark("")))
    [record] = colleague.records()
    assert clerk.ask("correct", record.hash.hex()[:16], "value=5", "--yes")["recorded"] == 1


_MOODLE = """
CREATE TABLE mdl_user (
    id bigint PRIMARY KEY, idnumber varchar(255), firstname varchar(100), lastname varchar(100));
CREATE TABLE mdl_course (id bigint PRIMARY KEY, fullname varchar(254));
CREATE TABLE mdl_scale (id bigint PRIMARY KEY, scale text);
CREATE TABLE mdl_grade_items (
    id bigint PRIMARY KEY, courseid bigint, idnumber varchar(255), gradetype smallint, scaleid bigint,
    hidden bigint);
CREATE TABLE mdl_grade_grades (itemid bigint, userid bigint, finalgrade numeric(10, 5), hidden bigint);
INSERT INTO mdl_user VALUES (1, 'M-001', 'Тихон', 'Сказкин'), (2, 'M-002', 'Иван', 'Сказкин');
INSERT INTO mdl_course VALUES (1, 'Алгебра'), (2, 'Физика'), (3, 'История'), (4, 'Биология'), (5, 'Химия');
INSERT INTO mdl_scale VALUES (1, '2, 3, 4, 5');
INSERT INTO mdl_grade_items VALUES
    (1, 1, 'q1', 1, NULL, 0), (2, 2, 'q1', 2, 1, 0), (3, 3, 'q1', 1, NULL, 0),
    (4, 4, 'q1', 1, NULL, {future}), (5, 5, 'q1', 1, NULL, {past}), (6, 1, 'q2', 1, NULL, 1);
INSERT INTO mdl_grade_grades VALUES
    (1, 1, 4, 0), (1, 2, 3, {past}), (2, 1, 1, 0), (2, 2, 3.5, 0), (3, 1, 5, 1), (3, 2, 5, {future}),
    (4, 1, 5, 0), (5, 1, 5, 0), (5, 2, NULL, 0), (6, 1, 5, 0);
"""
"""The columns that the query reads, with the names and types of Moodle's lib/db/install.xml."""


def recipe_runner(school: School, **variables: str) -> Callable[[str], int]:
    """Return a function that runs shell lines as the feed's timer does, and gives their exit code."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"], variables.pop("PATH", "")])
    environment = os.environ | school.feed.environment() | variables
    environment |= {"PATH": path, "PYTHONPATH": python_path(REPOSITORY)}

    def run(lines: str) -> int:
        lines = lines.replace("2027-07-31", str(prompts.now().date() + timedelta(days=1)))
        return subprocess.run(
            ["sh", "-c", lines], cwd=school.feed.folder, env=environment, check=False
        ).returncode

    return run


def test_the_manuals_query_gives_the_marks_that_moodle_shows(
    school: School, postgres: PostgresServer
) -> None:
    database = postgres.new_database()
    run = recipe_runner(
        school, PATH=str(postgres.programs), JOURNAL_DATABASE=database, PGCLIENTENCODING="UTF8"
    )
    [query] = re.findall("```sql\n(.+?)```", MANUAL, re.DOTALL)
    [recipe] = re.findall("(?m)^timeout .+", MANUAL)
    (school.feed.folder / "marks.sql").write_text(query, encoding="utf-8")

    def change(sql: str) -> None:
        assert run(f'psql "$JOURNAL_DATABASE" -Xq -c {shlex.quote(sql)}') == 0

    change(_MOODLE.format(past=10**9, future=10**10))
    assert run(recipe) == 0
    change("UPDATE mdl_user SET idnumber = CASE id WHEN 1 THEN 'M-002' ELSE 'M-001' END")
    assert run(recipe) == 3
    change("DROP TABLE mdl_course")
    assert run(recipe) == 6
    school.meet()
    register = school.clerk.register()
    assert {
        (register.with_pupil(one.pseudonym).local_id, one.fields["subject_title"], one.fields["value"])
        for one in live_records(school.clerk, "subject_result")
    } == {
        ("M-001", "Алгебра", "4"),
        ("M-002", "Алгебра", "3"),
        ("M-001", "Физика", "2"),
        ("M-002", "Физика", "5"),
        ("M-001", "Химия", "5"),
    }


def test_the_manuals_download_ends_if_it_stalls_and_signs_no_part(school: School) -> None:
    export = moodle_export(school, "5").read_bytes()
    saving, nightly = re.findall("```sh\n(marks=.+?)```", MANUAL.replace("600", "2"), re.DOTALL)
    run = recipe_runner(school)
    sizes = iter([len(export), len(export) // 2, len(export)])

    class Moodle(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            self.wfile.write(
                b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(export) + export[: next(sizes)]
            )
            self.rfile.read()  # until curl hangs up

    with socketserver.TCPServer(("127.0.0.1", 0), Moodle) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        (school.feed.folder / "algebra-7.curl").write_text(
            f'url = "http://127.0.0.1:{server.server_address[1]}/"\nnoproxy = "*"'
        )
        run(saving)
        assert run(nightly) == 6 and school.feed.records() == []
        school.meet()
        with unlocked_office(school.clerk.home) as office:
            assert "Nothing has been received from the electronic journal" in office.get("classes")
        assert run(nightly) == 0 and len(school.feed.records()) == 30
        server.shutdown()


def test_a_pupil_is_found_whose_id_looks_like_that_of_a_former_stay(school: School) -> None:
    local_id = "M-001 (2011-05-06)"
    header = "local_id;name;class;class_level;entry_type;date"
    school.clerk.enrol(roster=f"{header}\n{local_id};Ivo Storey;7а;7;new;2026-09-01\n")
    school.lines([mark(local_id, "5"), mark("M-001", "3")])
    assert (school.value(local_id), school.value("M-001")) == ("5", "3")


def test_a_feed_skips_a_fact_that_a_family_had_erased(school: School) -> None:
    school.lines([mark("M-001")])
    [slip] = slips_of(school.clerk, "M-001")
    slip.open().ask("erase", {"kinds": ["subject_result"], "period": ""})
    answer = school.lines([mark("M-001"), mark("M-001", subject="Физика"), mark("M-002")])
    assert outcome(answer) == (1, 0, {}) and answer["unwanted"] == 2


def waiting_rows(school: School) -> list[list[FeedCase]]:
    """Return the rows that the clerk's computer keeps, and those that the feed's keeps."""
    feeds = (*received_lists(school.clerk.store).values(), OWN_LISTS.read(school.feed.store))
    return [[case for listed in lists.values() for case in listed.cases] for lists in feeds]


@pytest.mark.parametrize("decision", ["open", "leave"])
def test_a_waiting_row_does_not_survive_an_erasure(school: School, decision: Decision) -> None:
    """The feed does not run again, and has signed nothing about the pupil."""
    for pupil in PUPILS[:2]:
        fields = [f"{name}={value}" for name, value in mark(pupil, "5")["fields"].items()]
        school.clerk.type("append", "subject_result", "--pupil", pupil, *fields)
    rows = [mark("M-001", "2"), mark("M-001", "private words", subject="Физика"), mark("M-002", "3")]
    assert outcome(school.lines(rows, code=3))[2] == {"conflict": 2, "unclear": 1}
    if decision == "leave":
        school.decide("conflict", decision)
        school.feed.type("outbox", "send")
    [slip] = slips_of(school.clerk, "M-001")
    family = slip.open()
    asked = family.ask("erase", {"kinds": ["subject_result"], "period": ""})
    for computer in (school.clerk, school.feed):
        computer.type("outbox", "send")
    for cases in waiting_rows(school):
        assert [case.fields.get("value") for case in cases] == ["3", None]
        assert "private words" not in repr(cases)
    school.lines(rows, code=3)
    assert "private words" not in repr(waiting_rows(school))
    family.ask("withdraw", {"record": asked["record"]})
    school.lines(rows, code=3)
    assert {case.fields.get("value") for case in waiting_rows(school)[1]} == {"2", "3", None}


def test_a_waiting_row_is_erased_although_the_pupil_has_no_record_of_its_kind(school: School) -> None:
    award = {"title": school.clerk.register().pupils["M-001"].name, "date": "2026-10-01"}
    answer = school.lines([{"pupil": "M-001", "kind": "contest_award", "fields": award}], code=3)
    assert answer["recorded"] == 0 and award["title"] in repr(waiting_rows(school)[0])
    [slip] = slips_of(school.clerk, "M-001")
    slip.open().ask("erase", {"kinds": ["contest_award"], "period": "2026/2027"})
    for computer in (school.clerk, school.feed):
        computer.type("outbox", "send")
    assert waiting_rows(school) == [[], []]


def test_a_nightly_line_cannot_date_its_rows_today(school: School) -> None:
    file = school.feed.file("awards.csv", "local_id;title\nM-001;Chess\n")
    reading = file.with_suffix(".json")
    form = ("--set=kind=contest_award", "--set=columns=exact", "--set=date=today")
    school.clerk.type("import", file, *form, "--dry-run", "--save-reading", reading)
    nightly = ("--set=date=today", "--until=2027-07-31")
    assert "not a date" in school.run(file, "--reading", reading, *nightly, code=2)["text"]


def test_a_feed_signs_nothing_twice_for_a_child_who_came_back(school: School) -> None:
    """The feed has no copy of the mark that the clerk has signed, and so leaves that row to the clerk."""
    pupil = school.clerk.register().pupils[PUPILS[0]]
    rows = [mark(pupil.local_id), mark(pupil.local_id, subject="Физика")]
    fields = [f"{name}={value}" for name, value in rows[1]["fields"].items()]
    school.clerk.type("append", "subject_result", "--pupil", pupil.local_id, *fields)
    school.lines(rows)
    leave(school.clerk, pupil.local_id, "2026-11-02")
    enrol(school.clerk, pupil.local_id, pupil.name, 7, how="re_entry", day="2026-12-01")
    school.lines(rows[:1])
    school.lines(rows, code=3)
    assert len(live_records(school.clerk, "subject_result")) == 2
    assert not school.asked


def test_a_new_group_in_an_ignored_column_holds_back_only_its_rows(school: School) -> None:
    def export(*states: str) -> str:
        pairs = zip(PUPILS, states, strict=False)
        rows = (f"{pupil};Алгебра;5;{state};{school.names[pupil]}\n" for pupil, state in pairs)
        return "local_id;Предмет;Отметка;Статус;ФИО\n" + "".join(rows)

    file = school.feed.file("marks.csv", export("учится", "учится", "на дому"))
    reading = file.with_name("reading.json")
    period = [f"--set={name}={value}" for name, value in TERM.items()]
    form = ("--kind=subject_result", "--set=columns=exact", "--set=ignore=D", "--set=rows=yes", *period)
    school.clerk.ask("import", file, *form, "--dry-run", "--save-reading", reading)
    file.write_text(export("учится", "выбыл", "на дому"))
    night = school.run(file, "--reading", reading, *period, "--until", str(prompts.now().date()), code=3)
    assert (night["recorded"], night["account"]["asked"]) == (2, 1)
