"""Real programs of different releases lose nothing: staff read "upgrade the older one", and nodes go on."""

import subprocess
import sys
from pathlib import Path

import pytest

from cli.terminal.options import now
from tests.releases.history import NEW, Program, source_of
from tests.support.agencies import PASSPHRASE, Agency, Nodes, wait_for
from tests.support.office_client import OfficeClient
from tests.support.operator_commands import ask
from tests.support.partnered import District, unreachable
from tests.support.ports import free_ports

pytestmark = [pytest.mark.slow, pytest.mark.long]

UPGRADE = "upgrade the older one"


@pytest.mark.parametrize("first", ["node", "workspace"])
@pytest.mark.parametrize("release", ["0.6.0", "0.7.0"])
def test_whichever_upgrades_first_the_clerk_is_told_and_nothing_is_lost(
    release: str, first: str, tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PLEDGER_PASSPHRASE", PASSPHRASE)
    monkeypatch.setenv("PLEDGER_HOME", str(tmp_path / "clerk"))
    old = Program(Path(sys.executable), source_of(release, tmp_path))
    old.check_imports()
    agency = Agency(None, "district", tmp_path / "district", free_ports(1)[0])  # type: ignore[arg-type]
    school = ("--record-schema", "england", "--school", "oakfield", "--school-title", "Oakfield")
    old.ask("init", "--agency", "district", "--url", agency.url, "--dir", agency.directory, *school)
    node = nodes.start(agency, python=old.python)
    today = now().date()
    notice = ("--notice", "model", "--shown-on", today)
    old.ask("enrol", "p1", "Ada Byron", "--class", "7A", "--since", today, "--how", "new", *notice)
    old.ask("append", "contest_award", "title=Bebras", f"date={today}", "--pupil", "p1", "--offline")
    table, reading = tmp_path / "prizes.csv", tmp_path / "prizes.json"
    table.write_text(f"local_id,title,date\np1,Chess,{today}\n")
    old.ask("import", table, "--dry-run", "--save-reading", reading, "--set", "kind=contest_award")
    feed = ("import", table, "--reading", reading, "--source", "prizes", "--unattended")

    if first == "node":
        assert node.stop() == 0
        node = nodes.start(agency)
    workspace = old if first == "node" else NEW
    for words in (("outbox", "send"), ("portfolio", "p1"), feed):
        command = [*workspace.python, "-m", "cli.main", *map(str, words)]
        done = subprocess.run(command, input="", capture_output=True, text=True)
        [error] = (line for line in done.stderr.splitlines() if line.startswith("error: "))
        assert done.returncode == 5 and error.endswith(UPGRADE), done.stderr
        assert workspace is old or done.stderr.count(UPGRADE) == 1
    with workspace.office(tmp_path / "clerk") as office:
        check_office(office, is_old=workspace is old)
    assert [entry["state"] for entry in workspace.ask("outbox", "list")["entries"]] == ["accepted", "waiting"]
    assert workspace.ask("verify", agency.url)["verdict"] == "verified"

    if first == "workspace":
        assert node.stop() == 0
        nodes.start(agency)
    assert NEW.ask("outbox", "send")["recorded"] == 1


def check_office(office: OfficeClient, *, is_old: bool) -> None:
    """An old office shows a busy node's words only to a clerk who asks it for something."""
    if is_old:
        wait_for(lambda: "no answer from the server" in office.get(""), "the first attempt to send")
        assert UPGRADE in office.press("Send now")
    else:
        wait_for(lambda: UPGRADE in office.get(""), "the alarm")
        assert office.text.count(UPGRADE) == 1


@pytest.mark.parametrize(("cut_off", "states"), [((), ["open", "ended"]), (("sport",), ["paused", "ended"])])
def test_a_partner_of_release_070_confirms_but_cannot_rule_a_loss_out_alone(
    cut_off: tuple[str, ...], states: list[str], tmp_path: Path, nodes: Nodes
) -> None:
    """It does not say whether it has run since the last segment."""
    old = Program(Path(sys.executable), source_of("0.7.0", tmp_path))

    class WithOldPartner(District):
        roster_format = 2  # that release cannot read a new ledger

        def serve(self, *names: str) -> None:
            if "centre" in names:
                nodes.start(self.agencies["centre"], python=old.python)
            super().serve(*(name for name in names if name != "centre"))

    district = WithOldPartner(tmp_path, nodes)
    living, ended = district.new_link(), district.new_link()
    district.run_as_process()
    with unreachable(*cut_off):
        assert not district.end_link(ended)
        district.kill()
    assert ask(*district.restore)["is_paused"] == bool(cut_off)
    district.serve("district")
    assert [district.open_link(living), district.open_link(ended)] == states
