"""A child stays one pupil under a new name, with a later number, and however her class is spelled."""

import shutil
from pathlib import Path

import pytest

from pledger.drafts.names import commonest_spellings, with_comma
from pledger.workspace.store.from_node.hidden import SETTLED
from pledger.workspace.store.local.edits import EDITS
from pledger.workspace.store.register import _PUPILS, merge_pupils, read_register, write_register
from pledger.workspace.sync.family_news import forget_former_names
from tests.support.clerks import AS_CLASS, AWARD_FIELDS, NOTICE, RESULTS, Clerk
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_imports import choose_class
from tests.support.office_pages import open_pupil
from tests.support.pupil_changes import at_work, rename
from tests.support.register_pupils import pupil
from tests.support.school_staff import joined, meet
from tests.support.staff_workspace import store_in

pytestmark = pytest.mark.slow

TIHON, RENAMED = "Небывалов Тихон", "Быль Тихон"
TERMS = ("--since", "today", "--how", "new", "--notice", "model", "--shown-on", "today")


def take(clerk: Clerk, *rows: str, code: int = 0, yes: bool = True) -> str:
    """Import a class list with rows such as ``local id;name;class``, and return what is printed."""
    lines = (f"{row};7;new;2026-09-01" for row in rows)
    file = clerk.file("list.csv", "\n".join(["local_id;name;class;class_level;entry_type;date", *lines]))
    return " ".join(clerk.type("import", file, *NOTICE, *["--yes"] * yes, code=code).output.split())


def found(clerk: Clerk, typed: str) -> list[str]:
    return [one["local_id"] for one in clerk.ask("pupils", typed)["pupils"]]


def change(office: OfficeClient, who: str, **typed: str) -> str:
    open_pupil(office, who)
    office.follow("Change class, name or number")
    return office.press("Change", **typed)


def test_a_former_name_is_searched_and_asked_about(clerk: Clerk) -> None:
    rename(clerk, "7a-02", RENAMED)
    assert found(clerk, "Небывалов") == ["7a-02"]
    clerk.type("append", "contest_award", "--pupil", TIHON, *AWARD_FIELDS)
    assert clerk.entries()[-1].records[0].pseudonym == clerk.register().pupils["7a-02"].pseudonym
    assert f"was called {TIHON} before" in take(clerk, f";{TIHON};7а", code=4)
    take(clerk, f"7a-02;{TIHON};7а")
    assert "was called" in clerk.type("enrol", "p9", TIHON, "--class", "7а", *TERMS, code=4).output
    assert len(clerk.register().pupils) == 3
    marks = RESULTS.replace("local_id", "name").replace("7a-01", "Сказкина Алёна").replace("7a-02", TIHON)
    asked = " ".join(clerk.type("import", "--yes", clerk.file("marks.csv", marks), code=4).output.split())
    assert "(7a-02)" in asked and "this is a pupil's former name" in asked


def test_a_list_of_marks_may_have_a_former_name_beside_the_number(clerk: Clerk) -> None:
    rename(clerk, "7a-02", RENAMED)
    header = "local_id;name;school_year;term;subject_title;scale;result_type;value"
    marks = f"{header}\n7a-02;{TIHON};2026/2027;q1;Алгебра;ru5;term;4\n"
    clerk.type("import", "--yes", clerk.file("marks.csv", marks))
    assert clerk.marks("value") == [("7a-02", "4")]
    rename(clerk, "7a-01", TIHON)
    refused = clerk.type("import", "--yes", clerk.file("marks.csv", marks.replace("q1", "q2")), code=4)
    assert f"7a-02 is {RENAMED}" in refused.output


def test_former_names_reach_colleagues_and_backups_and_are_forgotten_everywhere(
    clerk: Clerk, tmp_path: Path
) -> None:
    colleague = joined(clerk, "clerk")
    rename(clerk, "7a-02", RENAMED)
    meet(clerk, colleague)
    assert found(colleague, TIHON) == ["7a-02"]
    (stick := tmp_path / "stick").mkdir()
    clerk.type("workspace", "backup", stick)
    shutil.rmtree(clerk.home)
    clerk.type("workspace", "restore", stick)
    assert found(clerk, TIHON) == ["7a-02"]
    with unlocked_office(clerk.home) as office:
        assert f"formerly {TIHON}" in open_pupil(office, TIHON)
        assert "formerly" not in change(office, RENAMED, forget=TIHON)
        assert "formerly" not in change(office, RENAMED, name="Былин Тихон", forget=RENAMED)
    meet(clerk, colleague)
    assert colleague.register().pupils["7a-02"].names == ("Былин Тихон",)


def test_former_names_go_with_the_last_enrolment(clerk: Clerk) -> None:
    rename(clerk, "7a-01", "Быль Алёна")
    rename(clerk, "7a-02", RENAMED)
    with at_work(clerk) as session:
        tihon = session.known_pupil("7a-02")
        SETTLED.put(session.store, {one.record: True for one in tihon.enrolments})
        forget_former_names(session)
    assert found(clerk, TIHON) == [] and found(clerk, "Сказкина") == ["7a-01"]
    assert tihon.pseudonym not in EDITS["name"].read(clerk.store)


def test_do_not_sign_changes_nothing_and_sign_changes_all(clerk: Clerk) -> None:
    before = clerk.register()
    typed = {"name": RENAMED, "second_number": "N7", "to": "7 Дуб", "date": "2026-12-01"}
    with unlocked_office(clerk.home) as office:
        assert f"Name {TIHON} {RENAMED}" in change(office, TIHON, **typed)
        office.follow("Do not sign")
        assert clerk.register() == before
        change(office, TIHON, **typed)
        office.press("Sign")
    tihon = clerk.register().pupils["7a-02"]
    assert (tihon.names, tihon.second_number, tihon.class_name) == ((RENAMED, TIHON), "N7", "7 Дуб")


def test_a_later_list_gives_numbers_after_a_preview_and_colleagues_get_them(clerk: Clerk) -> None:
    take(clerk, ";Moss Omar;7г", ";Wren Ida;7г")
    omar = clerk.register().pupils["7г-001"].pseudonym
    colleague = joined(clerk, "clerk")
    assert "belongs to" in take(clerk, "7a-01;Moss Omar;7г", code=4)
    assert "--yes" in take(clerk, "1001;Moss Omar;7г", code=2, yes=False)
    assert "1001" not in clerk.register().pupils
    assert "will have the number 1001" in take(clerk, "1001;Omar Moss;7Г")
    with unlocked_office(clerk.home) as office:
        assert "belongs to Moss Omar" in change(office, "Wren Ida", local_id="1001")
        assert "№ 1002" in change(office, "Wren Ida", local_id="1002")
    meet(clerk, colleague, clerk)
    take(clerk, ";Hale Noor;7г")
    for computer in (clerk, colleague):
        assert computer.register().pupils["1001"].pseudonym == omar
        assert {"7г-001", "7г-002"}.isdisjoint(computer.register().pupils)


def test_the_office_saves_numbers_without_enrolling_anybody(clerk: Clerk) -> None:
    take(clerk, ";Moss Omar;7г")
    with unlocked_office(clerk.home) as office:
        rows = "local_id;name;class;class_level;entry_type;date\n1001;Moss Omar;7г;7;new;2026-09-01\n"
        assert "will have the number 1001" in choose_class(office, rows)
        assert "The numbers are saved" in office.press("Save the numbers")
    assert clerk.classes()["1001"] == "7г" and len(clerk.classes()) == 4


def test_namesakes_get_no_number_by_a_guess(clerk: Clerk) -> None:
    take(clerk, ";Moss Omar;7г")
    assert "different person" in take(clerk, "1001;Moss Omar;7г", "1002;Moss Omar;7г", code=4)
    assert "different person" in take(clerk, "1001;Moss Omar;7б", code=4)


def test_a_former_name_gets_no_number_by_a_guess(clerk: Clerk) -> None:
    take(clerk, ";May Quinn;7г")
    rename(clerk, "7г-001", "May Harper")
    assert "was called May Quinn before" in take(clerk, "1001;May Quinn;7г", code=4)
    assert "1001" not in clerk.register().pupils


def test_a_class_keeps_its_spelling_however_it_is_typed(clerk: Clerk) -> None:
    take(clerk, "p1;Moss Omar;7 b", "p2;Wren Ida;7B", "p3;Hale Noor;7B")
    clerk.type("enrol", "p4", "Ada Byron", "--class", "7 в", *TERMS)
    with unlocked_office(clerk.home) as office:
        change(office, TIHON, to="7-b", date="2026-12-01")
        office.press("Sign")
    assert len(found(clerk, "7b")) == 5
    assert set(clerk.classes().values()) == {"7а", "7б", "7B"}


def test_a_stored_or_received_second_spelling_is_the_same_class(tmp_path: Path) -> None:
    store = store_in(tmp_path)
    _PUPILS.write(store, (pupil(1, "11b"), pupil(2, "11B"), pupil(3, "11B")))
    register = merge_pupils(read_register(store), [pupil(4, "11В")]).register
    assert [line.class_name for line in register.pupils.values()][:3] == ["11B"] * 3
    assert [line.class_name for line in write_register(store, register).pupils.values()] == ["11B"] * 4
    assert len(set(commonest_spellings(["1-1", "11", "A", "A+", "7б", "7b"]).values())) == 6


def test_a_surname_from_its_own_column_is_set_off_by_a_comma(clerk: Clerk) -> None:
    file = clerk.file("list.csv", "surname;first_name;class;class_level\nThorne;Leila;7а;7\nКим;Юлия;7а;7\n")
    clerk.type("import", "--yes", file, *NOTICE, *AS_CLASS)
    pupils = clerk.register().pupils.values()
    assert [line.name for line in pupils][3:] == ["Thorne, Leila", "Ким Юлия"]
    assert found(clerk, "Leila Thorne") == found(clerk, "Thorne, Leila") != []
    assert "Pupils already in the register, left unchanged: 1" in take(clerk, ";Leila Thorne;7а")
    assert with_comma("王 小明", "王") == "王 小明"
