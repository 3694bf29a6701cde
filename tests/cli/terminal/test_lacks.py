"""Without a terminal, a command names all that it lacks, and the line that it prints works once filled in."""

import re
import shlex
import shutil
from pathlib import Path

import pytest

from tests.support.agencies import PASSPHRASE, Nodes
from tests.support.new_users import LAST_DAY, NewUser
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

PLACEHOLDER = re.compile(r"(^|(?<==))[A-Z_]+$")


def filled_in(user: NewUser, *words: object, code: int = 2, **values: object) -> list[str]:
    """Return the line that a refused command prints, with ``values`` in place of its placeholders."""
    before = user.files()
    refused = user.run(*words, code=code)
    if code == 2:
        assert refused.stdout == "" and refused.stderr.startswith("error: the command is incomplete")
        assert {path.name for path in user.files().keys() - before.keys()} <= {".lock"}
    program, *line = shlex.split(refused.stderr.splitlines()[-1])
    assert program == "pledger"
    return [PLACEHOLDER.sub(lambda match: str(values[match[0]]), word) for word in line]


def without_passphrases(home: Path) -> NewUser:
    return NewUser(home, environment={"PLEDGER_PASSPHRASE": None, "PLEDGER_ROOT_PASSPHRASE": None})


def from_sheet(user: NewUser, heading: str) -> Path:
    """Return a file with the passphrase that follows a heading on the agency's sheet."""
    [passphrase] = re.findall(f"{heading}.*\n +(.*)", (user.directory / "passphrases.txt").read_text())
    path = user.home / heading
    path.write_text(passphrase)
    return path


@pytest.fixture
def secret(tmp_path: Path) -> Path:
    path = tmp_path / "my passphrase"
    path.write_text(PASSPHRASE)
    return path


@pytest.fixture
def founder(tmp_path: Path, nodes: Nodes, secret: Path) -> NewUser:
    """An operator and clerk who has no passphrase in the environment. The node runs."""
    user = without_passphrases(tmp_path / "district")
    user.init("--school", "school-7", "--passphrase-file", secret)
    user.serve(nodes)
    return user


def test_a_first_record_and_its_withdrawal_take_one_refusal_each(founder: NewUser, secret: Path) -> None:
    pupil = {"LOCAL_ID": "p1", "PASSPHRASE_FILE": secret}
    days = {"FIRST_DAY": "today", "NOTICE_DAY": "today"}
    enrol = filled_in(
        founder, "enrol", NAME="Ann Lee", CLASS="10A", HOW="new", NOTICE="model", **pupil, **days
    )
    assert founder.ask(*enrol)["enrolled"] == 1
    assert filled_in(founder, "append", KIND="k", VALUE="v", **pupil)[:3] == ["append", "k", "FIELD=v"]
    award = {"TITLE": "Chess Open", "RESULT": "Gold", "DATE": "today", "LEVEL": "school"}
    append = filled_in(founder, "append", "contest_award", **pupil, **award)
    given = ("append", "contest_award", "--pupil", "p1", "--passphrase-file", secret)
    assert sorted(filled_in(founder, *given, code=4, **award)) == sorted(append)
    [record] = re.findall(r"pledger verify (\w+)", founder.say(*append))
    founder.run(*filled_in(founder, "withdraw", RECORD=record, REASON="decision_changed", **pupil))


def test_commands_that_read_print_a_line_to_fill_in_too(founder: NewUser, secret: Path) -> None:
    dossier = founder.home / "ledger.zip"
    assert filled_in(founder, "export") == ["export", "-o", "FILE.zip"]
    assert filled_in(founder, "prove", RECORD="abc", PATH="a.json") == ["prove", "abc", "-o", "a.json"]
    portfolio = filled_in(founder, "portfolio", LOCAL_ID="p1", PASSPHRASE_FILE=secret)
    assert portfolio == ["portfolio", "p1", "--passphrase-file", str(secret)]
    founder.run("export", "-o", dossier)
    auditor = NewUser(founder.home.with_name("auditor"))
    *_, line = auditor.say("log", dossier, code=2).splitlines()
    typed = shlex.split(line.replace("INVITATION", founder.ask("invite")["invitation"]))
    assert "district/1/0" in auditor.say(*typed[1:])


def test_a_repair_takes_one_refusal_although_it_has_subcommands(founder: NewUser) -> None:
    stored = founder.directory.with_suffix(".passphrase")
    secrets = {
        "NODE_PASSPHRASE_FILE": shutil.move(stored, founder.home / "moved"),
        "ROOT_PASSPHRASE_FILE": from_sheet(founder, "Root key"),
    }
    line = filled_in(founder, "repair", "--reason", "restored", **secrets)
    assert line[:3] == ["repair", "--reason", "restored"]
    assert founder.ask(*line)["origin"].endswith("/2")


def test_a_class_without_a_year_in_its_name_is_asked_for_it(founder: NewUser, secret: Path) -> None:
    values = {"FIRST_DAY": "today", "NOTICE_DAY": "today", "HOW": "new", "NOTICE": "model", "YEAR": 3}
    typed = ("enrol", "p1", "Ann Lee", "--class", "Oak", "--passphrase-file", secret)
    assert founder.ask(*filled_in(founder, *typed, **values))["enrolled"] == 1


def test_an_import_names_its_notice_its_questions_and_yes_together(founder: NewUser, secret: Path) -> None:
    pupils = founder.home / "new pupils!.csv"
    pupils.write_text("local_id;name;class\np1;Ann Lee;10A\n")
    bare = filled_in(founder, "import", FILE=pupils, PASSPHRASE_FILE=secret)
    assert bare == ["import", str(pupils), "--passphrase-file", str(secret), "--yes"]
    values = {"NOTICE_FILE": pupils, "NOTICE_DAY": "today", "DATE": "today", "ENTRY_TYPE": "new"}
    line = filled_in(founder, *bare[:-1], "--set", "kind=enrolment", CLASS_LEVEL=10, **values)
    assert founder.ask(*line)["enrolled"] == 1


def test_staff_join_and_are_admitted_after_one_refusal_each(founder: NewUser, secret: Path) -> None:
    head = without_passphrases(founder.home.with_name("head"))
    invitation = founder.ask("invite")["invitation"]
    join = filled_in(head, "join", INVITATION=invitation, SCHOOL="school-8", PASSPHRASE_FILE=secret)
    code = head.ask(*join)["check_code"]
    rights = {"ROLE": "clerk", "LAST_DAY": LAST_DAY}
    bare = filled_in(founder, "admit", CODE=code, **rights)
    admit = filled_in(founder, "admit", code, TITLE="School 8", **rights)
    assert "You have not granted any rights for school-8" in founder.say("admit", code, code=2)
    assert admit == [*bare, "--title", "School 8"]
    assert founder.ask(*admit)["granted"]


def test_agencies_join_and_restore_after_one_refusal_a_step(founder: NewUser, nodes: Nodes) -> None:
    invitation = founder.ask("invite")["invitation"]
    others = [without_passphrases(founder.home.with_name(name)) for name in ("sport", "centre")]
    joins = [
        filled_in(user, "join", "--url", user.url, INVITATION=invitation, AGENCY_NAME=user.home.name)
        for user in others
    ]
    codes = [user.ask(*join)["check_code"] for user, join in zip(others, joins, strict=True)]
    root = from_sheet(founder, "Root key")
    preview = founder.say("admit", *codes, code=2)
    assert "Add agency sport" in preview and "With fewer than four agencies" in preview
    assert founder.ask(*filled_in(founder, "admit", *codes, ROOT_PASSPHRASE_FILE=root))["is_in_force"]
    for user in others:
        join = filled_in(user, "join", ROOT_PASSPHRASE_FILE=from_sheet(user, "Root key"))
        assert user.ask(*join)["is_admitted"]
        user.serve(nodes)
    at_rest(nodes)
    heir = without_passphrases(founder.home.with_name("heir"))
    restore = filled_in(
        heir,
        *("node", "restore", "--new-keys"),
        INVITATION=others[0].ask("invite")["invitation"],
        FOLDER=heir.directory,
        ROOT_KEY=shutil.copy(founder.directory / "keys/root.key", founder.home / "root.key"),
        ROOT_PASSPHRASE_FILE=root,
        NODE_PASSPHRASE_FILE=from_sheet(founder, "Keys of the node"),
    )
    nodes.served[0].stop()
    assert heir.ask(*restore)["origin"].endswith("district/2")


@pytest.mark.parametrize(("passphrase", "code"), [(None, 2), ("the wrong passphrase", 1)])
def test_an_error_about_the_root_passphrase_names_the_sheet(
    tmp_path: Path, passphrase: str | None, code: int
) -> None:
    user = without_passphrases(tmp_path / "district")
    user.init("--no-school")
    user.environment["PLEDGER_ROOT_PASSPHRASE"] = passphrase
    said = user.say(
        "agency",
        "card",
        "--url",
        "http://127.0.0.1:9",
        "--untried",
        "--root-key",
        user.directory / "keys/root.key",
        code=code,
    )
    assert str(user.directory / "passphrases.txt") in said and "PLEDGER_ROOT_PASSPHRASE" in said
