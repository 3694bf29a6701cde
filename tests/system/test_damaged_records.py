"""Staff's computers resend what a node has lost or damaged, and staff are told the true reason.

Nodes, commands and HTTP are real.
"""

import shutil
from functools import partial
from pathlib import Path

import pytest

from cli.commands.school import outbox
from cli.office.web import sender
from ledger.entry import RECORDS_MAX
from ledger.records import family
from pledger.protocol.messages import ProblemAnswer
from pledger.protocol.resend import SLIPS, SlipsQuestion, confirm_slips
from pledger.protocol.signed_request import ask_read
from pledger.workspace.store.outbox import Outbox
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import Clerk, colleague_of, exchange
from tests.support.damaged_records import DELETED, SPOILT, damage, has_body, missing_entries, wait_listed
from tests.support.office_client import unlocked_office
from tests.support.operator_commands import ask, founded
from tests.support.pupil_changes import at_work
from tests.support.rest import wait_cleared
from tests.support.served_district import ALENA, MARKS, District, catch_up, kinds_seen
from tests.support.town import AWARD

pytestmark = pytest.mark.slow

RESENT = "the node had lost the content of 1 entry, and it was sent again"
IN_THE_OFFICE = "is damaged on the agency's server"


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes) -> District:
    return District(founded(tmp_path)["district"], nodes)


def award(clerk: Clerk, title: str) -> bytes:
    """Record an award in an entry of its own, and return the record's hash."""
    words = [word for word in AWARD if not word.startswith("title=")]
    [entry] = clerk.ask("append", *words, f"title={title}", "--pupil", ALENA)["entries"]
    return bytes.fromhex(entry["records"][0])


def leavers_awards(district: District, *titles: str) -> list[bytes]:
    """Let a colleague record awards, hand them to the clerk, and leave."""
    leaver = colleague_of(district.clerk, "leaver")
    records = [award(leaver, title) for title in titles]
    exchange(leaver, district.clerk)
    ask("staff", "revoke", "--yes", leaver.key, "--dir", district.agency.directory)
    return records


def meet_damage(district: District, record: bytes, harm: str = SPOILT) -> str:
    """Damage a record of Alena, let the clerk meet it, and return what the command has said."""
    damage(district.agency, record, harm)
    said = district.clerk.type("portfolio", ALENA, code=5).stderr
    wait_listed(district.agency)
    return said


def damage_and_meet(district: District, *records: bytes) -> None:
    """Damage records of different entries, and let the node find each."""
    for record in records:
        damage(district.agency, record)
        with at_work(district.clerk) as session, pytest.raises(ProblemAnswer, match="damaged"):
            session.ask(partial(ask_read, record))
    wait_listed(district.agency, len(records))


def rebuild_with_new_keys(district: District, *staff: Clerk) -> None:
    """Rebuild the node from its root key and its published log, and grant the staff's keys again."""
    directory = district.agency.directory
    district.node.stop()
    root = shutil.move(directory / "keys" / "root.key", directory.parent)
    (directory / "keys" / "erased.txt").unlink(missing_ok=True)
    ask("node", "restore", "--dir", directory, "--root-key", root, "--new-keys", "--yes")
    district.serve()
    rights = ("--role=clerk", "--school=school-1", "--title=Oakfield", "--kinds=all")
    for member in staff:
        ask(
            "staff",
            "grant",
            member.key,
            *rights,
            "--since=2024-01-01",
            "--until=2099-01-01",
            "--dir",
            directory,
        )


def end_the_wait(district: District, *staff: Clerk) -> None:
    """Let two members of staff confirm the slips, so that the school waits for no other computer."""
    for member in staff:
        with at_work(member) as session:
            session.ask(
                partial(confirm_slips, "school-1", session.ask(partial(SLIPS.ask, SlipsQuestion("school-1"))))
            )
    assert district.waiting_schools() == []


@pytest.mark.parametrize("harm", [SPOILT, DELETED], ids=["spoilt", "deleted"])
def test_a_colleague_resends_a_damaged_record(district: District, harm: str) -> None:
    colleague = colleague_of(district.clerk)
    said = meet_damage(district, district.marks[0], harm)
    assert "is damaged in the node's database" in said and "pledger outbox send" in said
    assert RESENT in colleague.type("outbox", "send").stderr
    assert "subject_result" in kinds_seen(district.mother)
    assert colleague.type("outbox", "send").stderr == ""


def test_a_family_is_told_of_the_damage_if_the_row_of_an_entry_is_gone(district: District) -> None:
    first_place = f"SELECT place - place % {RECORDS_MAX} FROM record WHERE record_hash = ?"
    damage(district.agency, district.marks[0], f"DELETE FROM body_entry WHERE place = ({first_place})")
    with pytest.raises(ProblemAnswer, match="is damaged in the node's database"):
        district.mother.ask("see")


def test_a_colleague_resends_two_damaged_records_of_a_leaver(district: District) -> None:
    records = leavers_awards(district, "Essay", "Chess")
    damage_and_meet(district, *records)
    assert district.clerk.ask("verify", records[0].hex())["fate"] == "damaged"
    assert "the content of 2 entries" in district.clerk.type("outbox", "send").stderr
    assert "contest_award" in kinds_seen(district.mother)


def test_a_leavers_record_is_resent_before_the_clerks_withdrawal_of_it(district: District) -> None:
    """The node cannot store the withdrawal while the withdrawn record is damaged."""
    clerk, [record] = district.clerk, leavers_awards(district, "Essay")
    clerk.type("withdraw", record.hex(), "--reason", "court", "--yes")
    [withdrawal] = [signed.hash for signed in clerk.records() if signed.supersedes]
    damage_and_meet(district, record, withdrawal)
    assert "the content of 2 entries" in clerk.type("outbox", "send").stderr
    assert missing_entries(district.agency) == []


def test_a_withdrawal_that_cannot_heal_holds_back_no_other_record(district: District) -> None:
    clerk = district.clerk
    record = award(colleague_of(clerk), "Essay")
    clerk.type("withdraw", record.hex(), "--reason", "court", "--yes")
    [withdrawal] = [signed.hash for signed in clerk.records() if signed.supersedes]
    damage_and_meet(district, record, withdrawal, award(clerk, "Chess"))
    said = clerk.type("outbox", "send", code=4).stderr
    assert RESENT in said and "cannot accept it now (node.damaged" in said


def test_a_copy_without_the_damaged_record_is_not_reported_as_resent(district: District) -> None:
    colleague = colleague_of(district.clerk)
    copies = Outbox(colleague.store, colleague.workspace.record_schema(), box="shared")
    copies.update(*(stored.without(district.marks) for stored in copies.entries()))
    meet_damage(district, district.marks[0])
    assert colleague.type("outbox", "send").stderr == ""
    assert len(missing_entries(district.agency)) == 1


def test_an_open_office_resends_a_leavers_record(district: District, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sender, "PAUSE_S", 0.1)
    [record] = leavers_awards(district, "Essay")
    meet_damage(district, record)
    with unlocked_office(district.clerk.home):
        wait_for(lambda: not missing_entries(district.agency), "the resent record")
    assert "contest_award" in kinds_seen(district.mother)


def test_an_entry_that_meets_damage_is_sent_after_the_damaged_record(
    district: District, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node knows nothing of the damage before the command."""
    monkeypatch.setattr(outbox, "sleep", lambda _: wait_listed(district.agency))
    clerk, [mark] = district.clerk, district.marks
    clerk.type("correct", mark.hex(), "value=3", "--yes", "--offline")
    damage(district.agency, mark)
    said = clerk.type("outbox", "send").stderr
    assert RESENT in said
    assert set(clerk.states()) == {"accepted"}


def test_an_entry_waits_while_nobody_resends_the_damaged_record(
    district: District, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The command tries twice, and the office does not call the server silent."""
    monkeypatch.setattr(outbox, "sleep", lambda _: wait_listed(district.agency))
    clerk, colleague = district.clerk, colleague_of(district.clerk)
    clerk.type("correct", district.marks[0].hex(), "value=3", "--yes", "--offline")
    damage(district.agency, award(colleague, "Essay"))
    said = clerk.type("outbox", "send", code=5).output
    assert said.count("Not recorded yet: ") == 1 and "sends damaged records again" in said
    assert clerk.states()[-1] == "waiting"
    with unlocked_office(clerk.home) as office:
        wait_for(lambda: IN_THE_OFFICE in office.get("classes"), "the alarm")
        office.press("Send now")
        assert IN_THE_OFFICE in office.text
    catch_up(colleague, clerk)
    assert set(clerk.states()) == {"accepted"}


def test_an_old_copy_brings_no_erased_record_back_after_new_keys(
    district: District, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The rebuilt node knows of no erasure. The first computer to connect has been off since before it."""
    clerk, colleague, [mark] = district.clerk, colleague_of(district.clerk), district.marks
    monkeypatch.setattr(family, "DAYS_TO_ERASE", 0)
    district.mother.ask("erase", MARKS)
    district.destroy_now()
    catch_up(clerk)
    rebuild_with_new_keys(district, clerk, colleague)
    catch_up(colleague, colleague)
    assert not has_body(district.agency, mark)
    catch_up(clerk, colleague)
    assert district.waiting_schools() == []
    assert not has_body(district.agency, mark)


def test_a_leavers_refused_entries_cost_one_request_and_are_called_lost(district: District) -> None:
    """After new keys, the node cannot tell what a revoked key was allowed to write."""
    clerk, colleague = district.clerk, colleague_of(district.clerk)
    first, _ = leavers_awards(district, "Essay", "Chess")
    rebuild_with_new_keys(district, clerk, colleague)
    catch_up(clerk, colleague)
    end_the_wait(district, clerk, colleague)
    said = clerk.type("outbox", "send", code=4).stderr
    assert said.count("did not accept this computer's copy") == 1
    wait_cleared(district.agency)
    assert clerk.ask("verify", first.hex())["fate"] == "lost"


def test_verify_does_not_call_a_damaged_record_ended(district: District) -> None:
    [mark] = district.marks
    damage(district.agency, mark, DELETED)
    said = district.clerk.type("verify", mark.hex()).stdout
    assert "no withdrawal" in said and "is damaged" in said
    wait_listed(district.agency)
    catch_up(district.clerk)
    assert district.clerk.ask("verify", mark.hex())["fate"] == "live"


def test_verify_calls_a_record_lost_if_the_restored_log_lacks_its_entry(district: District) -> None:
    """The log has lost the colleague's grant too, so it does not take this computer's copy."""
    backup = district.back_up()
    colleague = colleague_of(district.clerk)
    record = award(colleague, "Essay")
    exchange(colleague, district.clerk)
    district.restore(backup)
    said = district.clerk.type("verify", record.hex(), code=None).output
    assert "the node has lost all or part of this record's entry" in said
