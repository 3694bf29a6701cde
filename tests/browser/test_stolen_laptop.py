"""A school with three computers follows LOST.md after a laptop is stolen, in a real browser."""

from __future__ import annotations

from dataclasses import replace

import pytest

from node.service.file_inventory import REGISTRAR_KEY_FILE
from pledger.workspace.colleagues.exchange import read_colleagues, write_colleagues
from tests.browser.family_steps import checked
from tests.browser.office_window import Sit
from tests.support.clerks import Clerk, sign_marks
from tests.support.operator_commands import say, write_secret
from tests.support.school_staff import joined, meet

pytestmark = pytest.mark.slow

ALYONA = "Сказкина Алёна"


def test_the_honest_marks_end_on_a_green_certificate_and_the_false_ones_are_withdrawn(
    sit: Sit, clerk: Clerk
) -> None:
    laptop, head = joined(clerk, "clerk", "laptop"), joined(clerk, "clerk", "head")
    sign_marks(laptop, "Алгебра", 5, 4)
    meet(laptop, clerk, head)
    write_colleagues(laptop.store, replace(read_colleagues(laptop.store), folder=""))  # out of the building
    sign_marks(laptop, "Химия", 2, 2)
    window = sit(clerk, "en", program="tests.browser.hasty_office")
    browser = window.browser
    window.unlock()

    agency = clerk.agency.directory
    write_secret(agency / REGISTRAR_KEY_FILE, "district registrar", "registrar")
    say("staff", "revoke", laptop.key[:16], "--since", "2026-01-01", "--yes", "--dir", agency)
    browser.wait(lambda: window.open("classes") or "2 lists are suspect" in browser.text)
    window.find(ALYONA)
    window.click("Signed")
    window.click("Suspect records")
    assert browser.accessibility_faults() == []
    window.click("laptop-marks.csv")
    window.click("The list is right: sign it again")
    window.click("Sign")
    window.click("7а, Химия, quarter 1")
    window.click("Withdraw the list")
    window.click("Withdraw the list")

    window.find(ALYONA)
    assert "suspect" not in browser.text
    window.click("Certificate")
    browser.choose("All results and achievements")
    window.click("Next")
    assert checked(browser, str(browser.one("a.main").get_attribute("href"))) == ALYONA
    assert browser.texts(".verdict.good") and "Алгебра" in browser.text and "Химия" not in browser.text
    head.type("outbox", "send")
    meet(head)
    listed = head.type("portfolio", "--all").stdout
    assert listed.count("Алгебра") == 2 and "suspect" not in listed and "Химия" not in listed
