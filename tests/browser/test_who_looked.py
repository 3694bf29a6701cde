"""A parent sees who looked, what has ended, and what a link's reader sees, at a real node."""

import datetime
from dataclasses import dataclass
from zoneinfo import ZoneInfo

import pytest

from ledger.sentence import Sentence
from pledger.i18n import in_language
from pledger.workspace.tasks.families.slips import encode_name
from tests.browser.chromium import Browser
from tests.browser.family_steps import LOOKED, checked, type_digits
from tests.browser.printouts import printed
from tests.support.clerks import AWARD_FIELDS, RESULTS, Clerk
from tests.support.family_slips import HeldSlip, slips_of
from tests.support.pupil_changes import at_work

pytestmark = pytest.mark.slow

LINKS = "Your links and certificates"
UNLISTED = "The organisation's own staff read their own copies of the records, and that is not listed."


@dataclass(frozen=True)
class Parent:
    browser: Browser
    clerk: Clerk
    slip: HeldSlip
    name: str

    def visit(self) -> None:
        self.browser.open(f"{self.slip.url}/family#{self.slip.seed.hex()}+{encode_name(self.name)}")
        type_digits(self.browser, self.slip.digits, self.name)

    def make_link(self, label: str, choice: str) -> str:
        self.visit()
        self.browser.press("Share or print", "What do you want to show?")
        self.browser.unfold()
        [box] = [
            one for one in self.browser.driver.find_elements("css selector", "label") if choice in one.text
        ]
        box.click()
        self.browser.type("label", label)
        self.browser.press("Make the link", "Your link is ready")
        return self.browser.one(".address").text

    def open_link(self, label: str) -> None:
        self.visit()
        self.browser.press_row(LINKS, LINKS)
        self.browser.press_row(label, label)

    def give_mark(self, subject: str, value: int, *options: str) -> None:
        row = f"7a-01;2024/2025;q1;{subject};ru5;{value};term"
        file = self.clerk.file("late.csv", f"{RESULTS.splitlines()[0]}\n{row}\n")
        self.clerk.type("import", file, "--yes", *options)


@pytest.fixture
def parent(browser: Browser, clerk: Clerk) -> Parent:
    clerk.ask("import", "--yes", clerk.file("marks.csv", RESULTS))
    clerk.type("append", "contest_award", *AWARD_FIELDS, "--pupil", "7a-01")
    with at_work(clerk) as session:
        name = session.known_pupil("7a-01").name
    browser.resize(360)
    return Parent(browser, clerk, slips_of(clerk, "7a-01")[0].open(), name)


def test_a_disabled_link_stays_in_the_list_with_its_visits(browser: Browser, parent: Parent) -> None:
    address = parent.make_link("College", "2024/25")
    for _ in range(2):
        assert checked(browser, address) == parent.name
    parent.open_link("College")
    browser.press("Disable the link", "Disable this link?")
    browser.press("Disable the link", "The link is disabled")
    parent.visit()
    browser.press_row(LINKS, LINKS)
    assert browser.missing(["College", "Disabled by you on", "opened 2 times"]) == []
    parent.visit()
    browser.press_row(LOOKED, LOOKED)
    [look] = browser.texts("[data-look]")
    assert look.startswith("College") and look.endswith("opened 2 times") and UNLISTED in browser.text
    assert browser.phone_faults() == [] and browser.accessibility_faults() == []


@pytest.mark.parametrize("change", [("Физика", 4), ("Алгебра", 3, "--correct")], ids=["late", "corrected"])
def test_a_changed_verdict_is_the_readers_and_says_what_to_do(
    browser: Browser, parent: Parent, change
) -> None:
    parent.give_mark("Химия", 5)
    address = parent.make_link("College", "2024/25")
    parent.give_mark(*change)
    checked(browser, address)
    readers = browser.one(".verdict").text
    assert "not shown" in readers

    parent.open_link("College")
    assert browser.one(".verdict").text == readers
    assert browser.missing(["Recorded or changed since, and not in this link", change[0]]) == []
    assert browser.phone_faults() == []
    browser.press("Make a new link", "What do you want to show?")
    browser.press("Make the link", "Your link is ready")
    checked(browser, browser.one(".address").text)
    assert "not shown" not in browser.text and change[0] in browser.text


def test_an_award_is_listed_by_its_title_and_printed_on_the_sheet(browser: Browser, parent: Parent) -> None:
    address = parent.make_link("", "VSOSH")
    parent.open_link("Link: VSOSH")
    checked(browser, address)
    paper = printed(browser)
    assert len(paper.sheets) == 1 and paper.codes == [address]
    assert all(map(paper.contains, [parent.name, "VSOSH", "To check this sheet", "The holder has printed"]))
    assert not paper.contains("Official stamp")


def test_a_slips_first_opening_has_the_day_of_its_hour(browser: Browser, parent: Parent) -> None:
    """At any instant, one of these zones has another day than UTC."""
    [first] = parent.slip.ask("see")["visits"][:1]
    for zone in ("Pacific/Kiritimati", "Pacific/Pago_Pago"):
        there = datetime.datetime.fromtimestamp(first * 3600, ZoneInfo(zone))
        with browser.in_zone(zone):
            browser.open(f"{parent.slip.url}/family#{parent.slip.seed.hex()}")
            browser.wait_text(f"first opened on {there.day} {there:%B %Y}, between {there:%H:%M} and")


def test_a_first_page_that_stays_in_front_gets_the_news(browser: Browser, parent: Parent) -> None:
    hasty = "const wait = setTimeout; setTimeout = (then, ms) => wait(then, ms === 60000 ? 300 : ms);"
    with browser.beforehand(hasty):
        parent.visit()
    parent.clerk.type("append", "contest_award", "title=Chess", "date=today", "--pupil", "7a-01")
    browser.wait_text("Chess")


def test_the_status_page_shows_what_is_certified_on_a_phone(browser: Browser, clerk: Clerk) -> None:
    browser.resize(360)
    for language, header in (("en", "Certified"), ("ru", in_language(Sentence("Certified"), "ru"))):
        browser.open(f"{clerk.agency.url}/status/{language}")
        [cell] = [one for one in browser.driver.find_elements("css selector", "th") if one.text == header]
        assert cell.rect["x"] + cell.rect["width"] <= 360 and browser.overflow() == 0
