"""Slips on the office's pages are made, printed and forgotten."""

import re
from datetime import date

import pytest

from cli.office.web.sender import OutboxSender
from ledger.records.requests import number_of
from ledger.records.slip import slip_key
from pledger.protocol.messages import ProblemAnswer
from pledger.workspace.store.from_node.hidden import all_slip_events
from pledger.workspace.store.local.families import OPENED, UNPRINTED
from pledger.workspace.tasks.families.slips import without_slip
from tests.support.agencies import DEADLINE_S
from tests.support.clerks import Clerk, Computer, at_work
from tests.support.family_slips import HeldSlip, printed_slips, slips_of
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import open_pupil
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow


def missing(office: OfficeClient) -> int:
    """Return how many families of class 7а lack a slip, as the button says."""
    office.get("classes")
    return next((int(text.split()[-1].strip("()")) for text in office.buttons if text.startswith("7а:")), 0)


def number_on(slip: HeldSlip) -> str:
    return number_of(slip_key(slip.seed).public_key)


def state_of(slip: HeldSlip) -> str:
    return str(slip.ask("slip_state", signer=slip_key(slip.seed))["state"])


def is_known(slip: HeldSlip) -> bool:
    try:
        return bool(state_of(slip))
    except ProblemAnswer as answer:
        if answer.problem.code != "node.unreadable":
            raise
        return False


def test_slips_are_printed_once_and_forgotten(computer: Computer, office: OfficeClient) -> None:
    """After the confirmation no page and no file has the secrets."""
    assert missing(office) == 3
    office.press("7а: make and print slips (3)")
    page = office.url
    seeds = [re.sub(r"\D", "", digits) for digits in re.findall(r'class="groups">([\d <br>]+)<', office.html)]
    assert (len(seeds), office.html.count("<img")) == (3, 3)
    assert "give it only to the family" in office.press("Yes")
    assert missing(office) == 0
    assert "<img" not in (office._go("GET", page), office.html)[1]
    kept = b"".join(path.read_bytes() for path in computer.home.rglob("*") if path.is_file())
    digits_kept = re.sub(rb"\D", b"", kept).decode()
    assert not [digits for digits in seeds if digits[:12] in digits_kept]


def test_the_sheets_are_there_after_the_lock(office: OfficeClient) -> None:
    office.get("classes")
    office.press("7а: make and print slips (3)")
    office.lock()
    office.press("Yes")
    office.press("Open", passphrase=PASSPHRASE)
    assert "give it only to the family" in office.press("Yes")
    assert missing(office) == 0


def test_slips_of_an_abandoned_print_open_nothing(clerk: Clerk) -> None:
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        office.press("7а: make and print slips (2)")
        abandoned = printed_slips(office.html, clerk.agency.url)
        assert missing(office) == 2 and not any(map(is_known, abandoned))
        office.press("7а: make and print slips (2)")
        handed_out = printed_slips(office.html, clerk.agency.url)
        office.press("Yes")
        assert missing(office) == 0
    assert not any(map(is_known, abandoned))
    assert [len(slip.open().ask("see")["keys"]) for slip in handed_out] == [1, 1]


def test_the_office_cancels_what_an_earlier_release_registered_but_never_printed(clerk: Clerk) -> None:
    """The second family got its sheet although nobody had pressed Yes."""
    abandoned, in_use = slips_of(clerk, "7a-01", "7a-02")
    [kept] = slips_of(clerk, "7a-01")
    in_use = in_use.open()
    UNPRINTED.write(clerk.store, frozenset(map(number_on, (abandoned, in_use))))
    with unlocked_office(clerk.home) as office:
        OutboxSender(office.office).send_when_due()
        office.office.worker.wait_for_silent(DEADLINE_S)
        assert not UNPRINTED.read(clerk.store) and missing(office) == 0
    assert [state_of(slip) for slip in (abandoned, in_use, kept)] == ["ended", "opened", "ready"]


def test_a_family_that_opens_its_slip_before_yes_makes_the_next_slip_wait(clerk: Clerk) -> None:
    [mother] = slips_of(clerk, "7a-01")
    with unlocked_office(clerk.home) as office:
        open_pupil(office, "Сказкина")
        office.follow("Slip")
        assert "colleague" not in office.press("Next", happened="second")
        [father] = printed_slips(office.html, clerk.agency.url)
        mother.open()
        assert "will not work until a colleague confirms it" in office.press("Yes")
    assert state_of(father) == "waits"


def test_the_clerk_tells_slips_apart_and_cancels_one_that_waits(clerk: Clerk) -> None:
    [mother], [father] = slips_of(clerk, "7a-01"), slips_of(clerk, "7a-01")
    mother.open()
    [waiting] = slips_of(clerk, "7a-01")
    said = {mother: "; opened on ", father: "; not opened yet", waiting: "; waiting for a colleague"}
    lines = clerk.type("slips", "7a-01").stdout.replace("\n ", "").splitlines()
    assert [slip["state"] for slip in clerk.ask("slips", "7a-01")["slips"]] == ["ready", "opened", "waits"]
    with unlocked_office(clerk.home) as office:
        open_pupil(office, "Сказкина")
        office.follow("Slip")
        office.press("Next", happened="lost")
        for texts in (lines, office.page.labels):
            for slip, words in said.items():
                [text] = [text for text in texts if text.startswith(number_on(slip))]
                assert "printed on " in text and words in text
        office.fill(next(label for label in office.page.labels if label.startswith(number_on(waiting))))
        assert f"The old slip {number_on(waiting)} no longer works" in office.press("Next")
    assert not is_known(waiting) and [state_of(mother), state_of(father)] == ["opened", "ready"]
    with at_work(clerk) as session:
        events = all_slip_events(session.store)
    assert {event.action for event in events} == {"slip", "end_slip"}
    assert len({event.digest for event in events}) == 1, "so no proof of erasure has to show the slip"


def test_no_slip_is_said_to_be_cancelled_if_there_was_none(clerk: Clerk) -> None:
    slips_of(clerk, "7a-01")
    with unlocked_office(clerk.home) as office:
        for said in ("The slip has been cancelled", "Nothing was cancelled"):
            open_pupil(office, "Сказкина")
            office.follow("Slip")
            assert said in office.press("Next", happened="court")


def test_a_slip_that_nobody_opened_is_made_anew_when_it_has_lapsed(
    computer: Computer, office: OfficeClient
) -> None:
    office.get("classes")
    office.press("7а: make and print slips (3)")
    office.press("Yes")
    store = computer.store
    first, *others = (pupil for pupil in computer.register().pupils.values() if pupil.class_name == "7а")
    assert not without_slip(store, [first, *others], date(2028, 8, 31))
    OPENED.write(store, frozenset([first.slip]))
    assert without_slip(store, [first, *others], date(2028, 9, 1)) == others


def test_a_real_school_gets_no_link_that_works_only_on_its_computer(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The workspace is in no temporary folder. Then only the name of its ledger could make it a trial."""
    monkeypatch.setattr("tempfile.gettempdir", lambda: str(clerk.home.with_name("temporary")))
    monkeypatch.setattr("pledger.workspace.store.folder._TEMPORARY_FOLDERS", ())
    signed = len(clerk.entries())
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        assert "nothing was made" in office.press("7а: make and print slips (2)").lower()
        assert len(clerk.entries()) == signed
        monkeypatch.setattr("pledger.workspace.store.folder._TRIAL_LEDGERS", ("test",))
        office.get("classes")
        assert "Do not hand out" in office.press("7а: make and print slips (2)")


def test_a_trial_s_slips_with_a_loopback_address_come_with_a_warning(clerk: Clerk) -> None:
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        office.press("7а: make and print slips (2)")
        assert "127.0.0.1" in office.text and "data-loopback" in office.html
