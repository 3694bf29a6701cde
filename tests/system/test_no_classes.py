"""In a ledger without classes, no command and no page asks for a class, or speaks of a school or a child."""

import datetime
import json
import re
from pathlib import Path

import pytest

from cli.office.web import server
from cli.office.web.responses import FIELD
from pledger import Fact, Newcomer, Notice, Rejected, Workspace
from tests.support import office_imports
from tests.support.agencies import Nodes
from tests.support.federation import KINDS, LAWS, MAYA, found_federation, words_of_schools
from tests.support.institute import DIPLOMA, enrol_people, found_with
from tests.support.new_users import NewUser
from tests.support.office_client import OfficeClient
from tests.support.office_walk import walk
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

OLD_RACE = {"title": "Spring regatta", "boat": "Single", "date": "2012-05-06"}
"""A result from years before each enrolment."""
SINCE = datetime.date(2019, 3, 1)


TYPED_COLUMN = ["y", "A", "3", *10 * [""]]
"""Accept the suggestions, and say that column A has the names. The choices lack those for schools."""


def use_commands(user: NewUser, folder: Path) -> str:
    """Enrol three people and record their races, through each command. Return all that is printed."""
    people, races = folder / "people.csv", folder / "races.csv"
    people.write_text("local_id,name\nm2,Omar Haddad\nm3,Lucie Roy\n")
    races.write_text("local_id,title,boat,date\nm2,Spring regatta,Single,2012-05-06\n")
    teams = folder / "teams.csv"
    teams.write_text("Who,title,boat,date\nOmar Haddad,Spring regatta,Single,2012-05-06\n")
    notice = ("--notice-hash", "ab" * 32, "--shown-on", "today")
    said = [
        user.say("pupils"),
        user.say("enrol", "--print-notice"),
        user.say("enrol", "m1", MAYA, answers=[str(SINCE), "y"]),
        user.say("import", people, "--set", "kind=enrolment", "--set", f"date={SINCE}", *notice, "--yes"),
        user.say("append", "race", "--pupil", "m1", *map("=".join, OLD_RACE.items())),
        user.say("import", races, "--set", "kind=race", "--yes"),
        user.say("import", teams, "--set", "kind=race", "--dry-run", answers=TYPED_COLUMN),
        user.say("append", "-", answers=[json.dumps({"pupil": "m3", "kind": "race", "fields": OLD_RACE})]),
        user.say("pupils"),
        user.say("kinds"),
        user.say("status"),
        user.say("portfolio", "m1", "-o", folder / "maya.csv"),
        (folder / "maya.csv").read_text(encoding="utf-8"),
    ]
    portfolios = [user.say("portfolio", local_id) for local_id in ("m1", "m2", "m3")]
    assert all("Spring regatta" in portfolio for portfolio in portfolios)
    return "\n".join([*said, *portfolios])


def use_forms(office: OfficeClient) -> str:
    """Do what a walk with empty forms cannot: enrol, print a slip, record a leaving. Return the pages."""
    office.get("add")
    pages = [office.press(office.buttons[-1], name="Ines Duarte", date=str(SINCE))]
    pages.append(office.press(office.buttons[-2]))
    own = office.url.split("/", 4)[4].partition("?")[0]
    pages.append(office.press("first"))
    assert "Ines Duarte" in pages[-1] and 'class="slip"' in office.html
    office.get(f"{own}/new/transfer")
    pages.append(
        office.press(office.buttons[-1], **{f"{FIELD}exit_type": "other", f"{FIELD}date": "2026-12-01"})
    )
    pages.append(office.press(office.buttons[-2]))
    office.get("import")
    pages.append(office.press(office.buttons[-1], {"file": ("people.csv", b"Name,Form\nTom Berg,good\n")}))
    pages.append(office_imports.fill_in(office, {"kind": "enrolment", "date": str(SINCE)}))
    pages.append(office.press("answer", {"notice": ("notice.txt", b"What we keep")}, shown_on=str(SINCE)))
    pages.append(office.press("sign"))
    return "\n".join(pages)


@pytest.mark.parametrize("language", ["en", pytest.param("ru", marks=pytest.mark.long)])
def test_a_federation_is_never_asked_for_a_class_and_never_reads_of_a_school(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch, language: str
) -> None:
    monkeypatch.setattr(server, "SWEEP_S", 3600.0)
    user, said = found_federation(tmp_path, nodes, language)
    with OfficeClient(user.home / ".pledger", language) as office:
        texts = [said, office.press(office.buttons[-1], passphrase=PASSPHRASE), office.get("import")]
    texts.append(use_commands(user, tmp_path))
    with OfficeClient(user.home / ".pledger", language) as office:
        office.press(office.buttons[-1], passphrase=PASSPHRASE)
        texts.append(use_forms(office))
        assert [bool(pupil["left"]) for pupil in user.ask("pupils")["pupils"]] == [False] * 4 + [True]
        assert "Race result" in office.get("achievements/2011-2012")
        for step in walk(office):
            assert office.status not in (403, 500), step
            texts += [office.text, *re.findall(r"<(?:option|title)[^>]*>([^<]*)", office.html)]
    found = words_of_schools("\n".join(texts).replace(str(tmp_path), ""))
    assert not found, "\n".join(sorted(found))


def test_a_feed_gets_the_names_and_records_an_old_result(tmp_path: Path, nodes: Nodes) -> None:
    user, _ = found_federation(tmp_path, nodes)
    user.run("enrol", "m1", MAYA, "--since", SINCE, "--notice", "model", "--shown-on", "today")
    feed = NewUser(tmp_path / "feed", environment=user.environment)
    code = feed.ask("join", user.ask("invite")["invitation"], "--school", "rowing-federation")["check_code"]
    rights = ("--role", "feed", "--kinds", "race", "--until", "2027-06-01")
    user.run("admit", code, *rights, "--yes", "--node-passphrase-file", tmp_path / "passphrase")
    (tmp_path / "shared").mkdir()
    colleagues = ("workspace", "colleagues", "--shared-folder", tmp_path / "shared")
    feed.run(*colleagues, "--join")
    user.run(*colleagues, "--add", code, "--name", "Timing")
    feed.run(*colleagues[:2])
    user.run(*colleagues[:2])
    assert MAYA in feed.say(*colleagues[:2]) + feed.say("pupils")
    # An old row waits for the clerk, unless the rows of this year show that the source's date is not stuck.
    races = [OLD_RACE | {"date": day} for day in (OLD_RACE["date"], "2026-10-03", "2026-10-04")]
    lines = (json.dumps({"pupil": "m1", "name": MAYA, "kind": "race", "fields": race}) for race in races)
    (tmp_path / "races.jsonl").write_text("\n".join(lines))
    said = feed.say("import", tmp_path / "races.jsonl", "--source", "timing", "--unattended")
    assert not words_of_schools(said + feed.say("pupils"))
    assert OLD_RACE["date"] in user.say("portfolio", "m1")


def test_a_program_enrols_without_a_class_and_may_give_none(tmp_path: Path, nodes: Nodes) -> None:
    user, _ = found_federation(tmp_path, nodes)
    notice = Notice(b"What we keep", shown_on=SINCE)
    federation = Workspace(user.home / ".pledger", passphrase=PASSPHRASE)
    with pytest.raises(Rejected, match="no classes"):
        federation.enrol(Newcomer("m1", MAYA, "7A", since=SINCE), notice=notice)
    federation.enrol(Newcomer("m1", MAYA, since=SINCE), notice=notice)
    federation.append(Fact("m1", "race", OLD_RACE))
    fields = {record.kind: record.fields for record in federation.portfolio("m1")}
    assert fields["race"] == OLD_RACE
    assert fields["enrolment"].keys() == {"org_id", "date"}


def test_a_graduate_of_1995_is_enrolled_with_his_real_day(tmp_path: Path, nodes: Nodes) -> None:
    user = found_with(tmp_path, nodes, KINDS.format(law=LAWS["en"]) + "\n" + DIPLOMA)
    enrol_people(user, "Pupil number,Name,Date of admission", "g1,Omar Haddad,1991-09-02")
    user.run("append", "diploma", "--pupil", "g1", "title=Pipe welding", "date=1995-06-15")
    records = json.loads(user.say("portfolio", "g1", "--json"))["records"]
    days = {record["kind"]: record["fields"].get("date") for record in records}
    assert (days["enrolment"], days["diploma"]) == ("1991-09-02", "1995-06-15")
