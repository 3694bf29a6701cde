"""A slip that was entered wrongly can be corrected or removed."""

from collections.abc import Iterator

import pytest

from ledger.records.slip import format_seed
from tests.browser.chromium import Browser
from tests.browser.county import ABOUT, DIGITS, NAME, County, CountySlip, bookmark, running_county
from tests.browser.family_steps import DIGITS_ASKED, begin, type_digits, write_down

pytestmark = pytest.mark.slow

UNKNOWN = "This slip is not registered"


@pytest.fixture(scope="module")
def county(tmp_path_factory: pytest.TempPathFactory) -> Iterator[County]:
    with running_county(tmp_path_factory.mktemp("county")) as running:
        yield running


@pytest.fixture
def phone(chromium: Browser) -> Iterator[Browser]:
    """The shared browser, whose console may tell of a slip that a node has refused."""
    chromium.resize(360)
    yield chromium
    assert chromium.complaints(but=["403"]) == []


def add_at_wrong_address(phone: Browser, school: CountySlip, club: CountySlip) -> None:
    phone.open(school.address)
    type_digits(phone, DIGITS, NAME)
    phone.press("Add a slip", "Add a slip")
    phone.type("slip", format_seed(club.seed))
    add(phone, school.url, UNKNOWN)


def add(phone: Browser, url: str, heading: str) -> None:
    phone.one(f"[name=agency] [value='{url}/']").click()
    phone.choose(NAME)
    phone.press("Add it", heading)


def test_a_wrong_address_is_corrected_and_no_third_agency_hears_of_the_slip(
    phone: Browser, county: County
) -> None:
    school, club = county.slip("council"), county.slip("music")
    add_at_wrong_address(phone, school, club)
    assert phone.accessibility_faults() == [] and phone.overflow() == 0
    phone.press("Enter the slip again", "Add a slip")
    add(phone, club.url, DIGITS_ASKED)
    phone.press("Use the same digits", NAME)
    assert ABOUT["music"].title in phone.text and phone.run("return slips.length") == 2
    assert county.heard["sport"] == county.heard["northmoor"] == []


def test_a_slip_that_opens_nothing_can_be_removed(phone: Browser, county: County) -> None:
    school, club = county.slip("council"), county.slip("music")
    add_at_wrong_address(phone, school, club)
    phone.press("Remove this slip from the page", NAME)
    assert club.seed.hex() not in phone.run("return location.href")


def test_a_slip_that_is_not_registered_can_be_typed_again(phone: Browser, county: County) -> None:
    school = county.slip("council")
    phone.open(f"{school.url}/family")
    phone.wait_heading("What is printed on your slip?")
    phone.type("slip", format_seed(bytes(16)))
    phone.press("Continue", UNKNOWN)
    phone.press("Enter the slip again", "What is printed on your slip?")
    phone.type("slip", format_seed(school.seed))
    phone.press("Continue", DIGITS_ASKED)


def test_a_club_asks_for_its_digits_after_the_schools_have_changed(phone: Browser, county: County) -> None:
    address = bookmark(county.slip("council"), county.slip("music"))
    phone.open(address)
    type_digits(phone, DIGITS, NAME)
    begin(phone, "New digits", "Write these 16 digits on your slip")
    assert "cross them out: they will not work" in phone.text
    digits = write_down(phone)
    phone.press(phone.buttons[0], NAME)
    phone.open(address)
    type_digits(phone, digits, NAME)
    phone.one(".unasked button").click()
    type_digits(phone, DIGITS, NAME)
    phone.wait_text("Piano, Grade 7")
