"""A family's page in a real browser at a real node, from the printed slip to an undone request."""

import os
from functools import partial
from pathlib import Path

import pytest

from ledger.proofs.saved_file import parse_saved
from ledger.records.slip import share_of
from pledger.client.http_client import HttpClient
from pledger.protocol.messages import fetch_json
from pledger.protocol.resend import RESENT_ALL, Resent, ask_losses
from tests.browser.chromium import Browser
from tests.browser.family_steps import (
    DIGITS_ASKED,
    HOME,
    begin,
    open_first,
    open_subject,
    type_digits,
    undo_all,
    with_slip,
    write_down,
)
from tests.browser.stub_node import FAMILY_PATH
from tests.support.agencies import Nodes, found_agencies
from tests.support.clerks import Clerk, clerk_of
from tests.support.family_slips import slips_of
from tests.support.operator_commands import ask, back_up, founded
from tests.support.pupil_changes import at_work
from tests.support.rest import at_rest

pytestmark = pytest.mark.slow


def marks(browser: Browser) -> set[str]:
    """Return the states that are shown beside the records."""
    return set(browser.texts(".state"))


def choose_first(browser: Browser, button: str, heading: str) -> None:
    """Choose the first answer, and go on."""
    browser.wait(lambda: browser.one("[name=choice]")).click()
    browser.press(button, heading)


@pytest.fixture
def address(nodes: Nodes, tmp_path: Path) -> str:
    """The address in the QR code of a new slip."""
    node, seed = nodes.serve(found_agencies(tmp_path)["district"]), os.urandom(16)
    with_slip(node.agency, seed)
    return f"{node.url}{FAMILY_PATH}#{seed.hex()}"


@pytest.mark.usefixtures("has_curves")
def test_a_family_opens_its_slip_sees_disputes_and_undoes(browser: Browser, address: str) -> None:
    digits = open_first(browser, address)
    assert "Year 7" in browser.text and "Oakfield Community School" in browser.text
    open_subject(browser, "math")
    browser.press("Something here is wrong", "What is wrong with this record?")
    browser.choose("should be 4 (good)")
    browser.press("Report the mistake", "Your objection is recorded")
    browser.press("Back", HOME)
    assert marks(browser) == {"objected to"}
    begin(browser, "Say no", "What do you want to forbid?")
    choose_first(browser, "Continue", "Apply this restriction?")
    browser.press("Forbid it", "The restriction now applies")
    browser.press("Back", HOME)
    undo_all(browser)
    assert [mark.partition(" on ")[0] for mark in marks(browser)] == ["Undone by you"]
    browser.open(address)
    type_digits(browser, digits)


def test_a_family_saves_what_others_can_check(browser: Browser, address: str, tmp_path: Path) -> None:
    browser.save_to(tmp_path)
    open_first(browser, address)
    begin(browser, "Download", "Save everything as a file?")
    browser.press("Save the file", "The file is saved")
    assert "can check each record in the file" in browser.text
    held = parse_saved(browser.saved("records-*.json").read_bytes())
    assert {record.kind for record in held.records.values()} >= {"enrolment", "family_key"}


def test_an_undone_erasure_hides_nothing_and_new_digits_end_the_old_digits(
    browser: Browser, address: str
) -> None:
    old = open_first(browser, address)
    begin(browser, "Erase", "What is to be erased?")
    choose_first(browser, "Continue", "For which year?")
    choose_first(browser, "Continue", "Erase these records?")
    browser.press("Erase", "The records are hidden")
    browser.press("Back", HOME)
    undo_all(browser)
    assert [mark.partition(" on ")[0] for mark in marks(browser)] == ["Undone by you"]
    begin(browser, "New digits", "Write these 16 digits on your slip")
    digits = write_down(browser)
    browser.press("Open the slip", HOME)
    browser.open(address)
    browser.wait_heading(DIGITS_ASKED)
    browser.type("digits", old)
    browser.press("Show the records")
    browser.wait_error("do not match slip")
    browser.type("digits", digits)
    browser.press("Show the records", HOME)
    assert browser.complaints(but=["403"]) == []


def test_after_a_restore_a_family_is_told_and_asks_again(
    browser: Browser, nodes: Nodes, tmp_path: Path
) -> None:
    agency, seed = founded(tmp_path)["district"], os.urandom(16)
    node = nodes.serve(agency)
    with_slip(agency, seed)
    address = f"{node.url}{FAMILY_PATH}#{seed.hex()}"
    digits = open_first(browser, address)
    begin(browser, "Erase", "What is to be erased?")
    choose_first(browser, "Continue", "For which year?")
    choose_first(browser, "Continue", "Erase these records?")
    browser.press("Erase", "The records are hidden")
    restore = back_up(agency, tmp_path / "night")
    node.stop()
    ask(*restore)
    node = nodes.serve(agency)
    at_rest([node])
    browser.open(address)
    type_digits(browser, digits)
    assert (
        "was restored from a copy on" in browser.text and "You can still restrict the records" in browser.text
    )
    assert "Undo" in browser.buttons and "math" not in browser.text
    begin(browser, "Say no", "What do you want to forbid?")
    choose_first(browser, "Continue", "Apply this restriction?")
    browser.press("Forbid it", "The restriction now applies")
    with at_work(clerk_of(agency, tmp_path / "clerk")) as session:
        session.ask(partial(RESENT_ALL.ask, Resent(session.ask(ask_losses).loss)))
    browser.open(address)
    type_digits(browser, digits)
    assert (
        "Please make them again" in browser.text
        and "will not be destroyed unless you ask again" in browser.text
    )
    browser.press("Ask again", "Erase these records?")
    browser.press("Erase", "The records are hidden")
    browser.press("Back", HOME)
    assert "Ask again" not in browser.buttons and "destroyed on" in browser.text


def test_a_family_shares_by_a_number_and_sees_it(browser: Browser, address: str) -> None:
    """The page never shows the number again."""
    open_first(browser, address)
    begin(browser, "Share", "Who may see records?")
    for choice, heading in (
        ("district", "For what purpose?"),
        ("admission", "Which records?"),
        ("Final mark or exam result", "For how long?"),
        ("90 days", "Share these records?"),
    ):
        browser.choose(choice)
        browser.press("Continue", heading)
    browser.press("Share", "Give the recipient this number")
    number = browser.one(".tell").text.partition("\n")[2]
    url = address.partition(FAMILY_PATH)[0]
    with HttpClient(url) as client:
        status = client.run(fetch_json("/v1/status"))
    assert len(share_of(number, bytes.fromhex(status["ledger_id"]), "district")) == 32
    browser.press("Back", HOME)
    begin(browser, "Share", "Who may see records?")
    assert "Shared with" in browser.text and number not in browser.text


@pytest.mark.parametrize("is_former", [False, True])
def test_the_page_says_where_to_bring_a_diploma_but_names_no_former_school(
    browser: Browser, clerk: Clerk, is_former: bool
) -> None:
    """If the child has fled, the school knows of no leaving. A diploma could name her new town."""
    slip = slips_of(clerk, "7a-01")[0].open()
    browser.open(f"{slip.url}/family#{slip.seed.hex()}{'~0f' if is_former else ''}")
    type_digits(browser, slip.digits)
    browser.wait_text("Who keeps these records")
    assert ("Take the diploma to the office of" in browser.text) != is_former
