"""After a ledger's only agency is restored, no ended award passes, and every other one passes in the end."""

import json
import shutil
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest

import pledger
from ledger.governance.authorization import Authority
from ledger.schema.kinds_file import default_schema_json
from node.directory.opening_file import ERA_FILE
from node.service.agency_files import AgencyFiles
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import Clerk, clerk_of, exchange, live_records
from tests.support.family_slips import in_json, slips_of
from tests.support.operator_commands import ask, back_up, destroy_left_overs, founded, grant_by_command, say
from tests.support.programs import CLASS, NOTICE, program_of
from tests.support.remedies import ending
from tests.support.rest import at_rest, wait_cleared
from tests.support.school_staff import introduce, meet

pytestmark = pytest.mark.slow

STANDS, IN_DOUBT, WITHDRAWN = "self-signed", "incomplete", "withdrawn"


@dataclass
class District:
    """A clerk and a deputy who share a folder. The night's backup has the awards Essay and Chess."""

    folder: Path
    nodes: Nodes

    def __post_init__(self) -> None:
        self.agency = founded(self.folder, record_schema=default_schema_json("england"))["district"]
        self.here = ("--dir", self.agency.directory)
        self.serve()
        self.clerk = self.admit("clerk")
        program_of(self.clerk).enrol(CLASS[0], notice=NOTICE)
        self.deputy = self.colleague("deputy")
        self.essay, self.chess = self.award("Essay"), self.award("Chess")
        meet(self.clerk, self.deputy)
        self.back_up("night")

    def serve(self) -> None:
        self.node = self.nodes.serve(self.agency)
        at_rest(self.nodes)

    def admit(self, name: str) -> Clerk:
        grant_by_command(self.agency, name)
        return clerk_of(self.agency, self.folder / name, name)

    def colleague(self, name: str) -> Clerk:
        member = self.admit(name)
        introduce(self.clerk, member, self.folder / "shared")
        meet(self.clerk, member)
        return member

    def award(self, title: str, by: Clerk | None = None) -> str:
        """Record an award, save its proof under its title, and return its id."""
        program = program_of(by or self.clerk)
        fact = pledger.Fact("p0", "contest_award", {"title": title, "result": "Gold", "date": date.today()})
        [record] = program.append(fact).records
        program.prove(record.id, self.folder / title)
        return record.id

    def withdraw(self, award: str, by: Clerk) -> None:
        program_of(by).withdraw(award, reason="decision_changed")
        at_rest(self.nodes)

    def revoke(self, member: Clerk, *more: str) -> None:
        say("staff", "revoke", member.key, "--yes", *more, *self.here)
        at_rest(self.nodes)

    def save_file(self) -> None:
        """Let the family save its portfolio under the name "saved"."""
        saved = slips_of(self.clerk, "p0")[0].open().ask("see", {"proofs": 1})
        (self.folder / "saved").write_text(json.dumps(in_json(saved)))

    def back_up(self, name: str) -> None:
        self._restore = back_up(self.agency, self.folder / name)

    def restore(self, lost: str = "data") -> None:
        self.restore_stopped(lost)
        self.serve()

    def restore_stopped(self, lost: str = "data") -> None:
        """Lose a part of the agency's folder, and restore the last backup."""
        self.node.stop()
        shutil.rmtree(self.agency.directory / lost)
        ask(*self._restore)
        if lost:
            destroy_left_overs(self.agency)

    def verdicts(self, *titles: str) -> list[str]:
        """Return what an outsider reads, who has only these files and the invitation."""
        at_rest(self.nodes)
        return [pledger.verify(self.folder / title, self.agency.invitation).headline for title in titles]

    def wait_until_it_waits_for(self, *members: Clerk) -> None:
        keys = sorted(member.key for member in members)
        wait_for(lambda: self.agency.status()["all_clear"]["keys"] == keys, "these keys to be awaited")

    def list_status(self) -> int:
        """Return the HTTP status with which a wallet is answered."""
        try:
            with urlopen(f"{self.agency.url}/award/status/1") as response:
                return int(response.status)
        except HTTPError as error:
            error.close()
            return error.code

    def authority(self) -> Authority:
        with AgencyFiles(self.agency.config()) as files:
            return files.state.authority


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes) -> District:
    return District(tmp_path, nodes)


def flat(text: str) -> str:
    return " ".join(text.split())


def test_the_all_clear_waits_for_every_key(district: District) -> None:
    clerk, deputy = district.clerk, district.deputy
    district.save_file()
    go = district.award("Go")
    meet(clerk, deputy)
    district.withdraw(district.chess, by=deputy)
    district.withdraw(go, by=deputy)
    district.restore()
    assert district.verdicts("Essay", "Chess", "saved") == [IN_DOUBT, IN_DOUBT, IN_DOUBT]

    clerk.type("outbox", "send")
    district.wait_until_it_waits_for(deputy)
    assert district.verdicts("Essay", "Chess", "Go", "saved") == [IN_DOUBT, IN_DOUBT, IN_DOUBT, IN_DOUBT]
    assert district.list_status() == 503
    clerk.type("verify", district.chess, code=3)
    for command in (["status"], ["node", "doctor"]):
        said = flat(say(*command, *district.here, code=None))
        assert "INCOMPLETE for all records from before the repair or restore" in said
        assert deputy.key[:16] in said

    deputy.type("outbox", "send")
    wait_cleared(district.agency)
    assert district.verdicts("Essay", "Chess", "Go", "saved") == [STANDS, WITHDRAWN, WITHDRAWN, WITHDRAWN]
    assert district.list_status() == 200
    [log] = ask("log", "--node", district.agency.url, "--ledger", district.agency.invitation)["logs"]
    assert [row["what"] for row in log["entries"]].count("all-clear") == 1


def test_a_restored_node_vouches_for_nothing_before_its_era(district: District) -> None:
    district.save_file()
    program_of(district.clerk).prove_sample([district.chess], district.folder / "sample.zip")
    district.back_up("later")
    district.withdraw(district.chess, by=district.clerk)
    district.restore_stopped()
    (district.agency.directory / ERA_FILE).unlink()
    district.nodes.serve(district.agency)
    options = ("--ledger", district.agency.invitation, "--from", district.agency.url)
    for name in ("Chess", "saved", "sample.zip"):
        said = say("verify", district.folder / name, *options, code=3)
        assert "cannot tell yet whether a record was withdrawn" in flat(said)
    assert district.list_status() == 503


def test_a_withdrawal_that_is_resent_before_its_record_holds(district: District) -> None:
    go = district.award("Go")
    meet(district.clerk, district.deputy)
    district.withdraw(go, by=district.deputy)
    district.restore()
    district.deputy.type("outbox", "send")
    district.clerk.type("outbox", "send")
    wait_cleared(district.agency)
    assert district.verdicts("Essay", "Go") == [STANDS, WITHDRAWN]


def test_a_colleague_repeats_the_changes_of_a_clerk_who_has_left(district: District) -> None:
    deputy = district.deputy
    district.award("Go")
    meet(district.clerk, deputy)
    district.withdraw(district.chess, by=deputy)
    program_of(deputy).correct(district.essay, {"result": "Silver"}, reason="entered_in_error")
    meet(deputy, district.clerk)
    district.revoke(deputy)
    district.restore()
    assert deputy.signer.public_key in district.authority().revoked
    district.clerk.type("outbox", "send")
    wait_cleared(district.agency)
    assert district.verdicts("Essay", "Chess", "Go") == ["replaced", WITHDRAWN, STANDS]
    portfolio = program_of(district.clerk).portfolio("p0")
    results = {one.fields["title"]: one.fields["result"] for one in portfolio if one.kind == "contest_award"}
    assert results == {"Essay": "Silver", "Go": "Gold"}


def test_a_leavers_lost_record_spoils_no_file_for_a_new_colleague(district: District) -> None:
    district.award("Go", by=district.deputy)
    meet(district.deputy, district.clerk)
    district.revoke(district.deputy)
    district.restore()
    assert "record its content again" in flat(district.clerk.type("outbox", "send").output)
    newcomer = district.admit("newcomer")
    exchange(district.clerk, newcomer)
    assert {one.fields["title"] for one in live_records(newcomer, "contest_award")} == {"Essay", "Chess"}


def test_nobody_waits_for_a_leaver_who_has_changed_nothing(district: District) -> None:
    district.revoke(district.deputy)
    district.restore()
    district.clerk.type("outbox", "send")
    wait_cleared(district.agency)
    assert district.verdicts("Essay") == [STANDS]


def test_a_leavers_withdrawal_that_nobody_has_is_awaited(district: District) -> None:
    shutil.rmtree(district.folder / "shared")
    introduce(district.clerk, district.deputy)
    district.withdraw(district.chess, by=district.deputy)
    district.revoke(district.deputy)
    district.restore()
    district.clerk.type("outbox", "send")
    district.wait_until_it_waits_for(district.deputy)
    assert district.verdicts("Chess") == [IN_DOUBT]


def test_a_key_is_given_up_by_name_and_not_by_revoking_it(district: District) -> None:
    deputy = district.deputy
    district.restore()
    district.clerk.type("outbox", "send")
    district.revoke(deputy)
    district.wait_until_it_waits_for(deputy)
    with ending("unheard", district.agency) as remedy:
        assert deputy.key in remedy.text and district.verdicts("Essay") == [IN_DOUBT]
        assert "does not wait" in say("staff", "give-up", district.clerk.key, *district.here, code=2)
        asked = flat(say("staff", "give-up", deputy.key[:16], *district.here, code=2))
        assert deputy.key in asked and "told that a withdrawn or wrong record stands" in asked
        remedy.type("pledger staff give-up", KEY=deputy.key)
    wait_cleared(district.agency)
    assert district.verdicts("Essay") == [STANDS]


def test_a_key_whose_grant_is_lost_is_awaited(district: District) -> None:
    newcomer = district.colleague("newcomer")
    shutil.rmtree(district.folder / "shared")
    introduce(district.clerk, newcomer)
    district.withdraw(district.chess, by=newcomer)
    district.restore()
    for member in (district.clerk, district.deputy):
        member.type("outbox", "send")
    district.wait_until_it_waits_for(newcomer)
    grant_by_command(district.agency, "newcomer")
    newcomer.type("outbox", "send")
    wait_cleared(district.agency)
    assert district.verdicts("Essay", "Chess") == [STANDS, WITHDRAWN]


def test_a_withdrawal_waits_for_its_lost_record_until_the_author_is_given_up(district: District) -> None:
    clerk, newcomer = district.clerk, district.colleague("newcomer")
    go = district.award("Go", by=newcomer)
    meet(newcomer, clerk)
    district.withdraw(go, by=clerk)
    district.restore()
    district.deputy.type("outbox", "send")
    assert f"grant the key {newcomer.key} again" in flat(clerk.type("outbox", "send", code=None).output)
    district.wait_until_it_waits_for(clerk, newcomer)
    say("staff", "give-up", newcomer.key, "--yes", *district.here)
    district.wait_until_it_waits_for(clerk)
    clerk.type("outbox", "send", code=None)
    wait_cleared(district.agency)
    assert district.verdicts("Essay", "Go") == [STANDS, IN_DOUBT]


@pytest.mark.parametrize("lost", ["data", ""])
def test_the_report_of_a_theft_survives_and_the_thiefs_work_is_not_repeated(
    district: District, lost: str
) -> None:
    thief = district.deputy
    size = district.agency.status()["size"]
    district.withdraw(district.chess, by=thief)
    meet(thief, district.clerk)
    district.revoke(thief, "--suspect-from", f"district/1/{size}")
    district.restore(lost)
    assert thief.signer.public_key in district.authority().stolen
    signed = len(district.clerk.entries())
    district.clerk.type("outbox", "send")
    assert len(district.clerk.entries()) == signed
