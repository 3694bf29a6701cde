"""Ordinary accidents around a running node: absent partners, a hanging disk, a full pipe, a hang-up."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from cli.office.web.errors import describe_error
from node.directory.running import VOUCHED_FILE
from pledger.protocol.messages import ProblemAnswer
from tests.support.agencies import DEADLINE_S, PASSPHRASE, REPOSITORY, Agency, Nodes, wait_for
from tests.support.clerks import enrolled_at
from tests.support.disk_failures import move_to_another_path
from tests.support.fetching import fetch
from tests.support.operator_commands import accept, answer_to, ask, back_up, founded, say
from tests.support.ports import free_ports
from tests.support.remedies import ending, stop
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

PLEDGER = (sys.executable, "-m", "cli.main")


def run(*words: object) -> subprocess.CompletedProcess[str]:
    environment = os.environ | {"PLEDGER_PASSPHRASE": PASSPHRASE}
    command = [*PLEDGER, *map(str, words)]
    return subprocess.run(
        command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, timeout=2 * DEADLINE_S
    )


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes) -> Agency:
    """One of two agencies whose nodes run and have cosigned each other's logs."""
    agencies = founded(tmp_path, ("district", "sport"))
    for agency in agencies.values():
        nodes.serve(agency)
    at_rest(nodes)
    return agencies["district"]


def stop_all(nodes: Nodes) -> None:
    for node in list(nodes):
        node.stop()


def test_a_node_that_restarts_without_its_partner_goes_on_alone_for_one_start(
    district: Agency, nodes: Nodes, tmp_path: Path
) -> None:
    clerk = enrolled_at(district, tmp_path / "clerk")
    stop_all(nodes)
    nodes.serve(district)
    assert "call the agency's operator" in clerk.type("status", code=3).output
    refusal = answer_to(district, district.revoke("colleague"))
    assert not isinstance(refusal, bytes)
    assert "call the agency's operator" in describe_error(ProblemAnswer(refusal)).todo
    assert "--alone" in say("status", "--dir", district.directory, code=3)
    assert "--alone" not in say("node", "doctor", "--url", district.url, code=3), "it cannot see the backups"

    with ending("alone", district) as remedy:
        remedy.quote("^wait if you can.*the log forks, and erased records are shown again.*--alone")
        say(*remedy.quote("node run --alone.*").split())
    clerk.type("portfolio", "7a-01")
    say("node", "run", "--alone", "--dir", district.directory)
    vouched = district.config().data / VOUCHED_FILE
    assert not vouched.exists()

    vouched.write_text(district.status()["process"])  # as in a snapshot of that moment
    stop(nodes, district)
    nodes.serve(district)
    wait_for(lambda: not vouched.exists(), "the node to read the file")
    assert district.status()["cause"] == "peers_silent"


@pytest.mark.parametrize("accident", ["move", "restore"])
def test_a_moved_or_restored_node_is_not_told_to_go_on_alone(
    district: Agency, nodes: Nodes, tmp_path: Path, accident: str
) -> None:
    restore = back_up(district, tmp_path / "night")
    stop(nodes, district)
    if accident == "move":
        move_to_another_path(district)
    else:
        say(*restore)
    stop_all(nodes)
    nodes.serve(district)
    wait_for(lambda: district.status()["cause"] == "peers_silent", "the node to wait")
    assert "--alone" not in say("node", "doctor", "--dir", district.directory, code=3)
    assert "cannot end this wait" in say("node", "run", "--alone", "--dir", district.directory, code=5)


def test_a_moved_node_says_why_it_ignores_alone(district: Agency, nodes: Nodes) -> None:
    stop_all(nodes)
    move_to_another_path(district)
    node = nodes.start(district, "--alone")
    assert district.status()["cause"] == "peers_silent"
    refusal = say("node", "run", "--alone", "--dir", district.directory, code=5)
    assert "--alone cannot end this wait: this database was moved or copied" in refusal
    assert district.status()["cause"] == "peers_silent"

    assert node.process.stdout is not None
    node.process.terminate()
    assert b"--alone is ignored: this database was moved or copied from" in node.process.stdout.read()


@contextmanager
def hanging(folder: Path) -> Iterator[None]:
    """Mount a file system that never answers."""
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        pytest.skip("a hanging disk needs /dev/fuse")
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0,allow_other"
        mount = ["mount", "-i", "-t", "fuse", "-o", options, "nas", str(folder)]
        if subprocess.run(mount, pass_fds=[device.fileno()]).returncode:
            pytest.skip("mounting a hanging disk takes root")
        try:
            yield
        finally:
            device.close()
            subprocess.run(["umount", "--lazy", str(folder)], check=True)


def test_a_backup_disk_that_hangs_is_named_and_the_alert_is_sent(tmp_path: Path, nodes: Nodes) -> None:
    agency = founded(tmp_path)["district"]
    agency.change_config("notify = []", 'notify = ["grep", "-q", "nas has not answered"]')
    nodes.serve(agency)
    nas = tmp_path / "nas"
    back_up(agency, nas)
    here = ("--dir", agency.directory)
    with hanging(nas), ThreadPoolExecutor() as pool:
        backup = pool.submit(run, "node", "backup", *here, "--to", nas, "--keys", tmp_path / "nas.keys")
        doctor = run("node", "doctor", *here, "--notify", "--json")
        assert backup.result().returncode == 5 and f"{nas} has not answered" in backup.result().stderr
    assert doctor.returncode == 3 and json.loads(doctor.stdout)["notified"]
    assert "has not answered" not in str(ask("node", "doctor", *here, code=None))


def test_a_node_goes_on_while_nobody_reads_its_output(tmp_path: Path) -> None:
    """The pipe is full from the start. At the end the node gets SIGHUP, and says so."""
    agency = founded(tmp_path)["district"]
    [metrics] = free_ports(1)
    agency.change_config('metrics = ""', f'metrics = "127.0.0.1:{metrics}"')
    reading, writing = os.pipe2(os.O_NONBLOCK)
    filled = 0
    with suppress(BlockingIOError):
        while True:
            filled += os.write(writing, bytes(4096))
    os.set_blocking(writing, True)
    command = ["env", "--default-signal=HUP", *PLEDGER, "node", "run", "--dir", str(agency.directory)]
    environment = os.environ | {"PLEDGER_PASSPHRASE": PASSPHRASE}
    node = subprocess.Popen(command, cwd=REPOSITORY, env=environment, stdout=writing, stderr=writing)
    os.close(writing)

    def is_ready() -> bool:
        with suppress(OSError):
            fetch(f"{agency.url}/readyz", DEADLINE_S)
            return True
        return False

    with open(reading, "rb") as pipe:
        try:
            wait_for(is_ready, "the node")
            accept(agency, agency.grant())
            assert b"pledger_dropped_log_lines 64.0" in fetch(f"http://127.0.0.1:{metrics}/metrics")
            assert len(os.read(reading, filled)) == filled
            node.send_signal(signal.SIGHUP)
            assert node.wait(DEADLINE_S) == 0
        finally:
            node.kill()
            node.wait()
        events = [json.loads(line) for line in pipe if line.startswith(b"{")]
    [stopping] = [event for event in events if event["event"] == "node.stopping"]
    assert stopping["signal"] == "SIGHUP" and stopping["dropped_lines"] > 0


def test_the_doctor_notices_that_an_older_release_still_runs(tmp_path: Path, nodes: Nodes) -> None:
    agency = founded(tmp_path)["district"]
    older = (
        "import sys, pledger.base.version as v; v.VERSION = '0.4.0'; "
        "del sys.argv[1:3]; from cli.main import main; main()"
    )
    nodes.start(agency, python=(sys.executable, "-c", older))
    with ending("other_release", agency) as remedy:
        assert "0.4.0 is running" in remedy.text
        remedy.type("pledger node run", nodes)
