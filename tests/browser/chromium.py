"""Debian's chromium with its own driver, as a family uses a browser: it reads, presses, types.

Selenium is told both programs, so it never looks for one of its own in the network. Frequent steps go
through chromium's own protocol (CDP), where they cost a fraction of Selenium's commands.
"""

import json
import os
import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

import axe_core_python
import pytest
from selenium import webdriver
from selenium.common.exceptions import NoSuchElementException, StaleElementReferenceException
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.ui import WebDriverWait

from tests import clock

PROGRAMS = ("chromium", "chromedriver")
DEADLINE_S = 30
TABS_MAX = 80
OTHER_HOST = "school.example"
"""Leads to this machine, but is no loopback to the browser."""
NEEDLESS = "WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess,RenderDocument"
"""Features that cost processor time: hidden pages for the address bar, and new processes for new pages."""
FAULTS = """
const numbers = (colour) => colour.match(/[\\d.]+/g).map(Number);
const light = (colour) => numbers(colour).slice(0, 3).map((part) => part / 255)
  .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4))
  .reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0);
const behind = (element) => {
  const colour = getComputedStyle(element).backgroundColor;
  return numbers(colour)[3] === 0 && element.parentElement ? behind(element.parentElement) : colour;
};
const faults = [];
const seen = (element) => element.getClientRects().length > 0;
for (const item of document.querySelectorAll("body *")) {
  if (!seen(item) || ![...item.childNodes].some((node) => node.nodeType === 3 && node.data.trim()))
    continue;
  const [low, high] = [light(getComputedStyle(item).color), light(behind(item))].sort((a, b) => a - b);
  if ((high + 0.05) / (low + 0.05) < 4.5) faults.push("contrast: " + item.textContent);
}
for (const item of document.querySelectorAll("button, input:not(.unseen), textarea, summary")) {
  const {width, height} = item.getBoundingClientRect();
  if (!seen(item)) continue;
  if (Math.min(width, height) < 24) faults.push("small: " + item.outerHTML);
  if (item.matches("input, textarea") && !item.labels.length) faults.push("label: " + item.name);
}
return faults;
"""
"""WCAG 2.2, 1.4.3 (contrast), 2.5.8 (size of a target) and 3.3.2 (labels), measured."""
PHONE_FAULTS = """
const faults = document.body.innerText.match(/\\b(NaN|undefined|null|[a-z]+_[a-z_]+)\\b|\\[object/g) || [];
for (const item of document.querySelectorAll("button, summary, a, label:has(input)")) {
  const {width, height} = item.getBoundingClientRect();
  if (item.checkVisibility() && Math.min(width, height) < 43.5) faults.push("small: " + item.innerText);
}
const texts = document.createTreeWalker(document.querySelector("body"), NodeFilter.SHOW_TEXT);
for (let text; (text = texts.nextNode()); ) {
  if (text.parentElement.closest(".unseen, .address, script")) continue;
  for (const {0: word, index} of text.data.matchAll(/\\p{L}{2,}/gu)) {
    const range = new Range();
    range.setStart(text, index);
    range.setEnd(text, index + word.length);
    if (range.getClientRects().length > 1) faults.push("cut: " + word);
  }
}
return faults;
"""
"""Finds a program's values in the text, targets below 44 pixels, and words that a line's end cuts."""

TEXT_OF = """
const textOf = (element) =>
  (element.checkVisibility() ? element.innerText.replaceAll("\\u00a0", " ").trim() : "");
const all = (selector) => [...document.querySelectorAll(selector)];
"""
"""Reads texts within the page. Selenium would send a request and a long script for each element."""
MIDDLE_OF = """
const element = all(arguments[0]).find((element) => textOf(element) === arguments[1]);
if (!element) return null;
element.scrollIntoView({block: "nearest"});
const {left, top, width, height} = element.getClientRects()[0];
const [x, y] = [left + width / 2, top + height / 2];
return element.contains(document.elementFromPoint(x, y)) && {x, y};
"""
"""Finds the point where the mouse hits an element, unless another element covers it."""
AXE = (Path(axe_core_python.__file__).parent / "axe.min.js").read_text(encoding="utf-8")
AXE_FAULTS = """
return axe.run({resultTypes: ["violations"]}).then(({violations}) =>
  violations.flatMap(({id, nodes}) => nodes.map(({html}) => id + ": " + html)));
"""
IS_REFRESHING = "return typeof slips === 'object' && slips.some((slip) => slip.refreshing && !slip.staleness)"


class Browser:
    """One browser with an empty profile; Russian or English."""

    def __init__(self, language: str = "en", profile: Path | None = None, *, may_save: bool = False) -> None:
        """Start the browser, with its files in ``profile``. ``may_save`` lets it offer to save passwords."""
        program, driver = map(shutil.which, PROGRAMS)
        if program is None or driver is None:
            pytest.skip("no chromium and chromedriver on PATH (Debian: apt install chromium chromium-driver)")
        options = webdriver.ChromeOptions()
        options.binary_location = program
        options.add_argument("--headless=new")
        options.add_argument("--disable-dev-shm-usage")
        options.add_argument(f"--disable-features={NEEDLESS}")
        options.add_argument("--disable-site-isolation-trials")
        if os.getuid() == 0:  # as root chromium starts in no other way
            options.add_argument("--no-sandbox")
        options.add_argument(f"--host-resolver-rules=MAP {OTHER_HOST} 127.0.0.1")
        preferences = {"intl.accept_languages": language, "credentials_enable_service": may_save}
        options.add_experimental_option(
            "prefs", preferences | {"profile.password_manager_leak_detection": False}
        )
        if may_save:
            options.add_experimental_option("excludeSwitches", ["enable-automation"])
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        if profile is not None:
            options.add_argument(f"--user-data-dir={profile}")
        self.driver = webdriver.Chrome(options=options, service=webdriver.ChromeService(driver))
        self._prepare_tab()

    def _prepare_tab(self) -> None:
        script = {"source": clock.browser_script()}
        self.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", script)
        self.resize(1280)

    def allow_script(self, *, is_allowed: bool) -> None:
        """Switch the scripts of pages on or off."""
        self.driver.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": not is_allowed})

    def quit(self) -> None:
        """End the browser."""
        self.driver.quit()

    @contextmanager
    def new_tab(self) -> Iterator[str]:
        """Go on in a new tab, and yield the tab before. At the end, close all other tabs."""
        before = self.driver.current_window_handle
        self.driver.switch_to.new_window("tab")
        self._prepare_tab()
        try:
            yield before
        finally:
            for handle in set(self.driver.window_handles) - {before}:
                self.driver.switch_to.window(handle)
                self.driver.close()
            self.driver.switch_to.window(before)

    def resize(self, width: int, height: int = 800) -> None:
        """Set the window's size in CSS pixels, even below the minimum of a real window."""
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)

    def run(self, script: str, *values: Any) -> Any:
        """Run a function's body in the page, and return its result. A promise is awaited."""
        expression = f"(function () {{ {script}\n}})(...{json.dumps(values)})"
        options = {"expression": expression, "returnByValue": True, "awaitPromise": True}
        answer = self.driver.execute_cdp_cmd("Runtime.evaluate", options)
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def open(self, address: str) -> None:
        """Load a page anew, and wait for its heading."""
        if "#" in address:  # the browser would only move within the open page
            self.driver.get("about:blank")
        self.driver.get(address)
        self.wait(lambda: self.heading)

    @contextmanager
    def beforehand(self, script: str) -> Iterator[None]:
        """Run a script in each page before its own."""
        made = self.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": script})
        try:
            yield
        finally:
            self.driver.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", made)

    def wait[Found](self, found: Callable[[], Found], what: str = "") -> Found:
        """Return the first true value of ``found``."""
        waiting = WebDriverWait(
            self.driver, DEADLINE_S, 0.05, [NoSuchElementException, StaleElementReferenceException]
        )
        return waiting.until(lambda _: found(), what)  # type: ignore[no-any-return]

    def one(self, selector: str) -> WebElement:
        """Return the first element of a CSS selector."""
        return self.driver.find_element(By.CSS_SELECTOR, selector)

    @property
    def heading(self) -> str:
        """The page's heading."""
        return "".join(self.texts("h1")[:1])

    @property
    def text(self) -> str:
        """The visible text of the page."""
        return str(self.one("body").text)

    @property
    def buttons(self) -> list[str]:
        """The texts of the page's buttons."""
        return self.texts("main button, .cover button")

    def texts(self, selector: str) -> list[str]:
        """Return the visible text of each element of a CSS selector."""
        return list(self.run(TEXT_OF + "return all(arguments[0]).map(textOf)", selector))

    def missing(self, texts: Iterable[str]) -> list[str]:
        """Return those of the texts that the page does not show."""
        shown = self.text  # only once: Selenium is slow to read a long page
        return [text for text in texts if text not in shown]

    def click(self, selector: str, text: str) -> None:
        """Click the first visible element of a CSS selector that has this text."""
        is_family_page = self.run("return typeof refresh === 'function'")
        point = self.run(TEXT_OF + MIDDLE_OF, selector, text)
        assert point, f"{text!r} is covered, or none of {self.texts(selector)}"
        for kind in ("mousePressed", "mouseReleased"):
            event = {"type": kind, "button": "left", "clickCount": 1, **point}
            self.driver.execute_cdp_cmd("Input.dispatchMouseEvent", event)
        if is_family_page:  # it asks its nodes before it draws the next screen
            self.wait(lambda: not self.run(IS_REFRESHING), "the nodes' answers")

    def wait_heading(self, heading: str) -> None:
        self.wait(lambda: self.heading == heading, heading)

    def wait_error(self, text: str) -> None:
        self.wait(lambda: text in self.one(".error").text, text)

    def press(self, text: str, heading: str = "") -> None:
        """Press a button once the page is idle, and wait for the page of this heading."""
        self.wait_idle()
        self.click("button", text)
        if heading:
            self.wait_heading(heading)

    def press_row(self, start: str, heading: str = "") -> None:
        """Press the first button whose first line is this text."""
        self.wait_idle()
        self.press(next(text for text in self.buttons if text.partition("\n")[0] == start), heading)

    def wait_idle(self) -> None:
        self.wait(lambda: not self.texts("[aria-busy]"), "the end of the page's work")

    def wait_text(self, text: str) -> None:
        self.wait(lambda: text in self.text, text)

    def speaking(self, language: str) -> AbstractContextManager[None]:
        """Let pages find this language as the browser's, for a while."""
        return self.beforehand(f"Object.defineProperty(navigator, 'language', {{value: '{language}'}})")

    @contextmanager
    def in_zone(self, zone: str) -> Iterator[None]:
        """Let pages find this time zone as the computer's, for a while."""
        self.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": zone})
        try:
            yield
        finally:
            self.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": ""})

    def accessibility_faults(self) -> list[str]:
        """Return what axe-core finds on the page, in light and in dark."""
        self.run(AXE)
        found = list[str]()
        for scheme in ("dark", "light"):
            features = [{"name": "prefers-color-scheme", "value": scheme}]
            self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
            found += self.run(AXE_FAULTS)
        return found

    def choose(self, label: str) -> None:
        """Choose an answer by its label."""
        self.click("label", label)

    def type(self, name: str, text: str) -> None:
        """Put a text into a field in place of the old text, as the keyboard of a phone does."""
        self.run(
            "const [field] = document.getElementsByName(arguments[0]); field.focus(); field.select()", name
        )
        self.driver.execute_cdp_cmd("Input.insertText", {"text": text})

    def keys(self, *keys: str) -> None:
        """Type on the keyboard, wherever the focus is."""
        for key in keys:
            ActionChains(self.driver).send_keys(getattr(Keys, key, key)).perform()

    def tab(self) -> None:
        """Press Tab."""
        event = {"type": "rawKeyDown", "key": "Tab", "windowsVirtualKeyCode": 9}
        self.driver.execute_cdp_cmd("Input.dispatchKeyEvent", event)

    def focused(self) -> str:
        """Return the text or name of the element that has the focus."""
        script = (
            "const active = document.activeElement; return textOf(active) || active.name || active.localName"
        )
        return str(self.run(TEXT_OF + script))

    def reach(self, text: str = "", name: str = "") -> None:
        """Press Tab until the element with this text, or the field with this name, has the focus."""
        for _ in range(TABS_MAX):
            if self.run("return document.activeElement.name") == name if name else self.focused() == text:
                return
            self.tab()
        raise AssertionError(f"the keyboard does not reach {text or name} on this page: {self.text}")

    def complaints(self, but: Sequence[str] = ()) -> list[str]:
        """Return the new messages of the console, except messages with a word of ``but``."""
        said = [str(message["message"]) for message in self.driver.get_log("browser")]  # type: ignore[no-untyped-call]
        return [message for message in said if not any(word in message for word in but)]

    def unfold(self) -> None:
        """Open all folded parts of the page."""
        shut = "details:not([open])"
        self.run(
            "document.querySelectorAll(arguments[0]).forEach((part) => { part.open = true; });"
            "return new Promise((done) => setTimeout(done, 50));",
            shut,
        )

    def save_to(self, folder: Path) -> None:
        """Put downloads into a folder."""
        options = {"behavior": "allow", "downloadPath": str(folder)}
        self._folder = folder
        self.driver.execute_cdp_cmd("Browser.setDownloadBehavior", options)

    def saved(self, pattern: str) -> Path:
        """Wait for the only download whose name matches, and return its path."""
        (path,) = self.wait(lambda: list(self._folder.glob(pattern)), pattern)
        return path

    def faults(self) -> list[str]:
        """Return the page's faults of contrast, target size, labels and visible focus."""
        found = self.run(FAULTS)
        self.tab()
        width = self.run("return parseFloat(getComputedStyle(document.activeElement).outlineWidth)")
        return [*found, *(["the focus is not seen"] if width < 2 else [])]

    def phone_faults(self) -> list[str]:
        """Return what makes the page hard to read or to press on a phone."""
        return [*self.run(PHONE_FAULTS), *(["wider than the window"] if self.overflow() > 0 else [])]

    def overflow(self) -> int:
        """Return by how many pixels the page is wider than its window."""
        return int(self.run("const all = document.documentElement; return all.scrollWidth - all.clientWidth"))
