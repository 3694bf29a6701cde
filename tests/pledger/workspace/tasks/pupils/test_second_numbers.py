"""A second number names a pupil in later files. It stays in the class registers of the school."""

from dataclasses import replace
from datetime import date

import pytest

from pledger.drafts.rows import Row
from pledger.workspace.model.pupil import by_number
from pledger.workspace.sync.colleagues.file import ColleagueFile
from pledger.workspace.sync.colleagues.merge import take_missing
from pledger.workspace.tasks.pupils.enrolment import Enrolment, ShownNotice, read_enrolment, record_enrolment
from pledger.workspace.tasks.recording.plan import make_plan
from pledger.workspace.view.workspace_view import WorkspaceView
from tests.support.clerks import Clerk, exchange, give_names
from tests.support.pupil_changes import at_work
from tests.support.register_pupils import pupil

pytestmark = pytest.mark.slow

ALENA, OMAR = "Сказкина Алёна", "Moss Omar"
NOTICE = ShownNotice(text_hash=bytes(32), shown_on=date(2024, 9, 1))


def take_list(clerk: Clerk, *lines: str) -> Enrolment:
    """Enrol the children of 7а in lines such as ``name;second number;local id``, if none has a problem."""
    rows = []
    for number, line in enumerate(lines, start=2):
        cells = dict(zip(("name", "second_number", "local_id"), line.split(";"), strict=False))
        rows.append(
            Row(number, cells | {"class": "7а", "date": "2026-09-01", "entry_type": "new"}, cell=str(number))
        )
    with at_work(clerk) as session:
        enrolment = read_enrolment(session, rows, NOTICE, {row.address: True for row in rows})
        if not enrolment.problems:
            record_enrolment(session, enrolment, make_plan(session, enrolment.drafts))
    return enrolment


def numbers(clerk: Clerk) -> dict[str, str]:
    return {name: line.second_number for name, line in clerk.register().pupils.items() if line.second_number}


def numbers_in_entries(clerk: Clerk) -> set[str]:
    return {change.pupil.second_number for entry in clerk.entries() for change in entry.changes} - {""}


def set_number(clerk: Clerk, number: str) -> None:
    with at_work(clerk) as session:
        session.store_names(session.known_pupil("7a-01").with_second_number(number))


def test_second_numbers_tell_namesakes_apart_in_later_files_and_in_lists(clerk: Clerk) -> None:
    take_list(clerk, f"{OMAR};004102;A2", f"{OMAR};004103;A3")
    assert not any(b"00410" in record.owner_part + record.shown_part for record in clerk.records())
    awards = f"local_id;name;title;date\n004103;{OMAR};Chess Open;2024-11-06\n"
    clerk.ask("import", "--yes", clerk.file("awards.csv", awards), "--set", "kind=contest_award")
    omar = clerk.register().pupils["A3"]
    assert [record.pseudonym for record in clerk.entries()[-1].records] == [omar.pseudonym]
    again = take_list(clerk, f"{OMAR};004103", f"{OMAR};004102")
    assert [(child.state, child.pupil.local_id) for child in again.children] == [
        ("here", "A3"),
        ("here", "A2"),
    ]
    assert [found["local_id"] for found in clerk.ask("pupils", "004103")["pupils"]] == ["A3"]
    assert WorkspaceView(clerk.workspace, clerk.store).name_of(omar) == f"{OMAR} · 004103"


def test_an_enrolled_pupil_gets_a_number_from_a_list_unless_a_namesake_may_be_meant(clerk: Clerk) -> None:
    take_list(clerk, f"{OMAR};;A2", f"{OMAR};;A3")
    take_list(clerk, f"{ALENA};004101", f"{OMAR};004103")
    assert numbers(clerk) == {"7a-01": "004101"}


@pytest.mark.parametrize(
    "lines",
    [
        (f"{OMAR};004101;A2",),
        (f"{OMAR};7a-02;A2",),
        (f"{OMAR};;004101",),
        (f"{OMAR};N1;A2", "Wren Ida;N1;A3"),
        (f"{OMAR};A3;A2", "Wren Ida;;A3"),
        (f"{OMAR};9,262E+11;A2",),
        (f"{ALENA};N1;7a-01",),
    ],
)
def test_a_number_that_is_taken_or_damaged_is_refused(clerk: Clerk, lines: tuple[str, ...]) -> None:
    set_number(clerk, "004101")
    assert [problem.code for problem in take_list(clerk, *lines).problems] == ["pupil.invalid"]


def test_a_number_that_two_colleagues_gave_to_two_pupils_finds_nobody() -> None:
    assert "N1" not in by_number([pupil(1, second_number="N1"), pupil(2, second_number="N1")])


def test_colleagues_get_each_change_of_a_number_and_clubs_get_none(clerk: Clerk, colleague: Clerk) -> None:
    set_number(clerk, "004101")
    give_names(clerk, colleague)
    assert not numbers(colleague)
    for number in ("004101", "004199", ""):
        set_number(clerk, number)
        exchange(colleague, clerk)
        exchange(clerk, colleague)
        assert colleague.register().pupils["7a-01"].second_number == number


def test_neither_an_earlier_line_nor_a_teacher_changes_a_number(clerk: Clerk) -> None:
    set_number(clerk, "004101")
    line = clerk.register().pupils["7a-01"]
    old = replace(line, name="Былинина Алёна", second_number="", number_version=0)
    with at_work(clerk) as session:
        take_missing(session, ColleagueFile(pupils=(old,)), is_own=True)
        assert session.register.pupils["7a-01"].name == old.name
        take_missing(session, ColleagueFile(pupils=(line.with_second_number("N1"),), pupils_use="fill"))
    assert numbers(clerk) == {"7a-01": "004101"}


def test_the_number_goes_with_the_enrolment(clerk: Clerk) -> None:
    take_list(clerk, f"{OMAR};004102;A2")
    clerk.type("withdraw", clerk.entries()[-1].entry_id.hex(), "--reason", "entered_in_error", "--yes")
    assert [line.numbers for line in clerk.register().withdrawn] == [("A2",)]
    assert not numbers_in_entries(clerk)


def test_a_number_that_was_removed_leaves_no_copy(clerk: Clerk) -> None:
    take_list(clerk, f"{OMAR};004102;A2")
    assert numbers(clerk) == {"A2": "004102"}
    with at_work(clerk) as session:
        session.store_names(session.known_pupil("A2").with_second_number(""))
    assert not numbers(clerk) and not numbers_in_entries(clerk)
