"""The new school year is prepared in June, and each step is signed on or after its day."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

import pytest

from cli.office.office import Office
from tests.support.clerks import Clerk
from tests.support.office_client import OfficeClient, unlocked_office

pytestmark = pytest.mark.slow

NEW_LIST = "Фамилия Имя;Класс\nСказкина Алёна;8б\nПридумов Елисей;8б\nЛужайкин Савва;8б\n"


@pytest.fixture
def office(clerk: Clerk) -> Iterator[OfficeClient]:
    """The office of a clerk whose pupils came in 2024, so that the summer of 2025 is over at the node."""
    with unlocked_office(clerk.home) as office:
        yield office


def open_year(office: OfficeClient, patch: pytest.MonkeyPatch, today: str) -> str:
    """Open the task from the first page on a day; return the text of the first page."""
    patch.setattr(Office, "today", property(lambda _: date.fromisoformat(today)))
    first_page = office.get("classes")
    office.follow("The new school year")
    return first_page


def test_a_draft_of_june_is_signed_step_by_step(
    clerk: Clerk, office: OfficeClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_year(office, monkeypatch, "2025-06-10")
    office.press("Read the class list", {"file": ("new.csv", NEW_LIST.encode())})
    office.press("Add it to the draft of the new school year")
    office.fill("Небывалов Тихон: leaves", "transferred")
    assert "The draft is saved" in office.press("Save the draft")
    assert len(clerk.entries()) == 1 and not [text for text in office.buttons if text.startswith("Check")]

    assert "can be signed now" in open_year(office, monkeypatch, "2025-07-01")
    assert "Небывалов Тихон 7а" in office.press("leave")
    assert "Recorded." in office.press("Sign") and "from 1 Sep 2025 on" in office.text
    assert clerk.register().pupils["7a-02"].left == "2025-06-30, transferred"

    open_year(office, monkeypatch, "2025-09-03")
    assert "Сказкина Алёна 7а 8б, 1 Sep 2025" in office.press("move")
    office.press("Sign")
    assert "Лужайкин Савва 8б, 1 Sep 2025" in office.press("enrol")
    assert office.press("Sign").count("Nothing is left to sign.") == 3
    assert clerk.classes() == {"7a-01": "8б", "7a-02": "7а", "7b-01": "8б", "8б-001": "8б"}
    assert "can be signed now" not in office.get("classes")


def test_a_step_is_not_signed_before_its_day(office: OfficeClient, monkeypatch: pytest.MonkeyPatch) -> None:
    """The page with the button was opened before the first day was put off."""
    open_year(office, monkeypatch, "2025-09-01")
    office.press("Save the draft")
    page = office.html, office.url
    office.press("Save the draft", first_day="2025-09-08")
    office.html, office.url = page
    assert "from 8 Sep 2025 on" in office.press("move") and "Sign" not in office.buttons


def test_a_wrong_class_is_named_and_the_typed_values_stay(
    office: OfficeClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_year(office, monkeypatch, "2025-06-10")
    office.fill("7а: next class", "Oak")
    office.fill("7б: next class", "8в")
    assert "«Oak» is no name of a class" in office.press("Save the draft")
    assert office.page.labels["7б: next class"].value == "8в"


def test_a_class_that_is_moved_too_early_gets_one_sentence(office: OfficeClient) -> None:
    office.get("classes")
    office.follow("7а")
    office.follow("Move up 7а")
    text = office.press("Check it", date="2099-09-01")
    assert text.count("has not come yet") == 1 and "lies in the future" not in text
