"""Slips on the pages: made, printed, forgotten; and what takes a second member of staff."""

from __future__ import annotations

import json
import re
from datetime import timedelta

import pytest

from cli.terminal.options import now
from cli.workspace.slips import OPENED_FILE, without_slip
from ledger.records.requests import number_of
from tests.support.clerks import Computer
from tests.support.office_client import OfficeClient
from tests.support.staff_workspace import PASSPHRASE


def missing(office: OfficeClient) -> int:
    """How many families of class 7а have no slip, by the button that makes them."""
    office.get("classes")
    return next((int(text.split()[-1]) for text in office.buttons if text.startswith("7а:")), 0)


def test_slips_are_printed_once_and_forgotten(computer: Computer, office: OfficeClient) -> None:
    """After the yes no page and no file has their secrets, and nobody lacks one."""
    assert missing(office) == 3
    office.press("7а: make and print 3")
    page = office.url
    seeds = [re.sub(r"\D", "", one) for one in re.findall(r'class="groups">([\d <br>]+)<', office.html)]
    assert (len(seeds), office.html.count("<img")) == (3, 3)
    assert "folded, to the family only" in office.press("Yes")
    assert missing(office) == 0
    assert "<img" not in (office._go("GET", page), office.html)[1]
    kept = b"".join(one.read_bytes() for one in computer.home.rglob("*") if one.is_file())
    assert not [one for one in seeds if one[:6].encode() in kept]


@pytest.mark.slow
def test_the_sheets_are_there_after_the_lock(office: OfficeClient) -> None:
    """While somebody cut them, the office locked itself."""
    office.get("classes")
    office.press("7а: make and print 3")
    office.lock()
    office.press("Yes")
    office.press("Open", passphrase=PASSPHRASE)
    assert "folded, to the family only" in office.press("Yes")
    assert missing(office) == 0


def test_what_did_not_come_out_of_the_printer_is_made_anew(computer: Computer, office: OfficeClient) -> None:
    """The tab was closed, the paper jammed: the secrets are gone, and the class still lacks its slips."""
    office.get("classes")
    office.press("7а: make and print 3")
    office.get("classes")
    office.press("Lock")
    office.press("Open", passphrase=PASSPHRASE)
    assert missing(office) == 3
    office.press("7а: make and print 3")
    office.press("Yes")
    made = [one for one in computer.records() if one.kind == "family_key"]
    assert len({one.fields["key"] for one in made}) == 6
    newest = {number_of(bytes.fromhex(one.fields["key"])) for one in made[3:]}
    assert {one.slip for one in computer.register().pupils.values() if one.class_name == "7а"} == newest


def test_a_slip_that_nobody_opened_is_made_anew_next_year(computer: Computer, office: OfficeClient) -> None:
    """It ended on 31 August. Whose family has opened one keeps it."""
    office.get("classes")
    office.press("7а: make and print 3")
    office.press("Yes")
    home, today = computer.home, now().date()
    first, *others = (one for one in computer.register().pupils.values() if one.class_name == "7а")
    assert not without_slip(home, [first, *others], today)
    (home / OPENED_FILE).write_text(json.dumps([first.slip]))
    assert without_slip(home, [first, *others], today + timedelta(days=366)) == others
