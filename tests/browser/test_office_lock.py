"""What a real browser still shows once the office is locked, or has ended."""

from __future__ import annotations

import contextlib
import http.server
import threading
from collections.abc import Callable, Iterator

import pytest
from selenium.common.exceptions import WebDriverException

from tests.browser.chromium import Browser
from tests.browser.test_office import Session, start
from tests.browser.test_office import clerk as clerk
from tests.browser.test_office import sit as sit
from tests.support.clerks import Clerk
from tests.support.office_client import OfficeClient
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

NAME = "Сказкина"


@pytest.fixture
def open_session(sit: Callable[..., Session]) -> Callable[..., Session]:
    """Sit down, and type the passphrase."""

    def opened(**how: bool) -> Session:
        session = sit("en", **how)
        unlock(session)
        return session

    return opened


def unlock(session: Session) -> None:
    session.browser.type("passphrase", PASSPHRASE)
    session.go(lambda: session.browser.press("Open"))


def shown_by_back(browser: Browser, times: int) -> str:
    """All that the pages behind the Back button show."""
    shown = ""
    for _ in range(times):
        with contextlib.suppress(WebDriverException):  # nobody answers any more
            browser.driver.back()
        shown += browser.text
    return shown


@pytest.mark.parametrize(
    ("button", "with_script"), [("Lock", False), pytest.param("Quit pledger", True, marks=pytest.mark.long)]
)
def test_back_shows_nothing_of_before(
    open_session: Callable[..., Session], button: str, with_script: bool
) -> None:
    """No name, no mark and no secret of a slip, however far somebody goes back."""
    session = open_session(with_script=with_script)
    browser = session.browser
    session.open("classes")
    session.go(lambda: browser.driver.find_element("link text", "7а").click())
    assert NAME in browser.text
    session.go(lambda: browser.press("Make and print 2 slips"))
    secret = browser.one(".groups").text
    session.go(lambda: browser.driver.find_element("link text", "Settings").click())
    session.go(lambda: browser.press(button))
    shown = shown_by_back(browser, 5)
    assert (NAME in shown, secret[:6] in shown) == (False, False)


def test_a_page_behind_another_site_is_loaded_anew(
    clerk: Clerk, open_session: Callable[..., Session], other_site: str
) -> None:
    """The office was locked while the tab was elsewhere, by a press on its icon."""
    session = open_session()
    session.open("classes")
    session.go(lambda: session.browser.driver.find_element("link text", "7а").click())
    session.browser.driver.get(other_site)
    process, address = start(clerk, session.folder)
    process.communicate()
    OfficeClient(address=address).close()
    assert NAME not in shown_by_back(session.browser, 1)


def test_a_page_that_the_browser_kept_is_loaded_anew(open_session: Callable[..., Session]) -> None:
    """Safari keeps pages for its Back button whatever they say: here its events come from the test."""
    session = open_session()
    event = "dispatchEvent(new PageTransitionEvent(arguments[0], {persisted: true}))"
    session.browser.run(event, "pagehide")
    assert session.browser.text == ""
    session.go(lambda: session.browser.run(event, "pageshow"))
    assert "Classes" in session.browser.text


def test_nobody_types_the_passphrase_once_the_office_has_ended(sit: Callable[..., Session]) -> None:
    """The browser would keep it, and send it to whoever listens there when the page is loaded anew."""
    session = sit("en")
    assert session.browser.heading == "Passphrase"
    session.process.kill()
    session.browser.wait(lambda: not session.browser.driver.find_elements("name", "passphrase"))


def test_a_double_click_on_open_sends_nothing(open_session: Callable[..., Session]) -> None:
    """Its second half may meet the button of the page that comes next, which nobody has read yet."""
    session = open_session()
    browser = session.browser
    session.open("colleagues")
    for name in ("name", "key"):
        browser.type(name, "a visitor's key")
    press = "document.querySelector('main form').requestSubmit()"
    browser.driver.execute_cdp_cmd(
        "Page.addScriptToEvaluateOnNewDocument", {"source": f"addEventListener('load', () => {press})"}
    )
    keep = "const form = document.querySelector('main form'); form.action += '?keep'; form.submit()"
    session.go(lambda: browser.run(keep))
    browser.type("name", "the clerk goes on")
    assert "nothing was done" in browser.text


def test_a_visitor_sees_what_a_check_found_and_the_next_one_does_not(
    clerk: Clerk, sit: Callable[..., Session]
) -> None:
    """The script asks how far the check is before the browser loads what it found."""
    record = next(record for record in clerk.entries()[0].records if record.kind == "enrolment")
    proof = clerk.home.with_name("one.json")
    clerk.type("prove", record.hash.hex()[:16], "-o", proof)
    session = sit("en")
    session.open("check")
    session.browser.one("[name=file]").send_keys(str(proof))
    session.go(lambda: session.browser.press("Check"))
    assert "What the proof shows" in session.browser.text
    session.open("classes")
    assert "What the proof shows" not in shown_by_back(session.browser, 3)


@pytest.fixture
def other_site() -> Iterator[str]:
    """Another program's page on this computer."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/nothing"
        server.shutdown()


def test_every_tab_is_locked_and_what_was_typed_comes_back(open_session: Callable[..., Session]) -> None:
    """A page that was left open would show names to whoever passes by."""
    session = open_session()
    browser, driver = session.browser, session.browser.driver
    session.open("classes")
    session.go(lambda: driver.find_element("link text", "7а").click())
    session.go(lambda: driver.find_element("link text", "Сказкина Алёна").click())
    browser.one("[name=kind] [value=contest_award]").click()
    session.go(lambda: browser.press("Next"))
    browser.type("field-event_code", "VSOSH")
    first = driver.current_window_handle
    inside = session.inside
    driver.switch_to.new_window("tab")
    browser.open(f"{inside}/classes")
    session.go(lambda: browser.press("Lock"))
    driver.switch_to.window(first)
    browser.wait(lambda: browser.heading == "Passphrase")
    assert NAME not in browser.text
    unlock(session)
    assert "nothing was done" in browser.text
    assert browser.one("[name=field-event_code]").get_attribute("value") == "VSOSH"
    driver.switch_to.window(driver.window_handles[-1])
    browser.open(f"{inside}/settings")
    session.go(lambda: browser.press("Quit pledger"))
    driver.switch_to.window(first)
    browser.wait(lambda: NAME not in browser.text)
