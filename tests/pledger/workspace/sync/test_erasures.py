"""The school's computers destroy their copies only on proof, and only after 30 days."""

import datetime
import os
from collections.abc import Callable
from typing import Any

import pytest
from msgspec import structs

from cli.commands.school import outbox
from cli.terminal import prompts
from ledger.errors import StoreError
from ledger.records.erasure import DAYS_HIDDEN, ErasureProof
from ledger.records.family import DAYS_TO_ERASE
from ledger.records.slip import family_key, slip_key
from node.records.actions import DIGEST_OF
from node.records.erasure.erasure_proofs import ErasureProofs
from node.records.store.bodies import BodyStore
from node.records.sync.staff_questions import StaffQuestions
from pledger.protocol.for_families import ENTER_FORM, PaperForm
from pledger.workspace.store.from_node.bookmark import Bookmark, write_bookmark
from pledger.workspace.store.from_node.hidden import PROOFS
from pledger.workspace.store.outbox import refused
from pledger.workspace.sync.erasures import erasures_of
from pledger.workspace.tasks.families.forms import countersign, enter, find_waiting
from pledger.workspace.tasks.families.slips import make_slips
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, clerk_of, exchange, grant, live_records, stopped_node
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.lying_node import lying_node
from tests.support.moved_clock import MovedClock
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import ALENA, TIHON, open_pupil
from tests.support.pupil_changes import at_work, refile

pytestmark = pytest.mark.usefixtures("two_marks")
MARKS = {"kinds": ["subject_result"], "period": ""}
UNPROVEN = "reports as destroyed, but without proof"


@pytest.fixture
def clock(clerk: Clerk, nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> MovedClock:
    return MovedClock(monkeypatch, clerk.agency, nodes)


@pytest.fixture
def deputy(clerk: Clerk) -> Clerk:
    """A member of staff who only confirms, and whom the clerk has not added as a colleague."""
    grant(clerk.agency, "deputy", role="deputy_head", kinds=())
    return clerk_of(clerk.agency, clerk.home.with_name("deputy"), "deputy")


def news(clerk: Clerk) -> str:
    """Fetch the news; return what the clerk is told."""
    return " ".join(clerk.type("outbox", "send").stderr.split())


def stored(clerk: Clerk) -> set[bytes]:
    """Return the hashes of all records whose content is on the computer, hidden or not."""
    with at_work(clerk) as session:
        entries = [*session.outbox.entries(with_hidden=True), *session.shared.entries(with_hidden=True)]
    return {record.hash for entry in entries for record in entry.records}


def marks(clerk: Clerk) -> list[str]:
    """Return the marks that the computer shows. The first pupil has the 5."""
    return sorted(record.fields["value"] for record in live_records(clerk, "subject_result"))


def mark_of(clerk: Clerk, value: str) -> bytes:
    return next(mark.hash for mark in live_records(clerk, "subject_result") if mark.fields["value"] == value)


def confirm(second: Clerk, number: str) -> None:
    with at_work(second) as session:
        countersign(session, find_waiting(session, number))


def further_slip(clerk: Clerk, second: Clerk) -> HeldSlip:
    """Return an opened slip for the first pupil's other parent."""
    with at_work(clerk) as session:
        pupils = [session.known_pupil("7a-01")]
        _, [slip] = make_slips(session, pupils, holder="guardian", scope="full", with_further=True)
    confirm(second, slip.entered.number)
    return HeldSlip(clerk.agency.url, slip.seed).open()


def calls_of(patch: pytest.MonkeyPatch, owner: type, name: str) -> list[Any]:
    """Return a list that collects the results of a method."""
    results, method = list[Any](), getattr(owner, name)

    def noted(*arguments: Any) -> Any:
        results.append(method(*arguments))
        return results[-1]

    patch.setattr(owner, name, noted)
    return results


@pytest.mark.slow
def test_a_node_that_says_destroyed_wipes_nothing(clerk: Clerk, colleague: Clerk, clock: MovedClock) -> None:
    """The records are hidden, however long the node lies, and come back when the node shows them again."""
    exchange(clerk, colleague)
    before = stored(clerk)
    with lying_node():
        for days in (0, 2 * DAYS_HIDDEN):
            clock.later(days)
            for computer in (clerk, colleague):
                assert f"{UNPROVEN}: 3" in news(computer)
                assert stored(computer) == before and marks(computer) == []
    for computer in (clerk, colleague):
        assert f"no longer reports them as erased: {len(before)}" in news(computer)
        assert marks(computer) == ["4", "5"] and computer.ask("outbox", "hidden") == {"cases": []}


@pytest.mark.slow
def test_the_office_says_that_an_erasure_was_done_but_not_on_the_nodes_word(
    clerk: Clerk, clock: MovedClock
) -> None:
    def erased(office: OfficeClient) -> list[bool]:
        return [
            "The copies on this computer" in office.text
            for name in (ALENA, TIHON)
            if open_pupil(office, name)
        ]

    slips_of(clerk, "7a-01")[0].open().ask("erase", MARKS)
    clock.later(DAYS_TO_ERASE)
    with lying_node(mark_of(clerk, "4")):
        news(clerk)
    news(clerk)
    for days in (0, DAYS_HIDDEN):
        clock.later(days)
        news(clerk)
        with unlocked_office(clerk.home) as office:
            assert ("Сказкина" in office.get("classes")) == (days == 0)
            assert erased(office) == [True, False]
            assert ("destroyed too" in open_pupil(office, ALENA)) == (days > 0)


@pytest.mark.slow
def test_what_both_parents_had_erased_is_destroyed_after_thirty_days(
    clerk: Clerk, colleague: Clerk, deputy: Clerk, clock: MovedClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    erased, answers = mark_of(clerk, "5"), calls_of(monkeypatch, ErasureProofs, "answer")
    mother = slips_of(clerk, "7a-01")[0].open()
    father = further_slip(clerk, deputy)
    exchange(clerk, colleague)
    wish = mother.ask("erase", MARKS)["record"]
    father.ask("erase", MARKS)
    clock.later(DAYS_TO_ERASE)
    mother.ask("withdraw", {"record": wish})  # too late, and the node keeps its proof
    for days, told in ((0, "destroyed after 30 days"), (DAYS_HIDDEN - 1, ""), (1, "1 record was destroyed")):
        clock.later(days)
        for computer in (clerk, colleague):
            assert erased in stored(computer)
            said = news(computer)
            assert told in said and UNPROVEN not in said and marks(computer) == ["4"]
    assert erased not in stored(clerk) | stored(colleague) and "destroyed" not in news(clerk)
    assert len(answers) == 2, "each computer fetches the proof once"
    with at_work(clerk) as session:
        assert len(PROOFS.read(session.store)) == 1


@pytest.mark.slow
def test_a_confirmed_form_is_a_proof(clerk: Clerk, deputy: Clerk, clock: MovedClock) -> None:
    erased = mark_of(clerk, "5")
    with at_work(clerk) as session:
        form = {"scan": os.urandom(32), "signed_on": prompts.now().date().isoformat(), "slip": ""}
        entered = enter(
            session,
            ENTER_FORM,
            PaperForm(session.known_pupil("7a-01").pseudonym, action="erase", arguments=MARKS, **form),
        )
    confirm(deputy, entered.number)
    for days in (DAYS_TO_ERASE, DAYS_HIDDEN):
        clock.later(days)
        assert UNPROVEN not in news(clerk)
        verdict = clerk.ask("verify", erased.hex()[:16], code=3)
        assert (verdict["fate"], verdict["record"]) == ("erased", None)
    assert erased not in stored(clerk)


def proof_by_node(patch: pytest.MonkeyPatch, change: Callable[[ErasureProof], ErasureProof]) -> None:
    """Let the node change each proof that it gives."""
    honest = ErasureProofs._proof
    patch.setattr(ErasureProofs, "_proof", lambda *arguments: change(honest(*arguments)))


@pytest.mark.slow
def test_a_node_cannot_leave_out_the_slip_that_a_colleague_has_made(
    clerk: Clerk, colleague: Clerk, deputy: Clerk, clock: MovedClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The proof has the first slip, its opening and its request, and would be complete without the second."""
    mother = slips_of(clerk, "7a-01")[0].open()
    exchange(clerk, colleague)
    father = further_slip(colleague, deputy)
    exchange(colleague, clerk)
    for parent in (mother, father):
        parent.ask("erase", MARKS)
    clock.later(DAYS_TO_ERASE)
    others = (slip_key(father.seed).public_key, family_key(father.seed, father.digits).public_key)

    def without_father(proof: ErasureProof) -> ErasureProof:
        records = tuple(parts for parts in proof.records if not any(key in parts[0] for key in others))
        assert len(records) == 3
        return structs.replace(proof, records=records)

    proof_by_node(monkeypatch, without_father)
    assert UNPROVEN in news(clerk) and UNPROVEN in news(colleague)


def refuse_again(clerk: Clerk, name: bytes) -> None:
    """Store what follows if the node calls the accepted entry with this record lost, and then refuses it."""
    with at_work(clerk) as session:
        entries = session.outbox.entries(with_hidden=True)
        [entry] = [entry for entry in entries if any(record.hash == name for record in entry.records)]
        session.outbox.update(refused(entry, "lost"))


@pytest.mark.slow
def test_a_node_cannot_leave_out_a_slip_by_refusing_it_afterwards(
    clerk: Clerk, deputy: Clerk, clock: MovedClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    mother = slips_of(clerk, "7a-01")[0].open()
    [printed] = live_records(clerk, "family_key")
    for parent in (mother, further_slip(clerk, deputy)):
        parent.ask("erase", MARKS)
    clock.later(DAYS_TO_ERASE)
    refuse_again(clerk, printed.hash)
    hers = (slip_key(mother.seed).public_key, family_key(mother.seed, mother.digits).public_key)

    def without_mother(proof: ErasureProof) -> ErasureProof:
        records = tuple(
            parts
            for parts in proof.records
            if parts[0] != printed.owner_part and not any(key in parts[0] for key in hers)
        )
        assert len(records) == 3
        return structs.replace(proof, records=records)

    proof_by_node(monkeypatch, without_mother)
    assert UNPROVEN in news(clerk)


@pytest.mark.slow
def test_a_node_that_refuses_a_hidden_correction_afterwards_wipes_no_earlier_version(
    clerk: Clerk, clock: MovedClock
) -> None:
    clerk.type("correct", mark_of(clerk, "5").hex(), "value=3", "--yes")
    before, correction = stored(clerk), mark_of(clerk, "3")
    with lying_node(correction):
        assert UNPROVEN in news(clerk)
        refuse_again(clerk, correction)
        clock.later(1)
        news(clerk)
    assert stored(clerk) == before


@pytest.mark.slow
def test_a_node_that_invents_requests_hides_nothing_in_silence_and_no_enrolment(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A request that waits for the other parent comes without proof, and can hide a record for years."""
    everything, enrolments = sorted(stored(clerk)), live_records(clerk, "enrolment")
    monkeypatch.setattr(StaffQuestions, "_hidden", lambda *_: everything)
    monkeypatch.setitem(DIGEST_OF, "lie", lambda _: 1)
    told = "a parent has asked to erase them: 2"
    assert told in news(clerk) and told not in news(clerk)
    assert marks(clerk) == [] and live_records(clerk, "enrolment") == enrolments != []
    assert told in " ".join(clerk.type("outbox", "hidden").stderr.split())


@pytest.mark.slow
def test_a_request_that_was_seen_undone_proves_nothing(clerk: Clerk, clock: MovedClock) -> None:
    """The node shows the mark again for a moment, as after an undo, and then presents the same request."""
    slips_of(clerk, "7a-01")[0].open().ask("erase", MARKS)
    news(clerk)
    assert marks(clerk) == ["4"]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(StaffQuestions, "_hidden", lambda *_: [])
        patch.setitem(DIGEST_OF, "lie", lambda _: 1)
        assert "no longer reports them as erased: 1" in news(clerk)
    clock.later(DAYS_TO_ERASE)
    assert UNPROVEN in news(clerk)


@pytest.mark.slow
def test_a_lying_node_gets_only_records_destroyed_whose_last_day_is_over(
    clerk: Clerk, clock: MovedClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Marks are kept for twenty years, enrolments longer."""
    before, expired = stored(clerk), {mark_of(clerk, "4"), mark_of(clerk, "5")}
    with lying_node():
        clock.later(20 * 365 + 1)  # the clock began up to two days after the marks were signed
        assert "last day" not in news(clerk)
        clock.later(6)
        assert stored(clerk) == before
        clock.later(DAYS_HIDDEN)
        assert "2 records were destroyed" in news(clerk) and stored(clerk) == before - expired
    assert marks(clerk) == [] and "no longer reports them as erased" in news(clerk)


@pytest.mark.slow
def test_expired_entries_are_not_asked_about_while_they_are_hidden(clerk: Clerk, clock: MovedClock) -> None:
    expired = {mark_of(clerk, "4"), mark_of(clerk, "5")}
    clock.later(20 * 366)
    with lying_node(*expired) as patch:
        answers = calls_of(patch, StaffQuestions, "_destroyed")
        assert "retention period has ended: 2" in news(clerk)
        clock.later(DAYS_HIDDEN - 1)
        news(clerk)
        assert expired <= stored(clerk) and marks(clerk) == []
        clock.later(1)
        assert "2 records were destroyed" in news(clerk)
        news(clerk)
    assert [len(answer) for answer in answers if answer] == [2, 2] and not expired & stored(clerk)


@pytest.mark.slow
def test_a_destroyed_record_stays_hidden_when_it_is_no_news_any_more(clerk: Clerk, nodes: Nodes) -> None:
    """Later questions name only the entry with the hidden record, and not the class list."""
    gone = mark_of(clerk, "4")
    news(clerk)
    with stopped_node(clerk.agency, nodes) as node:
        node.stores.bodies.eraser.erase([gone])
    nodes.serve(clerk.agency, is_vouched=True)
    with pytest.MonkeyPatch.context() as patch:
        for _ in range(3):
            news(clerk)
            assert marks(clerk) == ["5"]
        asked = list[int]()
        find = BodyStore.with_lost_bodies
        patch.setattr(
            BodyStore, "with_lost_bodies", lambda bodies, ids: asked.append(len(ids)) or find(bodies, ids)
        )
        write_bookmark(clerk.store, Bookmark())
        news(clerk)
    assert asked == [1] and marks(clerk) == ["5"]


@pytest.mark.slow
def test_a_clock_that_runs_ahead_destroys_nothing(
    clerk: Clerk, clock: MovedClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    erased = mark_of(clerk, "5")
    slips_of(clerk, "7a-01")[0].open().ask("erase", MARKS)
    clock.later(DAYS_TO_ERASE)
    news(clerk)
    monkeypatch.setattr(outbox, "now", lambda: prompts.now() + datetime.timedelta(days=365))
    assert "correct this computer's clock" in news(clerk) and erased in stored(clerk)


@pytest.mark.slow
def test_a_colleagues_copy_of_a_misfiled_record_goes_only_after_the_confirmation(
    clerk: Clerk, colleague: Clerk, deputy: Clerk, clock: MovedClock
) -> None:
    wrong = mark_of(clerk, "5")
    exchange(clerk, colleague)
    [withdrawal, _] = refile(clerk, wrong.hex(), "7b-01")
    exchange(clerk, colleague)
    with lying_node(wrong):
        assert UNPROVEN in news(colleague)
    news(colleague)
    confirm(deputy, withdrawal["record"][:8])
    for days in (0, DAYS_HIDDEN):
        assert wrong in stored(colleague)
        clock.later(days)
        assert UNPROVEN not in news(colleague)
    assert wrong not in stored(colleague)


@pytest.mark.slow
def test_a_person_decides_about_each_case(clerk: Clerk, colleague: Clerk) -> None:
    five, four = mark_of(clerk, "5"), mark_of(clerk, "4")
    exchange(clerk, colleague)
    with lying_node(five, four):
        news(colleague)
        news(clerk)
        assert "Сказкина Алёна" in clerk.type("outbox", "hidden").stdout
        names = {case["records"][0]: case["case"] for case in clerk.ask("outbox", "hidden")["cases"]}
        clerk.type("outbox", "hidden", "--destroy", "--yes", code=2)
        clerk.type("outbox", "hidden", "--destroy", names[five.hex()], "0" * 12, "--yes", code=2)
        assert five in stored(clerk)
        assert clerk.ask("outbox", "hidden", "--destroy", names[five.hex()], "--yes") == {"destroyed": 1}
        assert clerk.ask("outbox", "hidden", "--unhide") == {"kept": 1}
        assert UNPROVEN not in news(clerk) and marks(clerk) == ["4"] and five not in stored(clerk)
        with at_work(colleague) as session:
            erasures = erasures_of(session)
            erasures.destroy(case for case in erasures.cases() if four in case.records)
    exchange(clerk, colleague)
    assert four not in stored(colleague), "a destroyed copy does not come back"
    assert five in stored(colleague), "a colleague's decision destroys nothing here"


@pytest.mark.slow
def test_a_hidden_record_reaches_no_command_and_no_colleague_until_it_is_shown_again(
    clerk: Clerk, colleague: Clerk
) -> None:
    """A hidden correction must not bring the corrected mark back either."""
    old = mark_of(clerk, "5")
    clerk.type("correct", old.hex(), "value=3", "--yes")
    new = mark_of(clerk, "3")
    with lying_node(new):
        news(clerk)
        assert marks(clerk) == ["4"]
        listed = clerk.type("outbox", "list", "--json").stdout
        for name in (old.hex(), new.hex()):
            assert name not in listed
            clerk.type("prove", name[:12], "-o", clerk.folder / "proof.json", code=2)
        exchange(clerk, colleague)
        news(colleague)
        assert not {old, new} & stored(colleague)
    news(clerk)
    exchange(clerk, colleague)
    assert marks(colleague) == ["3", "4"]
    with lying_node(new):
        assert UNPROVEN in news(colleague)


@pytest.mark.parametrize("failing", ["_destroyed", "answer"])
@pytest.mark.slow
def test_a_command_says_that_news_or_proofs_did_not_arrive(clerk: Clerk, failing: str) -> None:
    def fail(*_: object) -> None:
        raise StoreError("the disk is slow")

    with lying_node(mark_of(clerk, "5")):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(ErasureProofs if failing == "answer" else StaffQuestions, failing, fail)
            assert "could not be fetched" in news(clerk)
        said = news(clerk)
        assert "could not be fetched" not in said and UNPROVEN in said
