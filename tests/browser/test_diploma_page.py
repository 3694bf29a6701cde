"""The page of a diploma's link at its issuer, for the graduate and an employer with a phone."""

import json
import os
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import pytest

from tests.browser.chromium import Browser
from tests.browser.family_steps import checked
from tests.browser.firefox import open_firefox
from tests.browser.printouts import read_printout
from tests.support.agencies import Nodes
from tests.support.licence_issuer import ANA, Issuer, found_issuer

pytestmark = pytest.mark.slow

TITLE = "Diving, and rescue at sea"
PHONE_HEIGHT = 640


@pytest.fixture
def issuer(tmp_path: Path, nodes: Nodes) -> Issuer:
    return found_issuer(tmp_path, nodes)


@pytest.fixture
def link(issuer: Issuer, browser: Browser) -> str:
    """A licence's link, which the browser has opened."""
    address = issuer.link(issuer.license(TITLE, "2099-06-15"))
    browser.resize(360)
    assert checked(browser, address) == ANA
    return address


def test_holder_degree_and_verdict_are_on_the_first_screen(browser: Browser, link: str) -> None:
    if folder := os.environ.get("PICTURES"):
        browser.one("body").screenshot(f"{folder}/diploma-page.png")
    assert browser.texts(".conferred") == [TITLE] and "Issued by Harbour Institute." in browser.text
    bottom = "return document.querySelector(arguments[0]).getBoundingClientRect().bottom"
    assert all(browser.run(bottom, part) < PHONE_HEIGHT for part in ("h1", ".conferred", ".verdict strong"))
    assert browser.texts("header .wordmark") == ["Harbour Institute"] and "15 June 2099" in browser.text
    assert browser.one(".shrunk .diploma").is_displayed()
    browser.unfold()
    assert browser.overflow() == 0 and browser.accessibility_faults() == []


def test_the_file_for_a_wallet_names_the_holder(
    browser: Browser, issuer: Issuer, link: str, tmp_path: Path
) -> None:
    browser.save_to(tmp_path)
    browser.click("summary", "Save for a wallet (Open Badges)")
    assert "the server of Harbour Institute is told the name" in browser.text
    browser.press("Send the name, and save the file")
    file = browser.saved("award.json")
    assert json.loads(file.read_text())["credentialSubject"]["name"] == ANA
    assert ANA in issuer.verdict(file, code=0) and link.partition("#")[2] not in file.read_text()


def test_linkedin_gets_nothing_before_a_press(browser: Browser, link: str) -> None:
    browser.click("summary", "Add to LinkedIn")
    address = urlsplit(browser.one("a.button").get_attribute("href") or "")
    assert address[:3] == ("https", "www.linkedin.com", "/profile/add") and not address.fragment
    assert dict(parse_qsl(address.query)) == {
        "startTask": "CERTIFICATION_NAME",
        "name": TITLE,
        "organizationName": "Harbour Institute",
        "issueYear": "2021",
        "issueMonth": "6",
        "expirationYear": "2099",
        "expirationMonth": "6",
        "certUrl": link,
    }
    fetched = browser.run("return performance.getEntriesByType('resource').map(({name}) => name)")
    assert {urlsplit(name).netloc for name in fetched} == {urlsplit(link).netloc}


def test_firefox_prints_one_sheet_too(issuer: Issuer, tmp_path: Path) -> None:
    link = issuer.link(issuer.license(TITLE, "2099-06-15"))
    with open_firefox(tmp_path) as firefox:
        firefox.open(link)
        firefox.wait_text(TITLE)
        pdf = firefox.print()
    if folder := os.environ.get("PICTURES"):
        Path(folder, "firefox.pdf").write_bytes(pdf)
    paper = read_printout(pdf)
    assert paper.sheets == [(210, 297)] and paper.codes == [link]
    assert all(map(paper.contains, (ANA, TITLE, "This is to certify that", link)))
