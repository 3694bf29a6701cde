"""``pledger marksheets`` is left to the office, and still works."""

from __future__ import annotations

import zipfile
from pathlib import Path
from typing import Any

import pytest

from cli.terminal.options import now
from ledger.schema.record_types import school_year
from pledger.workspace.store.download_notes import read_downloads
from tests.support.clerks import Clerk, colleague_of
from tests.support.marksheets import filled_in

YEAR = school_year(now().date())
ALENA, TIHON, ELISEY = "Сказкина Алёна", "Небывалов Тихон", "Придумов Елисей"
BOTH = {ALENA: 5, TIHON: "4"}
SAVE = ("marksheets", "save", "--year", YEAR, "--term", "q1")


def empty(clerk: Clerk) -> bytes:
    path = clerk.folder / f"empty {len(read_downloads(clerk.store))}.xlsx"
    clerk.type(*SAVE, "--class", "7а", "--subject", "Алгебра", "--scale", "ru5", "-o", path)
    return path.read_bytes()


def saved(clerk: Clerk, *files: bytes) -> list[Path]:
    paths = [clerk.folder / f"{number}.xlsx" for number, _ in enumerate(files)]
    for path, data in zip(paths, files, strict=True):
        path.write_bytes(data)
    return paths


def sign(clerk: Clerk, *files: bytes) -> dict[str, Any]:
    return clerk.ask("marksheets", "sign", *saved(clerk, *files), "--yes", "--skip-bad")


@pytest.mark.slow
def test_a_term_goes_out_and_comes_back_under_one_signature(clerk: Clerk) -> None:
    archive, subjects = clerk.folder / "term.zip", ("--subject", "Алгебра", "--subject", "История")
    clerk.type(*SAVE, "--scale", "ru5", "-o", archive, code=2)
    assert clerk.ask(*SAVE, "--scale", "ru5", *subjects, "-o", archive, "--lang", "ru")["marksheets"] == 4
    assert [Path(note.name) for note in read_downloads(clerk.store)] == [archive]
    with zipfile.ZipFile(archive) as files:
        filled = [
            filled_in(files.read(name), BOTH if name.startswith("7а") else {ELISEY: 3})
            for name in files.namelist()
        ]
    colleague = colleague_of(clerk)
    assert sign(colleague, *filled, filled[0])["recorded"] == 6 and len(colleague.entries()) == 1
    assert colleague.marks("subject_title", "value", "school_year", "term", "scale") == [
        (local_id, subject, mark, YEAR, "q1", "ru5")
        for local_id, mark in (("7a-01", "5"), ("7a-02", "4"), ("7b-01", "3"))
        for subject in ("Алгебра", "История")
    ]
    assert sign(clerk, *filled)["already_recorded"] == 6


@pytest.mark.slow
def test_each_class_gets_the_subjects_that_it_has(clerk: Clerk) -> None:
    clerk.type("import", *saved(clerk, filled_in(empty(clerk), BOTH)), "--yes")
    again = (*SAVE, "--scale", "ru5", "-o", clerk.folder / "next.zip")
    assert "7б" in clerk.type(*again, code=2).output
    assert clerk.ask(*again, "--class", "7а")["marksheets"] == 1


@pytest.mark.slow
def test_a_misspelt_subject_and_a_bad_file_are_refused(clerk: Clerk) -> None:
    told = clerk.type(*SAVE, "--scale", "ru5", "--subject", "Алгебро", "-o", clerk.folder / "q1.zip", code=2)
    assert "«Алгебра»" in told.stderr and "will remove pledger marksheets" in told.stderr
    clerk.type("marksheets", "sign", *saved(clerk, filled_in(empty(clerk), BOTH), b"%PDF"), "--yes", code=4)
    assert clerk.marks() == []
