"""Steps on the office's pages that import a file: choose it, and answer the questions."""

from __future__ import annotations

from tests.support.office_client import OfficeClient

FACTS = {
    "Which subject is it?": "Алгебра",
    "Which term is it?": "q1",
    "Which school year is it?": "2026/2027",
    "Which marks does the school give here?": "ru5",
}
"""The answers about a list that has names and marks only."""


def choose(office: OfficeClient, name: str, data: bytes) -> str:
    """Choose a file on the first page."""
    office.get("import")
    return office.press("Next", files={"file": (name, data)})


def read(office: OfficeClient, rows: str) -> str:
    """Choose a list of names and marks, and answer the questions."""
    choose(office, "marks.csv", f"Ученик;Отметка\n{rows}".encode())
    return answer(office, FACTS)


def answer(office: OfficeClient, facts: dict[str, str]) -> str:
    """Answer the questions of the page."""
    labels = office.page.labels
    return office.press(
        "Next", **{labels[text].name: value for text, value in facts.items() if text in labels}
    )


def choose_class(office: OfficeClient, rows: str) -> str:
    """Choose a class list, and the notice that the families were shown."""
    asked = choose(office, "7а.csv", f"Фамилия;Имя;Класс\n{rows}".encode())
    assert "The notice that the families were shown" in asked
    return office.press("Next", {"notice": ("notice.txt", b"What we keep")}, shown_on="2026-09-01")
