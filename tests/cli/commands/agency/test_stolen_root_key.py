"""A thief of the root key posts to the honest node. The operators vote and repair, as RECOVERY.md says."""

import re
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from cli.terminal import output
from ledger.governance.public_records import Revoke, format_governance
from ledger.governance.roster import Roster
from node.admin.membership import log_ends, next_opening
from node.admin.membership.ballots import VotePlan, collect_votes
from node.directory.config import Config
from node.directory.opening_file import SignedRepair, format_repair, read_repair
from node.directory.rosters import has_version
from node.gossip import votes
from node.service.agency_files import card_in_force
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import ProblemDocument, fetch_json
from pledger.protocol.submission import Submission
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.memory_ledger import key
from tests.support.operator_commands import (
    accept,
    answer_to,
    ask,
    founded,
    grant_by_command,
    public,
    say,
    write_secret,
)
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow

OWN, THIEF, DEPUTY = (key(f"district {name}").public_key for name in ("registrar", "thief", "deputy"))
THIEFS_URL = "http://127.0.0.1:9"


@dataclass
class Theft:
    """Three running agencies. The district's root key is stolen."""

    folder: Path
    agencies: dict[str, Agency]
    nodes: Nodes

    @property
    def owner(self) -> Agency:
        return self.agencies["district"]

    @property
    def repair(self) -> tuple[object, ...]:
        return "repair", "--dir", self.owner.directory

    def post_card(self, **changes: Any) -> None:
        last = card_in_force(self.owner.config())
        card = replace(last.card, number=last.card.number + 1, prev=last.hash, **changes)
        accept(self.owner, Submission(entry=self.owner.public([format_governance(card)], by="root")))

    def draft(self, *options: str, code: int | None = 0) -> str:
        at_rest(self.nodes)
        renewed = public("district", self.folder, url=self.owner.url, root="root 2")
        (self.folder / "next.json").unlink(missing_ok=True)
        places = ("--dir", self.agencies["sport"].directory, "-o", self.folder / "next.json")
        return say("roster", "draft", "--next", renewed, *options, *places, code=code)

    def sign(self, voter: str, code: int | None = 0) -> str:
        (self.folder / f"{voter}.sig").unlink(missing_ok=True)
        places = ("--dir", self.agencies[voter].directory, "-o", self.folder / f"{voter}.sig")
        return say("agency", "sign", "--yes", self.folder / "next.json", *places, "--cut-off", code=code)

    def vote(self, *options: str) -> None:
        self.draft(*options)
        self.sign("centre")
        self.sign("sport")
        for agency in self.agencies.values():
            say(
                "agency",
                "post",
                self.folder / "next.json",
                *self.folder.glob("*.sig"),
                "--dir",
                agency.directory,
            )
        root = self.owner.directory / "keys" / "root.key"
        root.unlink()
        write_secret(root, "root 2", "root")

    def refusal(self, submission: Submission) -> str:
        answer = answer_to(self.owner, submission)
        assert isinstance(answer, ProblemDocument), "the node has accepted the entry"
        return str(answer)

    def check_healed(self) -> None:
        at_rest(self.nodes)
        accept(self.owner, self.owner.enrol("after the theft"))
        at_rest(self.nodes)
        say("verify", self.agencies["sport"].url, "--ledger", self.owner.world.ledger_id.hex())


@pytest.fixture
def theft(tmp_path: Path, nodes: Nodes) -> Theft:
    theft = Theft(tmp_path, founded(tmp_path, ("centre", "district", "sport")), nodes)
    for agency in theft.agencies.values():
        nodes.serve(agency)
    at_rest(nodes)
    accept(theft.owner, theft.owner.grant("clerk"))
    return theft


def test_the_thiefs_keys_address_and_friend_do_not_survive(theft: Theft) -> None:
    owner = theft.owner
    system_keys = (key("district system").public_key, key("his system key").public_key)
    theft.post_card(registrar_keys=(OWN, THIEF), urls=(owner.url, THIEFS_URL), system_keys=system_keys)
    accept(owner, owner.grant("friend", by="root"))
    theft.vote()
    said = say(*theft.repair, "--yes")
    assert THIEF.hex() in said and f"no longer {THIEFS_URL}" in said
    assert f"pledger staff revoke {key('district clerk').public_key.hex()}" in said
    theft.check_healed()
    assert card_in_force(owner.config()).card.urls == (owner.url,)
    assert "author.unknown" in theft.refusal(owner.grant("forger", by="thief"))
    assert "author.revoked" in theft.refusal(owner.enrol("x", by="friend"))
    with HttpClient(owner.url) as client:
        assert len(client.run(fetch_json("/.well-known/did.json"))["assertionMethod"]) == 1


@pytest.mark.parametrize("is_attended", [False, True])
def test_a_person_decides_about_each_registrar_who_has_made_grants(
    theft: Theft, monkeypatch: pytest.MonkeyPatch, *, is_attended: bool
) -> None:
    owner = theft.owner
    theft.post_card(registrar_keys=(OWN, DEPUTY, THIEF))
    accept(owner, owner.grant("teacher", by="deputy"), owner.grant("friend", by="thief"))
    theft.vote()
    keys = (owner.directory / "keys" / "node.key").read_bytes()
    assert "--drop-other-registrars" in say(*theft.repair, "--yes", "--registrar", DEPUTY.hex(), code=2)
    assert "no card" in say(
        *theft.repair, "--yes", "--registrar", "ab" * 32, "--drop-other-registrars", code=2
    )
    assert (owner.directory / "keys" / "node.key").read_bytes() == keys
    if is_attended:
        monkeypatch.setattr(output, "is_attended", lambda: True)
        say(*theft.repair, answer="yes\nno\nyes\n")
    else:
        say(*theft.repair, "--yes", "--registrar", DEPUTY.hex(), "--drop-other-registrars")
    theft.check_healed()
    accept(owner, owner.enrol("x", by="teacher"), owner.grant("newcomer", by="deputy"))
    assert "void" in theft.refusal(owner.enrol("y", by="friend"))


def test_staff_keep_their_rights_when_the_thief_has_removed_their_registrar(theft: Theft) -> None:
    """The registrar's key is not the founder's, so only the key file says that it is the agency's."""
    owner = theft.owner
    path = owner.directory / "keys" / "registrar.key"
    path.unlink()
    write_secret(path, "district deputy", "registrar")
    theft.post_card(registrar_keys=(DEPUTY,))
    accept(owner, owner.grant("teacher", by="deputy"))
    theft.post_card(registrar_keys=(THIEF,))
    theft.vote()
    say(*theft.repair, "--yes", "--drop-other-registrars")
    theft.check_healed()
    accept(owner, owner.enrol("x", by="teacher"))
    say("staff", "revoke", "--yes", key("district teacher").public_key.hex(), "--dir", owner.directory)


def test_forty_friends_are_revoked_by_an_offline_key_before_the_node_answers_again(theft: Theft) -> None:
    owner = theft.owner
    friends = [f"friend {number}" for number in range(40)]
    accept(owner, *(owner.grant(name, by="root") for name in friends))
    theft.vote()
    next(node for node in theft.nodes if node.agency is owner).stop()
    draft = theft.folder / "era.draft"
    signed = theft.folder / "era.entry"
    say(*theft.repair, "-o", draft)
    screen = say("agency", "sign", draft, "--dir", owner.directory, "-o", signed, "--registrar", OWN.hex())
    stripped = theft.folder / "stripped.entry"
    stripped.write_bytes(format_repair(SignedRepair(read_repair(signed).opening)))
    assert "lacks revocations" in say("agency", "post", stripped, "--dir", owner.directory, code=2)
    say("agency", "post", signed, "--dir", owner.directory)
    theft.nodes.serve(owner)
    theft.check_healed()
    for name in friends:
        assert key(f"district {name}").public_key.hex() in screen
        assert "author.revoked" in theft.refusal(owner.enrol(name, by=name))


@pytest.mark.parametrize("voters", [["sport"], ["centre", "sport"]], ids=["own vote", "all votes"])
def test_gossip_may_bring_the_roster_while_an_operator_posts_it(
    theft: Theft, monkeypatch: pytest.MonkeyPatch, voters: list[str]
) -> None:
    def post(agency: str, signers: list[str]) -> dict[str, Any]:
        files = [theft.folder / "next.json", *(theft.folder / f"{name}.sig" for name in signers)]
        return ask("agency", "post", *files, "--dir", theft.agencies[agency].directory)

    def collect_after_gossip(config: Config, draft: Roster) -> VotePlan:
        if config.agency == "sport":
            post("centre", ["centre", "sport"])
            wait_for(lambda: has_version(config.directory, draft.version))
        return collect_votes(config, draft)

    theft.draft()
    theft.sign("centre")
    theft.sign("sport")
    monkeypatch.setattr("cli.commands.agency.roster_steps.collect_votes", collect_after_gossip)
    assert post("sport", voters)["is_in_force"]


def test_a_repair_right_after_the_vote_is_judged_by_the_new_roster(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node finds the repair in its directory before its regular look for new rosters."""
    monkeypatch.setattr(votes, "LOOK_S", 3600.0)
    theft: Theft = request.getfixturevalue("theft")
    theft.vote()
    assert ask(*theft.repair, "--yes")["is_open"]


def test_a_full_card_blocks_no_repair(theft: Theft) -> None:
    theft.post_card(urls=(theft.owner.url, *(f"http://127.0.0.1:{port:0174}" for port in range(1, 7))))
    theft.vote()
    assert ask(*theft.repair, "--reason", "key_stolen", "--yes")["is_open"]


@pytest.mark.parametrize(
    "harm", ["revokes the new root key", pytest.param("uses up the cards", marks=pytest.mark.long)]
)
def test_nobody_votes_for_an_end_that_cannot_be_continued(
    theft: Theft, monkeypatch: pytest.MonkeyPatch, harm: str
) -> None:
    """The refusal names an earlier end, and the repair moves the staff's entries from beyond it."""
    owner = theft.owner
    size = owner.status()["size"]
    if harm == "uses up the cards":
        monkeypatch.setattr(next_opening, "SPARE_SHARE", 0.999)
        theft.post_card()
    else:
        revoke = Revoke(key=key("root 2").public_key, suspect_from=None)
        accept(owner, Submission(entry=owner.public([format_governance(revoke)], by="root")))
    honest = owner.enrol("meanwhile")
    accept(owner, honest)
    advice = f"--last-era district=1:{size}"
    assert advice in theft.draft(code=None)
    assert not (theft.folder / "next.json").exists()
    with monkeypatch.context() as careless:
        careless.setattr("cli.commands.agency.roster.try_next_openings", lambda *_: {})
        theft.draft()
    assert advice in theft.sign("centre", code=None)
    assert not (theft.folder / "centre.sig").exists()
    theft.vote(*advice.split())
    assert honest.entry.header.entry_id.hex() in ask(*theft.repair, "--dry-run")["moved"]
    say(*theft.repair, "--yes")
    theft.check_healed()


def test_draft_and_vote_count_the_entries_that_a_cut_loses(
    theft: Theft, monkeypatch: pytest.MonkeyPatch
) -> None:
    owner = theft.owner
    hour = log_ends.this_hour()
    accept(owner, owner.grant("substitute", until=hour // 24 + 1))
    size = owner.status()["size"]
    accept(owner, owner.enrol("x", by="substitute"), owner.enrol("y", by="substitute"), owner.enrol("z"))
    for module in ("cli.commands.agency.roster", "node.admin.membership.log_ends"):
        monkeypatch.setattr(f"{module}.this_hour", lambda: hour + 72)
    assert "will reject" not in theft.draft()
    for said in (theft.draft("--last-era", f"district=1:{size}"), theft.sign("centre")):
        assert re.search(r"will reject.*: 2\.", said)
    for wrong in ("district=1:0", "district=1:", "district=1:²", "sport=1"):
        assert "--last-era" in theft.draft("--last-era", wrong, code=2)


def test_a_log_whose_cards_were_cut_off_can_be_repaired_again(theft: Theft) -> None:
    size = theft.owner.status()["size"]
    theft.post_card()
    theft.vote("--last-era", f"district=1:{size}")
    say(*theft.repair, "--yes")
    at_rest(theft.nodes)
    assert ask(*theft.repair, "--reason", "key_lost", "--yes")["is_open"]


def test_an_interrupted_repair_remembers_that_the_nodes_keys_were_stolen_too(theft: Theft) -> None:
    accept(theft.owner, theft.owner.grant("clerk", by="root"))
    theft.vote()
    say(*theft.repair, "--reason", "key_stolen", "-o", theft.folder / "era.draft")
    said = say(*theft.repair, "--yes")
    assert "Change the node's passphrase" in said
    assert "their holders need new keys" in said


def test_a_cut_brings_back_no_registrar_whom_the_owner_has_replaced(theft: Theft) -> None:
    owner = theft.owner
    stolen_at = owner.status()["size"]
    accept(owner, owner.grant("friend"))
    here = ("--dir", owner.directory, "--root-key", owner.directory / "keys" / "root.key")
    say("agency", "card", "--rotate", "registrar", "--void-from", f"1:{stolen_at}", *here)
    grant_by_command(owner, "teacher")
    theft.vote("--last-era", f"district=1:{stolen_at + 1}")
    say(*theft.repair, "--yes")
    theft.check_healed()
    assert "author.unknown" in theft.refusal(owner.grant("forger"))
    assert "void" in theft.refusal(owner.enrol("x", by="friend"))
    accept(owner, owner.enrol("y", by="teacher"))


def test_a_registrar_whose_grants_lie_beyond_the_cut_is_not_dropped_unasked(theft: Theft) -> None:
    owner = theft.owner
    theft.post_card(registrar_keys=(OWN, DEPUTY))
    size = owner.status()["size"]
    accept(owner, owner.grant("teacher", by="deputy"))
    theft.vote("--last-era", f"district=1:{size}")
    assert "--drop-other-registrars" in say(*theft.repair, "--yes", code=2)
    assert ask(*theft.repair, "--yes", "--registrar", DEPUTY.hex())["rejected"] == 0
