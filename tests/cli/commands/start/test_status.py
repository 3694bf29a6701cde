"""``pledger status`` says how things stand for a clerk, an operator, both or neither."""

import datetime
import json
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from cli.commands.start.status_section import NodeView, agency_parts
from cli.terminal import output
from node.api import operations
from pledger.protocol.procedures import Member
from tests.support.agencies import REPOSITORY, Nodes, wait_for
from tests.support.new_users import LAST_DAY, NewUser
from tests.support.rest import at_rest
from tests.support.statuses import healthy_status

pytestmark = pytest.mark.slow

NOTICE = ("--notice", "model", "--shown-on", "2026-09-01")
ENROL = ("enrol", "p1", "Nadia Fernleigh", "--class", "10A", "--since", "2026-09-01", "--how", "new", *NOTICE)
AWARD = ("title=Maths Challenge", "result=Gold", "date=2026-09-21")
SCREEN_LINES = 24


def status(user: NewUser, *words: object, code: int = 0) -> dict[str, Any]:
    """Return the JSON answer. At a terminal, the text fits on a screen and no question is asked."""
    assert len(user.say("status", *words, code=code, answers=[]).splitlines()) <= SCREEN_LINES
    value: dict[str, Any] = json.loads(user.run("status", *words, "--json", code=code).stdout)
    assert value["healthy"] == (code == 0)
    return value


@pytest.fixture
def operator(tmp_path: Path, nodes: Nodes) -> NewUser:
    user = NewUser(tmp_path / "district")
    user.init("--no-school")
    user.serve(nodes)
    return user


def ask_to_join(operator: NewUser, name: str, *words: str) -> tuple[NewUser, str]:
    """Return a member of staff or, without ``words``, an agency that has asked to join, and the code."""
    user, invitation = NewUser(operator.home.with_name(name)), operator.ask("invite")["invitation"]
    return user, user.ask("join", invitation, *(words or ("--agency", name, "--url", user.url)))["check_code"]


def hire(operator: NewUser, nodes: Nodes, until: object = LAST_DAY) -> NewUser:
    clerk, code = ask_to_join(operator, "clerk", "--school", "school-7")
    assert not status(clerk, code=3)["workspace"]["rights"]["has_rights"]
    operator.say("admit", code, "--role", "clerk", "--until", until, "--title", "School 7", "--yes")
    at_rest(nodes)
    return clerk


def test_a_newcomer_is_told_what_to_do_next(tmp_path: Path) -> None:
    user = NewUser(tmp_path / "home")
    assert "pledger init" in [step["type"] for step in status(user)["next"]]
    assert not user.files()
    [finding] = status(user, "--dir", tmp_path / "mistyped", code=3)["agency"]["findings"]
    assert finding["state"] == "settings"


def test_a_clerk_sees_node_outbox_and_rights_and_nothing_changes(operator: NewUser, nodes: Nodes) -> None:
    clerk = hire(operator, nodes)
    before, found = clerk.files(), status(clerk)
    assert found["agency"] is None and found["workspace"]["is_recording"]
    assert found["workspace"]["rights"] == {"has_rights": True, "last_day": LAST_DAY}
    assert clerk.files() == before
    clerk.say(*ENROL)
    clerk.run("append", "contest_award", "--pupil", "p1", *AWARD, "--offline", code=None)
    assert status(clerk, code=3)["workspace"]["waiting"] == 1
    clerk.say("outbox", "send")
    assert status(clerk)["workspace"]["waiting"] == 0
    assert not re.search("[a-z]+ [a-z]+ [a-z]+", clerk.say("status", "--lang", "ru"))
    nodes.served[0].stop()
    offline = status(clerk, code=3)["workspace"]
    assert (offline["is_recording"], offline["rights"], offline["agencies"]) == (False, None, None)


@pytest.mark.parametrize("passphrase", [None, "not the passphrase of this key"])
def test_the_rights_need_the_passphrase_and_a_wrong_one_is_named(
    passphrase: str | None, operator: NewUser, nodes: Nodes
) -> None:
    clerk = hire(operator, nodes)
    clerk.environment["PLEDGER_PASSPHRASE"] = passphrase
    assert status(clerk)["workspace"]["rights"] is None
    assert ("Cannot show when your rights expire" in clerk.say("status")) == (passphrase is not None)


def test_a_fresh_ledger_has_no_line_that_says_nothing(tmp_path: Path, nodes: Nodes) -> None:
    user = NewUser(tmp_path / "home")
    user.init("--school", "school-7")
    user.serve(nodes)
    said = user.say("status")
    assert said.count("is accepting entries") == 1
    assert not re.search("waiting|vote|not shown|no problems|TweetNaCl", said)
    assert "Warnings about this server: 4. See: pledger node doctor" in said
    assert "the recovery key is on this server: move" in user.say("node", "doctor")


def test_the_node_of_another_ledger_is_not_taken_for_the_own(operator: NewUser, nodes: Nodes) -> None:
    clerk, stranger = hire(operator, nodes), NewUser(operator.home.with_name("stranger"), operator.port)
    nodes.served[0].stop()
    stranger.init("--no-school")
    stranger.serve(nodes)
    clerk.environment["PLEDGER_PASSPHRASE"] = None
    assert not status(clerk, code=3)["workspace"]["is_recording"]


def test_a_clerks_status_loads_nothing_of_the_node(operator: NewUser, nodes: Nodes) -> None:
    clerk = hire(operator, nodes)
    typed = [
        sys.executable,
        "-X",
        "importtime",
        "-m",
        "cli.main",
        "status",
        "--home",
        clerk.home / ".pledger",
    ]
    done = subprocess.run(typed, cwd=REPOSITORY, capture_output=True, text=True, check=True)
    assert "pledger.workspace" in done.stderr and not re.search(r"\| +node\b", done.stderr)


def test_an_operator_sees_ending_rights_and_the_doctors_findings(operator: NewUser, nodes: Nodes) -> None:
    soon = datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days=10)
    hire(operator, nodes, soon)
    before, found = operator.files(), status(operator)
    assert found["workspace"] is None and found["agency"]["is_recording"]
    assert any(str(soon) in warning for warning in found["agency"]["warnings"])
    assert operator.files() == before
    nodes.served[0].stop()
    assert [finding["state"] for finding in status(operator, code=3)["agency"]["findings"]] == ["start"]


def test_somebody_with_both_sees_both_even_if_the_workspace_is_damaged(tmp_path: Path, nodes: Nodes) -> None:
    """The passphrase in the environment is that of the staff key, and is not tried on the node's keys."""
    user = NewUser(tmp_path / "home")
    user.init("--school", "school-7")
    user.serve(nodes)
    Path(f"{user.directory}.passphrase").unlink()
    found = status(user)
    assert found["workspace"]["rights"]["has_rights"] and not found["agency"]["are_keys_checked"]
    (user.home / ".pledger/workspace.db").write_bytes(b"no database" * 1000)
    found = status(user, code=3)
    assert found["workspace"]["problem"] and found["agency"]["is_recording"]


def test_each_agency_sees_the_votes_and_a_clerk_what_is_not_certified(
    operator: NewUser, nodes: Nodes
) -> None:
    (sport, first), (centre, second) = ask_to_join(operator, "sport"), ask_to_join(operator, "centre")
    assert status(sport, code=3)["agency"]["check_code"] == first
    operator.say("admit", first, second, "--yes")
    for user in (sport, centre):
        user.say("join", "--yes")
        user.serve(nodes)
    clerk = hire(operator, nodes)
    assert {row["agency"] for row in status(clerk)["workspace"]["agencies"]} == {
        "district",
        "sport",
        "centre",
    }
    operator.say("admit", ask_to_join(operator, "lyceum")[1], "--yes")
    assert status(operator)["agency"]["votes"]["own_draft"] == {"votes": 1, "votes_needed": 3}
    wait_for(lambda: status(sport)["agency"]["votes"]["other_voters"], "the vote of the district")
    nodes.served[-1].stop()
    clerk.say(*ENROL)
    assert status(clerk)["workspace"]["uncertified"] == 1
    wait_for(lambda: status(clerk)["workspace"]["agencies"][0]["agency"] == "centre", "centre to be named")


def admit_two(operator: NewUser, nodes: Nodes) -> None:
    joined = [ask_to_join(operator, name) for name in ("sport", "centre")]
    operator.say("admit", *(code for _, code in joined), "--yes")
    for user, _ in joined:
        user.say("join", "--yes")
        user.serve(nodes)


def network(user: NewUser, section: str) -> dict[str, tuple[bool | None, set[str]]]:
    found = json.loads(user.run("status", "--json", code=None).stdout)[section]
    assert found["seen_by"] == "district"
    return {row["agency"]: (row["answers"], set(row["cosigned_by"])) for row in found["agencies"]}


def test_clerk_and_operator_see_who_answers_and_who_has_cosigned(
    operator: NewUser, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cli.commands.auditor.record_verdict.COSIGN_MAX_S", 0)
    admit_two(operator, nodes)
    clerk = hire(operator, nodes)
    everybody = {"district", "sport", "centre"}
    assert network(clerk, "workspace") == dict.fromkeys(everybody, (True, everybody))
    assert "no longer uses the recovery key" in operator.say("node", "doctor")

    nodes.served[-1].stop()
    clerk.say(*ENROL)
    [entry] = clerk.ask("append", "contest_award", "--pupil", "p1", *AWARD)["entries"]
    clerk.run("verify", code=3)  # waits until the entry is published
    expected = {"district": (True, {"district", "sport"}), "centre": (False, everybody)}
    wait_for(lambda: all(network(clerk, "workspace")[name] == expected[name] for name in expected), "gossip")
    assert network(operator, "agency") == network(clerk, "workspace")
    assert re.search(r"as the node of district last saw it:\n.*\ncentre +no ", clerk.say("status"))
    assert "waiting for the cosignatures of centre." in clerk.say("verify", entry["records"][0], code=3)


def test_nothing_is_guessed_if_the_node_does_not_show_its_network(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(operations, "NETWORK", replace(operations.NETWORK, path="/v1/unused"))
    user = NewUser(tmp_path / "district")
    user.init("--no-school")
    user.serve(nodes)
    admit_two(user, nodes)
    at_rest(nodes)
    rows = status(user)["agency"]["agencies"]
    assert [(row["answers"], row["cosigned_by"]) for row in rows] == [(True, None)] * 3, "each was asked"
    assert "Cannot show who answers and who has cosigned" in user.say("status")


def test_89_agencies_fit_on_a_screen_with_the_silent_ones_first(capsys: pytest.CaptureFixture[str]) -> None:
    names = [f"region-{number}" for number in range(89)]
    healthy = healthy_status()
    logs = [replace(healthy.logs[0], origin=f"country/{name}/1", size=5) for name in names]
    node = replace(healthy, agency=names[0], logs=logs)
    working = tuple(names[:79])
    members = tuple(Member(agency=name, answers=name in working, cosigned_by=working) for name in names)
    output.show({}, *agency_parts(NodeView(node, members)))
    _, _, *rows, rest = capsys.readouterr().out.splitlines()
    assert all(re.fullmatch(r"region-\d+ +no +5 +0 +79 of 89", row) for row in rows)
    assert "81 more, 2 with a problem" in rest


def test_checks_that_cannot_read_the_folder_say_so(operator: NewUser, tmp_path: Path) -> None:
    copy = shutil.copytree(operator.directory, tmp_path / "copy", ignore=shutil.ignore_patterns("data"))
    said = operator.say("node", "doctor", "--dir", copy, code=3)
    assert "limits were not checked" in said and "not checked for a stolen root key" in said
