"""One page over several slips, one link over several agencies, and its certificate, at real nodes."""

import datetime
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ledger.records.requests import number_of
from ledger.records.slip import format_seed, slip_key
from ledger.sentence import Sentence
from node.records.family.links import Links
from pledger.i18n import Language, in_language
from tests.browser.chromium import Browser
from tests.browser.county import (
    ABOUT,
    DIGITS,
    NAME,
    TITLES,
    County,
    CountySlip,
    bookmark,
    running_county,
)
from tests.browser.family_steps import (
    DIGITS_ASKED,
    LOOKED,
    SAME_PERSON,
    begin,
    checked,
    show_others,
    type_digits,
    write_down,
)
from tests.browser.firefox import open_firefox
from tests.browser.printouts import printed, read_printout

pytestmark = pytest.mark.slow

PHONE = 360
SCHOOL, CLUB, MUSIC, FORMER = (about.title for about in ABOUT.values())


@pytest.fixture(scope="module")
def county(tmp_path_factory: pytest.TempPathFactory) -> Iterator[County]:
    with running_county(tmp_path_factory.mktemp("county")) as running:
        yield running


@pytest.fixture
def phone(browser: Browser) -> Browser:
    browser.resize(PHONE)
    return browser


def enter(browser: Browser, first: CountySlip, *others: CountySlip) -> None:
    browser.open(bookmark(first, *others))
    type_digits(browser, DIGITS, first.name)
    show_others(browser)
    browser.wait(lambda: "Waiting for" not in browser.text)


def tick_all(browser: Browser) -> None:
    browser.unfold()
    for box in browser.driver.find_elements("css selector", "[name=choice]"):
        box.click()


def make_link(browser: Browser, label: str) -> str:
    """Go from the first page to a link with all records, and return its address."""
    browser.press("Share or print", "What do you want to show?")
    tick_all(browser)
    browser.type("label", label)
    browser.press("Make the link", "Your link is ready")
    return browser.one(".address").text


def confirmed_by(*agencies: str) -> Sentence:
    """Return the first line of a green verdict on the records of several agencies."""
    return Sentence("These records are confirmed by {who}", ", ".join(TITLES[name] for name in agencies))


def verdict(browser: Browser, address: str) -> tuple[str, str]:
    """Open a link; return the colour and the first line of its verdict."""
    assert checked(browser, address) == NAME
    colour = "green" if browser.texts(".verdict.good") else "amber" if browser.texts(".verdict.wait") else ""
    return colour, browser.one(".verdict strong").text


@pytest.mark.parametrize("language", ["en", pytest.param("ru", marks=pytest.mark.long)])
def test_three_slips_become_one_page_one_link_and_one_certificate(
    phone: Browser, county: County, language: Language
) -> None:
    """The club's slip is added by its digits, and the music school's by its link. Each page passes axe."""

    def say(sentence: str, **values: object) -> str:
        return in_language(Sentence(sentence, **values), language)

    def judge() -> None:
        assert phone.accessibility_faults() == [] and phone.overflow() == 0, phone.heading

    def add(slip: CountySlip, typed: str) -> None:
        heard = len(county.heard[slip.agency])
        phone.press(say("Add a slip"), say("Add a slip"))
        phone.type("slip", typed)
        if "#" not in typed:
            phone.one("[name=agency]").send_keys(f"{slip.url}/family")
        phone.choose(NAME)
        phone.press(say("Add it"), say(DIGITS_ASKED))
        assert not any("see" in request for request in county.heard[slip.agency][heard:]), (
            "the page asks first"
        )
        phone.press(say("Use the same digits"), NAME)

    school, club, music = (
        county.slip("council"),
        county.slip("sport"),
        county.slip("music", "Fernleigh Nadia"),
    )
    with phone.speaking(language):
        phone.open(school.address)
        phone.wait_heading(say(DIGITS_ASKED))
        phone.type("digits", DIGITS)
        phone.press(say("Show the records"), NAME)
        add(club, format_seed(club.seed))
        add(music, f"Look: {music.address.replace('#', '%23')}.")
        assert phone.texts(".latest .result") == [say("{count} hours", count=64), "2nd place"]
        assert all(title in phone.text for title in (SCHOOL, CLUB, MUSIC)) and "school-1" not in phone.text
        judge()
        phone.press(say("Share or print"), say("What do you want to show?"))
        assert not phone.texts("[name=choice]:checked") and TITLES["council"] in phone.text
        tick_all(phone)
        judge()
        phone.press(say("Preview what they will see"), NAME)
        assert "Piano, Grade 7" in phone.text
        phone.press(f"‹ {say('Back')}", say("What do you want to show?"))
        phone.run("navigator.share = async (data) => { window.sent = data; }")
        phone.press(say("Make the link"), say("Your link is ready"))
        judge()
        phone.press(say("Copy"))
        phone.wait(lambda: say("Copied") in phone.buttons)
        phone.press(say("Send"))
        [address] = phone.wait(lambda: phone.run("return window.sent && Object.values(window.sent)"))
        assert (phone.one("a[target=_blank]").get_attribute("href") or "").partition("~")[0] == address

        county.wait_certified()
        green = in_language(confirmed_by("council", "sport", "music"), language)
        assert verdict(phone, address) == ("green", green)
        phone.unfold()
        assert say(SAME_PERSON) in phone.text
        judge()
        paper = printed(phone)
    assert (paper.sheets, paper.codes, paper.has_amber) == ([(210, 297)], [address], False)
    expected = (
        NAME,
        SCHOOL,
        CLUB,
        MUSIC,
        "The Duke of Edinburgh’s Award",
        say("All {count} marks", count=36),
    )
    assert [text for text in expected if not paper.contains(text)] == []
    assert not any(
        paper.contains(text) for text in (green, *(slip.seed.hex() for slip in (school, club, music)))
    )
    links = [link for slip in (school, club, music) for link in slip.ask("see")["links"]]
    assert [link["openings"] for link in links] == [1, 0, 0]
    [until] = {link["until"] for link in links}
    assert (datetime.date.fromisoformat(until) + datetime.timedelta(days=1)).day == 1


def test_a_link_is_sent_again_and_ended_everywhere_also_after_new_digits(
    phone: Browser, county: County
) -> None:
    """The page names the part that it could not end, and repeats the request until that node is back."""
    school, club, music = (county.slip(agency) for agency in ("council", "sport", "music"))
    enter(phone, school, club, music)
    address = make_link(phone, "Grandma")
    phone.press("‹ Portfolio", NAME)
    phone.press_row(SCHOOL, SCHOOL)
    phone.press("New digits", "Write these 16 digits on your slip")
    write_down(phone)
    phone.press("Open the slip", NAME)
    phone.press("Your links and certificates", "Your links and certificates")
    assert len(phone.texts("main button")) == 1
    phone.press_row("Grandma", "Grandma")
    assert phone.one(".address").text == address
    phone.press("Disable the link", "Disable this link?")
    with county.stopped("music"):
        phone.press("Disable the link", "The link is not fully disabled yet")
        assert f"may still see the records at {MUSIC}" in phone.text and CLUB not in phone.text
        assert phone.accessibility_faults() == [] and not club.ask("see")["links"]
    phone.wait_heading("The link is disabled")
    phone.wait(lambda: not any(slip.ask("see")["links"] for slip in (club, music)))
    assert checked(phone, address) == "No longer checkable"
    assert phone.complaints(but=["ERR_CONNECTION_REFUSED"]) == []


def test_a_later_visit_finishes_disabling_a_link(phone: Browser, county: County) -> None:
    """The link is disabled from a bookmark that lacks the other slip."""
    school, music = county.slip("council"), county.slip("music")
    enter(phone, school, music)
    address = make_link(phone, "Grandma")
    enter(phone, school)
    phone.press("Your links and certificates", "Your links and certificates")
    phone.press_row("Grandma", "Grandma")
    phone.press("Disable the link", "Disable this link?")
    phone.press("Disable the link", "The link is not fully disabled yet")
    assert "it will go on at your next visit" in phone.text
    assert checked(phone, address) == "No longer checkable" and music.ask("see")["links"]

    phone.open(bookmark(school, music))
    type_digits(phone, DIGITS, NAME)
    assert "Grandma: people who opened it earlier may still see" in phone.text
    phone.press("Open that slip", NAME)
    phone.wait(lambda: "Grandma" not in phone.text)
    phone.wait(lambda: not any(slip.ask("see")["links"] for slip in (school, music)))


def test_a_bookmark_uses_a_second_slip_of_the_same_node_only_after_a_press(
    phone: Browser, county: County
) -> None:
    phone.open(bookmark(county.slip("council"), county.slip("council")))
    type_digits(phone, DIGITS, NAME)
    phone.wait_idle()
    assert phone.run("return slips.map((slip) => Boolean(slip.key))") == [True, False]


def test_a_bookmark_from_before_a_move_contacts_another_node_only_after_a_press(
    phone: Browser, county: County
) -> None:
    school, former, heard = county.slip("council"), county.slip("northmoor"), county.heard["northmoor"]
    heard.clear()
    phone.open(bookmark(school, former))
    type_digits(phone, DIGITS, NAME)
    make_link(phone, "without")
    phone.press("‹ Portfolio", NAME)
    assert heard == [] and "Star Reader" not in phone.text
    phone.press_row(f"Show the records from An organisation of {TITLES['northmoor']}")
    phone.wait_text("Star Reader")
    phone.open(phone.run("return location.href"))
    heard.clear()
    type_digits(phone, DIGITS, NAME)
    phone.wait_idle()
    assert f"Show the records from {FORMER}" in phone.text and heard == []


def test_a_former_school_hears_nothing_until_its_row_is_pressed_and_then_nothing_of_the_others(
    phone: Browser, county: County
) -> None:
    """The child has fled, so the former school has no record of the leaving."""
    school, former, heard = county.slip("council"), county.slip("northmoor"), county.heard["northmoor"]
    heard.clear()
    enter(phone, school)
    phone.press("Add a slip", "Add a slip")
    phone.type("slip", former.address)
    phone.choose(NAME)
    phone.choose("The pupil has left the organisation on this slip")
    phone.press("Add it", NAME)
    phone.open(phone.run("return location.href"))
    type_digits(phone, DIGITS, NAME)
    make_link(phone, "without")
    phone.press("‹ Portfolio", NAME)
    assert heard == []

    phone.press_row(f"An organisation of {TITLES['northmoor']}", DIGITS_ASKED)
    phone.press("Use the same digits", NAME)
    assert "Star Reader" in phone.text
    saved = phone.run("return location.href")
    phone.press("Share or print", "What do you want to show?")
    assert "for your safety, leave this organisation out of the link:" in phone.text
    phone.press("Show nothing", NAME)
    county.wait_certified()
    assert verdict(phone, make_link(phone, "with"))[0] == "green" and FORMER in phone.text
    told, size = " ".join(heard), len(heard)
    others = [agency for agency in TITLES if agency != "northmoor"]
    marks = [
        NAME,
        *(
            text
            for name in others
            for text in (name, TITLES[name], ABOUT[name].title, county.nodes[name].url[7:])
        ),
    ]
    assert (
        [mark for mark in marks if mark in told] == []
        and "Referer" not in told
        and "'Origin': 'null'" in told
    )

    phone.open(saved)
    type_digits(phone, DIGITS, NAME)
    assert f"{FORMER}\nA former organisation." in phone.text and len(heard) == size, (
        "no answer clears the mark"
    )


def link_warnings(browser: Browser) -> list[str]:
    """Return the warnings in the list of links, and go back to the first page."""
    browser.press("Your links and certificates", "Your links and certificates")
    warnings = browser.texts("main .state")
    browser.press("‹ Portfolio", NAME)
    return warnings


def test_a_slip_has_its_printed_number_everywhere(phone: Browser, county: County, tmp_path: Path) -> None:
    school = county.slip("council")
    number = number_of(slip_key(school.seed).public_key)
    enter(phone, school)
    phone.press(LOOKED, LOOKED)
    assert f"Slip {number[:5]} {number[5:]} (this one)" in phone.text
    phone.press("‹ Portfolio", NAME)
    phone.save_to(tmp_path)
    begin(phone, "Download", "Save everything as a file?")
    phone.press("Save the file")
    assert number in phone.saved("records-*.json").name


def test_a_restriction_says_before_and_after_that_it_disables_links(phone: Browser, county: County) -> None:
    enter(phone, county.slip("council"))
    address = make_link(phone, "University")
    phone.press("‹ Portfolio", NAME)
    begin(phone, "Say no", "What do you want to forbid?")
    phone.choose("Do not show the records to anyone outside the organisation")
    phone.press("Continue", "Apply this restriction?")
    assert "are disabled, even those already handed out" in phone.text
    phone.press("Forbid it", "The restriction now applies")
    assert "are disabled, even those already handed out" in phone.text
    phone.press("Back", NAME)
    assert link_warnings(phone) == [
        "A reader sees: No longer checkable",
        "Disabled while the restriction on showing the records applies",
    ]
    with phone.new_tab():
        assert checked(phone, address) == "No longer checkable"
    phone.press("Undo", "Undo this request?")
    phone.press("Undo", "The request is undone")
    with phone.new_tab():
        assert checked(phone, address) == NAME
    phone.press("Back", NAME)
    phone.press(LOOKED, LOOKED)
    [look] = phone.texts("[data-look]")
    assert look.startswith("University") and look.endswith("opened once")
    phone.press("‹ Portfolio", NAME)
    phone.press("Your links and certificates", "Your links and certificates")
    assert "opened once" in phone.text and not phone.texts("main .state")


def test_the_list_of_links_warns_of_what_a_visitor_would_miss(phone: Browser, county: County) -> None:
    music, club = county.slip("music"), county.slip("sport")
    enter(phone, music, club)
    address = make_link(phone, "University")
    county.wait_certified()

    def warnings_beside_readers() -> list[str]:
        title, *reasons = link_warnings(phone)
        with phone.new_tab():
            checked(phone, address)
            assert title == f"A reader sees: {phone.one('.verdict strong').text}"
            assert phone.missing(reasons) == []
        return reasons

    enter(phone, music)
    assert link_warnings(phone) == [f"To check the part at {TITLES['sport']}, open its slip on this page."]
    enter(phone, music, club)
    for slip, action, details in (
        (club, "restrict", {"scope": "showing"}),
        (music, "dispute", {"record": music.records()[0], "reason": "wrong_fact"}),
    ):
        wish = slip.ask(action, details)
        assert warnings_beside_readers()
        slip.ask("withdraw", wish)
        assert link_warnings(phone) == []
    club.ask("end_link", {"key": club.ask("see")["links"][0]["key"]})
    assert warnings_beside_readers() == [f"The records at {TITLES['sport']} are no longer shown."]
    music.ask("erase", {"kinds": ["supplementary_course"], "period": ""})
    assert warnings_beside_readers()


def test_who_looked_is_one_list_for_all_slips(phone: Browser, county: County) -> None:
    music, club = county.slip("music"), county.slip("sport")
    for slip, label in ((music, "Orchestra"), (club, "Team")):
        enter(phone, slip)
        assert checked(phone, make_link(phone, label)) == NAME
    enter(phone, music, club)
    phone.press(LOOKED, LOOKED)
    assert sorted(look.split()[0] for look in phone.texts("[data-look]")) == ["Orchestra", "Team"]


def test_each_missing_thing_turns_the_verdict_amber_on_screen_and_on_paper(
    phone: Browser, county: County
) -> None:
    def assert_amber(address: str, title: str, sentence: str) -> None:
        assert verdict(phone, address) == ("amber", title) and sentence in phone.one(".verdict").text
        paper = printed(phone)
        assert paper.has_amber and paper.contains(sentence) and "confirmed" not in paper.text.lower()

    school, music = county.slip("council"), county.slip("music")
    address = school.check_address(music.part(school))
    county.wait_certified()
    assert verdict(phone, address) == ("green", confirmed_by("council", "music"))
    with county.stopped("music"):
        assert_amber(address, "Only partly checked", f"{TITLES['music']} did not answer")
        enter(phone, school, music)
        assert "did not answer, so its records are missing" in phone.text and "Silver" in phone.text
    cousin = school.check_address(county.slip("sport", "Nina Fernleigh").part(school))
    assert_amber(cousin, "Confirmed, but the names differ", f"Nina Fernleigh ({CLUB})")
    school.ask("dispute", {"record": school.records("subject_result")[0], "reason": "wrong_fact"})
    for link in (school.check_address(), address):  # made after the objection, and before
        assert_amber(link, "Confirmed, but one mark is not shown", "35 of 36 marks")
    assert phone.accessibility_faults() == []
    assert phone.complaints(but=["ERR_CONNECTION_REFUSED"]) == []


def test_a_link_is_amber_until_its_records_are_certified(phone: Browser, county: County) -> None:
    with county.stopped("music", "sport"):
        address = county.slip("council").check_address()
        assert verdict(phone, address) == ("amber", "Confirmed, but not yet certified")
        assert "not yet certified: 40 of 40" in phone.text
    assert verdict(phone, address) == ("green", f"{TITLES['council']} confirms these records")
    phone.unfold()
    assert f"shows the answer of {TITLES['council']}" in phone.text and "check the signatures" in phone.text


def test_the_family_page_says_whose_word_certified_is(phone: Browser, county: County) -> None:
    club = county.slip("sport")
    county.wait_certified()
    enter(phone, club)
    phone.press_row("2nd place")
    phone.wait_text("Certified, according to the server. It says that")


def test_no_family_forges_a_part(phone: Browser, county: County) -> None:
    school, club, music = (county.slip(agency) for agency in ("council", "sport", "music"))
    stranger, twice = county.slip("sport", "Anna Nadia Fernleigh"), club.part(school)
    for refused in (
        ("elsewhere", club.part(school)[1]),
        (club.url, club.part(school)[1]),
        club.part(school, is_part=0),  # a namesake's certificate
        ("music", club.part(school)[1]),
        stranger.part(school, name=NAME),
        stranger.part(school, name=NAME, salt_end=b"Anna "),
    ):
        assert verdict(phone, school.check_address(refused)) == ("amber", "Only partly checked")
        assert "in this link are not shown" in phone.text and "2nd place" not in phone.text
    nested = school.check_address(club.part(school, parts=[music.part(school)]))
    county.wait_certified()
    assert verdict(phone, nested) == ("green", confirmed_by("council", "sport")) and "Piano" not in phone.text
    for forged in (school.check_address(name="Another Child"), school.check_address(twice, twice)):
        assert checked(phone, forged) == "Not confirmed" and "Silver" not in phone.text
    assert phone.complaints(but=["403"]) == []


def test_no_reader_lists_the_part_of_a_namesakes_link(phone: Browser, county: County) -> None:
    """Whoever opens a combined link learns the secrets of its parts."""
    namesake, club = county.slip("council"), county.slip("sport")
    part = club.part(namesake)
    county.wait_certified()
    assert verdict(phone, namesake.check_address(part)) == ("green", confirmed_by("council", "sport"))
    assert verdict(phone, county.slip("council").check_address(part)) == ("amber", "Only partly checked")
    assert "in this link are not shown" in phone.text and "2nd place" not in phone.text


def test_no_family_wins_a_prize_twice_by_two_parts(phone: Browser, county: County) -> None:
    school, club = county.slip("council"), county.slip("sport")
    address = school.check_address(club.part(school), club.part(school))
    assert verdict(phone, address) == ("amber", "Confirmed, but records are repeated")


def test_a_parts_node_speaks_only_for_its_own_agency_and_its_own_part(
    phone: Browser, county: County, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It cannot borrow a title, spoil the count of missing records, or keep the other parts from showing."""
    school, club = county.slip("council"), county.slip("sport")
    address, honest, lies = school.check_address(club.part(school)), Links.answer, dict[str, Any]()

    def answer(links: Links, key: bytes, day: int, own: object) -> dict[str, Any]:
        found = honest(links, key, day, own)
        return found | lies if found["is_part"] else found

    county.wait_certified()
    monkeypatch.setattr(Links, "answer", answer)
    ministry = {"id": "school-1", "title": CLUB, "town": "", "telephone": "", "registered_by": "The Ministry"}
    prize: dict[str, Any] = {
        "kind": "sport_award",
        "period": "2025/2026",
        "fields": {"title": "Cup", "date": "2026-02-14"},
    }
    prize |= {"is_certified": 1}
    lies |= {"about": ministry, "records": [prize, prize | {"kind": "project", "by": ministry}]}
    assert verdict(phone, address) == ("green", confirmed_by("council", "sport"))
    assert f"Registered by {TITLES['sport']}" in phone.text and "Ministry" not in phone.text
    fields = {"subject_title": "Swimming", "term": "t1", "result_type": "term", "value": "9", "scale": "gcse"}
    mark = {"kind": "subject_result", "period": "2025/2026", "fields": fields, "is_certified": 1}
    year = {"period": "2025/2026", "held": 1, "later": 0, "has_gaps": 0}
    lies |= {"records": [mark], "years": [year]}
    assert verdict(phone, address) == ("green", confirmed_by("council", "sport"))
    for lie in (
        {"records": [mark], "years": [year | {"held": 0}]},
        {"records": [mark], "years": [year | {"later": 1}]},
        {"records": [mark], "years": [year, year]},
        {"records": [mark], "years": []},
        {"years": [year | {"held": 2**53}]},
        {"until": "1999-01-01"},
        {"who": "00" * 32},
        {"missing": None},
        {"records": 7},
        {"until": {}},
        {"records": [prize | {"fields": {"title": "Cup", "date": 7}}]},
        {"records": [prize | {"fields": {"title": {}, "date": "2026-02-14"}}]},
    ):
        lies.clear()
        lies |= lie
        assert verdict(phone, address) == ("amber", "Only partly checked"), lie
        assert "in this link are not shown" in phone.text and "Silver" in phone.text


def test_a_link_survives_messengers(phone: Browser, county: County) -> None:
    club = county.slip("sport")
    address = club.check_address()
    page, _, secret = address.partition("#")
    for mangled in (
        f"{page}%23{secret}",
        f"{address}.",
        f"{address}&utm=chat",
        f"{page}/#{secret}",
        f"{page}?a=1#{secret}",
    ):
        assert checked(phone, mangled) == NAME, mangled
    for typed in (f"See {address.upper()})", format_seed(bytes.fromhex(secret))):
        phone.open(page)
        phone.type("code", typed)
        phone.press("Check", NAME)
    phone.open(f"{county.nodes['council'].url}/check")
    phone.type("code", address)
    phone.press("Check", NAME)
    phone.open(f"{club.address}&utm=chat".replace("#", "%23"))
    phone.wait_heading(DIGITS_ASKED)
    assert "%23" not in phone.run("return location.href")
    phone.open(f"{club.url}/chek#{secret}")
    assert phone.heading == "There is no page at this address" and phone.accessibility_faults() == []
    county.wait_certified()
    with phone.speaking("de"):
        assert verdict(phone, address) == ("green", f"{TITLES['sport']} confirms these records")
    assert phone.complaints(but=["404"]) == []


@pytest.mark.long
def test_no_printout_has_the_secret_of_a_slip(phone: Browser, county: County, tmp_path: Path) -> None:
    """Both browsers print the page's address in the margin.

    Firefox shortens it, so a part must not be there.
    """
    school, club = county.slip("council"), county.slip("sport")
    address, link = bookmark(school, club), school.check_address(club.part(school))
    enter(phone, school, club)
    papers = [printed(phone)]
    assert school.seed.hex() in phone.run("return location.href"), "the bookmark is back"
    phone.press("Add a slip", "Add a slip")
    phone.type("slip", club.address)
    papers.append(printed(phone))
    county.wait_certified()
    with open_firefox(tmp_path) as firefox:
        firefox.open(address)
        firefox.wait_text(DIGITS_ASKED)
        firefox.run(f"digits.value = '{DIGITS}'; shown.click()")
        papers.append(read_printout(firefox.print()))
        firefox.run("document.forms[0].requestSubmit()")
        firefox.wait_text("Show the records from")
        firefox.run("document.querySelector('.unasked button').click()")
        firefox.wait_text("2nd place")
        papers.append(read_printout(firefox.print()))
        assert papers[-1].contains("/family") and papers[-1].contains(NAME), "Firefox has printed an address"
        assert school.seed.hex() in firefox.run("location.href")
        firefox.open(link)
        firefox.wait_text(confirmed_by("council", "sport"))
        papers.append(read_printout(firefox.print()))
    assert papers[-1].codes == [link]
    secrets = [DIGITS, *(slip.seed.hex()[:8] for slip in (school, club))]
    assert [secret for secret in secrets for paper in papers if paper.contains(secret)] == []
