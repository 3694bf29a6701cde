"""The files of an English school's own system go through the office, from the first day to the summer."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import date
from pathlib import Path

import pytest

from cli.office.web.state import Office
from tests.support.agencies import REPOSITORY, Nodes
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import press_record
from tests.support.programs import english_clerk

pytestmark = pytest.mark.slow

FILES = REPOSITORY / "tests" / "vectors" / "school"
GRADES = {
    "Which marks does the school give here?": "gcse",
    "Which subject is «Food Preparation & Nutrition»?": "Food Preparation & Nutrition",
}
NOTICE = {"notice": ("notice.txt", b"What we record")}
TERM = {"Which term is it?": "t1", "Which school year is it?": "2026/2027"}


def read(office: OfficeClient, name: str, *rounds: Mapping[str, str]) -> str:
    """Import a file, and answer the questions of each round; return the last page."""
    office.get("import")
    office.press("Next", {"file": (name, (FILES / name).read_bytes())})
    for answers in rounds:
        for question, answer in answers.items():
            office.fill(question, answer)
        office.press("answer")
    return office.text


def test_a_year_of_files(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    """The school has two pupils called James Wilson, and its system writes "Legal Surname"."""
    clerk = english_clerk(tmp_path, nodes)
    with unlocked_office(clerk.home) as office:
        read(office, "students-on-roll.xlsx")
        office.press("Next", NOTICE, shown_on="2026-09-01")
        assert "Wilson James · 10B" in office.text.partition("To be signed")[0], "asked above the button"
        assert "89 pupils are enrolled. Not everything" in office.press("sign")
        assert "Left out: Wilson James 10B." in office.text
        read(office, "students-on-roll.xlsx")
        office.press("Next", NOTICE, shown_on="2026-09-01")
        office.fill(next(label for label in office.page.labels if label.endswith("Another child?")))
        assert "1 pupil is enrolled. Next, print the families' slips" in office.press("sign")

        office.get("subjects")
        office.press("Add the marks", marks="Emerging\nDeveloping\nSecure\nMastering")
        for name, rounds, count in (
            ("autumn-grades.xlsx", [GRADES, {"«6+»: Which mark is it? Type - for none.": "6"}], 838),
            ("attendance-autumn-2026.csv", [TERM], 90),
            ("awards-autumn.csv", [{"What is in this file?": "contest_award"}], 6),
            ("ks3-art-9a.csv", [TERM], 30),
        ):
            text = read(office, name, *rounds)
            assert not re.search("(School|Days) (days|present|missed)", text), "England counts half days"
            assert f"{count} records are now in the ledger.\n" in office.press("sign"), name

        office.get("import")
        table = b"Name,Reg,Authorised absences,Unauthorised absences\nAdeyemi Mia,9A,2,1\n"
        assert "How many sessions (half days)" in office.press("Next", {"file": ("absences.csv", table)})

        for old, new in (("Secure", "Mastering"), ("3", "4")):  # three steps, in the own scale and in GCSE
            office.press("Find", typed="Adeyemi Mia")
            office.follow("Report card")
            press_record(office, old)
            assert f"Mark {old} {new}" in office.press("Check it", value=new)
            assert "Recorded." in office.press("Sign")

        monkeypatch.setattr(Office, "today", property(lambda _: date(2027, 6, 10)))
        assert "21 rows: 20 taken" in read(office, "leavers.csv")
        text = office.press("Add it to the draft of the new school year")
        assert "The list lacks these pupils, who leave in the draft: Okafor George" in text
        assert "Pupils in the draft: 30. This can be signed from 20 Jul 2027 on." in text

        monkeypatch.setattr(Office, "today", property(lambda _: date(2027, 9, 2)))
        office.get("classes")
        office.follow("9A")
        assert "Marks: year 2026/2027" in office.follow("last year: 2026/2027")
