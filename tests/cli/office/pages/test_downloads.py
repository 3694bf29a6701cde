"""Downloads have the workspace's live records, cannot be imported, and are named at an erasure."""

import io
import re
import shutil
from datetime import date
from pathlib import Path

import openpyxl
import pytest

from pledger import Workspace
from pledger.base import sheet_parts
from pledger.i18n import Language
from pledger.workspace.store.download_notes import read_downloads
from pledger.workspace.tasks.exports.export import format_xlsx
from tests.support.agencies import Nodes
from tests.support.clerks import AS_MARKS, RESULTS, Clerk, colleague_of, exchange, live_records, sign_marks
from tests.support.downloads import rows_of
from tests.support.lying_node import lying_node
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import open_class, open_pupil
from tests.support.pupil_changes import refile
from tests.support.staff_workspace import PASSPHRASE

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("two_marks")]

ALENA, TIHON = "Сказкина Алёна", "Небывалов Тихон"


def marks_in(data: bytes) -> dict[str, str]:
    return {row["name"]: row["value"] for row in rows_of(data)}


def saved(office: OfficeClient, topic: str) -> bytes:
    office.saved = b""
    office.press(topic)
    assert office.saved, office.text
    return office.saved


def test_each_page_saves_its_records(clerk: Clerk) -> None:
    with unlocked_office(clerk.home) as office:
        open_pupil(office, ALENA)
        assert marks_in(saved(office, "marks")) == {ALENA: "5"}
        office.get("signed")
        assert marks_in(saved(office, "marks")) == {ALENA: "5", TIHON: "4"}
        office.follow("clerk-marks.csv")
        assert openpyxl.load_workbook(io.BytesIO(saved(office, "all")))["Marks"].max_row == 3
        open_class(office)
        assert "No marks are recorded" in office.press("marks"), "the marks are from an earlier school year"


def test_a_download_says_that_it_lacks_a_colleagues_correction(clerk: Clerk) -> None:
    colleague = colleague_of(clerk)
    [mark] = [one for one in live_records(colleague, "subject_result") if one.fields["value"] == "5"]
    colleague.type("correct", mark.hash.hex(), "value=3", "--reason=entered_in_error", "--yes")

    def is_lacking(pupil: str, name: str) -> bool:
        return "Not all" in clerk.type("portfolio", pupil, "-o", clerk.folder / name).output

    assert is_lacking("7a-01", "first.csv") and not is_lacking("7a-02", "other.csv")
    exchange(colleague, clerk)
    assert not is_lacking("7a-01", "second.csv")


def test_a_download_brings_no_withdrawn_record_back(clerk: Clerk) -> None:
    path = clerk.folder / "7a.csv"
    assert clerk.ask("portfolio", "--class", "7А", "--only", "marks", "-o", path)["records"] == 2
    clerk.type("withdraw", live_records(clerk, "subject_result")[0].hash.hex(), "--reason", "court", "--yes")
    colleague = colleague_of(clerk)
    printed = colleague.type("import", path, *AS_MARKS, "--yes", "--offline", code=2).output
    assert "was downloaded from pledger" in printed
    assert colleague.entries() == []


def test_a_mark_of_a_pupil_who_has_moved_is_in_one_class_s_download(clerk: Clerk) -> None:
    sign_marks(clerk, "Физика", 3, 2)
    Workspace(clerk.home, passphrase=PASSPHRASE).move("7a-01", to_class="7б", since=date(2026, 10, 12))
    found = {}
    for name in ("7а", "7б"):
        clerk.type(
            "portfolio", "--class", name, "--only", "marks", "-o", path := clerk.folder / f"{name}.csv"
        )
        found[name] = sorted((row["name"], row["value"]) for row in rows_of(path.read_bytes()))
    assert found == {"7а": [(TIHON, "2"), (TIHON, "4")], "7б": [(ALENA, "3"), (ALENA, "5")]}
    with unlocked_office(clerk.home) as office:
        for name, marks in {"7а": {TIHON: "2"}, "7б": {ALENA: "3"}}.items():
            open_class(office, name)
            assert marks_in(saved(office, "marks")) == marks


def test_a_last_download_needs_a_word_that_the_node_is_gone(clerk: Clerk, nodes: Nodes) -> None:
    nodes.served[0].stop()
    words = ("portfolio", "--all", "--only", "marks", "-o", path := clerk.folder / "last.csv")
    assert "--node-gone" in clerk.type(*words, code=5).output and not path.exists()
    assert "may contain records that were erased" in clerk.type(*words, "--node-gone").output
    assert marks_in(path.read_bytes()) == {ALENA: "5", TIHON: "4"}
    with unlocked_office(clerk.home) as office:
        office.get("signed")
        assert "press “Downloaded files”" in office.press("marks") and "failed" not in office.text
        office.get("downloads")
        office.press("Make a last download", node_gone="yes")
        assert openpyxl.load_workbook(io.BytesIO(office.saved))["Marks"].max_row == 3


def test_a_table_that_is_too_long_for_a_sheet_goes_on_in_the_next(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sheet_parts, "SHEET_ROWS_MAX", 3)
    book = openpyxl.load_workbook(
        io.BytesIO(format_xlsx({"marks": [["Name"], *([name] for name in "abcde")]}))
    )
    assert {sheet.title: "".join(name for (name,) in sheet.values) for sheet in book} == {
        "Marks": "Nameab",
        "Marks 2": "Namecd",
        "Marks 3": "Namee",
    }


def test_the_command_names_the_classes_for_an_unknown_class(clerk: Clerk) -> None:
    assert "7а, 7б" in clerk.type("portfolio", "--class", "9а", "-o", clerk.folder / "9a.csv", code=2).output


def test_a_download_with_a_record_of_the_wrong_child_is_named(clerk: Clerk) -> None:
    clerk.type("portfolio", "--class", "7а", "-o", clerk.folder / "7a.csv")
    refile(clerk, live_records(clerk, "subject_result")[0].hash.hex(), "7b-01")
    told = ["7a.csv" in "".join(clerk.type("outbox", "send").output.split()) for _ in range(2)]
    assert told == [True, False]


def test_a_restored_workspace_remembers_the_downloads(clerk: Clerk) -> None:
    clerk.type("portfolio", "7a-01", "-o", clerk.folder / "7a-01.csv")
    (stick := clerk.folder / "stick").mkdir()
    clerk.type("workspace", "backup", stick)
    shutil.rmtree(clerk.home)
    clerk.type("workspace", "restore", stick)
    assert [Path(note.name).name for note in read_downloads(clerk.store)] == ["7a-01.csv"]


def test_an_erasure_names_the_downloads_that_have_the_record(clerk: Clerk) -> None:
    """A later download lacks the hidden record."""
    for local_id in ("7a-01", "7a-02"):
        clerk.type("portfolio", local_id, "-o", clerk.folder / f"{local_id}.csv")
    [mark] = [record for record in clerk.records() if record.fields.get("value") == "5"]
    with lying_node(mark.hash):
        told = "".join(clerk.type("outbox", "send").output.split())
    assert "7a-01.csv" in told and "7a-02.csv" not in told
    with lying_node(mark.hash), unlocked_office(clerk.home) as office:
        office.get("signed")
        assert marks_in(saved(office, "marks")) == {TIHON: "4"}
        assert "7a-01.csv" in office.get("classes") and "7a-02.csv" not in office.text
        office.follow("Downloaded files")
        assert "7a-01.csv" not in office.press("I have deleted it")
        assert "7a-01.csv" not in office.get("classes")


def test_an_erasure_names_a_saved_proof_and_a_download(clerk: Clerk) -> None:
    [mark] = [record for record in clerk.records() if record.fields.get("value") == "5"]
    clerk.type("prove", mark.hash.hex(), "-o", clerk.folder / "proof.json")
    clerk.type("prove", mark.hash.hex(), "-o", clerk.folder / "nowhere" / "proof.json", code=5)
    with unlocked_office(clerk.home) as office:
        open_pupil(office, ALENA)
        saved(office, "marks")
    with lying_node(mark.hash):
        clerk.type("outbox", "send")
    named = [Path(note.name).suffix for note in read_downloads(clerk.store) if note.has_erased]
    assert named == [".json", ".csv"]


@pytest.mark.parametrize(("language", "other"), [("en", "ru"), ("ru", "en")])
def test_a_download_has_words_that_any_language_reads_back(
    clerk: Clerk, language: Language, other: Language
) -> None:
    """Without the column of the kind, the file is read cell by cell, and the node must know each record."""
    failed = RESULTS.replace("Алгебра;ru5;5", "Музыка;pass_fail;fail")
    clerk.type("import", clerk.file("music.csv", failed), "--yes")
    path = clerk.folder / "7a.csv"
    clerk.type("portfolio", "--class", "7а", "--only", "marks", "-o", path, "--lang", language)
    text = path.read_text("utf-8-sig")
    assert not {"q1", "ru5", "pass_fail", "fail", "term"} & set(re.findall('"([^"]*)"', text))
    signed = len(clerk.entries())
    path.write_text(re.sub(r'(?m)^((?:"[^"]*".){3})"[^"]*".', r"\1", text), "utf-8")
    assert clerk.ask("import", path, "--yes", "--lang", other)["node"]["recorded"] == 3
    assert len(clerk.entries()) == signed
