"""A school with three computers follows LOST.md after a laptop is stolen, in a real browser."""

import base64
import os
from dataclasses import replace
from pathlib import Path

import pytest

from node.service.file_inventory import REGISTRAR_KEY_FILE
from pledger.workspace.store.local.colleagues import read_colleagues, write_colleagues
from pledger.workspace.tasks.families.slips import make_certificate
from tests.browser.family_steps import checked
from tests.browser.office_window import OfficeWindow, Sit
from tests.support.clerks import Clerk, live_records, sign_marks
from tests.support.family_slips import slips_of
from tests.support.operator_commands import say, write_secret
from tests.support.pupil_changes import at_work, rename
from tests.support.school_staff import joined, meet
from tests.support.stolen_laptop import NOTHING_LEFT, WARNING, enter_form

pytestmark = pytest.mark.slow

ALYONA, TIKHON = "Сказкина Алёна", "Небывалов Тихон"


def misuse(laptop: Clerk, clerk: Clerk) -> str:
    """Do one thing of each sort with the laptop's key; return the link of a false certificate."""
    sign_marks(laptop, "Алгебра", 5, 2)
    rename(laptop, "7a-01", "Ева Чужая")
    meet(laptop, clerk)
    write_colleagues(laptop.store, replace(read_colleagues(laptop.store), folder=""))  # out of the building
    marks = {
        (one.fields["subject_title"], one.fields["value"]): one
        for one in live_records(laptop, "subject_result")
    }
    laptop.type("correct", marks["Физика", "3"].hash.hex(), "value=5", "--yes")
    laptop.type("withdraw", marks["Физика", "4"].hash.hex(), "--reason=entered_in_error", "--yes")
    with at_work(laptop) as session:
        link = make_certificate(session, session.known_pupil("7a-01"), [marks["История", "4"].hash])
    enter_form(laptop, "7a-01", "dispute", record=marks["История", "4"].hash, reason="wrong_fact")
    enter_form(laptop, "7a-01", "restrict", scope="showing")
    slips_of(laptop, "7a-02")
    return link


def decide(window: OfficeWindow, text: str, button: str, *, untick: str = "") -> None:
    """Press a button below the table that has a text, with all rows ticked but one person's."""
    section = window.browser.driver.find_element("xpath", f"//section[contains(., '{text}')]")
    for box in section.find_elements("xpath", ".//tr//input"):
        if box.is_selected() == str(box.get_attribute("aria-label")).startswith(f"{untick}:"):
            box.click()
    window.go(section.find_element("xpath", f".//button[. = '{button}']").click)


def photograph(window: OfficeWindow, name: str) -> None:
    if folder := os.environ.get("PICTURES"):
        whole = {"captureBeyondViewport": True}
        picture = window.browser.driver.execute_cdp_cmd("Page.captureScreenshot", whole)["data"]
        Path(folder, f"{name}.png").write_bytes(base64.b64decode(picture))


@pytest.mark.long
def test_one_clerk_cleans_up_all_that_the_key_did(sit: Sit, clerk: Clerk) -> None:
    sign_marks(clerk, "Физика", 3, 4)
    sign_marks(clerk, "История", 4)
    laptop, head = joined(clerk, "clerk", "laptop"), joined(clerk, "clerk", "head")
    meet(clerk)
    false_link = misuse(laptop, clerk)
    window = sit(clerk, "en", program="tests.browser.hasty_office")
    browser = window.browser
    window.unlock()

    agency = clerk.agency.directory
    write_secret(agency / REGISTRAR_KEY_FILE, "district registrar", "registrar")
    say("staff", "revoke", laptop.key[:16], "--since", "2026-01-01", "--yes", "--dir", agency)
    browser.wait(lambda: window.open("classes") or "9 things that it did" in browser.text)
    photograph(window, "theft-warning")
    window.click("Signed")
    window.click("Suspect records")
    assert browser.accessibility_faults() == []
    photograph(window, "theft-page")

    decide(window, "Алгебра", "Keep", untick=TIKHON)
    photograph(window, "theft-keep")
    window.click("Sign")
    for text in ("Алгебра", "Corrected", "Withdrawn:"):
        decide(window, text, "Undo")
        window.click("Sign")
    for text in ("Changes of names", "Mark a record as wrong", "Slips"):
        decide(window, text, "Undo")
    decide(window, "Links of certificates", "Done")
    assert NOTHING_LEFT in browser.text
    window.open("classes")
    assert WARNING not in browser.text and "The family says" not in browser.text

    window.find(ALYONA)
    assert "suspect" not in browser.text
    window.click("Certificate")
    browser.choose("All results and achievements")
    window.click("Next")
    assert checked(browser, str(browser.one("a.main").get_attribute("href"))) == ALYONA
    assert browser.texts(".verdict.good") and browser.missing(["Алгебра", "История", "Физика"]) == []
    assert checked(browser, false_link) == "Do not rely on this certificate"
    photograph(window, "theft-link")
    head.type("outbox", "send")
    meet(clerk, head)
    marks = [
        (one.fields["subject_title"], one.fields["value"]) for one in live_records(head, "subject_result")
    ]
    assert sorted(marks) == [("Алгебра", "5"), ("История", "4"), ("Физика", "3"), ("Физика", "4")]
    assert "suspect" not in head.type("portfolio", "--all").stdout
