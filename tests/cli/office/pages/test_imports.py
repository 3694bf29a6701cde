"""The import pages take a school's file from the upload to the receipts."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from pledger.client.http_client import HttpClient
from pledger.protocol.messages import OtherAnswer, Response
from tests.support.clerks import Computer
from tests.support.list_files import book
from tests.support.office_client import OfficeClient
from tests.support.office_imports import FACTS, answer, choose, choose_class, read
from tests.support.staff_workspace import ScriptedNode, down, drive, repetition

LISTS = Path(__file__).parents[3] / "vectors" / "lists"


def test_a_file_is_shown_signed_and_known_afterwards(computer: Computer, office: OfficeClient) -> None:
    """The same file again adds nothing and asks nothing. The command signs the same marks."""
    path = LISTS / "netschool-report-card.xlsx"
    data, twin = path.read_bytes(), Computer(shutil.copytree(computer.home, computer.folder / "other"))
    text = choose(office, "report.xlsx", data)
    assert "Which marks does the school give here?" in text and "Sign 45" not in text
    assert "Sign 45 marks" in answer(office, FACTS)
    assert "45 records are now in the ledger." in office.press("Sign 45 marks")
    assert "Everything in this file is recorded already." in choose(office, "report.xlsx", data)
    twin.type("import", path, "--yes", "--offline", "--set=scale=ru5")
    assert computer.marks("term", "value") == twin.marks("term", "value")


def test_a_wrong_mark_is_shown_in_its_cell_and_the_others_are_signed(
    computer: Computer, office: OfficeClient
) -> None:
    text = read(office, "Сказкина Алёна;5\nНебывалов Тихон;7\nВыдумкина Варвара;4\nТридевятов Иван;5\n")
    assert "✗ 7" in text and "one of 2, 3, 4, 5" in text
    assert "Not everything in the file was signed." in office.press("Sign 3 marks")
    assert computer.marks("term", "value") == [
        ("5b-09", "q1", "5"),
        ("7a-01", "q1", "5"),
        ("7a-03", "q1", "4"),
    ]


@pytest.mark.slow
def test_a_changed_role_of_a_column_is_remembered_for_the_next_file(
    computer: Computer, office: OfficeClient
) -> None:
    """ "Read the file again" forgets the role."""
    text = "Ученик;Первая;Вторая\nВыдумкина Варвара;2;5\nСказкина Алёна;3;4\n".encode()

    def change(column: str, role: str) -> None:
        office.press(f"about {column}")
        office.press("Change it", column=role)

    choose(office, "marks.csv", text)
    change("column 1!B", "-")
    change("column 1!C", "value")
    answer(office, FACTS)
    office.press("Sign 2 marks")
    assert computer.marks("term", "value") == [("7a-01", "q1", "4"), ("7a-03", "q1", "5")]
    assert "as you chose for an earlier file" in choose(office, "marks.csv", text)
    assert "as you chose" not in office.press("Read the file again")


def test_a_stranger_is_named_and_keeps_nobody_from_signing(computer: Computer, office: OfficeClient) -> None:
    """The page of the classes names the list until it is signed."""
    text = read(office, "Чужой Прохор;5\nНебывалов Тихон;4\nВыдумкина Варвара;4\n")
    assert "1 name is not in the class register: Чужой Прохор" in text
    assert "marks.csv is not signed yet." in office.get("classes")
    office.follow("Show")
    office.press("Sign 2 marks")
    assert "not signed" not in office.get("classes")
    assert [mark[0] for mark in computer.marks("term", "value")] == ["7a-02", "7a-03"]


@pytest.mark.slow
def test_a_list_is_taken_back_though_a_part_of_it_was_signed_again(
    computer: Computer, node: ScriptedNode, office: OfficeClient
) -> None:
    """A colleague had recorded a mark of the waiting list, so the rest went as another entry."""
    read(office, "Выдумкина Варвара;5\nСказкина Алёна;4\n")
    node.answers[:0] = [down()] * 2
    assert "2 signed records wait" in office.press("Sign 2 marks")
    waiting = next(entry for entry in computer.entries() if entry.records[0].kind == "subject_result")
    node.answers[:] = [repetition([waiting.records[0].hash]), *["accept"] * 9]
    office.get("signed")
    office.press("Send now")
    office.get("signed")
    office.follow("marks.csv")
    office.follow("Take it back")
    assert "The list is taken back." in office.press("Take it back")


def test_a_person_says_which_namesake_a_row_means(computer: Computer, office: OfficeClient) -> None:
    text = read(office, "Тридевятов Иван;5\nТридевятов Иван;3\nВыдумкина Варвара;4\n")
    assert "Who is it? Тридевятов Иван" in text
    office.press("Next", **{"pupil-0": "5b-09", "pupil-1": "-"})
    office.press("Sign 2 marks")
    assert computer.marks("term", "value") == [("5b-09", "q1", "5"), ("7a-03", "q1", "4")]


def test_a_corrected_file_keeps_the_facts_and_asks_for_its_pupils(office: OfficeClient) -> None:
    """A row above the pupils was deleted, so their rows have moved."""
    rows = "Тридевятов Иван;5\nТридевятов Иван;3\nСказкина Алёна;4\n"
    read(office, f"Выдумкина Варвара;7\n{rows}")
    office.press("Next", **{"pupil-0": "5b-09", "pupil-1": "-"})
    text = office.press(
        "Read the file again", files={"file": ("marks.csv", f"Ученик;Отметка\n{rows}".encode())}
    )
    assert "Who is it? Тридевятов Иван" in text and "Which term is it?" not in text


def test_an_older_page_signs_what_it_shows(computer: Computer, office: OfficeClient) -> None:
    """The term was changed in a second tab, and the first tab is signed."""
    read(office, "Выдумкина Варвара;5\n")
    first = office.html, office.url
    office.press("about fact term 1!")
    office.press("Change it", term="q2")
    office.html, office.url = first
    office.press("Sign 1 mark")
    assert computer.marks("term", "value") == [("7a-03", "q1", "5")]


def test_a_conflict_can_be_corrected_after_the_rest_was_signed(office: OfficeClient) -> None:
    read(office, "Выдумкина Варвара;5\n")
    office.press("Sign 1 mark")
    read(office, "Выдумкина Варвара;4\nСказкина Алёна;5\n")
    preview = office.url
    office.press("Sign 1 mark")
    office._go("GET", preview)
    assert "Recorded 5 (excellent), file 4 (good)" in office.text
    assert "Everything in this file is recorded already." in office.press("Correct this record")


def test_of_a_contest_s_protocol_only_the_own_pupils_are_taken(
    computer: Computer, office: OfficeClient
) -> None:
    """The winner from another school has the name of a pupil here."""
    rows = [
        ["Протокол муниципального этапа всероссийской олимпиады школьников"],
        ["Предмет: История"],
        ["Дата проведения: 14.10.2026"],
        ["Фамилия", "Имя", "Отчество", "Класс", "Школа", "Статус"],
        ["Выдумкина", "Варвара", "", "7а", "Школа 8", "победитель"],
        ["Сказкина", "Алёна", "Баюновна", "7а", "Школа 7", "призёр"],
    ]
    choose(office, "olymp.xlsx", book(rows))
    answer(office, {"What is in this file?": "contest_award"})
    answer(office, {"Which of these is your school?": "Школа 7"})
    answer(office, {"What is its title, as the diploma or certificate has it?": "ВсОШ"})
    office.press("Sign 1 record")
    awards = [record for record in computer.records() if record.kind == "contest_award"]
    assert [record.fields["result"] for record in awards] == ["призёр"]


def test_a_text_can_be_read_in_another_encoding(office: OfficeClient) -> None:
    data = "Ученик;Отметка\nСказкина Алёна;5\n".encode("koi8-r")
    assert "cannot be read" in choose(office, "marks.csv", data)
    assert "Сказкина Алёна" in office.press("Read it again", encoding="koi8-r")


def test_any_part_of_the_reading_can_be_set_on_the_page(computer: Computer, office: OfficeClient) -> None:
    """No word is known. An answer that cannot hold is refused, and a subject and a mark are typed."""
    choose(
        office, "marks.csv", "Бряк;Му\nСказкина Алёна;2+\nТиша Небывалов;3\nВыдумкина Варвара;5\n".encode()
    )
    office.press("about table 1!")
    assert "this table has no values there" in office.press("Change it", header="9")
    office.press("about table 1!")
    facts = {"term": "q1", "school_year": "2026/2027", "scale": "ru5", "subject_title-own": "Чувашский язык"}
    office.press("Change it", marks="B", last="3", **facts)
    answer(office, {"«2+»: Which mark is it? Type - for none.": "2"})
    office.press("about row 1!3")
    text = office.press("Change it", pupil="7a-02")
    assert "4 rows: 2 taken, 2 left out" in text and "Subject: Чувашский язык" in text
    office.press("Sign 2 marks")
    assert computer.marks("value") == [("7a-01", "2"), ("7a-02", "3")]


# Class lists


def test_a_child_without_a_tick_is_not_enrolled(computer: Computer, office: OfficeClient) -> None:
    text = choose_class(office, "Сказкина;Алёна;7а\nЛукоморьева;Злата;7а\nБаюнов;Савва;7а\n")
    assert "enrolled already" in text
    text = office.press("Enrol the children with a tick", enrol="A4")
    assert "1 pupil is enrolled." in text, "the notice is a record too, and is not counted as a pupil"
    names = [pupil.name for pupil in computer.register().pupils.values()]
    assert "Баюнов Савва" in names and "Лукоморьева Злата" not in names


def test_two_tabs_with_a_class_list_enrol_each_child_once(computer: Computer, office: OfficeClient) -> None:
    """A second portfolio of a child would stay for good."""
    choose_class(office, "Лукоморьева;Злата;7а\n")
    first = office.html, office.url
    choose_class(office, "Лукоморьева;Злата;7а\n")
    office.press("Enrol the children with a tick")
    office.html, office.url = first
    office.press("Enrol the children with a tick")
    assert [pupil.name for pupil in computer.register().pupils.values()].count("Лукоморьева Злата") == 1


def test_without_a_node_nobody_is_called_enrolled(node: ScriptedNode, office: OfficeClient) -> None:
    """The list waits, and the node may still refuse it."""
    choose_class(office, "Лукоморьева;Злата;7а\n")
    node.answers[:] = [down()] * 9
    text = office.press("Enrol the children with a tick")
    assert "2 signed records wait" in text and "is enrolled" not in text


# Without a node, and in two tabs


def test_a_list_that_waits_is_not_signed_twice(
    computer: Computer, node: ScriptedNode, office: OfficeClient
) -> None:
    read(office, "Выдумкина Варвара;5\n")
    preview = office.url
    node.answers[:] = [down()] * 9
    office.press("Sign 1 mark")
    office._go("GET", preview)
    waits = "1 record of this list waits here already"
    assert waits in office.press("Sign 1 mark")
    assert waits in read(office, "Выдумкина Варвара;5\nСказкина Алёна;4\n")
    office.press("Sign 1 mark")
    assert computer.marks("term", "value") == [("7a-01", "q1", "4"), ("7a-03", "q1", "5")]


def test_two_tabs_sign_no_two_marks_for_one_thing(
    computer: Computer, node: ScriptedNode, office: OfficeClient
) -> None:
    """Without a node only the office can notice the conflict."""
    read(office, "Выдумкина Варвара;5\n")
    first = office.html, office.url
    read(office, "Выдумкина Варвара;4\n")
    node.answers[:] = [down()] * 9
    office.press("Sign 1 mark")
    office.html, office.url = first
    assert "is in the outbox with other content" in office.press("Sign 1 mark")
    assert computer.marks("term", "value") == [("7a-03", "q1", "4")]


@pytest.mark.filterwarnings("ignore::aiohttp.BadContentDispositionHeader")
def test_a_file_that_is_no_list_is_refused_and_a_name_may_have_semicolons(office: OfficeClient) -> None:
    assert "save it as XLSX or CSV" in choose(office, "scan.pdf", b"%PDF-1.4")
    assert "empty" in choose(office, "empty.csv", b"")
    office.get("import")
    assert "choose a file first" in office.press("Next")
    name = "7а; 7б; 7в.csv"  # aiohttp warns of the semicolons, and would lose the file
    assert name in choose(office, name, "Ученик;Отметка\nСказкина Алёна;5\n".encode())


def test_a_network_that_asks_to_log_in_loses_nothing(
    office: OfficeClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A hotel's login page answers in place of the node."""
    welcome = Response(status=200, body=b"<h1>Welcome</h1>", content_type="text/html")
    hotel = OtherAnswer("http://hotel.example", welcome)
    read(office, "Выдумкина Варвара;5\nСказкина Алёна;4\n")
    with monkeypatch.context() as away:
        away.setattr(HttpClient, "run", lambda _, procedure: drive(procedure, lambda _: hotel))
        said = office.press("Sign 2 marks")
        assert "If this network asks you to log in" in said and "2 signed records wait" in said
    office.get("signed")
    assert "2 records are at the server now." in office.press("Send now")
