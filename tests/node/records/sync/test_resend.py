"""After a loss no member of staff revives a form, or destroys records, by a date of her own choice."""

import os
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import pytest
from msgspec import structs

from ledger.days import day_of
from ledger.governance.public_records import format_governance
from ledger.origin import Place
from ledger.records.erasure import ErasureProof
from ledger.records.paper import CONFIRM
from ledger.records.portfolio import portfolio_records
from ledger.records.record import Record
from ledger.records.requests import Envelope
from node.admin.folder.cards import CardChanges, next_card
from node.directory.banned_keys import ban_keys
from node.records.family.paper import DAYS_TO_RESEND
from node.records.store.losses import Loss
from pledger.protocol.resend import SLIPS, SlipsQuestion
from pledger.protocol.signed_request import OfStaff, ask_erasure_proofs, ask_news
from pledger.protocol.submission import Submission
from tests.support.agencies import mark
from tests.support.memory_ledger import DAY, HOUR, key, record, seed
from tests.support.resending import confirmation, form, own_proof, resend, say_resent, send_proof, sent
from tests.support.school import ANNA, MARKS, SHARED, OfficeStaff, Parent, School, Staff, slip_of
from tests.support.staff_requests import MS_PER_DAY, NOW_MS

pytestmark = pytest.mark.slow

PUPIL, MARK = ANNA[0].pseudonym, ANNA[2]


@dataclass
class Story:
    """A school whose node is backed up and restored. Days count from `DAY`."""

    office: OfficeStaff
    backup_day: int = 0

    @property
    def school(self) -> School:
        return self.office.school

    @property
    def mark_state(self) -> str:
        return self.school.node.stores.bodies.state(MARK.hash)

    def go_to(self, day: int) -> None:
        for hour in (2, 3):
            self.office.later(days=day, hours=hour)

    def back_up(self, day: int) -> None:
        self.go_to(day)
        self.backup_day = day
        self._copy("district", "backup")

    def restore(self, day: int) -> None:
        """Return to the backup, and note the loss as a new era does."""
        self._copy("backup", "district")
        place = Place(1, self.school.node.own.sequencer.state.size)
        loss = Loss(
            id=os.urandom(32), reason="restore", day=DAY + day, since=DAY + self.backup_day, place=place
        )
        self.school.node.stores.losses.note(loss)
        self.go_to(day)

    def _copy(self, source: str, target: str) -> None:
        self.school.node.close()
        folder = self.school.agency.directory.parent
        shutil.rmtree(folder / target, ignore_errors=True)
        shutil.copytree(folder / source, folder / target)
        self.school.restart()
        self.office.clerk.node = self.office.deputy.node = self.school.node

    def enter(self, action: str, arguments: Mapping[str, Any]) -> Envelope:
        return sent(self.office.clerk, form(self.office.clerk, PUPIL, action, arguments))

    def confirm(self, first: Envelope) -> tuple[Envelope, Envelope]:
        return first, sent(self.office.deputy, confirmation(first))

    def forge(self, first: Envelope, day: int) -> tuple[Envelope, Envelope]:
        """Let the deputy sign a confirmation with any date, which she does not send."""
        created_ms = NOW_MS + day * MS_PER_DAY + 4 * 3_600_000
        return first, self.office.deputy.sign(confirmation(first), created_ms=created_ms)

    def send_own_proof(self, first: Envelope, second: Envelope) -> None:
        send_proof(self.office.deputy, own_proof(self.office.deputy, first, second))

    def fetch_proof(self) -> ErasureProof:
        clerk = self.office.clerk
        proofs = clerk.run(ask_erasure_proofs([PUPIL], clerk.asker()))
        assert isinstance(proofs, list), proofs
        return proofs[0]

    def acts(self) -> list[Record]:
        held = portfolio_records(self.school.node.records.requests.portfolios.of(PUPIL))
        return [act for act in held.live.values() if act.request is not None]

    def undo(self) -> Envelope:
        [erasure] = self.acts()
        return self.enter("withdraw", {"record": erasure.hash})


@pytest.fixture
def story(office: OfficeStaff) -> Story:
    return Story(office)


# Requests that are sent again.


@pytest.mark.parametrize("confirmed_on", [-8, 1, 2])
def test_a_form_that_lapsed_after_the_restore_is_not_revived(story: Story, confirmed_on: int) -> None:
    story.back_up(0)
    story.restore(0)
    say_resent(story.office.clerk)
    story.go_to(1)
    first = story.enter("erase", MARKS)
    story.go_to(10)
    assert not resend(story.office.deputy, *story.forge(first, confirmed_on))
    story.send_own_proof(*story.forge(first, confirmed_on))
    assert (story.acts(), story.mark_state) == ([], "held")


def test_a_form_that_the_backup_knew_as_unconfirmed_was_not_confirmed_earlier(story: Story) -> None:
    first = story.enter("erase", MARKS)
    story.back_up(7)
    story.restore(8)
    say_resent(story.office.clerk)
    assert not resend(story.office.deputy, *story.forge(first, 0))
    story.send_own_proof(*story.forge(first, 0))
    assert (story.acts(), story.mark_state) == ([], "held")


def test_a_confirmation_is_not_older_than_its_form(story: Story) -> None:
    """Otherwise the deadline would be over at the restore, though the form is a day old."""
    story.back_up(0)
    story.go_to(9)
    first = story.enter("erase", MARKS)
    story.restore(10)
    say_resent(story.office.clerk)
    assert not resend(story.office.deputy, *story.forge(first, 1))
    story.send_own_proof(*story.forge(first, 1))
    assert (story.acts(), story.mark_state) == ([], "held")


@pytest.mark.parametrize("is_late", [False, True])
@pytest.mark.parametrize("what", ["share", "erase", "slip", "end of a no"])
def test_what_shares_destroys_or_gives_a_slip_is_resent_only_for_a_time(
    story: Story, what: str, is_late: bool
) -> None:
    story.enter("restrict", {"scope": "recording"})
    story.back_up(0)
    slip = slip_of(seed("further")[:16]) | {"holder": "guardian", "scope": "full"}
    enter = {
        "share": lambda: story.enter("allow", SHARED),
        "erase": lambda: story.enter("erase", MARKS),
        "slip": lambda: sent(story.office.clerk, OfStaff(name="slip", arguments=slip)),
        "end of a no": story.undo,
    }
    confirmed = story.confirm(enter[what]())
    story.restore(1)
    before = story.acts()
    story.go_to(1 + DAYS_TO_RESEND + is_late)
    assert resend(story.office.deputy, *confirmed) != is_late
    assert (story.acts() == before) == is_late
    say_resent(story.office.deputy)


def test_a_no_and_the_end_of_a_slip_can_always_be_resent(story: Story) -> None:
    office, slip = story.office, story.school.print_slip("anna").slip
    story.confirm(story.enter("erase", MARKS))
    story.back_up(0)
    undo, no = story.confirm(story.undo()), story.enter("restrict", {"scope": "showing"})
    story.restore(1)
    story.go_to(200)
    ending = OfStaff(name="end_slip", arguments={"pseudonym": PUPIL, "slip": slip, "reason": "court"})
    assert resend(office.deputy, *undo) and resend(office.clerk, no)
    assert resend(office.clerk, office.clerk.sign(ending, created_ms=office.clerk.now_ms))
    assert [act.kind for act in story.acts()] == ["restriction"]


@pytest.mark.parametrize("is_in_backup", [False, True])
def test_the_end_of_a_slip_that_only_waited_is_not_lost(
    story: Story, parent: Parent, is_in_backup: bool
) -> None:
    office, father = story.office, Parent(story.school.agency, story.school.node, seed=seed("father")[:16])
    if not is_in_backup:
        story.back_up(0)
    request = slip_of(father.seed) | {"holder": "guardian", "scope": "full"}
    waiting = sent(office.clerk, OfStaff(name="slip", arguments=request))
    if is_in_backup:
        story.back_up(0)
    ending = OfStaff(name="end_slip", arguments={"pseudonym": PUPIL, "slip": father.slip, "reason": "court"})
    sent(office.clerk, ending)
    story.restore(1)
    assert resend(office.clerk, waiting)
    assert resend(office.clerk, office.clerk.sign(ending, created_ms=office.clerk.now_ms))
    assert "no request with this number" in str(office.deputy.ask(CONFIRM, request=waiting.id))


def test_no_request_is_resent_from_the_future(story: Story) -> None:
    """A ban on recording that begins in a later year would keep marks out, and links would show no gap."""
    story.back_up(0)
    story.restore(0)
    clerk = story.office.clerk
    ahead = Staff(clerk.agency, clerk.node, now_ms=NOW_MS + 400 * MS_PER_DAY)
    no = clerk.sign(form(ahead, PUPIL, "restrict", {"scope": "recording"}), created_ms=ahead.now_ms)
    assert not resend(clerk, no) and story.acts() == []


# Proofs of erasures.


@pytest.mark.parametrize("is_confirmation_withheld", [False, True])
@pytest.mark.parametrize("is_erasure_known", [False, True])
def test_a_proof_waits_for_the_school_and_then_meets_the_undo(
    story: Story, is_erasure_known: bool, is_confirmation_withheld: bool
) -> None:
    office = story.office
    story.back_up(0)
    erasure = story.confirm(story.enter("erase", MARKS))
    if is_erasure_known:
        story.back_up(6)
    story.go_to(6)
    undo = story.confirm(story.undo())
    story.restore(7)
    story.send_own_proof(*erasure)
    assert story.mark_state == "held"
    if not is_confirmation_withheld:
        resend(office.deputy, *erasure)
        resend(office.deputy, *undo)
    resend(office.clerk, undo[0])
    for staff in (office.clerk, office.deputy, Staff(office.clerk.agency, office.clerk.node, "colleague")):
        staff.now_ms = office.clerk.now_ms
        say_resent(staff)
    story.go_to(8)
    assert not story.school.node.stores.losses.is_waiting(PUPIL) and story.mark_state == "held"
    assert not story.school.node.stores.losses.proven(PUPIL)


def test_an_undo_after_the_restore_stops_a_proof_whatever_its_date(story: Story) -> None:
    erasure = story.confirm(story.enter("erase", MARKS))
    story.back_up(6)
    story.restore(7)
    say_resent(story.office.clerk)
    story.go_to(20)
    story.confirm(story.undo())
    story.send_own_proof(*erasure)
    assert story.mark_state == "held"


def test_a_request_that_one_loss_has_suspended_proves_nothing_after_the_next(story: Story) -> None:
    erasure = story.confirm(story.enter("erase", MARKS))
    for backup_day, day in ((2, 3), (6, 8)):
        story.back_up(backup_day)
        story.restore(day)
        say_resent(story.office.clerk)
    story.send_own_proof(*erasure)
    assert story.mark_state == "held"


def test_an_erasure_that_was_due_before_the_backup_is_not_carried_out_on_a_proof(story: Story) -> None:
    """The node had postponed it, and may have taken an undo since."""
    erasure = story.confirm(story.enter("erase", MARKS))
    story.school.node.stores.journal.postpone_erasures(DAY + 10)
    story.back_up(9)
    story.restore(9)
    say_resent(story.office.clerk)
    story.send_own_proof(*erasure)
    assert story.mark_state == "held"


def test_a_revoked_key_signs_no_proof_for_a_later_day(story: Story) -> None:
    colleague = Staff(story.school.agency, story.school.node, "colleague", NOW_MS + MS_PER_DAY)
    first = colleague.sign(form(colleague, PUPIL, "erase", MARKS), created_ms=colleague.now_ms)
    story.school.take(story.school.agency.revoke("colleague"))
    story.back_up(0)
    story.restore(10)
    say_resent(story.office.clerk)
    story.send_own_proof(*story.forge(first, 1))
    assert story.mark_state == "held"


@pytest.mark.parametrize("case", ["logged", "not logged", "void", "banned clerk", "banned registrar"])
def test_a_stolen_registrars_grant_counts_only_if_the_log_holds_it(story: Story, case: str) -> None:
    school = story.school
    agency = school.agency
    story.back_up(0)
    school.take(agency.grant("newcomer"), hour=HOUR + 3)
    newcomer = Staff(agency, school.node, "newcomer", NOW_MS + MS_PER_DAY)
    first = newcomer.sign(form(newcomer, PUPIL, "erase", MARKS), created_ms=newcomer.now_ms)
    proof = own_proof(story.office.deputy, *story.forge(first, 1))
    authority = school.node.own.sequencer.state.authority
    [granted] = authority.grants[first.key]
    if case not in ("not logged", "banned registrar"):
        story.back_up(0)
    story.restore(10)
    ban_keys(agency.directory, [first.key if case == "banned clerk" else granted.author])
    if case != "banned registrar":
        void_from = granted.place if case == "void" else None
        changes = CardChanges(rotate=(), add=(), drop=[granted.author], void_from=void_from, urls=())
        card = next_card(authority.cards[-1], {"registrar": key("new registrar").public_key}, changes)
        entry = agency.public([format_governance(card)], by="root")
        school.take(Submission(entry=entry), hour=school.node.own.sequencer.state.hour)
    send_proof(story.office.deputy, proof)
    assert isinstance(story.office.deputy.read(MARK.hash), Record) == (case != "logged")


@pytest.mark.parametrize("ending", ["resent", "list of slips", "late proof"])
def test_a_forgotten_erasure_is_hidden_until_the_school_has_caught_up_and_then_repeated(
    story: Story, parent: Parent, ending: str
) -> None:
    """The backup knows nothing of the request. A link tells of the gap afterwards."""
    school, clerk, deputy = story.school, story.office.clerk, story.office.deputy
    story.back_up(0)
    parent.ask("erase", **MARKS)
    story.go_to(1)
    story.go_to(7)
    proof = story.fetch_proof()
    story.restore(8)
    if ending == "late proof":
        say_resent(clerk)
        story.go_to(100)
    send_proof(deputy, proof)
    if ending != "late proof":
        say_resent(deputy)
        news = deputy.run(ask_news([], [PUPIL], deputy.asker()))
        assert news.hidden == {MARK.hash} and story.mark_state == "held"
        assert not isinstance(deputy.read(MARK.hash), Record)
    if ending == "resent":
        say_resent(clerk)
    if ending == "list of slips":
        slips = clerk.run(SLIPS.ask(SlipsQuestion("school-1"), clerk.asker()))
        for staff in (clerk, deputy):
            staff.ask("confirm_slips", school="school-1", digest=slips.digest)
    assert story.mark_state == "erased"
    story.go_to(101)
    school.take(school.agency.entry([mark("anna", "physics", number=4)], number=4), hour=HOUR + 101 * 24 + 3)
    assert parent.see()["years_with_gaps"] == [MARK.period]


def test_a_record_of_the_wrong_child_is_destroyed_again_at_once(story: Story, parent: Parent) -> None:
    withdrawal = record(number=6, supersedes=MARK.hash, period=MARK.period, reason_code="misfiled")
    story.school.enter(withdrawal, number=6)
    story.back_up(0)
    story.office.deputy.ask("confirm", request=withdrawal.hash)
    proof = story.fetch_proof()
    story.restore(1)
    send_proof(story.office.clerk, structs.replace(proof, confirmation=(b"", b"")))
    assert story.mark_state == "held"
    send_proof(story.office.clerk, proof)
    assert story.mark_state == "erased"


def test_no_proof_destroys_the_record_that_a_pupil_has_left(story: Story, parent: Parent) -> None:
    """The node refuses this confirmation, so two colleagues put it into a proof of their own."""
    leaving = record(
        "transfer", number=6, from_org="school-1", exit_type="transferred", date=str(day_of(DAY))
    )
    withdrawal = record("transfer", number=7, supersedes=leaving.hash, reason_code="misfiled")
    story.school.enter(leaving, number=6)
    story.school.enter(withdrawal, number=7)
    story.back_up(0)
    deputy = story.office.deputy
    confirmed = deputy.sign(OfStaff(name=CONFIRM, arguments={"request": withdrawal.hash}))
    story.restore(1)
    proofs = story.school.node.records.requests.erasure_proofs
    send_proof(deputy, proofs._proof(PUPIL, [withdrawal], (confirmed.raw, confirmed.signature)))
    assert story.school.node.stores.bodies.state(leaving.hash) == "held"
