"""Slips on the office's pages are made, printed and forgotten."""

from __future__ import annotations

import re
from datetime import timedelta

import pytest

from cli.terminal.options import now
from ledger.records.requests import number_of
from pledger.workspace.families.slips import OPENED, without_slip
from tests.support.clerks import Clerk, Computer
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow


def missing(office: OfficeClient) -> int:
    """Return how many families of class 7а lack a slip, as the button says."""
    office.get("classes")
    return next((int(text.split()[-1].strip("()")) for text in office.buttons if text.startswith("7а:")), 0)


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


def test_slips_that_were_not_printed_are_made_anew(computer: Computer, office: OfficeClient) -> None:
    office.get("classes")
    office.press("7а: make and print slips (3)")
    office.get("classes")
    office.press("Lock")
    office.press("Open", passphrase=PASSPHRASE)
    assert missing(office) == 3
    office.press("7а: make and print slips (3)")
    office.press("Yes")
    made = [record for record in computer.records() if record.kind == "family_key"]
    assert len({record.fields["key"] for record in made}) == 6
    newest = {number_of(bytes.fromhex(record.fields["key"])) for record in made[3:]}
    assert {pupil.slip for pupil in computer.register().pupils.values() if pupil.class_name == "7а"} == newest


def test_a_slip_that_nobody_opened_is_made_anew_next_year(computer: Computer, office: OfficeClient) -> None:
    """An unopened slip ends on 31 August."""
    office.get("classes")
    office.press("7а: make and print slips (3)")
    office.press("Yes")
    store, today = computer.store, now().date()
    first, *others = (pupil for pupil in computer.register().pupils.values() if pupil.class_name == "7а")
    assert not without_slip(store, [first, *others], today)
    OPENED.write(store, frozenset([first.slip]))
    assert without_slip(store, [first, *others], today + timedelta(days=366)) == others


def test_a_real_school_gets_no_link_that_works_only_on_its_computer(
    clerk: Clerk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The workspace is in no temporary folder. Then only the name of its ledger could make it a trial."""
    monkeypatch.setattr("tempfile.gettempdir", lambda: str(clerk.home.with_name("temporary")))
    monkeypatch.setattr("pledger.workspace.families.slips._TEMPORARY_FOLDERS", ())
    signed = len(clerk.entries())
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        assert "nothing was made" in office.press("7а: make and print slips (2)").lower()
        assert len(clerk.entries()) == signed
        monkeypatch.setattr("pledger.workspace.families.slips._TRIAL_LEDGERS", ("test",))
        office.get("classes")
        assert "Do not hand out" in office.press("7а: make and print slips (2)")


def test_a_trial_s_slips_with_a_loopback_address_come_with_a_warning(clerk: Clerk) -> None:
    with unlocked_office(clerk.home) as office:
        office.get("classes")
        office.press("7а: make and print slips (2)")
        assert "127.0.0.1" in office.text and "data-loopback" in office.html
