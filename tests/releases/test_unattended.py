"""The lines that release 0.7.0 put into systemd units and nightly scripts still work, without a warning.

They are installed on servers, so a change needs an upgrade step (docs/STABILITY.md). Timers only start the
services.
"""

import json
import subprocess
import sys
from pathlib import Path

import openpyxl
import pytest
from click.testing import CliRunner

from cli.main import pledger
from tests.releases.people import People
from tests.releases.release import HERE, Release
from tests.support.agencies import REPOSITORY, Nodes, RunningNode
from tests.support.new_users import NewUser
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

RUN = "node run --dir %S/pledger/%i --node-passphrase-file %d/passphrase"
BACKUP = (
    "node backup --dir %S/pledger/%i --to /var/backups/pledger/%i --keys /media/apart/%i "
    "--node-passphrase-file %d/passphrase"
)
DOCTOR = "node doctor --dir %S/pledger/%i --notify"
EXPORT = "export --from http://127.0.0.1:8700 -o public"
FOLDER_FEED = "import /srv/export/marks.xlsx --reading marks.json --source marks --unattended"
PSQL_FEED = "import - --source journal --unattended --until 2027-07-31"
MOODLE_FEED = (
    "import - --reading maths-10.json --source maths-10 --unattended "
    "--set subject_title=Mathematics --set school_year=2026/2027 --until 2027-07-31"
)
WARNING = "next release"


def test_the_units_and_the_export_run(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    user = NewUser(tmp_path / "user", environment={"PLEDGER_PASSPHRASE": None})
    user.init("--no-school")
    user.directory.with_suffix(".passphrase").rename("passphrase")  # only the option leads to it
    Path("backups").mkdir()
    places = {
        "%S/pledger/%i": user.directory,
        "%d/passphrase": tmp_path / "passphrase",
        "/var/backups/pledger/%i": tmp_path / "backups",
        "/media/apart/%i": tmp_path / "apart",
        "http://127.0.0.1:8700": user.url,
    }

    def words(line: str) -> list[str]:
        return [str(places.get(word, word)) for word in line.split()]

    log = tmp_path / "node.log"
    with log.open("wb") as stderr:
        command = [sys.executable, "-m", "cli.main", *words(RUN)]
        process = subprocess.Popen(command, cwd=REPOSITORY, stdout=subprocess.PIPE, stderr=stderr)
    node = RunningNode(user.agency, process, log)
    nodes.started.append(node)
    nodes.wait_ready(node)
    for line in (BACKUP, EXPORT):
        assert WARNING not in user.say(*words(line))
    diagnosis = user.say(*words(DOCTOR), code=3)
    assert "backups is on the same disk" in diagnosis and WARNING not in diagnosis
    assert list(tmp_path.glob("backups/district-*.backup"))
    assert user.ask("verify", "public")["verdict"] == "verified"
    assert node.stop() == 0 and WARNING not in log.read_text()


def test_the_nightly_lines_of_a_feed_sign_marks(tmp_path: Path) -> None:
    """The release's clock stands before the lines' last day."""
    with Release(HERE / "0.2.0").unpacked(tmp_path / "copy") as people:
        people.serve()
        environment = people.user.environment | {"PLEDGER_HOME": "feed"}
        connect_feed(people, NewUser(people.folder, environment=environment))

        def run(line: str, piped: str = "") -> None:
            words = line.replace("/srv/export/", "").split()
            done = CliRunner().invoke(pledger, words, env=environment, input=piped)
            assert done.exit_code == 0 and WARNING not in done.output, done.output

        term = {"school_year": "2026/2027", "term": "t1", "scale": "gcse", "result_type": "term"}
        [name] = (pupil["name"] for pupil in people.ask("pupils")["pupils"] if pupil["local_id"] == "p1")
        book = openpyxl.Workbook()
        book.worksheets[0].append(["local_id", "name", *term, "subject_title", "value"])
        book.worksheets[0].append(["p1", name, *term.values(), "French", "5"])
        book.save("marks.xlsx")
        run("import marks.xlsx --dry-run --save-reading marks.json --set kind=subject_result")
        run(FOLDER_FEED)

        fields = term | {"subject_title": "Biology", "value": "6"}
        run(PSQL_FEED, json.dumps({"pupil": "p1", "name": name, "kind": "subject_result", "fields": fields}))

        table = f'local_id,name,term,scale,result_type,value\np1,"{name}",t1,gcse,term,8\n'
        settings = "--set kind=subject_result --set subject_title=Mathematics --set school_year=2026/2027"
        run(f"import - --dry-run --save-reading maths-10.json {settings}", table)
        run(MOODLE_FEED, table)

        people.ask("workspace", "colleagues")
        records = people.ask("portfolio", "p1")["records"]
        subjects = {record["fields"].get("subject_title") for record in records}
        assert {"French", "Biology", "Mathematics"} <= subjects


def connect_feed(people: People, feed: NewUser) -> None:
    """Give a feed its key and rights, and make it a colleague of the clerk."""
    at_rest(people.nodes)
    invitation = people.ask("invite", "--dir", "district", "--url", people.url())["invitation"]
    code = feed.ask("join", invitation, "--school", "oakfield")["check_code"]
    rights = ("--role", "feed", "--kinds", "subject_result", "--until", "2027-07-31")
    people.ask("admit", code, *rights, "--yes", "--dir", "district")
    people.ask("subjects", "--add", "French", "--add", "Biology", "--add", "Mathematics")
    Path("drive").mkdir()
    feed.ask("workspace", "colleagues", "--join", "--shared-folder", "drive")
    people.ask("workspace", "colleagues", "--add", code, "--shared-folder", "drive")
    for computer in (feed, people.user, feed):  # the last two pass the class register on
        computer.ask("workspace", "colleagues")
