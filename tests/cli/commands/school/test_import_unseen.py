"""If nobody sees the preview of ``pledger import``, every filled column must be accounted for."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.agencies import REPOSITORY, Nodes
from tests.support.clerks import AS_CLASS, NOTICE_2026, Computer
from tests.support.federation import KINDS, LAWS
from tests.support.list_files import book
from tests.support.new_users import NewUser
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

CASES = REPOSITORY / "tests" / "vectors" / "unseen"
EXACT = "--set=columns=exact"
FORM = ("--kind=subject_result", "--set=scale=pt100", "--set=school_year=2026/27")
T1, T2 = "--set=term=t1", "--set=term=t2"
AUTUMN = "Name,Hindi,English\nYarrow Bea,,88\nThorne Pip,-,71\n"
WINTER = "Name,Hindi,English\nYarrow Bea,89,88\nThorne Pip,70,71\n"
HINDI = ("--set=marks=B", "--set=subject_title:B=Hindi", "--set=wording=yes")


@pytest.fixture
def school(tmp_path: Path, nodes: Nodes) -> Computer:
    """An English school with three classes. The header "Form" needs no option."""
    user = NewUser(tmp_path / "home", environment={"PLEDGER_PASSPHRASE": PASSPHRASE})
    user.init("--record-schema", "england", "--school-title", "Elm School")
    user.serve(nodes)
    made = Computer(user.home / ".pledger")
    levels = (f"--set=class_level:{name}={name[0]}" for name in ("9C", "8B", "7A"))
    made.type("import", CASES / "class.csv", "--yes", *AS_CLASS, *NOTICE_2026, *levels)
    return made


def take(school: Computer, text: str, *words: str | Path, code: int = 0) -> str:
    """Import a list of marks without a terminal, and return the output."""
    return school.type("import", school.file("list.csv", text), *FORM, *words, code=code).output


def values(school: Computer) -> list[str]:
    return sorted(value for _, value in school.marks("value"))


def line_in(output: str) -> str:
    [line] = [line.strip() for line in output.splitlines() if line.strip().startswith("pledger import ")]
    return line


def paste(school: Computer, line: str) -> None:
    """Run a line in a bash that expands ``!``, as an interactive bash does."""
    script = f'set -o history -H\npledger() {{ {shlex.quote(sys.executable)} -m cli.main "$@"; }}\n{line}\n'
    environment = {**os.environ, **school.environment()}
    done = subprocess.run(
        ["bash"], input=script, env=environment, cwd=REPOSITORY, capture_output=True, text=True
    )
    assert done.returncode == 0 and "event not found" not in done.stderr, done.stdout + done.stderr


def test_last_year_s_grades_are_not_signed_as_marks(school: Computer) -> None:
    """Not even if "Grade" is the only candidate."""
    words = ("import", CASES / "grade-last-year.csv", "--yes", EXACT, *FORM[:2], "--set=term=year")
    words += ("--set=school_year=2025/26",)
    school.type(*words, "--set=ignore=D-E", code=4)
    output = school.type(*words, code=4).output
    assert "leaves out B (Grade), D (Score), E (Date)" in output and values(school) == []
    paste(school, line_in(output).replace("=MARKS", "=D"))
    assert values(school) == ["62", "78", "85", "91"]


@pytest.mark.parametrize(
    ("words", "answer"), [(["--yes"], None), (["--yes"], ""), (["--yes", "--skip-bad"], None), ([], None)]
)
def test_an_unknown_subject_is_not_dropped(school: Computer, words: list[str], answer: str | None) -> None:
    """With ``--yes`` it makes no difference whether there is a terminal."""
    typed = ("import", CASES / "unknown-subject.csv", EXACT, *FORM, T1, *words)
    output = school.type(*typed, answer=answer, code=4).output
    assert "B (Exam), C (Hindi)" in output and "--set ignore=B-C" in line_in(output)
    assert values(school) == []


def test_one_option_leaves_out_forty_daily_columns_and_is_remembered(school: Computer) -> None:
    days = ",".join(f"{day % 28 + 1} {('Sep', 'Oct')[day // 28]}" for day in range(40))
    text = f"No.,Name,{days},History,Note\n1,Yarrow Bea,{'7,' * 40}81,late\n2,Thorne Pip,{'6,' * 40}64,\n"
    line = line_in(take(school, text, "--yes", EXACT, T1, code=4))
    assert line.endswith(" --set ignore=C-AP,AR") and values(school) == []
    output = take(school, text, "--yes", EXACT, T1, "--set=ignore=C-AP,AR", code=4)
    assert "“late” in 1 row; empty in 1 row" in output and values(school) == []
    paste(school, line_in(output).replace("=ROWS", "=yes"))
    take(school, text, "--yes", T2)
    assert values(school) == ["64", "64", "81", "81"]


def test_the_printed_line_works_if_the_command_leaves_out_other_columns_already(school: Computer) -> None:
    text = "No.,Name,Note,History\n1,Yarrow Bea,late,81\n"
    words = ("import", school.file("list.csv", text), *FORM, EXACT, T1, "--set=ignore=A")
    paste(school, school.ask(*words, code=4)["notes"][-1])
    assert values(school) == ["81"]


def test_one_open_column_holds_back_all_sheets(school: Computer) -> None:
    path = school.folder / "marks.xlsx"
    second = [["Name", "Hindi", "English"], ["Thorne Pip", 70, 71]]
    path.write_bytes(
        book(
            [["Name", "History"], ["Yarrow Bea", 81]], lambda made: [*map(made.create_sheet().append, second)]
        )
    )
    output = school.type("import", path, "--yes", "--skip-bad", EXACT, *FORM, T1, code=4).output
    assert values(school) == []
    paste(school, line_in(output))
    assert values(school) == ["71", "81"]


def test_a_column_that_was_empty_is_asked_about_once_it_is_filled(school: Computer) -> None:
    take(school, AUTUMN, "--yes", EXACT, T1)
    assert "leaves out B (Hindi)" in take(school, WINTER, "--yes", T1, code=4)
    take(school, WINTER, "--yes", T1, *HINDI)
    assert values(school) == ["70", "71", "88", "89"]


def test_no_mapping_is_saved_while_a_column_is_open(school: Computer) -> None:
    """A column that the saved mapping leaves out can still be named as marks."""
    saved = school.folder / "saved.json"
    output = take(school, WINTER, "--dry-run", EXACT, T1, "--save-reading", saved, code=4)
    assert not saved.exists()
    paste(school, line_in(output))
    take(school, WINTER, "--yes", T1, "--reading", saved)
    assert values(school) == ["71", "88"]
    take(school, WINTER, "--yes", T1, "--reading", saved, *HINDI)
    assert values(school) == ["70", "71", "88", "89"]


def test_a_saved_mapping_asks_nothing_and_excuses_no_other_import(school: Computer) -> None:
    saved = school.folder / "saved.json"
    take(school, AUTUMN, "--dry-run", EXACT, T1, "--save-reading", saved)
    take(school, WINTER, "--yes", T1, "--reading", saved)
    assert values(school) == ["71", "88"]
    assert "leaves out B (Hindi)" in take(school, WINTER, "--yes", T2, code=4)


def test_an_own_field_may_be_called_ignore(tmp_path: Path, nodes: Nodes) -> None:
    kinds = tmp_path / "kinds.toml"
    kinds.write_text(KINDS.format(law=LAWS["en"]).replace("fields.boat", "fields.ignore"))
    user = NewUser(tmp_path / "home", environment={"PLEDGER_PASSPHRASE": PASSPHRASE})
    user.init("--record-schema", str(kinds), "--school", "office-1")
    user.serve(nodes)
    club = Computer(user.home / ".pledger")
    club.type("import", club.file("people.csv", "Name\nYarrow Bea\n"), "--yes", *AS_CLASS[:3], *NOTICE_2026)
    races = club.file("races.csv", "Name,Title,Note\nYarrow Bea,Regatta,late\n")
    words = ("--kind=race", EXACT, "--set=date=2026-10-01", "--set=ignore=C")
    paste(club, line_in(club.type("import", races, *words, code=4).output))
    assert club.records()[-1].fields["ignore"] == "C"


def test_a_runner_without_a_place_needs_an_answer(school: Computer) -> None:
    """The answer for all rows does not cover those who did not finish."""
    words = ("import", CASES / "race.csv", "--yes", "--kind=sport_award", EXACT, "--set=school=Elm School")
    words += ("--set=column:A=title", "--set=column:B=date", "--set=ignore=C-H,K,M", "--set=rows=yes")
    line = line_in(school.type(*words, code=4).output)
    assert line.endswith(" --set 'rows:1!I:-=ROWS'")
    paste(school, line.replace("=ROWS", "=-"))
    awards = [record.fields for record in school.records() if record.kind == "sport_award"]
    assert [award["result"] for award in awards] == ["Place 1", "Place 3"]
