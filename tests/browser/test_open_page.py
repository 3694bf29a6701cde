"""A family's page that stays open shows what is true now, and says so if it cannot."""

import datetime
import os
from collections.abc import Iterator

import pytest

from ledger.records.family import OPEN_DOMAIN
from ledger.records.slip import family_key
from tests.browser.chromium import Browser
from tests.browser.county import DIGITS, NAME, County, CountySlip, bookmark, running_county
from tests.browser.family_steps import open_portfolio

pytestmark = pytest.mark.slow

BACK = "‹ Portfolio"
FORM = "What do you want to show?"
LINKS = "Your links and certificates"
NOT_UPDATED = "this page could not be updated"


@pytest.fixture(scope="module")
def county(tmp_path_factory: pytest.TempPathFactory) -> Iterator[County]:
    with running_county(tmp_path_factory.mktemp("county")) as running:
        yield running


@pytest.fixture
def slip(county: County, browser: Browser) -> CountySlip:
    """A school's slip, whose first page is open on a phone."""
    made = county.slip("council")
    county.wait_certified()
    browser.resize(360)
    open_portfolio(browser, {"url": made.address, "digits": DIGITS}, NAME)
    return made


def come_back(browser: Browser) -> None:
    """Look at another tab, and return."""
    with browser.new_tab():
        pass


def test_a_form_keeps_what_was_typed_when_the_page_comes_back_to_news(
    browser: Browser, slip: CountySlip
) -> None:
    browser.press("Share or print", FORM)
    browser.click("label:has([value$='2025/2026']) span.soft", "Year 10")
    browser.type("label", "Wrenshire Coll")
    slip.ask("dispute", {"record": slip.record("volunteering"), "reason": "wrong_fact"})
    come_back(browser)
    browser.wait_text("Records that cannot be shown: 1")
    browser.keys("ege")
    assert browser.one("#label").get_property("value") == "Wrenshire College"
    assert browser.one("[value$='2025/2026']").is_selected()


def test_a_screen_follows_its_record(browser: Browser, slip: CountySlip) -> None:
    browser.press(next(text for text in browser.buttons if "Reading Friends" in text), "64 hours")
    assert "objected to" not in browser.text
    slip.ask("dispute", {"record": slip.record("volunteering"), "reason": "wrong_fact"})
    come_back(browser)
    browser.wait(
        lambda: browser.texts("main .note.wait") and "Something here is wrong" not in browser.buttons
    )


def test_a_silent_node_is_named_until_it_answers(county: County, browser: Browser, slip: CountySlip) -> None:
    with county.stopped("council"):
        browser.press("Who looked", "Who looked")
        assert f"Oakfield Community School: {NOT_UPDATED}" in browser.text
    browser.press("Try again")
    browser.wait(lambda: NOT_UPDATED not in browser.text)
    assert browser.complaints(but=["ERR_CONNECTION_REFUSED"]) == []


def test_digits_that_were_changed_elsewhere_close_the_records(browser: Browser, slip: CountySlip) -> None:
    old, new = family_key(slip.seed, DIGITS), family_key(slip.seed, "0" * 16)
    slip.ask("open", {"key": new.public_key, "key_signature": new.sign(OPEN_DOMAIN + old.public_key)})
    browser.press(LINKS, "Which 16 digits did you write on the slip?")
    assert browser.complaints(but=["403"]) == []


def test_a_former_school_hears_nothing_without_a_press(county: County, browser: Browser) -> None:
    address = bookmark(county.slip("council"), county.slip("northmoor")).removesuffix("s") + "fs"
    browser.open(address)
    browser.wait(lambda: browser.driver.find_elements("name", "digits"))
    browser.type("digits", DIGITS)
    browser.press("Show the records", NAME)
    browser.press(next(text for text in browser.buttons if text.startswith("Show the records from")))
    browser.wait_text("Star Reader")
    heard = len(county.heard["northmoor"])
    come_back(browser)
    browser.press("Share or print", FORM)
    browser.press(BACK, NAME)
    assert len(county.heard["northmoor"]) == heard


def test_each_share_names_its_recipient_and_its_end(browser: Browser, slip: CountySlip) -> None:
    today = datetime.datetime.now(datetime.UTC).date()
    ends = {"music": today + datetime.timedelta(30), "sport": today + datetime.timedelta(365)}
    for agency, until in ends.items():
        slip.allow("contest_award", to=agency, purpose="admission", until=until)
    come_back(browser)
    browser.wait(lambda: len(browser.texts("[data-decision=share]")) == 2)
    music, sport = browser.texts("[data-decision=share]")
    music_ends, sport_ends = (f"{until.day} {until:%B %Y}" for until in ends.values())
    assert "Wrenshire Music Service" in music and music_ends in music
    assert "Wrenshire Sport Partnership" in sport and sport_ends in sport
    browser.press("Undo", "Undo this request?")
    assert browser.missing(["Wrenshire Music Service", music_ends]) == []
    browser.press("Undo", "The request is undone")
    browser.press("Back", NAME)
    lasting, stopped = browser.texts("[data-decision=share]")
    assert lasting == sport and "Wrenshire Music Service" in stopped and "Stopped by you on" in stopped


def test_the_preview_is_the_readers_page_and_only_readers_count(browser: Browser, slip: CountySlip) -> None:
    browser.press("Share or print", FORM)
    browser.choose("All results and achievements")
    browser.press("Preview what they will see", NAME)
    previewed = browser.one(".document").text
    assert "All 36 marks" in previewed
    browser.press("‹ Back", FORM)
    browser.press("Make the link", "Your link is ready")
    printing, address = browser.one("a.button").get_attribute("href") or "", browser.one(".address").text
    with browser.new_tab():
        browser.open(printing)
        browser.wait_heading(NAME)
        assert (browser.one(".document").text, browser.driver.current_url) == (previewed, address)
    assert [link["openings"] for link in slip.ask("see")["links"]] == [0]
    with browser.new_tab():
        for opened in (address, f"{address}~{os.urandom(8).hex()}"):
            browser.open(opened)
            browser.wait_heading(NAME)
    browser.wait_text("opened 2 times")
