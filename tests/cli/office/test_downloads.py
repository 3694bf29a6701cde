"""Downloads have the workspace's live records, add nothing when imported, and are named at an erasure."""

from __future__ import annotations

import csv
import io

import openpyxl
import pytest

from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, awards, colleague_of
from tests.support.lying_node import lying_node
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import open_class, open_pupil

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("two_marks")]

ALENA, TIHON = "Сказкина Алёна", "Небывалов Тихон"


def marks_in(data: bytes) -> dict[str, str]:
    return {row["name"]: row["value"] for row in csv.DictReader(io.StringIO(data.decode("utf-8-sig")))}


def saved(office: OfficeClient, topic: str) -> bytes:
    office.saved = b""
    office.press(topic)
    assert office.saved, office.text
    return office.saved


def test_each_page_saves_its_records_without_the_node(clerk: Clerk, nodes: Nodes) -> None:
    for node in nodes.served:
        node.stop()
    with unlocked_office(clerk.home) as office:
        open_pupil(office, ALENA)
        assert marks_in(saved(office, "marks")) == {ALENA: "5"}
        office.get("signed")
        assert marks_in(saved(office, "marks")) == {ALENA: "5", TIHON: "4"}
        office.follow("clerk-marks.csv")
        assert openpyxl.load_workbook(io.BytesIO(saved(office, "all")))["Marks"].max_row == 3
        open_class(office)
        assert "no such records" in office.press("marks"), "the marks are from an earlier school year"


@pytest.mark.parametrize("name", ["7a.csv", "7a.xlsx"])
def test_a_download_adds_nothing_here_or_at_a_colleague(clerk: Clerk, name: str) -> None:
    path, colleague = clerk.folder / name, colleague_of(clerk)
    assert clerk.ask("portfolio", "--class", "7А", "--only", "marks", "-o", path)["records"] == 2
    colleague.type("import", path, "--yes")
    clerk.type("import", path, "--yes")
    clerk.type("import", path, "--yes", "--offline", code=None)
    assert (len(clerk.entries()), colleague.entries()) == (2, [])


def test_the_command_says_what_a_csv_file_lacks(clerk: Clerk) -> None:
    clerk.type("import", clerk.file("awards.csv", awards(2)), "--yes")
    answer = clerk.ask("portfolio", "--class", "7а", "-o", clerk.folder / "7a.csv")
    assert answer["not_in_file"] == ["achievements", "enrolments"]
    assert "7а, 7б" in clerk.type("portfolio", "--class", "9а", "-o", clerk.folder / "9a.csv", code=2).output


def test_an_erasure_names_the_downloads_that_have_the_record(clerk: Clerk) -> None:
    """A later download lacks the hidden record."""
    for local_id in ("7a-01", "7a-02"):
        clerk.type("portfolio", local_id, "-o", clerk.folder / f"{local_id}.csv")
    [mark] = [record for record in clerk.records() if record.fields.get("value") == "5"]
    with lying_node(mark.hash):
        told = "".join(clerk.type("outbox", "send").output.split())
    assert "7a-01.csv" in told and "7a-02.csv" not in told
    with unlocked_office(clerk.home) as office:
        office.get("signed")
        assert marks_in(saved(office, "marks")) == {TIHON: "4"}
        assert "7a-01.csv" in office.get("classes") and "7a-02.csv" not in office.text
        office.follow("Downloaded files")
        assert "7a-01.csv" not in office.press("I have deleted it")
        assert "7a-01.csv" not in office.get("classes")
