"""Votes that end a log, at running nodes: nothing is cut off unseen, and an honest agency loses nothing."""

import json
import shutil
from collections.abc import Mapping
from pathlib import Path

import pytest

from ledger.governance.roster import parse_roster
from ledger.tlog.merkle import EMPTY_ROOT
from node.admin.membership.log_ends import voting_on
from node.records.sync.all_clear import AllClear
from node.service.agency_files import AgencyFiles
from node.service.health import status_findings
from pledger.protocol.messages import ProblemDocument
from pledger.protocol.status import parse_status
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.memory_ledger import key
from tests.support.operator_commands import (
    accept,
    adopted_format,
    answer_to,
    ask,
    founded,
    public,
    say,
    write_secret,
)
from tests.support.remedies import ending
from tests.support.rest import at_rest, is_cleared

pytestmark = pytest.mark.slow
Three = Mapping[str, Agency]
LEAVE = ("--leave", "sport", "--recovery-key", key("recovery").public_key.hex())


@pytest.fixture
def three(tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> Three:
    monkeypatch.chdir(tmp_path)
    made = founded(tmp_path, ("centre", "district", "sport"))
    at_rest([nodes.serve(agency) for agency in made.values()])
    return made


def typed(agency: Agency, *words: object, code: int = 0) -> str:
    return " ".join(say(*words, "--dir", agency.directory, code=code).split())


def roster(agency: Agency, *words: object, code: int = 0) -> str:
    return typed(agency, "roster", *words, code=code)


def draft(agency: Agency, *words: object, code: int = 0) -> str:
    Path("next.json").unlink(missing_ok=True)
    return roster(agency, "draft", "--next", *words, "-o", "next.json", code=code)


def sign(agency: Agency, *words: object, code: int = 0) -> str:
    Path(f"{agency.name}.sig").unlink(missing_ok=True)
    return typed(
        agency, "agency", "sign", "--yes", "next.json", "-o", f"{agency.name}.sig", *words, code=code
    )


def post(agency: Agency, *words: object, code: int = 0) -> str:
    return typed(agency, "agency", "post", "next.json", *words, code=code)


def carry(three: Three, *words: str) -> None:
    for name in ("centre", "district"):
        sign(three[name], *words)
        post(three[name], f"{name}.sig")
    post(three["centre"], "centre.sig", "district.sig")
    for agency in three.values():
        wait_for(lambda at=agency: at.status()["condition"]["roster_version"] == 2)  # type: ignore[misc]


def is_paused(agency: Agency) -> bool:
    return any(found.state == "vote" for found in status_findings(parse_status(agency.status())))


def record(agency: Agency, clerk: str) -> bytes:
    grant = agency.grant(clerk)
    accept(agency, grant)
    return grant.entry.header.entry_id


def test_an_agency_that_outruns_the_draft_is_cut_off_only_in_plain_sight(three: Three, nodes: Nodes) -> None:
    centre = three["centre"]
    draft(centre, *LEAVE)
    late = record(three["sport"], "late")
    at_rest(nodes)
    assert "add --cut-off" in sign(centre, code=4)
    assert not Path("centre.sig").exists() and not is_paused(centre)
    unsigned = sign(centre, "--cut-off", "--root-key", three["district"].directory / "keys/root.key", code=2)
    assert late.hex() in unsigned and f"staff.grant {key('sport late').public_key.hex()}" in unsigned
    assert not is_paused(centre)
    carry(three, "--cut-off")
    assert not is_paused(centre)


def test_a_drafter_cannot_name_an_early_end(three: Three) -> None:
    draft(three["centre"], *LEAVE)
    value = json.loads(Path("next.json").read_text())
    draft(three["centre"], *LEAVE, "--head-from", three["district"].url)
    assert json.loads(Path("next.json").read_text()) == value
    value["final_heads"]["sport"] |= {"size": 0, "root": EMPTY_ROOT.hex()}
    Path("next.json").write_text(json.dumps(value))
    assert "cuts off entries of sport" in sign(three["district"], code=4)


def test_a_voter_cosigns_nothing_beyond_the_end_from_its_review_until_it_resumes(
    three: Three, nodes: Nodes
) -> None:
    centre, _, sport = three.values()
    draft(centre, *LEAVE)
    end = sport.status()["size"]
    with voting_on(centre.config(), parse_roster(Path("next.json").read_bytes()), may_cut_off=False):
        assert is_paused(centre)
        record(sport, "while the voter reads")
        wait_for(lambda: "voted to end this log" in str(sport.status()["lagging"]), "the refusal")
    assert sport.status()["logs"][0]["certified_size"] == end
    with ending("vote", centre) as remedy:
        remedy.type("pledger roster resume")
    at_rest(nodes)


def test_a_vote_that_was_signed_elsewhere_is_checked_when_it_is_posted(three: Three, nodes: Nodes) -> None:
    centre = three["centre"]
    draft(centre, *LEAVE)
    late = record(three["sport"], "late")
    at_rest(nodes)
    shutil.copytree(centre.directory, "offline", ignore=shutil.ignore_patterns("data"))
    [remark] = ask("agency", "sign", "--yes", "next.json", "-o", "centre.sig", "--dir", "offline")[
        "unchecked"
    ]
    assert "not compared" in remark
    assert "add --cut-off" in post(centre, "centre.sig", code=4)
    assert late.hex() in post(centre, "centre.sig", "--cut-off", "--yes")
    assert is_paused(centre)


def test_an_honest_leaving_loses_no_entry_with_a_receipt(three: Three) -> None:
    sport = three["sport"]
    assert "roster leave first" in draft(sport, *LEAVE, code=4)
    roster(sport, "leave")
    draft(sport, *LEAVE)
    refused = answer_to(sport, sport.grant())
    assert isinstance(refused, ProblemDocument) and refused.status == 503 and is_paused(sport)
    roster(sport, "resume")
    assert isinstance(answer_to(sport, sport.grant()), bytes)
    roster(sport, "leave")
    assert "your staff have receipts" in sign(sport, "--cut-off", code=4)
    draft(sport, *LEAVE)
    carry(three)
    end = parse_roster(Path("next.json").read_bytes()).final_heads["sport"]
    assert end.head.size == sport.status()["size"] and not is_paused(sport)


def test_a_leaver_waits_for_its_certificate(
    three: Three, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    nodes.served.pop(0).stop()
    record(three["sport"], "last")
    with monkeypatch.context() as patch:
        patch.setattr("node.admin.membership.log_ends.CERTIFIED_S", 0)
        assert "not certified yet" in roster(three["sport"], "leave", code=3)
    nodes.serve(three["centre"])
    assert "certified to its end" in roster(three["sport"], "leave")


def test_a_leaver_waits_for_its_all_clear(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    three = founded(tmp_path, ("centre", "district", "sport"), format=3)
    at_rest([nodes.serve(agency) for agency in three.values()])
    sport = three["sport"]
    assert "To hold that vote first" in roster(sport, "leave")
    roster(sport, "resume")
    with monkeypatch.context() as patch:
        patch.setattr(AllClear, "advance", lambda *_: False)
        patch.setattr("node.admin.membership.log_ends.CERTIFIED_S", 0)
        draft(three["centre"])
        for agency in three.values():
            sign(agency)
        post(three["centre"], *(f"{name}.sig" for name in three))
        wait_for(lambda: adopted_format(sport) == 4, "the node to adopt the roster")
        said = roster(sport, "leave", code=3)
        assert "lacks its all-clear" in said and "INCOMPLETE for marks from before the vote" in said
        assert not is_paused(sport)
    assert "certified to its end" in roster(sport, "leave")
    assert is_cleared(sport)


def test_an_honest_change_of_the_root_key_loses_nothing(three: Three, nodes: Nodes, tmp_path: Path) -> None:
    sport = three["sport"]
    draft(three["centre"], public("sport", tmp_path, url=sport.url, root="sport root 2"))
    entries = [record(sport, "certified")]
    at_rest(nodes)
    assert key("sport root 2").public_key.hex() in sign(three["centre"], "--cut-off")
    entries.append(record(sport, "during the pause"))
    carry(three, "--cut-off")
    (sport.directory / "keys" / "root.key").unlink()
    write_secret(sport.directory / "keys" / "root.key", "sport root 2", "root")
    ask("repair", "--dir", sport.directory, "--yes")
    at_rest(nodes)
    with AgencyFiles(three["centre"].config()) as files:
        assert all(files.history.store.find_entry("test/sport/2", entry) for entry in entries)


def test_no_version_both_removes_an_agency_and_brings_a_new_key(three: Three, tmp_path: Path) -> None:
    centre = three["centre"]
    for new in (public("north", tmp_path), public("district", tmp_path, root="district root 2")):
        assert "draft two versions" in draft(centre, *LEAVE, new, code=2)
    draft(centre, *LEAVE)
    value = json.loads(Path("next.json").read_text()) | {"recovery_key": None}
    value["agencies"].append({"id": "north", "title": "north", "root_key": key("north").public_key.hex()})
    Path("next.json").write_text(json.dumps(value))
    assert "draft two versions" in sign(centre, code=2)
