"""A restored node neither destroys nor shows on the strength of its backup.

Nodes, commands and HTTP are real.
"""

import datetime
import os
import re
import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from ledger.days import day_number
from ledger.origin import Place
from ledger.records import family
from ledger.records.erasure import ErasureProof
from ledger.records.requests import MS_PER_DAY, slip_id
from ledger.records.rights import school_prefix
from ledger.records.slip import link_key, slip_key
from node.records.store.losses import Loss, Losses
from node.records.store.new_slips import is_new_entry
from node.scheduler import finish
from node.service.node import Node
from pledger.protocol.messages import ProblemAnswer, Procedure
from pledger.protocol.resend import RESENT_MAX
from pledger.protocol.signed_request import Asker, OfStaff, sign_as
from pledger.workspace.backup.save import make_backup
from pledger.workspace.store.from_node.hidden import HIDDEN, SHOWN_AGAIN
from pledger.workspace.store.from_node.losses import LOSS_REPORT, REQUESTS
from pledger.workspace.tasks.families import shares as sharing
from pledger.workspace.tasks.families.forms import EnteredRequest, countersign, find_waiting
from pledger.workspace.tasks.families.slips import make_certificate, make_slips
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import (
    RESULTS,
    Clerk,
    clerk_of,
    colleague_of,
    exchange,
    give_names,
    grant,
    sign_marks,
    stopped_node,
)
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.going_back import DatabaseCopy
from tests.support.office_client import unlocked_office
from tests.support.office_pages import certificate_of, open_pupil
from tests.support.operator_commands import ask, founded, say
from tests.support.postgres_server import PostgresServer
from tests.support.pupil_changes import at_work
from tests.support.raw_requests import ask_staff
from tests.support.served_district import ALENA, MARKS, TIKHON, District, catch_up, kinds_seen, today
from tests.support.stolen_laptop import School

pytestmark = pytest.mark.slow

THREE = ("centre", "district", "sport")


@pytest.fixture
def district(tmp_path: Path, nodes: Nodes) -> District:
    return District(founded(tmp_path)["district"], nodes)


def confirm(colleague: Clerk, entered: EnteredRequest) -> bytes:
    with at_work(colleague) as session:
        return countersign(session, find_waiting(session, entered.number)).record


def assert_waits(slip: HeldSlip, name: str, arguments: dict[str, Any], **signer: Any) -> None:
    with pytest.raises(ProblemAnswer, match="the node was restored"):
        slip.ask(name, arguments, **signer)


@pytest.fixture(params=["alone", "three agencies", pytest.param("postgres", marks=pytest.mark.long)])
def any_district(request: pytest.FixtureRequest, tmp_path: Path, nodes: Nodes) -> Iterator[District]:
    made = founded(tmp_path, THREE if request.param == "three agencies" else ("district",))
    agency = made.pop("district")
    for other in made.values():
        nodes.serve(other)
    if request.param == "postgres":
        server: PostgresServer = request.getfixturevalue("postgres")
        server.keep(agency.directory)
    yield District(agency, nodes)
    nodes.end()


def test_an_undone_erasure_and_a_barred_parent_do_not_come_back(any_district: District) -> None:
    district, mother, father = any_district, any_district.mother, any_district.father
    erasure = mother.ask("erase", MARKS)["record"]
    backup = district.back_up()
    mother.ask("withdraw", {"record": erasure})
    district.bar_father()
    district.restore(backup)

    assert kinds_seen(father) == set()
    assert district.waiting_schools() == ["school-1 (staff computers that have not reconnected: 1)"]
    catch_up(district.clerk)
    assert district.waiting_schools() == []
    assert father.ask("see") == {"ended": 1, "stolen": 0}
    seen = mother.ask("see")
    assert [restore["on"] for restore in seen["restores"]] == [today().isoformat()]
    [mark] = [record for record in seen["records"] if record["kind"] == "subject_result"]
    assert (mark["is_hidden"], mark["destroyed_on"]) == (1, "")
    with unlocked_office(district.clerk.home) as office:
        assert "the erasure of these people's records is on hold" in office.get("classes")
        assert "Сказкина Алёна, 7а" in office.page.links
    assert district.marks_in_a_week() == {"held"}


def test_a_family_that_asks_again_has_its_records_destroyed(district: District) -> None:
    district.mother.ask("erase", MARKS)
    district.restore(district.back_up())
    assert_waits(district.mother, "erase", MARKS)
    catch_up(district.clerk)
    district.mother.ask("erase", MARKS)
    catch_up(district.clerk)
    assert LOSS_REPORT.read(district.clerk.store).suspended == ()
    assert district.marks_in_a_week() == {"erased"}


@pytest.mark.parametrize("is_due", [True, False])
def test_what_was_destroyed_after_the_backup_is_destroyed_again(
    district: District, monkeypatch: pytest.MonkeyPatch, is_due: bool
) -> None:
    """The backup knows nothing of the request. A proof whose deadline is not over destroys nothing."""
    backup = district.back_up()
    monkeypatch.setattr(family, "DAYS_TO_ERASE", 0 if is_due else 7)
    district.mother.ask("erase", MARKS)
    district.destroy_now()
    catch_up(district.clerk)
    district.restore(backup)
    catch_up(district.clerk)
    assert ("subject_result" in kinds_seen(district.mother)) != is_due
    assert "subject_result" in kinds_seen(district.father)
    assert district.marks_in_a_week() == {"erased" if is_due else "held"}


def test_no_workspace_shows_an_erased_record_while_its_proof_waits_for_a_colleague(
    district: District, monkeypatch: pytest.MonkeyPatch
) -> None:
    clerk, colleague = district.clerk, colleague_of(district.clerk)
    backup, [mark] = district.back_up(), district.marks
    monkeypatch.setattr(family, "DAYS_TO_ERASE", 0)
    district.mother.ask("erase", MARKS)
    district.destroy_now()
    catch_up(clerk)
    district.restore(backup)
    catch_up(clerk)
    assert HIDDEN.read(clerk.store).requested == {mark}
    catch_up(colleague, clerk)
    assert HIDDEN.read(clerk.store).reported[mark].verdict == "proven"
    assert SHOWN_AGAIN.read(clerk.store) == {}
    assert "subject_result" not in kinds_seen(district.mother)


def add_proof(node: Node, proof: ErasureProof, *, days: int, since: int) -> None:
    """Send a proof as if the school had caught up after a loss.

    The loss is ``days`` days ahead, and covers all that happened from ``since`` days ahead.
    """
    day = day_number(today())
    loss = Loss(id=bytes(32), reason="restore", day=day + days, since=day + since, place=Place(2, 0))
    with patch.object(Losses, "all", return_value=[loss]):
        node.stores.losses.note_school("school-1", 0)
        node.records.requests.repeated_erasures.add_proof(proof)


def test_a_proof_counts_only_for_an_erasure_that_the_node_can_have_forgotten(district: District) -> None:
    backup = district.back_up()
    district.mother.ask("erase", MARKS)
    district.destroy_now()
    proof, [mark] = district.proof_about(ALENA), district.marks
    district.restore(backup)
    with stopped_node(district.agency, district.nodes) as node:
        add_proof(node, proof, days=30, since=2)  # the backup would know the request
        add_proof(node, proof, days=6, since=0)  # the family could still take the request back
        finish(node.records.requests.repeated_erasures.apply_kept({school_prefix("school-1")}))
        assert node.stores.bodies.state(mark) == "held"
        add_proof(node, proof, days=7, since=0)
        assert node.stores.bodies.state(mark) == "erased"


def test_who_has_seen_a_printed_slip_cannot_erase_by_a_proof(district: District) -> None:
    """The node's first run stands for a clerk who signs an opening and a request with the printed key."""
    clerk, result = district.clerk, RESULTS.replace("7a-01", "7b-01")
    clerk.ask("import", "--yes", clerk.file("more.csv", result))
    [printed] = slips_of(clerk, "7b-01")
    backup = district.back_up()
    printed.open().ask("erase", MARKS)
    district.destroy_now()
    proof = district.proof_about("7b-01")
    district.restore(backup)
    catch_up(clerk)
    mark = printed.open().record("subject_result")
    with stopped_node(district.agency, district.nodes) as node:
        add_proof(node, proof, days=7, since=0)
        assert node.stores.bodies.state(mark) == "held"


def test_a_clerks_backup_after_a_restore_brings_no_erased_record_back(
    district: District, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    backup, [mark] = district.back_up(), district.marks
    monkeypatch.setattr(family, "DAYS_TO_ERASE", 0)
    district.mother.ask("erase", MARKS)
    district.destroy_now()
    catch_up(district.clerk)
    district.restore(backup)
    with at_work(district.clerk) as session:
        make_backup(session, tmp_path)
        assert mark in HIDDEN.read(session.store).hashes()
        assert SHOWN_AGAIN.read(session.store) == {}


def test_a_school_that_a_known_clerk_takes_over_later_does_not_wait(district: District) -> None:
    district.restore(district.back_up())
    catch_up(district.clerk)
    grant(district.agency, "clerk", unit="school-2")
    catch_up(district.clerk)
    with stopped_node(district.agency, district.nodes) as node:
        assert not node.stores.losses.is_waiting(school_prefix("school-2"))


def test_staff_are_told_the_way_out_if_the_same_backup_is_restored_twice(district: District) -> None:
    """Both restores open era 2, with different keys. A workspace cannot tell which of them is the newer."""
    backup = district.back_up()
    district.restore(backup)
    district.bar_father()
    catch_up(district.clerk)
    district.restore(backup)
    said = district.clerk.type("outbox", "send", code=None)
    assert "pledger node doctor" in " ".join(said.stderr.split())
    advice = say("node", "doctor", "--dir", district.agency.directory, code=None)
    assert "may be an old copy: pledger repair --reason restored" in " ".join(advice.split())
    assert kinds_seen(district.father) == set()
    district.node.stop()
    ask("repair", "--dir", district.agency.directory, "--reason", "restored", "--yes")
    district.serve()
    catch_up(district.clerk)
    assert district.waiting_schools() == []
    assert district.father.ask("see")["ended"]
    assert "subject_result" in kinds_seen(district.mother)


def test_while_a_school_waits_its_slips_only_say_no_and_nothing_leaves_it(district: District) -> None:
    mother, clerk, until = district.mother, district.clerk, today() + datetime.timedelta(days=30)
    [unopened] = slips_of(clerk, "7b-01")
    consent, number = mother.allow("subject_result", to="district", purpose="admission", until=until)
    no = mother.ask("restrict", {"scope": "recording"})["record"]
    with at_work(clerk) as session:
        address = make_certificate(session, session.known_pupil(ALENA), district.marks)
        assert sharing.query(session, number, "district")["records"]
    visitor = link_key(bytes.fromhex(address.partition("#")[2]))
    district.restore(district.back_up())

    link = {"key": os.urandom(32), "sealed_name": bytes(1024), "records": district.marks[0]}
    link |= {"is_part": 0, "note": bytes(1024)}
    assert_waits(mother, "link", link | {"until": day_number(until)})
    assert_waits(mother, "award", {"record": district.marks[0], "lang": "en"})
    assert_waits(mother, "withdraw", {"record": no})
    assert_waits(mother, "shown", {}, signer=visitor)
    assert unopened.ask("slip_state", signer=slip_key(unopened.seed))["state"] == "restored"
    with pytest.raises(ProblemAnswer, match="the node was restored"):
        unopened.open()
    with at_work(clerk) as session:
        with pytest.raises(ProblemAnswer, match="the node was restored"):
            sharing.query(session, number, "district")
        with pytest.raises(ProblemAnswer, match="the node was restored"):
            make_certificate(session, session.known_pupil(ALENA), district.marks)
    assert kinds_seen(mother) == {"consent"}
    mother.ask("withdraw", {"record": consent})
    assert kinds_seen(mother) == set()
    district.father.ask("restrict", {"scope": "showing"})

    catch_up(clerk)
    paused = mother.ask("see")["paused"]
    mother.ask("resume", {"loss": paused["loss"], "items": paused["items"]})
    assert mother.ask("shown", signer=visitor)["records"]
    assert "restriction" in kinds_seen(district.father)
    unopened.open()


def test_each_school_waits_for_all_its_own_clerks(district: District) -> None:
    """A teacher, and a clerk who was granted after the restore, neither hold a school up nor end its wait."""
    agency, colleague = district.agency, colleague_of(district.clerk)
    grant(agency, "other", unit="school-2")
    grant(agency, "teacher", role="subject_teacher", kinds=("subject_result",))
    backup = district.back_up()
    district.bar_father(by=colleague)
    district.restore(backup)
    catch_up(district.clerk, colleague_of(district.clerk, "new"))
    assert district.waiting_schools() == [
        "school-1 (staff computers that have not reconnected: 1), "
        "school-2 (staff computers that have not reconnected: 1)"
    ]
    assert kinds_seen(district.father) == set()
    catch_up(colleague)
    assert district.waiting_schools() == ["school-2 (staff computers that have not reconnected: 1)"]
    assert "subject_result" in kinds_seen(district.mother)
    assert district.father.ask("see")["ended"]
    catch_up(clerk_of(agency, agency.directory.with_name("other"), "other", unit="school-2"))
    findings = ask("node", "doctor", "--dir", agency.directory, code=3)["findings"]
    states = [finding["state"] for finding in findings]
    assert states == ["unheard", "backup_place"], "the teacher has not resent, and the test has only one disk"


def test_forms_and_slips_come_back_from_several_computers_in_any_order(district: District) -> None:
    """A teacher holds the only copy of a second parent's slip. An undo names a record that was forgotten."""
    agency, clerk, colleague = district.agency, district.clerk, colleague_of(district.clerk)
    grant(agency, "teacher", role="subject_teacher", kinds=("subject_result",))
    teacher = clerk_of(agency, agency.directory.with_name("teacher"), "teacher")
    give_names(clerk, teacher)
    backup = district.back_up()
    with at_work(clerk) as session:
        pupils = [session.known_pupil(ALENA)]
        _, [further] = make_slips(session, pupils, holder="guardian", scope="full", with_further=True)
    confirm(teacher, further.entered)
    erasure = confirm(colleague, district.form(TIKHON, "erase", MARKS))
    confirm(clerk, district.form(TIKHON, "withdraw", {"record": erasure}, by=colleague))
    for _ in range(RESENT_MAX + 1):
        slips = slips_of(clerk, "7b-01")
        district.enter("7b-01", "end_slip", slip=slip_id(slip_key(slips[0].seed).public_key), reason="court")
    district.restore(backup)

    catch_up(clerk, colleague)
    assert district.waiting_schools() == ["school-1 (staff computers that have not reconnected: 1)"]
    catch_up(teacher)
    assert district.waiting_schools() == []
    assert len(district.mother.ask("see")["keys"]) == 2
    assert not any(record["is_hidden"] for record in district.father.ask("see")["records"])
    assert slips[0].ask("slip_state", signer=slip_key(slips[0].seed))["state"] == "ended"


def test_the_notice_begins_by_saying_that_the_records_are_safe(district: District) -> None:
    district.restore(district.back_up())
    with unlocked_office(district.clerk.home) as office:
        wait_for(lambda: "are safe" in office.get("classes"), "the check of the receipts")
        assert office.text.index("are safe") < office.text.index("are paused") < office.text.index("restored")


def test_two_staff_confirm_the_list_of_slips_if_a_computer_is_lost(district: District) -> None:
    first, second = colleague_of(district.clerk, "first"), colleague_of(district.clerk, "second")
    backup = district.back_up()
    district.bar_father()
    district.restore(backup)
    catch_up(first, second)

    def confirm_list(clerk: Clerk) -> str:
        with unlocked_office(clerk.home) as office:
            assert "families can restrict access to records" in office.get("classes")
            listed = office.press("Show the slips")
            return listed + office.press("Confirm")

    for _ in range(2):
        said = confirm_list(first)
        assert "Небывалов Тихон" in said and "a colleague has to confirm" in said
    district.bar_father(by=second)
    said = confirm_list(second)
    assert "Небывалов Тихон" not in said and "a colleague has to confirm" in said
    assert "work again" in confirm_list(first)
    assert "subject_result" in kinds_seen(district.mother)
    assert district.waiting_schools() == []


def test_the_lists_to_confirm_tell_certificates_apart_and_omit_the_thiefs(district: District) -> None:
    clerk = district.clerk
    school = School(clerk, colleague_of(clerk, "laptop"))
    colleague_of(clerk, "absent")  # keeps the school waiting
    sign_marks(clerk, "Физика", 5)
    exchange(clerk, school.laptop)
    for index in (0, -1):
        with unlocked_office(clerk.home) as office:
            open_pupil(office, "Сказкина Алёна")
            office.follow("Certificate")
            office.press("Next", records=[re.findall('name="records" value="([^"]+)"', office.html)[index]])
    sign_marks(clerk, "Химия", 5)
    school.steal()
    slips_of(school.laptop, "7b-01")
    with unlocked_office(school.laptop.home) as office:
        certificate_of(office, "Сказкина Алёна")
    school.report()
    district.restore(district.back_up())
    catch_up(clerk)
    with unlocked_office(clerk.home) as office:
        listed = office.press("Show the slips")
        assert "Сказкина" in listed and "Придумов" not in listed
        office.get("classes")
        assert office.press("Show the paused certificates").count("Сказкина") == 2
        office.follow("Сказкина Алёна, 7а")
        lines = office.press("Show what the family asked for").splitlines()
        labels = [line for line in lines if line.startswith("Certificate that")]
        assert len(labels) == len(set(labels)) == 2


@pytest.mark.parametrize("is_waiting", [True, pytest.param(False, marks=pytest.mark.long)])
def test_a_second_restore_doubts_everything_again(district: District, is_waiting: bool) -> None:
    """The second backup is made while the school waits for the colleague, or after the wait."""
    colleague = colleague_of(district.clerk)
    district.restore(district.back_up())
    catch_up(district.clerk)
    if not is_waiting:
        catch_up(colleague)
        district.mother.ask("erase", MARKS)
    backup = district.back_up("next-night")
    district.bar_father()
    district.restore(backup)
    catch_up(colleague)
    assert kinds_seen(district.father) == set()
    catch_up(district.clerk)
    assert district.father.ask("see")["ended"]
    assert district.waiting_schools() == []
    assert district.marks_in_a_week() == {"held"}


def test_a_database_that_was_copied_back_by_hand_is_doubted(district: District, tmp_path: Path) -> None:
    data = district.agency.directory / "data"
    erasure = district.mother.ask("erase", MARKS)["record"]
    district.node.stop()
    shutil.copytree(data, tmp_path / "copy")
    district.serve()
    district.mother.ask("withdraw", {"record": erasure})
    grant(district.agency, "colleague")
    district.node.stop()
    shutil.copytree(tmp_path / "copy", data, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.signed"))
    ask("repair", "--dir", district.agency.directory, "--reason", "key_stolen", "--yes")
    district.serve()
    assert kinds_seen(district.father) == set()
    catch_up(district.clerk)
    assert district.marks_in_a_week() == {"held"}


def test_a_new_era_that_loses_nothing_lets_nobody_wait(district: District) -> None:
    district.mother.ask("erase", MARKS)
    district.node.stop()
    ask("repair", "--dir", district.agency.directory, "--reason", "key_stolen", "--yes")
    district.serve()
    assert district.father.ask("see")["restores"] == []
    assert district.marks_in_a_week() == {"erased"}


def losses_told(slip: HeldSlip) -> int:
    """Open a slip; return how many losses its page reports, which must be the same before and after."""
    state = slip.ask("slip_state", signer=slip_key(slip.seed))
    assert state["state"] == "ready"
    assert slip.open().ask("see")["restores"] == state["restores"]
    return len(state["restores"])


def test_only_a_slip_that_is_older_than_a_loss_is_warned(district: District) -> None:
    """All slips are printed on the day of the loss. The resent slip enters the log after the loss too."""
    clerk = district.clerk
    backup = district.back_up()
    [resent] = slips_of(clerk, "7b-01")
    resent.open()
    district.restore(backup)
    [younger] = slips_of(clerk, "7b-01")
    assert [losses_told(slip) for slip in (younger, resent)] == [0, 1]


def test_an_entry_from_before_the_loss_is_no_new_work_even_after_the_resending(district: District) -> None:
    """Its answer was lost, so it has waited in the outbox until the clerk had resent everything else."""
    district.restore(district.back_up())
    catch_up(district.clerk)
    header = district.clerk.entries()[-1].submission.entry.header
    with stopped_node(district.agency, district.nodes) as node:
        assert is_new_entry(node.stores.losses, header)
        assert not is_new_entry(node.stores.losses, replace(header, created_day=header.created_day - 1))


def test_a_slip_is_warned_of_a_loss_that_follows_it(district: District) -> None:
    district.restore(district.back_up())
    [slip] = slips_of(district.clerk, "7b-01")
    district.restore(district.back_up("second night"))
    catch_up(district.clerk)
    assert losses_told(slip) == 1


def test_a_further_slip_is_warned_only_if_it_was_entered_before_the_loss(district: District) -> None:
    colleague = colleague_of(district.clerk)

    def further_slip(local_id: str) -> HeldSlip:
        with at_work(district.clerk) as session:
            pupils = [session.known_pupil(local_id)]
            _, [slip] = make_slips(session, pupils, holder="guardian", scope="full", with_further=True)
        confirm(colleague, slip.entered)
        return HeldSlip(district.agency.url, slip.seed)

    backup = district.back_up()
    resent = further_slip(ALENA)
    district.restore(backup)
    catch_up(district.clerk, colleague)
    assert [losses_told(slip) for slip in (resent, further_slip(TIKHON))] == [1, 0]


def test_an_older_key_database_is_a_loss(district: District, tmp_path: Path) -> None:
    """The end of the slip is still stored, but cannot be decrypted."""
    keys = district.agency.directory / "data" / "keys.db"
    district.node.stop()
    shutil.copy(keys, tmp_path / "keys.db")
    district.serve()
    district.bar_father()
    district.node.stop()
    shutil.copy(tmp_path / "keys.db", keys)
    district.serve()
    assert kinds_seen(district.father) == set()
    catch_up(district.clerk)
    assert district.father.ask("see")["ended"]
    district.node.stop()
    district.serve()
    assert "subject_result" in kinds_seen(district.mother)


def test_without_its_keys_the_node_lets_no_barred_parent_open_the_slip_again(district: District) -> None:
    """The printed slip comes back with the clerk's entries, but the node has forgotten who opened it."""
    agency, printed = district.agency, slip_key(district.father.seed)
    district.bar_father()
    district.node.stop()
    root = shutil.move(agency.directory / "keys" / "root.key", agency.directory.parent)
    ask("node", "restore", "--dir", agency.directory, "--root-key", root, "--new-keys", "--yes")
    district.serve()
    staff = ("--role", "clerk", "--school", "school-1", "--kinds", "all", "--until", "2099-01-01")
    ask(
        "staff",
        "grant",
        district.clerk.key,
        *staff,
        "--title=Oakfield",
        "--since",
        "2024-01-01",
        "--dir",
        agency.directory,
    )
    catch_up(district.clerk)
    assert district.father.ask("slip_state", signer=printed)["state"] == "ended"
    state = district.mother.ask("slip_state", signer=slip_key(district.mother.seed))
    assert (state["state"], state["restores"]) == (
        "ready",
        [{"on": today().isoformat(), "reason": "repair", "since": ""}],
    )


def test_staff_cannot_misuse_the_sending_again(district: District) -> None:
    colleague = colleague_of(district.clerk)
    grant(district.agency, "other", unit="school-2")
    other = clerk_of(district.agency, district.agency.directory.with_name("other"), "other", unit="school-2")
    backup = district.back_up()
    district.bar_father()
    district.restore(backup)
    [kept] = REQUESTS.read(district.clerk.store).values()
    again = {"requests": [[list(kept.first), None]]}

    def refusal(clerk: Clerk, name: str, arguments: dict[str, Any]) -> str:
        with at_work(clerk) as session, pytest.raises(ProblemAnswer) as caught:
            session.ask(lambda asker: ask_staff(name, arguments, asker))
        return str(caught.value)

    assert "only by the person who signed it last" in refusal(colleague, "resend", again)
    assert "only staff of the organisation" in refusal(other, "slips", {"school": "school-1"})
    assert "restored again" in refusal(colleague, "resent", {"loss": bytes(32)})
    assert "has changed" in refusal(colleague, "confirm_slips", {"school": "school-1", "digest": bytes(32)})
    ending = OfStaff(name="end_slip", arguments=kept.envelopes()[0].arguments)
    with at_work(colleague) as session:

        def backdated(asker: Asker) -> Procedure[dict[str, Any]]:
            old = sign_as(ending, replace(asker, now_ms=asker.now_ms - 30 * MS_PER_DAY))
            return ask_staff("resend", {"requests": [[[old.raw, old.signature], None]]}, asker)

        with pytest.raises(ProblemAnswer, match="must be signed again"):
            session.ask(backdated)
    catch_up(district.clerk)
    assert "already" in refusal(district.clerk, "resend", again)


def test_a_barred_parent_stays_barred_when_the_database_goes_back(district: District) -> None:
    """The log has lost nothing, so the clerk's resending is enough, without a repair."""
    before = DatabaseCopy(district.agency.log_path)
    district.bar_father()
    district.node.stop()
    before.put_back()
    district.serve()
    assert district.father.ask("see")["waits"]
    wait_for(district.waiting_schools, "the doctor to name the school")
    catch_up(district.clerk)
    assert district.father.ask("see")["ended"]
    assert not district.waiting_schools()
