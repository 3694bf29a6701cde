"""``pledger roster vote``, new keys and ``pledger status`` at four running agencies."""

import shlex
from collections.abc import Mapping
from pathlib import Path

import pytest

from ledger.governance.roster import LATEST_FORMAT
from node.admin.membership import ballots
from node.directory.ballot import DRAFT_FILE
from node.directory.rosters import load_rosters
from node.service.agency_files import card_in_force
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.memory_ledger import key
from tests.support.operator_commands import accept, ask, founded, say
from tests.support.ports import free_ports
from tests.support.rest import at_rest
from tests.support.staff_workspace import attended

pytestmark = pytest.mark.slow
Agencies = Mapping[str, Agency]
NAMES = ("centre", "district", "sport", "youth")


@pytest.fixture
def four(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> Agencies:
    monkeypatch.chdir(tmp_path)
    made = founded(tmp_path, NAMES, replication=True)
    at_rest([nodes.serve(agency) for agency in made.values()])
    return made


def vote(agency: Agency, *words: object, code: int = 0, answer: str = "y\n") -> str:
    with attended(answer):
        said = say("roster", "vote", *words, "--dir", agency.directory, code=code, answer=answer)
    return " ".join(said.split())


def stop(nodes: Nodes, agency: Agency) -> None:
    [node] = [one for one in nodes.served if one.agency is agency]
    node.stop()
    nodes.served.remove(node)


def newest(agency: Agency):
    return load_rosters(agency.config())[0][-1]


def status(agency: Agency) -> dict:
    return ask("status", "--dir", agency.directory, "--home", "nobody", code=None)["agency"]


def test_a_vote_goes_on_while_the_proposer_and_a_voter_are_off(four: Agencies, nodes: Nodes) -> None:
    centre, district, sport, youth = four.values()
    stop(nodes, youth)
    assert "1 of 3 votes" in vote(district, "--last-write-day", "2090-01-01")
    for command in (("status", "--home", "nobody"), ("node", "doctor")):
        said = say(*command, "--dir", sport.directory, code=None)
        assert "Not voted yet: centre, sport, youth" in said and "The vote waits for you" in said
    said = vote(sport)
    assert "signed by district" in said and "Staff may write until 2090-01-01" in said
    assert "2 of 3 votes" in vote(sport, answer="")
    stop(nodes, district)
    assert "Version 2 of the roster is in force" in vote(centre)
    assert "No proposal waits" in vote(youth) and newest(youth) == newest(centre)
    nodes.serve(district)
    wait_for(lambda: newest(district).version == 2)
    assert "would change nothing" in vote(district, "--last-write-day", "2090-01-01")


def test_of_two_proposals_at_once_all_voters_take_the_same(four: Agencies) -> None:
    centre, district, sport, youth = four.values()
    vote(district, "--last-write-day", "2090-01-01")
    assert "could split the votes" in vote(centre, "--last-write-day", "2091-01-01", code=4)
    with pytest.MonkeyPatch.context() as patch:  # it has asked just before the other proposal was signed
        patch.setattr(ballots, "ask_other_nodes", lambda *_: [])
        vote(centre, "--last-write-day", "2091-01-01")
    first, second = (status(one)["votes"]["proposals"] for one in (sport, youth))
    assert first == second and len(first) == 2
    assert "Also open" in vote(sport)
    assert "Version 2 of the roster is in force" in vote(youth)
    wait_for(lambda: {newest(one).version for one in four.values()} == {2})
    assert len({newest(one).hash for one in four.values()}) == 1
    assert "Version 3 of the roster has 1 of 3" in vote(centre, "--last-write-day", "2092-01-01")


def test_nothing_is_signed_that_nobody_has_read(four: Agencies) -> None:
    centre, district, sport, youth = four.values()
    vote(district, "--last-write-day", "2090-01-01")
    vote(sport, answer="n\n", code=130)
    said = say("roster", "vote", "--yes", "--dir", sport.directory, code=2)
    assert "Staff may write until 2090-01-01" in said and status(district)["votes"]["own_draft"]["votes"] == 1
    assert "2 of 3 votes" in say(*shlex.split(said.strip().splitlines()[-1])[1:])
    assert "no node that answers has" in vote(youth, "0000-0000-0000-0000-0000", code=2)

    vote(centre, "-o", "draft.json")
    here = ("--dir", centre.directory)
    say("agency", "sign", "draft.json", "-o", "vote.sig", "--yes", *here)
    assert "is in force" in say("agency", "post", "draft.json", "vote.sig", *here)


def test_a_draft_that_the_proposers_key_has_not_signed_is_no_proposal(
    four: Agencies, monkeypatch: pytest.MonkeyPatch
) -> None:
    district = four["district"]
    vote(district, "--last-write-day", "2090-01-01")
    say("roster", "draft", "--next", "--last-write-day", "2030-01-01", "-o", "x", "--dir", district.directory)
    assert Path("x").read_bytes() != (district.directory / DRAFT_FILE).read_bytes()

    def swapped():
        yield from ballots.fetch_votes()
        return Path("x").read_bytes()

    monkeypatch.setattr(ballots, "fetch_draft", swapped)
    assert "a draft that no node shows" in vote(four["sport"], code=2)


def test_two_agencies_leave_and_the_second_needs_a_recovery_key_at_each_voter(four: Agencies) -> None:
    centre, district, sport, youth = four.values()
    vote(youth, "--leave", "youth", answer="n\n", code=130)
    accept(youth, youth.grant())
    vote(youth, "--leave", "youth")
    say("roster", "resume", "--dir", youth.directory)
    wait_for(lambda: status(centre)["votes"]["proposals"] == [])
    assert "0 of 3 votes" in vote(youth, "--leave", "youth") and youth.status()["waiting"]
    assert all("Remove agency youth" in vote(one) for one in (centre, district, sport))
    wait_for(lambda: {newest(one).version for one in four.values()} == {2})

    invitation = ask("invite", "--dir", centre.directory)["invitation"]
    again = ("--agency", "youth", "--agency-title", "Youth anew", "--dir", "anew", "--no-wait", "--yes")
    assert "youth has left the ledger" in say("join", invitation, *again, code=2)

    recovery = key("recovery").public_key.hex()
    assert "needs a --recovery-key" in vote(sport, "--leave", "sport", code=2)
    vote(sport, "--leave", "sport", "--recovery-key", recovery)
    assert "--recovery-key KEY" in vote(centre, code=2)
    assert "do not vote for it" in vote(centre, "--recovery-key", key("other").public_key.hex(), code=2)
    for one in (centre, district):
        vote(one, "--recovery-key", recovery)
    assert list(newest(district).agencies) == ["centre", "district"]


def test_a_new_agencys_key_is_not_taken_from_the_proposer(four: Agencies, tmp_path: Path) -> None:
    here = ("--dir", four["district"].directory)
    names = ("--agency-title", "Lyceum", "--ledger-name", "test", "--url", "http://127.0.0.1:1")
    Path("root.txt").write_text("another long passphrase for a root")
    say("agency", "new", "lyceum", *names, "--dir", "lyceum", "--root-passphrase-file", "root.txt")
    say("roster", "draft", "--next", "lyceum/agency.json", "-o", "draft.json", *here)
    say("agency", "sign", "draft.json", "-o", "vote.sig", "--yes", *here)
    say("agency", "post", "draft.json", "vote.sig", *here)
    wait_for(lambda: status(four["sport"])["votes"]["proposals"])
    assert "Type pledger admit" in vote(four["sport"], code=2)


def test_a_lone_agency_gets_the_newest_format_at_once(tmp_path: Path) -> None:
    [district] = founded(tmp_path, format=3).values()
    assert "once your node runs" in vote(district, "--new-format")
    assert newest(district).format == LATEST_FORMAT


def test_new_keys_take_one_command_and_a_new_address_is_tried(four: Agencies, nodes: Nodes) -> None:
    district = four["district"]
    card = ("agency", "card", "--root-key", district.directory / "keys/root.key", "--dir", district.directory)
    for url in (four["sport"].url, f"http://127.0.0.1:{free_ports(1)[0]}"):
        assert "does not lead to your node" in say(*card, "--url", url, code=2)
    assert "will listen on port 1" in say(
        *card, "--url", "http://127.0.0.1:2", "--listen", "127.0.0.1:1", code=2
    )
    before = card_in_force(district.config()).card
    say(*card, *(word for use in ("witness", "node", "system", "sealing") for word in ("--rotate", use)))
    after = card_in_force(district.config()).card
    assert after.number == 2 and after.witness_key != before.witness_key
    accept(district, district.grant())
    at_rest(nodes)


def is_certified(agency: Agency) -> bool:
    own = agency.status()["logs"][0]
    return own["certified_size"] == own["size"]


def test_each_node_may_stop_and_holds_up_no_more_than_status_has_said(four: Agencies, nodes: Nodes) -> None:
    for number, agency in enumerate(four.values()):
        wait_for(lambda one=agency: (seen := status(one)["outlook"])["may_stop"] and seen["is_restore_whole"])
        assert {row["replica"] for row in status(agency)["agencies"]} == {"up to date"}
        stop(nodes, agency)
        others = [one for one in four.values() if one is not agency]
        for other in others:
            accept(other, other.grant(f"clerk {number}"))
        at_rest(nodes)
        assert all(map(is_certified, others))
        for other in others:
            partners = other.status()["replication"]["partners"]
            assert any(one["has_replica"] and not one["problem"] for one in partners)
        seen = status(others[0])["outlook"]
        assert seen["would_stop_certifying"] and not seen["may_stop"]
        nodes.serve(agency)
        wait_for(lambda one=agency: one.status()["is_sequencing"])


def test_status_names_whose_changes_no_partner_would_hold(four: Agencies, nodes: Nodes) -> None:
    """The partners of centre are district and sport."""
    wait_for(lambda: all(status(one)["outlook"]["is_restore_whole"] for one in four.values()))
    stop(nodes, four["sport"])
    said = say("status", "--dir", four["district"].directory, "--home", "nobody", code=None)
    assert "No partner would hold the new changes of centre." in said
    assert "would pause families: these partners are silent or behind: sport." in said
