"""The names are never in one place only, in any interface."""

import shlex
import shutil
from datetime import date
from pathlib import Path

import pytest

from pledger import Fact, Malformed, Newcomer, NoBackupFolder, Notice, Workspace
from pledger.base.system import BACKUP_VARIABLE
from pledger.news import News
from pledger.workspace.store.folder import WorkspaceFolder
from pledger.workspace.store.local.backup_folder import RENEWAL, RenewalState, backup_folder
from pledger.workspace.store.outbox import Outbox
from tests.support.agencies import PASSPHRASE as NODE_PASSPHRASE
from tests.support.agencies import Nodes, found_agencies
from tests.support.clerks import NOTICE_2026, ROSTER, Clerk, Computer, clerk_of, grant, live_records
from tests.support.new_users import NewUser
from tests.support.office_client import unlocked_office
from tests.support.office_pages import PHOTO, award_with_photo
from tests.support.school_staff import introduce, meet, member_of
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

TERMS = ("--class", "7а", "--since", "today", "--how", "new", "--notice", "model", "--shown-on", "today")
ENROL = ("enrol", "p1", "Nadia Fernleigh", *TERMS)
QUESTION = "Where should the backup be kept?"
NOT_REACHED = "has not reached a backup or a colleague yet"


@pytest.fixture
def stick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty folder. No workspace gets a backup folder from the environment."""
    monkeypatch.delenv(BACKUP_VARIABLE)
    (folder := tmp_path / "stick").mkdir()
    return folder


@pytest.fixture
def beginner(tmp_path: Path, nodes: Nodes, stick: Path) -> Clerk:
    """A clerk with rights, who has no pupil, no colleague and no backup folder."""
    agency = found_agencies(tmp_path / "agencies")["district"]
    nodes.serve(agency)
    grant(agency, "clerk")
    return clerk_of(agency, tmp_path / "clerk")


@pytest.fixture
def veteran(beginner: Clerk, tmp_path: Path) -> Clerk:
    """A clerk who has enrolled pupils with a release that had no backup folder."""
    beginner.enrol("--backup-folder", str(tmp_path))
    RENEWAL.write(beginner.store, RenewalState())
    return beginner


def completed(notes: list[str], stick: Path) -> list[str]:
    """Return the words of the command that a refusal ends with, filled in."""
    return [str(stick) if word == "BACKUP_FOLDER" else word for word in shlex.split(notes[-1])[1:]]


def test_the_only_clerk_s_disk_dies_and_names_scans_and_records_come_back(
    tmp_path: Path, nodes: Nodes, stick: Path
) -> None:
    """She follows the defaults and the printed advice, and never saves a backup herself."""
    user = NewUser(tmp_path / "user", environment={"PLEDGER_PASSPHRASE": PASSPHRASE})
    (of_node := tmp_path / "passphrase").write_text(NODE_PASSPHRASE)
    user.init("--school", "elm", "--record-schema", "russia", "--node-passphrase-file", of_node)
    user.serve(nodes)
    computer = Computer(user.home / ".pledger")
    refusal = computer.ask(*ENROL, code=2)
    assert computer.entries() == [] and "colleague" in refusal["notes"][0]
    assert "same disk" in computer.type(*completed(refusal["notes"], stick)).stderr
    computer.type(
        "append",
        "contest_award",
        "--pupil",
        "p1",
        "title=Chess Open",
        "level=school",
        "result=Gold",
        "date=today",
    )
    with unlocked_office(computer.home) as office:
        award_with_photo(office, "Nadia Fernleigh")

    shutil.rmtree(computer.home)
    assert "pledger workspace restore BACKUP_FOLDER" in " ".join(
        computer.type("pupils", code=None).stderr.split()
    )
    computer.type("workspace", "restore", stick)
    assert "Nadia Fernleigh" in computer.type("pupils").stdout
    assert "Chess Open" in computer.type("portfolio", "p1").stdout
    scans = Outbox(computer.store).scans
    assert {scans.of(award) for award in live_records(computer, "contest_award")} == {None, PHOTO}

    assert "backup" not in computer.type("enrol", "p2", "Ada Byron", *TERMS).stderr
    shutil.rmtree(computer.home)
    assert computer.ask("workspace", "restore", stick)["pupils"] == 2


def test_a_backup_before_the_first_enrolment_chooses_the_folder(beginner: Clerk, stick: Path) -> None:
    assert "kept up to date" in beginner.type("workspace", "backup", stick).stderr
    beginner.type(*ENROL)
    (other := stick.with_name("other")).mkdir()
    beginner.type("workspace", "backup", other)
    assert backup_folder(beginner.store) == stick

    shutil.rmtree(beginner.home)
    beginner.type("workspace", "restore", stick)
    assert "Nadia Fernleigh" in beginner.type("pupils").stdout


def test_a_script_learns_of_the_folder_with_all_that_it_lacks(beginner: Clerk, stick: Path) -> None:
    roster = beginner.file("roster.csv", ROSTER)
    notes = beginner.ask("import", roster, *NOTICE_2026, code=2)["notes"]
    assert notes[-1].endswith("--backup-folder BACKUP_FOLDER --yes") and beginner.entries() == []
    locked = NewUser(beginner.folder, environment={"PLEDGER_PASSPHRASE": None})
    assert "--backup-folder BACKUP_FOLDER" in locked.say(*ENROL, "--home", beginner.home, code=2)
    beginner.type("import", roster, *NOTICE_2026, "--dry-run", "--backup-folder", stick)
    assert list(stick.iterdir()) == []
    beginner.type(*completed(notes, stick))
    assert len(beginner.register().pupils) == 3 and backup_folder(beginner.store) == stick


def test_a_person_is_asked_once_and_until_the_folder_is_fit(beginner: Clerk, stick: Path) -> None:
    answers = ["", stick / "typo", beginner.home, f'"{stick}"', ""]
    said = " ".join(beginner.type(*ENROL, answer="\n".join(map(str, answers))).output.split())
    assert "there is no folder" in said and "inside the workspace" in said and "Enrolled Nadia" in said
    assert "Backup folder" not in beginner.type("enrol", "p2", "Ada Byron", *TERMS, answer="").output


def test_a_link_into_the_workspace_is_no_second_place(
    beginner: Clerk, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (link := stick / "link").symlink_to(beginner.home)
    assert "inside the workspace" in beginner.ask(*ENROL, "--backup-folder", link, code=2)["text"]
    monkeypatch.setenv(BACKUP_VARIABLE, str(link))
    assert "inside the workspace" in beginner.ask(*ENROL, code=2)["text"]
    assert BACKUP_VARIABLE in beginner.ask("workspace", "backup-folder", stick, code=2)["text"]
    assert beginner.entries() == []


def test_only_a_trial_may_keep_its_only_backup_on_its_own_disk(
    beginner: Clerk, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(WorkspaceFolder, "is_trial", lambda _: False)
    assert "same disk" in beginner.ask(*ENROL, "--backup-folder", stick, code=2)["text"]
    assert "From now on" not in beginner.type("workspace", "backup", stick).output
    monkeypatch.setenv(BACKUP_VARIABLE, str(stick))
    assert "same disk" in beginner.ask(*ENROL, code=2)["text"] and beginner.entries() == []
    monkeypatch.setattr("pledger.base.system.is_on_one_disk", lambda *_: False)
    assert beginner.type(*ENROL).stderr == ""


def test_a_program_chooses_the_folder_and_hears_of_a_failure(beginner: Clerk, stick: Path) -> None:
    news = list[News]()
    school = Workspace(beginner.home, passphrase=PASSPHRASE, on_news=news.append)
    day = date(2026, 9, 1)
    ada, notice = Newcomer("p1", "Ada Byron", "7а", since=day, how="new"), Notice(b"text", shown_on=day)
    with pytest.raises(NoBackupFolder, match="set_backup_folder"):
        school.enrol(ada, notice=notice)
    with pytest.raises(Malformed, match="inside the workspace"):
        school.set_backup_folder(beginner.home)
    assert beginner.entries() == []
    school.set_backup_folder(stick)
    shutil.rmtree(stick)
    assert len(school.enrol(ada, notice=notice).records) == 2
    assert [item.code for item in news] == ["backup.same_disk", "backup.failed"]


def test_the_office_asks_before_the_first_enrolment(beginner: Clerk, stick: Path) -> None:
    with unlocked_office(beginner.home) as office:
        assert QUESTION not in office.get("classes")
        assert all(QUESTION in office.get(path) for path in ("import", "import/class-list", "add"))
        assert "inside the workspace" in office.press("Keep the backup here", folder=str(beginner.home))
        page = office.press("Keep the backup here", folder=str(stick))
        assert "same disk" in page and QUESTION not in page and "/add" in office.url
    assert backup_folder(beginner.store) == stick


def test_a_colleague_counts_once_she_takes_part(beginner: Clerk) -> None:
    other, shared = member_of(beginner, "clerk"), beginner.folder / "shared"
    introduce(beginner, other, shared)
    assert "--backup-folder" in beginner.type(*ENROL, code=2).stderr, "she has never opened the folder"
    meet(other)
    assert NOT_REACHED in " ".join(beginner.type(*ENROL).stderr.split())
    meet(other, beginner)
    assert "p1" in other.register().pupils
    assert (
        "Backup folder"
        not in beginner.type("pupils", answer="").output + other.type("pupils", answer="").output
    )


def test_a_feed_is_no_second_place(beginner: Clerk) -> None:
    feed = member_of(beginner, "feed")
    introduce(beginner, feed, beginner.folder / "shared")
    meet(beginner, feed, beginner)
    assert "--backup-folder" in beginner.type(*ENROL, code=2).stderr


def test_an_existing_workspace_serves_scripts_and_asks_a_person(veteran: Clerk, stick: Path) -> None:
    assert NOT_REACHED in " ".join(veteran.type(*ENROL).stderr.split())
    award = {"title": "Chess Open", "level": "school", "result": "Gold", "date": date.today()}
    assert Workspace(veteran.home, passphrase=PASSPHRASE).append(Fact("p1", "contest_award", award)).records
    assert "Backup folder" not in veteran.type("pupils").output
    for answer in ("", stick):
        assert "Backup folder (Enter" in veteran.type("pupils", answer=f"{answer}\n").output
    assert "Backup folder" not in veteran.type("pupils", answer="").output
    shutil.rmtree(veteran.home)
    assert veteran.ask("workspace", "restore", stick)["pupils"] == 4


def test_the_office_of_an_existing_workspace_asks_until_it_has_an_answer(veteran: Clerk, stick: Path) -> None:
    with unlocked_office(veteran.home) as office:
        assert QUESTION in office.get("classes") and QUESTION not in office.press("Ask me next time")
    with unlocked_office(veteran.home) as office:
        assert QUESTION in office.get("classes")
        assert "kept up to date" in office.press("Keep the backup here", folder=str(stick))
    with unlocked_office(veteran.home) as office:
        assert QUESTION not in office.get("classes")
