"""Follows OWN_KINDS.md in a real terminal, and checks the files of kinds in ``examples``."""

import re
import tomllib
from pathlib import Path

import pytest

from ledger.schema.kinds_file import compile_kinds
from ledger.schema.program_kinds import shipped_text
from ledger.schema.record_types import parse_record_schema
from pledger.i18n import Language
from tests.docs.newcomer import Newcomer
from tests.support.agencies import REPOSITORY, Nodes, wait_for
from tests.support.documents import read_document
from tests.support.institute import certificates_of, enrol_people, found_with
from tests.support.ports import usual_ports
from tests.support.terminal import terminal

GUIDE = read_document("OWN_KINDS")
FIELDS = {
    "title": "Final",
    "date": "2021-06-15",
    "expires": "2090-01-01",
    "document_no": "D-1",
    "kyu": "1",
    "qualification": "Doctor",
    "instrument": "Piano",
    "grade": "5",
    "result": "Pass",
    "venue": "Halifax",
}
"""A value for each field that an example requires."""


def blocks(page: str, language: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", page)


def test_the_examples_have_no_mistakes() -> None:
    files = [path.read_bytes() for path in (REPOSITORY / "examples").glob("*.toml")]
    files.append(shipped_text("example.toml").encode())
    assert [compile_kinds(file)[1] for file in files] == [[]] * 4


def institute_examples() -> dict[str, str]:
    """Return each shipped file of kinds that has no schools. The guide's tables extend the first example."""
    files = {path.name: path.read_text("utf-8") for path in (REPOSITORY / "examples").glob("*.toml")}
    files["--example"] = shipped_text("example.toml")
    start = files["--example"].partition("[kinds.")[0]
    files |= {f"guide {number}": start + table for number, table in enumerate(blocks(GUIDE, "toml"))}
    return {name: text for name, text in sorted(files.items()) if not tomllib.loads(text).get("school")}


@pytest.mark.parametrize("name", institute_examples())
def test_each_example_of_an_institute_has_lasting_diplomas(name: str) -> None:
    """No vote can make a kind last, so an example must say it from the start. A module is no diploma."""
    value, mistakes = compile_kinds(institute_examples()[name].encode())
    own = [kind for kind in parse_record_schema(value).kinds.values() if kind.is_achievement]
    assert not mistakes and own
    assert {kind.name for kind in own if not kind.is_lasting} <= {"module"}


@pytest.mark.slow
@pytest.mark.parametrize("name", institute_examples())
def test_each_example_of_an_institute_gives_a_named_diploma(name: str, tmp_path: Path, nodes: Nodes) -> None:
    text = institute_examples()[name]
    user = found_with(tmp_path, nodes, text)
    enrol_people(user, "Person number,Name,Date", "p1,Ana Ejemplo,2020-03-02")
    invitation = user.run("invite").stdout.splitlines()[0]
    schema = parse_record_schema(compile_kinds(text.encode())[0])
    for kind in schema.lasting:
        fields = (f"{field}={FIELDS[field]}" for field in schema.kinds[kind].required)
        [entry] = user.ask("append", kind, "--person", "p1", *fields)["entries"]
        [row] = certificates_of(user, entry["entry_id"])
        assert "Ana Ejemplo" in user.say("verify", row["link"], "--ledger", invitation)


def test_the_fields_in_the_guide_have_no_mistakes() -> None:
    fields = "\n".join(re.findall(r"(?m)^\| `(\w+ = \{.*\})` \|", GUIDE))
    start = shipped_text("example.toml").partition("unique =")[0]
    value, mistakes = compile_kinds(f"{start}[kinds.graded_exam.fields]\n{fields}".encode())
    assert (mistakes, len(value["kinds"]["graded_exam"]["labels"])) == ([], 5)


@pytest.mark.slow
@pytest.mark.usefixtures("real_clock")
def test_the_guide_leads_to_a_verified_award_and_a_second_kind(tmp_path: Path) -> None:
    first, later = blocks(GUIDE, "sh")
    _, diploma = blocks(GUIDE, "toml")
    person = Newcomer(tmp_path / "home", "en")
    answers = person.answers | {
        "Has the person been given this notice": lambda _: "y",
        "Vote for version 2": lambda _: "y",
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
