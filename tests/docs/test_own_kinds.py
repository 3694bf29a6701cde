"""Follows OWN_KINDS.md in a real terminal, and checks the files of kinds in README and ``examples``."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from ledger.schema.kinds_file import compile_kinds
from ledger.schema.program_kinds import shipped_text
from pledger.i18n import Language
from tests.docs.newcomer import Newcomer
from tests.support.agencies import REPOSITORY, wait_for
from tests.support.documents import read_document
from tests.support.ports import usual_ports
from tests.support.terminal import terminal

GUIDE = read_document("OWN_KINDS")


def blocks(page: str, language: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", page)


def test_the_examples_and_the_file_in_readme_have_no_mistakes() -> None:
    files = [path.read_bytes() for path in (REPOSITORY / "examples").glob("*.toml")]
    files += map(str.encode, blocks((REPOSITORY / "README.md").read_text("utf-8"), "toml"))
    assert [compile_kinds(file)[1] for file in files] == [[]] * 4


def test_the_fields_in_the_guide_have_no_mistakes() -> None:
    fields = "\n".join(re.findall(r"(?m)^\| `(\w+ = \{.*\})` \|", GUIDE))
    [file] = blocks((REPOSITORY / "README.md").read_text("utf-8"), "toml")
    start = file.partition("fields.")[0]
    value, mistakes = compile_kinds(f"{start}[kinds.graded_exam.fields]\n{fields}".encode())
    assert (mistakes, len(value["kinds"]["graded_exam"]["labels"])) == ([], 5)


@pytest.mark.slow
@pytest.mark.usefixtures("real_clock")
def test_the_guide_leads_to_a_verified_award_and_a_second_kind(tmp_path: Path) -> None:
    first, later = blocks(GUIDE, "sh")
    _, diploma = blocks(GUIDE, "toml")
    person = Newcomer(tmp_path / "home", "en")
    answers = person.answers | {
        "Vote for this roster?": lambda _: "y",
        "Add these kinds of records": lambda _: "y",
    }
    with usual_ports(), terminal(tmp_path, "en", answers, person.secrets) as shell:
        for line in first.splitlines():
            screen = person.follow(shell, line)
            if added := re.search(r"To check it, type: pledger verify (\w+)", screen):
                person.known["RECORD"] = added[1]
        verdict = " ".join(screen.split())
        assert "SELF-SIGNED" in verdict and "Graded music exam" in verdict and "Instrument Piano" in verdict

        with (tmp_path / "home/kinds.toml").open("a") as file:
            file.write(diploma)
        screens = [person.follow(shell, line) for line in later.splitlines()]
        assert "Recorded for" in screens[-1]


@pytest.mark.slow
@pytest.mark.usefixtures("real_clock")
@pytest.mark.parametrize("language", ["en", pytest.param("ru", marks=pytest.mark.long)])
def test_the_guide_for_staff_leads_from_graduates_to_their_links(tmp_path: Path, language: Language) -> None:
    guide = read_document("STAFF", language)
    [commands] = blocks(guide, "sh")
    home = tmp_path / "home"
    person = Newcomer(home, language)
    answers = person.answers | {{"en": "Sign ", "ru": "Подписать "}[language]: lambda _: "y"}
    with usual_ports(), terminal(tmp_path, language, answers, person.secrets) as shell:
        (home / "kinds.toml").write_text(shipped_text("example.toml") + blocks(GUIDE, "toml")[0])
        (home / "notice.pdf").write_bytes(b"notice")
        for name in ("people.csv", "diplomas.csv"):
            (home / name).write_text(blocks(guide.partition(f"`{name}`")[2], "csv")[0], encoding="utf-8")
        for line in commands.splitlines():
            screen = person.follow(shell, line)
            if line.endswith("&"):
                wait_for(lambda: "is served" in shell.type(":")[1], "the node")
            if ids := re.findall(r"\b[0-9a-f]{16}", screen):
                person.known["ENTRY"] = ids[-1]
    assert re.search("g1.*/check#[0-9a-f]{32}", (home / "certificates.csv").read_text("utf-8"))
