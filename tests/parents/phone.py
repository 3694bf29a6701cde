"""A parent's browser, which presses and reads the family's page in the parent's language."""

import re
from dataclasses import dataclass

from tests import clock
from tests.browser.chromium import TEXT_OF, Browser
from tests.parents.words import Words

PROGRAM_VALUES = re.compile(
    r"\b(NaN|undefined|null|Invalid Date|[a-z]+_[a-z_]+|[0-9a-f]{64})\b|\[object|[{}]"
)
ROWS = """
all("details").forEach((part) => part.querySelector(arguments[0]) && (part.open = true));
return all(arguments[0]).map((row, at) => {
  row.dataset.row = at;
  const data = {...row.dataset, notes: String(row.querySelectorAll(".state").length)};
  return [data, textOf(row), [...row.querySelectorAll(".buttons button")].map(textOf)];
});
"""
"""Unfolds and reads rows, and numbers them so that one can be pressed."""
COUNT_UPDATES = """
const update = refreshInPlace;
window.updates = 0;
refreshInPlace = () => {
  updates += 1;
  return update().finally(() => (updates -= 1));
};
"""
"""A page that returns to the foreground gives no sign of when it is up to date again."""
SCREEN = """
const isBusy = updates || document.querySelector("[aria-busy]") || slips.some((slip) => slip.refreshing);
return !isBusy && [textOf(all("h1")[0]), textOf(document.body), all(".error").map(textOf).join()];
"""
LOADS = "return slips[0].loads"


@dataclass(frozen=True)
class Row:
    data: dict[str, str]
    text: str
    buttons: list[str]


class Phone:
    """Each step waits until the page is at rest, and fails if the page then shows a program's value."""

    def __init__(self, language: str, zone: str) -> None:
        self.say = Words(language)
        self.browser = Browser(language)
        self.browser.resize(360)
        driver = self.browser.driver
        own = driver.current_window_handle
        driver.switch_to.new_window("tab")
        self._tabs = (driver.current_window_handle, own)
        driver.switch_to.window(own)
        driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": zone})
        self.heading = ""
        self.text = ""
        self.error = ""
        self._ahead_s = 0

    def set_clock(self, ahead_s: int) -> None:
        """Put the open page, and all later ones, so far ahead of the tests' clock."""
        self.browser.run(clock.browser_script(ahead_s - self._ahead_s))
        self._ahead_s = ahead_s

    def open_slip(self, address: str) -> None:
        """Open a slip for the first time."""
        with self.browser.beforehand(clock.browser_script(self._ahead_s)):
            self.browser.open(address)
        self.browser.run(COUNT_UPDATES)
        self._read()
        self.press("Open it", "Write these 16 digits on your slip")
        digits = self.browser.one(".digits").text.replace("\n", " ")
        self.press("I have written them down")
        self.browser.type("digits", digits)
        self.press("Open the slip")

    def press(self, button: str, heading: str = "") -> None:
        """Press a button, and check the next heading. Both are given in English."""
        self.click("button", self.say(button), heading)

    def click(self, selector: str, text: str, heading: str = "") -> None:
        self.browser.click(selector, text)
        self._read()
        if heading:
            assert (self.heading, self.error) == (self.say(heading), ""), self.text

    def press_in(self, row: Row, button: str, heading: str) -> None:
        self.click(f"[data-row='{row.data['row']}'] button", self.say(button), heading)

    def press_row(self, row: Row) -> None:
        self.click(f"[data-row='{row.data['row']}']", row.text)

    def choose(self, *labels: str) -> None:
        for label in labels:
            self.browser.choose(label)

    def choose_value(self, value: str) -> None:
        label = f"label:has([value='{value}'])"
        self.browser.click(label, *self.browser.texts(label))

    def rows(self, selector: str) -> list[Row]:
        self.browser.run(TEXT_OF + "all('[data-row]').forEach((row) => delete row.dataset.row)")
        return [Row(*row) for row in self.browser.run(TEXT_OF + ROWS, selector)]

    def come_back(self) -> None:
        """Look at another tab, and return."""
        loads = self.browser.run(LOADS)
        for tab in self._tabs:
            self.browser.driver.switch_to.window(tab)
        self._read_after(loads)

    def go_back(self) -> None:
        """Press the browser's Back."""
        loads = self.browser.run(LOADS)
        self.browser.run("history.back()")
        self._read_after(loads)

    def go_home(self) -> None:
        self.click("header button", "‹ " + self.say("Portfolio"))

    def _read_after(self, loads: int) -> None:
        self.browser.wait(lambda: self.browser.run(LOADS) > loads, "the page asks the node again")
        self._read()

    def _read(self) -> None:
        self.heading, self.text, self.error = self.browser.wait(lambda: self.browser.run(TEXT_OF + SCREEN))
        assert not PROGRAM_VALUES.search(self.text), self.text
