"""``pledger invite``, ``join`` and ``admit``: staff and agencies come in by check codes."""

import datetime
import json
import re
import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from cli.commands.start import join_dialog
from ledger.errors import VerificationError
from node.admin.membership import admit_applicants, ballots, joining
from node.directory.config import load_config
from node.directory.rosters import load_rosters
from pledger.audit.sources import DirectorySource
from pledger.protocol.invitation import parse_invitation
from pledger.workspace.store.folder import open_workspace, store_rosters
from tests.support.agencies import Nodes, ServedNode, wait_for
from tests.support.clerks import MARK_FIELDS, NOTICE, ROSTER
from tests.support.new_users import LAST_DAY, NewUser
from tests.support.remedies import ending
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

RIGHTS = ("--role", "clerk", "--until", LAST_DAY, "--yes")
WRONG_CODE = "7K2M-Q0ZD-41XB-N8RT-W5HE"


@pytest.fixture
def founder(tmp_path: Path, nodes: Nodes) -> NewUser:
    """The operator of the only agency, whose node runs."""
    user = NewUser(tmp_path / "district")
    user.init("--school", "school-7")
    user.serve(nodes)
    return user


def invitation_of(user: NewUser) -> str:
    return user.run("invite").stdout.strip()


def beside(founder: NewUser, name: str) -> NewUser:
    return NewUser(founder.home.with_name(name))


def applicant(founder: NewUser, name: str, *words: object) -> tuple[NewUser, str]:
    """Return the operator of an agency that has asked to join, and its check code."""
    user = beside(founder, name)
    return user, user.ask("join", invitation_of(founder), "--agency", name, "--url", user.url, *words)[
        "check_code"
    ]


def recovery_code(founder: NewUser, name: str = "notary") -> str:
    holder = beside(founder, name)
    return str(
        holder.ask("join", invitation_of(founder), "--recovery", "--keys-to", holder.home)["check_code"]
    )


def versions(user: NewUser) -> int:
    return len(load_rosters(load_config(user.directory))[0])


def version_at(node: ServedNode) -> Any:
    return node.status()["condition"]["roster_version"]


@pytest.fixture
def three(founder: NewUser, nodes: Nodes) -> list[NewUser]:
    """Three agencies whose nodes run. The founder has admitted the other two at once."""
    (sport, first), (centre, second) = applicant(founder, "sport"), applicant(founder, "centre")
    assert founder.ask("admit", first, second, "--yes")["is_in_force"]
    assert version_at(nodes.served[0]) == 2
    for user in (sport, centre):
        assert user.ask("join", "--yes")["is_admitted"]
        user.serve(nodes)
    return [founder, sport, centre]


# Staff.


def test_a_colleague_is_admitted_once(founder: NewUser, nodes: Nodes) -> None:
    head = beside(founder, "head")
    code = head.ask("join", invitation_of(founder), "--school", "school-7")["check_code"]
    assert head.ask("join")["check_code"] == code
    assert "no request has the check code" in founder.say("admit", WRONG_CODE, *RIGHTS, code=2)
    assert "--role ROLE --until LAST_DAY --yes" in founder.say("admit", code, code=2)
    founder.say("admit", code, code=130, answers=["", "", "no"])
    assert len(founder.ask("staff", "list")["staff"]) == 1
    assert "clerk of school-7" in founder.say("admit", code.lower(), answers=["", "", "yes"])
    before = founder.files()
    assert "was used already" in founder.say("admit", code, *RIGHTS, code=4)
    assert founder.files() == before
    at_rest(nodes)
    assert head.ask("join")["is_admitted"]


def test_a_feed_joins_and_signs_as_the_manual_says(tmp_path: Path, nodes: Nodes) -> None:
    founder = NewUser(tmp_path / "district")
    founder.init("--school", "school-7", "--record-schema", "russia")
    founder.serve(nodes)
    feed, roster, marks = beside(founder, "feed"), tmp_path / "class.csv", tmp_path / "marks.jsonl"
    made = feed.ask("join", founder.ask("invite", "--school", "school-7")["invitation"])
    rights = ("--role", "feed", "--kinds", "subject_result", "--until", LAST_DAY, "--yes")
    assert "Only one person at" in founder.say("admit", made["check_code"], *rights)
    at_rest(nodes)
    assert feed.ask("join")["is_admitted"]
    roster.write_text(ROSTER, encoding="utf-8")
    founder.say("import", roster, "--yes", *NOTICE)
    founder.say("workspace", "colleagues", "--add", "7K2M", "--shared-folder", tmp_path, code=2)
    awaited = founder.ask(
        "workspace", "colleagues", "--add", made["check_code"], "--shared-folder", tmp_path
    )["awaited"]
    assert [sent["check_code"] for sent in awaited] == [made["check_code"]]
    feed.say("workspace", "colleagues", "--join", "--shared-folder", tmp_path)
    [added] = founder.ask("workspace", "colleagues")["colleagues"]
    assert (added["key"], added["is_feed"]) == (made["key"], True)
    fields = dict(pair.split("=") for pair in MARK_FIELDS) | {"school_year": "2026/2027"}
    line = {"pupil": "7a-01", "name": "Сказкина Алёна", "kind": "subject_result", "fields": fields}
    marks.write_text(json.dumps(line))
    assert feed.ask("import", marks, "--source", "marks", "--unattended")["recorded"] == 1


def test_a_revoked_key_does_not_come_back_by_its_request(founder: NewUser) -> None:
    made = beside(founder, "head").ask("join", invitation_of(founder), "--school", "school-7")
    founder.say("staff", "revoke", "--yes", made["key"])
    assert "was used already" in founder.say("admit", made["check_code"], *RIGHTS, code=4)


def test_the_registrar_sees_that_an_applicant_claims_to_be_an_issuer(founder: NewUser) -> None:
    """An issuer writes into the portfolios of all schools."""
    club = beside(founder, "club")
    code = club.ask("join", invitation_of(founder), "--issuer", "club-3")["check_code"]
    assert open_workspace(club.home / ".pledger").settings.is_issuer
    said = founder.say("admit", code, *RIGHTS[:-1], "--title", "Otters", code=130, answers=["no"])
    assert "not granted any rights for club-3" in said and "the portfolios of all schools" in said


def test_the_registrar_can_name_the_school_that_an_applicant_has_to_ask_for(founder: NewUser) -> None:
    """The applicant says that it is from the club Otters, and asks for the records of school 7."""
    code = beside(founder, "club").ask("join", invitation_of(founder), "--school", "school-7")["check_code"]
    for meant in (("--school", "otters"), ("--issuer", "school-7")):
        assert "asked for --school school-7" in founder.say("admit", code, *RIGHTS, *meant, code=2)
    said = founder.say("admit", code, *RIGHTS[:-1], "--title", "Otters", code=130, answers=["no"])
    assert "school-7 already has staff, and is currently called school-7" in said
    assert len(founder.ask("staff", "list")["staff"]) == 1
    founder.say("admit", code, *RIGHTS, "--school", "school-7")


def test_a_request_expires_even_if_the_node_still_shows_it(
    founder: NewUser, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = beside(founder, "head").ask("join", invitation_of(founder), "--school", "school-7")["check_code"]
    later = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=16)
    monkeypatch.setattr("cli.commands.agency.admit.now", lambda: later)
    assert "has expired" in founder.say("admit", code, *RIGHTS, code=1)


@pytest.mark.parametrize("who", [("--school", "school-7"), ("--agency", "sport"), ("--recovery",)])
@pytest.mark.parametrize("false", ["ledger_id", "roster_hash"])
def test_a_false_invitation_makes_no_key(founder: NewUser, who: tuple[str, ...], false: str) -> None:
    invitation = replace(parse_invitation(invitation_of(founder)), **{false: bytes(32)})  # type: ignore[arg-type]
    victim = beside(founder, "victim")
    stick = () if "--school" in who else ("--keys-to", victim.home)
    assert "do not rely on this" in victim.say("join", invitation, *who, *stick, code=1)
    assert not victim.files()


def test_a_registrar_without_the_nodes_database_knows_a_used_request(
    founder: NewUser, tmp_path: Path, nodes: Nodes
) -> None:
    head, copy = beside(founder, "head"), tmp_path / "copy"
    code = head.ask("join", invitation_of(founder), "--school", "school-7")["check_code"]
    shutil.copytree(founder.directory, copy, ignore=shutil.ignore_patterns("data"))
    founder.say("admit", code, *RIGHTS)
    at_rest(nodes)
    assert head.ask("join")["is_admitted"]
    assert "was used already" in founder.say("admit", code, *RIGHTS, "--dir", copy, code=4)


# Agencies.


def test_a_founder_that_has_moved_is_found_at_its_new_address(founder: NewUser, nodes: Nodes) -> None:
    """The first roster and the first card name the address at which the ledger began."""
    nodes.served[0].stop()
    moved, settings = NewUser(founder.home), founder.directory / "node.toml"
    settings.write_text(settings.read_text().replace(f":{founder.port}", f":{moved.port}"))
    moved.serve(nodes)
    (sport, code), notary = applicant(moved, "sport"), recovery_code(moved)
    moved.say("admit", code, notary, "--yes")
    sport.say("join", "--yes", "--recovery-code", notary)
    sport.serve(nodes)
    at_rest(nodes)


def test_the_second_agency_hears_the_recovery_key_from_its_holder(founder: NewUser, nodes: Nodes) -> None:
    """The founder tries to keep the old key, and then puts in a key of its own."""
    (sport, code), notary, own = (
        applicant(founder, "sport"),
        recovery_code(founder),
        recovery_code(founder, "own"),
    )
    before = founder.files()
    assert "needs a new recovery key" in founder.say("admit", code, "--yes", code=2)
    assert "and only one" in founder.say("admit", code, notary, own, "--yes", code=2)
    assert founder.files() == before
    said = founder.say("admit", code, own, "--yes")
    assert "Add agency sport" in said and "new recovery key" in said
    rest, keys = re.subn(r"(Root key of \S+|Recovery key):\s+[0-9a-f]{64}", "", said)
    assert keys == 3
    assert not re.search(r"[0-9a-f]{16}|[{\[]|null", rest), "a vote is shown without hashes and JSON"
    before = sport.files()
    assert "--recovery-code RECOVERY_CODE" in sport.say("join", "--yes", code=2)
    assert "do not join" in sport.say("join", "--yes", "--recovery-code", notary, code=1)
    assert "has not joined a ledger yet" in sport.say("node", "run", code=2)
    assert sport.files() == before
    assert "Add agency sport" in sport.say("join", answers=[own, "yes"])
    sport.serve(nodes)
    at_rest(nodes)
    assert not load_config(sport.directory).peers


def test_a_newcomer_refuses_the_founders_old_recovery_key(
    founder: NewUser, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The founder's program has no scruples, and an accomplice reads the old key's code out."""
    sport, code = applicant(founder, "sport")
    with monkeypatch.context() as patch:
        patch.setattr("node.admin.membership.roster_drafts.check_recovery_handover", lambda *_: None)
        founder.say("admit", code, "--yes")
    monkeypatch.setattr(joining, "check_recovery_code", lambda *_: None)
    assert "needs a new recovery key" in sport.say("join", "--yes", "--recovery-code", WRONG_CODE, code=2)


def test_join_waits_for_the_votes_and_goes_on_after_an_interruption(
    founder: NewUser, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    (sport, code), (_, other) = applicant(founder, "sport"), applicant(founder, "centre")
    monkeypatch.setattr(join_dialog, "LOOK_S", 0.01)
    before = sport.files()
    with monkeypatch.context() as patch:
        patch.setattr("cli.commands.start.join_dialog.suppress", interrupt)
        said = sport.say("join", invitation_of(founder), "--agency", "sport", "--wait", code=2)
    assert code in said and "to continue, type pledger join" in said and sport.files() == before
    assert "contains agency sport" in sport.say("join", "--agency", "football", code=2)
    founder.say("admit", code, other, "--yes")
    assert "sport has joined" in sport.say("join", "--wait", "--yes")
    assert "already contains an agency" in sport.say("join", "--agency", "sport", code=2)


def test_a_new_invitation_hides_no_version_from_a_waiting_agency(founder: NewUser) -> None:
    """The founder changes the roster, admits the agency, and then hands out a new invitation."""
    (sport, code), (_, other) = applicant(founder, "sport"), applicant(founder, "centre")
    draft, vote = founder.home / "draft.json", founder.home / "vote.sig"
    founder.say("roster", "draft", "--next", "--last-write-day", "2090-01-01", "-o", draft)
    founder.say("agency", "sign", "--yes", draft, "-o", vote)
    founder.say("agency", "post", draft, vote)
    founder.say("admit", code, other, "--yes")
    assert "may write until 2090-01-01" in sport.say("join", invitation_of(founder), "--yes")


def test_an_id_that_went_to_another_key_is_not_joined(founder: NewUser) -> None:
    (sport, too_late), (_, other) = applicant(founder, "sport"), applicant(founder, "centre")
    twin = beside(founder, "twin")
    code = twin.ask("join", invitation_of(founder), "--agency", "sport", "--url", twin.url)["check_code"]
    founder.say("admit", code, other, "--yes")
    assert "to another root key" in sport.say("join", "--yes", code=4)
    assert "is already admitted" in founder.say("admit", code, "--yes", code=4)
    assert "is already taken" in founder.say("admit", too_late, "--yes", code=4)


def test_a_private_address_needs_the_operators_word(founder: NewUser) -> None:
    sport, words = beside(founder, "sport"), ("--agency", "sport", "--url", "http://10.1.2.3:8700")
    assert "--network 10.1.2.0/24" in sport.say("join", invitation_of(founder), *words, code=2)
    assert not sport.files()
    networks = ("--network", "10.0.0.0/8", "--network", "127.0.0.0/8")
    code = sport.ask("join", invitation_of(founder), *words, *networks)["check_code"]
    codes = (code, recovery_code(founder))
    assert "--network 10.1.2.0/24" in founder.say("admit", *codes, "--yes", code=2) and versions(founder) == 1
    founder.say("admit", *codes, answers=["yes", "yes"])
    assert list(map(str, load_config(founder.directory).networks)) == ["10.1.2.0/24"]


def test_an_agency_cannot_make_a_newcomer_open_its_private_network(
    founder: NewUser, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One agency's card names an address in the newcomer's own network."""
    monkeypatch.setattr(joining, "node_urls", lambda _: [founder.url, "http://10.1.2.3:8700"])
    sport = beside(founder, "sport")
    words = ("join", invitation_of(founder), "--agency", "sport", "--url", sport.url, "--no-wait")
    assert "--network 10.1.2.0/24" in sport.say(*words, code=2)
    assert "will not connect to http://10.1.2.3:8700" in sport.say(*words, answers=["", "no"])
    assert not load_config(sport.directory).networks


def test_another_agency_cannot_answer_for_the_inviting_node(three: list[NewUser], nodes: Nodes) -> None:
    """Somebody on the line leads new staff to the node of sport, which would then read their records."""
    (district, sport, _), invitation = three, invitation_of(three[0])
    for node in nodes.served[:2]:
        node.stop()
    settings = sport.directory / "node.toml"
    settings.write_text(settings.read_text().replace(f":{sport.port}", f":{district.port}"))
    NewUser(sport.home, district.port).serve(nodes)
    clerk = beside(district, "clerk")
    assert "the node there belongs to sport" in clerk.say("join", invitation, "--school", "school-7", code=1)
    assert not clerk.files()


def test_the_nodes_collect_the_votes_and_an_offline_root_key_votes_too(
    three: list[NewUser], nodes: Nodes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No command sees another agency's vote. The request lies only at the founder's node."""
    (district, sport, centre), (_, code) = three, applicant(three[0], "lyceum")
    monkeypatch.setattr(ballots, "fetch_votes", lambda: admit_applicants.fetch_join_request(WRONG_CODE))
    monkeypatch.setattr(ballots, "APPLY_S", 0.0)
    for user in (district, sport):
        assert user.ask("admit", code, "--yes")["votes"] == 1
    draft, vote = tmp_path / "draft.json", tmp_path / "vote.sig"
    key = shutil.move(centre.directory / "keys" / "root.key", tmp_path)
    centre.say("admit", code, "-o", draft)
    centre.say("agency", "sign", "--yes", draft, "--root-key", key, "-o", vote)
    assert "is not for this draft" in centre.say("agency", "post", draft, draft, code=2)
    assert [version_at(node) for node in nodes.served] == [2, 2, 2]
    centre.say("agency", "post", draft, vote)
    wait_for(lambda: [version_at(node) for node in nodes.served] == [3, 3, 3], "the roster to take effect")


def test_a_root_key_signs_one_draft_of_a_version(three: list[NewUser], tmp_path: Path, nodes: Nodes) -> None:
    """The agency's directory remembers it for the second stick, and the stick for a restored directory."""
    (district, sport, _), keys = three, three[0].directory / "keys"
    (_, lyceum), (_, college) = applicant(district, "lyceum"), applicant(district, "college")
    second_stick = shutil.copy(keys / "root.key", tmp_path)
    assert "Root key of lyceum: " in district.say("admit", lyceum, "--yes")
    district.say("admit", lyceum, "--yes")
    assert "never expires" in district.say("admit", college, "--yes", "--root-key", second_stick, code=4)
    (district.directory / "signed-drafts.txt").unlink()
    assert "never expires" in district.say("admit", college, "--yes", code=4)
    warning = "district voted for another draft"
    wait_for(
        lambda: warning in sport.say("admit", college, lyceum, code=130, answers=["no"]),
        "the node to show the vote",
    )
    assert district.ask("admit", college, lyceum, "--yes", "--overrule")["votes"] == 1
    wait_for(
        lambda: sport.ask("admit", lyceum, college, "--yes")["votes"] == 2, "the node to show the new vote"
    )


def test_the_founders_second_version_2_is_refused_and_kept_as_evidence(
    founder: NewUser, nodes: Nodes, tmp_path: Path
) -> None:
    """The founder has kept a copy from the time when it was alone, and later runs that at its address."""
    sport, code = applicant(founder, "sport")
    (_, puppet), (_, doll), notary = (
        applicant(founder, "puppet"),
        applicant(founder, "doll"),
        recovery_code(founder),
    )
    copy = tmp_path / "copy"
    shutil.copytree(founder.directory, copy, ignore=shutil.ignore_patterns("data"))
    with mock.patch.object(ballots, "APPLY_S", 0.0):  # no node runs from the copy
        founder.say("admit", puppet, doll, "--yes", "--dir", copy)
    founder.say("admit", code, notary, "--yes")
    rival = (copy / "roster" / "2.json", "-o", tmp_path / "sig", "--overrule")
    assert "is already in force" in founder.say("agency", "sign", "--yes", *rival, code=4)
    with ending("join", sport.agency) as remedy:
        sport.say(*remedy.quote("join --dir .*").split(), "--yes", "--recovery-code", notary)
    true = invitation_of(founder)
    founder.say("join")
    workspace = open_workspace(founder.home / ".pledger")
    with pytest.raises(VerificationError, match="fewer roster versions"):
        store_rosters(workspace, DirectorySource(copy), 1)
    nodes.served[0].stop()
    shutil.copytree(copy / "roster", founder.directory / "roster", dirs_exist_ok=True)
    founder.serve(nodes)
    assert "conflicting history" in beside(founder, "clerk").say("join", true, "--school", "school-7", code=1)
    assert "as evidence" in founder.say("join", invitation_of(founder), code=1)
    node = sport.serve(nodes)
    wait_for(lambda: node.status()["condition"]["rival_rosters"], "the evidence")
    assert (sport.directory / "rivals" / "2.json").read_bytes() == (copy / "roster" / "2.json").read_bytes()
    node.stop()
    node = sport.serve(nodes)
    with ending("rival_roster", node.agency) as remedy:
        assert "signed both rosters: portfolio/district/root" in remedy.text
        remedy.type("pledger invite")
        remedy.quote("When the conflict is settled, move the folder rivals elsewhere, and restart the node")
        nodes.end()  # the founder no longer serves its copy
        (sport.directory / "rivals").rename(tmp_path / "evidence")
        sport.serve(nodes)
