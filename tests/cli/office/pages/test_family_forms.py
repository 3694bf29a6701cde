"""Slips and families' paper forms on the office's pages, some of which take two members of staff."""

import datetime
import re

import pytest

from cli.office.pages import slips
from ledger.records.requests import number_of
from ledger.records.slip import slip_key
from pledger.workspace.store.local.families import CANCELLED, OPENED
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.tasks.families.forms import family_of
from pledger.workspace.view.workspace_view import WorkspaceView
from tests.support.clerks import RESULTS, Clerk, colleague_of, give_names
from tests.support.family_slips import slips_of
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import chosen, open_pupil, press_record
from tests.support.pupil_changes import at_work

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("two_marks")]

ALENA = "Сказкина Алёна"
TODAY = datetime.datetime.now(datetime.UTC).date().isoformat()
FORM = {"form": ("form.pdf", b"signed" * 3_000_000)}
"""A scan is larger than any list may be."""


def open_alena(office: OfficeClient, *links: str) -> str:
    """Find the pupil, and follow links from there."""
    return [open_pupil(office, ALENA), *(office.follow(link) for link in links)][-1]


def test_an_opened_slip_is_not_made_again(clerk: Clerk) -> None:
    """This computer takes the slips for void, and does not know that they were opened."""
    slips = [slip.open() for slip in slips_of(clerk, "7a-01", "7a-02")]
    CANCELLED.write(clerk.store, frozenset(number_of(slip_key(slip.seed).public_key) for slip in slips))
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        assert "have already used a slip" in office.press("7а: make and print slips (2)")
        assert "7а: make and print" not in office.get("classes")
        assert len(OPENED.read(clerk.store)) == 2


def test_a_family_that_wants_nothing_recorded_is_left_out(clerk: Clerk, colleague: Clerk) -> None:
    """A clerk enters the form, and a colleague's computer with names and no records learns of it."""
    give_names(clerk, colleague)
    with unlocked_office(clerk.home) as office:
        open_alena(office, "A form the family signed", "Restrict sharing or recording")
        text = office.press("Check it", {"form": ("no.pdf", b"no")}, scope="recording", signed_on=TODAY)
        assert "Record only what the law requires." in text
        assert "Действует с" in office.press("Sign")
    with at_work(colleague) as session:
        catch_up(session, "send")
    with unlocked_office(colleague.home) as office:
        assert "the family has opted out of recording" in open_alena(office)
        office.get("import")
        marks = RESULTS.replace("Алгебра", "География").encode()
        text = office.press("Next", files={"file": ("marks.csv", marks)})
        assert "Sign 1 mark" in text and "on the family's page, or by signing a form" in text


def test_a_colleague_has_a_record_of_the_wrong_child_destroyed(clerk: Clerk) -> None:
    colleague = colleague_of(clerk)
    with unlocked_office(clerk.home) as office:
        open_alena(office)
        press_record(office, "5")
        office.press("Check it", wrong="pupil", other=chosen(office, "Придумов Елисей · 7b-01"))
        [number] = re.findall("number ([0-9a-f]+)", office.press("Sign"))
    with unlocked_office(colleague.home) as office:
        office.follow("Confirm a request")
        text = office.press("Show it", waiting=number)
        assert "Сказкина Алёна" in text and "entered for the wrong person: Final mark or exam result" in text
        assert "Confirmed." in office.press("Confirm")
        office.follow("Confirm a request")
        assert "no request with this number is waiting" in office.press("Show it", waiting=number)


def test_a_lost_slip_ends_before_the_new_one_is_made(clerk: Clerk, monkeypatch: pytest.MonkeyPatch) -> None:
    """The lost slip opens nothing, even if the office fails right afterwards."""
    lost = slips_of(clerk, "7a-01")[0].open()
    assert lost.ask("see")["records"]
    with unlocked_office(clerk.home) as office:
        open_alena(office, "Slip")
        with monkeypatch.context() as patch:
            patch.setattr(slips, "draw_slips", lambda *_, **__: 1 // 0)
            assert "An internal error" in office.press("Next", happened="lost")
        assert lost.ask("see") == {"ended": 1, "stolen": 0}
        open_alena(office, "Slip")
        office.press("Next", happened="lost")
        assert office.html.count("<img") == 1


def test_after_a_change_of_name_the_office_offers_a_new_slip(clerk: Clerk) -> None:
    [old] = slips_of(clerk, "7a-01")
    with unlocked_office(clerk.home) as office:
        open_alena(office, "Change class, name or number")
        assert "slip shows the old name" in office.press("Change", name="Былинина Алёна")
        assert "Былинина Алёна" in office.press("Cancel the old slip and make a new one")
        assert office.html.count("<img") == 1
    assert old.ask("see", signer=slip_key(old.seed))["ended"]


def test_of_two_slips_only_the_lost_one_ends(clerk: Clerk) -> None:
    [lost], [other] = slips_of(clerk, "7a-01"), slips_of(clerk, "7a-01")
    with unlocked_office(clerk.home) as office:
        open_alena(office, "Slip")
        assert "Which slip?" in office.press("Next", happened="lost")
        number = number_of(slip_key(lost.seed).public_key)
        office.fill(next(label for label in office.page.labels if label.startswith(number)))
        office.press("Next")
        assert office.html.count("<img") == 1
    assert other.open().ask("see")["records"]
    assert lost.ask("see", signer=slip_key(lost.seed))["ended"]


def test_the_colleague_reads_for_whom_a_form_counts(clerk: Clerk) -> None:
    """The clerk types the number that is on the form. A wrong number is not taken."""
    colleague, [slip] = colleague_of(clerk), slips_of(clerk, "7a-01")
    number, form = number_of(slip_key(slip.seed).public_key), {"form": ("erase.pdf", b"erase")}
    wish = {"kinds": ["subject_result"], "signed_on": TODAY}
    with unlocked_office(clerk.home) as office:
        open_alena(office, "A form the family signed", "Have records erased")
        assert "has no valid slip with the number 00000000" in office.press(
            "Check it", form, **wish, slip="00000000"
        )
        open_alena(office, "A form the family signed", "Have records erased")
        assert f"holder of slip {number}" in office.press("Check it", form, **wish, slip=number.upper())
        waiting = re.findall("number ([0-9a-f]+)", office.press("Sign"))[0]
    with unlocked_office(colleague.home) as office:
        office.follow("Confirm a request")
        assert f"counts as a request from the holder of slip {number}" in office.press(
            "Show it", waiting=waiting
        )


def test_the_colleague_reads_whose_request_a_form_takes_back(clerk: Clerk) -> None:
    colleague, lost = colleague_of(clerk), slips_of(clerk, "7a-01")[0].open()
    lost.ask("restrict", {"scope": "showing"})
    with unlocked_office(clerk.home) as office:
        open_alena(office, "Slip")
        office.press("Next", happened="court")
        open_alena(office, "A form the family signed")
        office.press("Show what the family asked for")
        office.press("The family withdraws this request")
        office.press("Check it", {"form": ("back.pdf", b"back")}, signed_on=TODAY)
        [waiting] = re.findall("number ([0-9a-f]+)", office.press("Sign"))
    with unlocked_office(colleague.home) as office:
        office.follow("Confirm a request")
        text = office.press("Show it", waiting=waiting)
    assert f"request was made with slip {number_of(slip_key(lost.seed).public_key)}" in text
    assert "Do not show the records to anybody outside the organisation." in text
    assert "all links, certificates and access numbers are disabled" in text


def test_the_colleague_reads_which_record_an_objection_was_about(clerk: Clerk) -> None:
    colleague = colleague_of(clerk)
    with unlocked_office(clerk.home) as office:
        open_alena(office, "A form the family signed", "A record is wrong")
        [mark] = re.findall('value="([0-9a-f]+)">Final mark', office.html)
        office.press("Check it", {"form": ("a.pdf", b"a")}, record=mark, reason="wrong_fact", signed_on=TODAY)
        office.press("Sign")
        open_alena(office, "A form the family signed")
        office.press("Show what the family asked for")
        office.press("The family withdraws this request")
        office.press("Check it", {"form": ("back.pdf", b"back")}, signed_on=TODAY)
        [waiting] = re.findall("number ([0-9a-f]+)", office.press("Sign"))
    with unlocked_office(colleague.home) as office:
        office.follow("Confirm a request")
        assert "Record: quarter 1, Алгебра, 5" in office.press("Show it", waiting=waiting)


def test_one_enters_it_and_another_confirms(clerk: Clerk, monkeypatch: pytest.MonkeyPatch) -> None:
    """A single clerk can open and erase nothing; the colleague must have the same form."""
    colleague = colleague_of(clerk)
    slips_of(clerk, "7a-01")[0].open()
    with unlocked_office(clerk.home) as office:
        open_alena(office, "Slip")
        assert "A colleague must confirm this slip" in office.press("Next", happened="pupil")
        [slip] = re.findall("number ([0-9a-f]+)", office.press("Yes"))
        open_alena(office, "A form the family signed", "Have records erased")
        text = office.press("Check it", FORM, kinds=["subject_result"], signed_on=TODAY)
        assert "has requested it: Final mark or exam result" in text
        text = office.press("Sign")
        assert "Пока не действует" in text
        [wish] = re.findall("number ([0-9a-f]+)", text)
        open_alena(office, "A form the family signed", "Restrict sharing or recording")
        office.press("Check it", {"form": ("no.pdf", b"no")}, scope="showing", signed_on=TODAY)
        assert "Действует с" in office.press("Sign")
        open_alena(office, "A form the family signed", "A record is wrong")
        mark = re.findall('value="([0-9a-f]+)">Final mark or exam result: quarter 1, Алгебра', office.html)[0]
        wrong = {"record": mark, "reason": "wrong_fact", "signed_on": TODAY}
        text = office.press("Check it", {"form": ("wrong.pdf", b"wrong")}, **wrong)
        assert "A record is wrong Final mark or exam result: quarter 1, Алгебра, 5 (excellent)" in text
        assert "Алгебра, 5 (excellent)\nДействует с" in office.press("Sign")
        links = "A form the family signed", "Show records to another agency"
        assert "there is no other agency" in open_alena(office, *links) and "Check it" not in office.buttons
        monkeypatch.setattr(office.office.view(), "is_sole_agency", False)
        monkeypatch.setattr(WorkspaceView, "is_sole_agency", False)
        open_alena(office, *links)
        until = (datetime.date.fromisoformat(TODAY) + datetime.timedelta(days=30)).isoformat()
        terms = {"kinds": ["subject_result"], "recipient": "sport", "purpose": "admission", "until": until}
        text = office.press("Check it", {"form": ("show.pdf", b"show")}, **terms, signed_on=TODAY)
        assert "sport may see these records until" in text
        assert "номер доступа сотрудникам ведомства «sport»" in office.press("Sign")
        open_alena(office, "A form the family signed")
        text = office.press("Show what the family asked for")
        assert "shown to nobody outside the organisation" in text and "on paper" in text
        office.press("The family withdraws this request")
        office.press("Check it", {"form": ("back.pdf", b"back")}, signed_on=TODAY)
        assert "Пока не действует" in office.press("Sign")
        open_alena(office, "A form the family signed")
        office.press("Show what the family asked for")
        assert "The slip has been cancelled." in office.press("The slip was lost")
    with unlocked_office(colleague.home) as office:
        office.follow("Confirm a request")
        text = office.press("Show it", waiting=slip)
        assert "Сказкина Алёна" in text and "a slip for the pupil, for viewing only" in text
        assert "Confirmed." in office.press("Confirm")
        assert "Show it" not in office.buttons
        office.follow("Confirm a request")
        office.press("Show it", waiting=wish)
        assert "not the scan that your colleague attached" in office.press(
            "Confirm", {"form": ("x.pdf", b"x")}
        )
        assert "Действует с" in office.press("Confirm", FORM)
    with at_work(clerk) as session:
        acts = family_of(session, session.known_pupil("7a-01")).acts
    assert sorted(act["kind"] for act in acts) == ["objection", "request", "restriction"]


def test_an_old_form_fails_the_check_and_no_refusal_shows_a_code(clerk: Clerk) -> None:
    old = (datetime.date.fromisoformat(TODAY) - datetime.timedelta(days=31)).isoformat()
    scan = {"form": ("no.pdf", b"no")}
    with unlocked_office(clerk.home) as office:
        open_alena(office, "A form the family signed", "Restrict sharing or recording")
        assert "must sign a new one" in office.press("Check it", scan, scope="showing", signed_on=old)
        assert "Sign" not in office.buttons
        for scope in ("showing", "recording"):
            open_alena(office, "A form the family signed", "Restrict sharing or recording")
            office.press("Check it", scan, scope=scope, signed_on=TODAY)
            text = office.press("Sign")
        assert "this form is recorded already" in text and "record.request" not in text
