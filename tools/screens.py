"""``make screens``: every screen of the families' pages on a phone, drawn onto contact sheets to look at.

``python -m tools.screens FOLDER [LANGUAGE]`` presses every button that it finds, at real nodes, so it needs
no list of screens. It prints what can be measured: overflow, small targets, cut words and internal values.
"""

import io
import os
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from PIL import Image

from cli.samples import pupil as sample_pupil
from cli.samples.countries import AGENCIES, ENGLAND, NOTICE, RUSSIA
from ledger.records.slip import draw_digits
from ledger.schema.kinds_file import default_schema_json
from ledger.sentence import Sentence
from pledger.i18n import LANGUAGES, Language, in_language
from pledger.workspace.tasks.families.forms import countersign, find_waiting
from pledger.workspace.tasks.families.slips import Slip, make_slips
from tests import clock
from tests.browser.chromium import Browser
from tests.browser.family_steps import CLOSE, checked, open_portfolio
from tests.support.agencies import Nodes, found_agencies
from tests.support.clerks import Clerk, at_work, clerk_of, grant
from tests.support.family_slips import HeldSlip
from tests.support.home_folder import empty_backup_folder
from tests.support.programs import program_of
from tests.support.rest import at_rest

WIDTH, HEIGHT = 360, 640
GAP = 16
SHEET_COLUMNS, SHEET_HEIGHT = 5, 1500
PRESSES_MAX = 400
LEFT_ALONE = (
    CLOSE,
    "Back",
    "Leave it as it is",
    "Copy",
    "The pupil has left this organisation",
    "Remove this slip from the page",
)
"""Buttons that lead to no new screen."""
COUNTRIES = {"en": ENGLAND, "ru": RUSSIA}
BUTTONS = """
const buttons = [...document.querySelectorAll("main button, .cover button")];
const nameOf = (button) => {
  const group = button.closest(".won, .tiles, .marks");
  const name = group ? group.className : button.innerText.split("\\n")[0];
  return name.includes(" · ") ? "a record" : name.replace(/\\d+/g, "");
};
"""
"""Finds and names a screen's buttons. Buttons that lead to the same kind of screen get the same name."""
PRESS = """
for (const list of document.querySelectorAll("fieldset")) {
  if (!list.querySelector(":checked")) list.querySelector("input")?.click();
}
buttons.find((button) => nameOf(button) === arguments[0]).click();
"""
"""Gives the first answer to each question, and presses a button."""


@dataclass(frozen=True)
class SampleFamily:
    """The demonstration's pupil at three running nodes, and a phone."""

    browser: Browser
    language: Language
    name: str
    portfolio: dict[str, str]
    clerk: Clerk
    """Of the pupil's school."""

    def say(self, sentence: str) -> str:
        """Return a sentence in the phone's language."""
        return in_language(Sentence(sentence), self.language)

    def enter(self) -> None:
        """Open the first page, with the records of all organisations."""
        open_portfolio(self.browser, self.portfolio, self.name)

    def make_link(self, label: str = "") -> str:
        """Go from the first page to a new link to all records, and return its address."""
        self.browser.press(self.say("Share or print"), self.say("What do you want to show?"))
        self.browser.choose(self.say("All results and achievements"))
        self.browser.type("label", label)
        self.browser.press(self.say("Make the link"), self.say("Your link is ready"))
        return self.browser.one(".address").text

    def further_slip(self) -> Slip:
        """Make the other parent's slip, which a colleague has to confirm."""
        grant(self.clerk.agency, "colleague", about=COUNTRIES[self.language].schools["district"].about)
        colleague = clerk_of(self.clerk.agency, self.clerk.home.with_name("colleague"), "colleague")
        with at_work(self.clerk) as session:
            pupil = session.known_pupil(sample_pupil.LOCAL_ID)
            _, [slip] = make_slips(session, [pupil], holder="guardian", scope="full", with_further=True)
        with at_work(colleague) as session:
            countersign(session, find_waiting(session, slip.entered.number))
        return slip


@contextmanager
def sample_family(folder: Path, language: Language) -> Iterator[SampleFamily]:
    """Record the sample pupil of the language's country, and open her slips."""
    country = COUNTRIES[language]
    pupil = sample_pupil.read_pupil(country.folder)
    titles = {name: school.agency_title for name, school in country.schools.items()}
    digits = draw_digits(os.urandom)
    nodes, browser = Nodes(), Browser(language)
    try:
        schema = default_schema_json(country.name)
        agencies = found_agencies(folder, AGENCIES, record_schema=schema, titles=titles)
        served = [nodes.serve(agency, is_vouched=True) for agency in agencies.values()]
        clerks, slips = {}, []
        for name, agency in agencies.items():
            clerks[name] = clerk_of(agency, folder / f"{name}-clerk")
            grant(agency, "clerk", about=country.schools[name].about)
            sample_pupil.record_years(program_of(clerks[name]), pupil, name, NOTICE)
            with at_work(clerks[name]) as session:
                slips.append(sample_pupil.open_slip(session, digits))
        at_rest(served)
        browser.resize(WIDTH, HEIGHT)
        browser.driver.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.save_to(folder)
        portfolio = {"url": sample_pupil.address_of(slips), "digits": digits}
        yield SampleFamily(browser, language, pupil["name"], portfolio, clerks["district"])
    finally:
        browser.quit()
        nodes.end()


def screenshot(browser: Browser) -> Image.Image:
    """Return what the window shows."""
    return Image.open(io.BytesIO(browser.driver.get_screenshot_as_png()))


def side_by_side(columns: Sequence[Sequence[Image.Image]]) -> Image.Image:
    """Return one picture with these columns of screens."""
    height = max(sum(screen.height + GAP for screen in column) for column in columns)
    sheet = Image.new("RGB", (len(columns) * (WIDTH + GAP) + GAP, height + GAP), "lightgrey")
    for place, column in enumerate(columns):
        top = GAP
        for screen in column:
            sheet.paste(screen, (GAP + place * (WIDTH + GAP), top))
            top += screen.height + GAP
    return sheet


@dataclass
class Album:
    """The screens that a family has come to, in columns that fit a sheet."""

    family: SampleFamily
    columns: list[list[Image.Image]] = field(default_factory=lambda: [[]])
    faults: set[str] = field(default_factory=set)

    def add(self, height: int = 0) -> None:
        """Add the open page, whole unless a height is given, and note its faults."""
        browser = self.family.browser
        browser.wait_idle()
        self.faults.update(f"{browser.heading}: {fault}" for fault in browser.phone_faults())
        browser.resize(WIDTH, height or int(browser.run("return document.body.scrollHeight")))
        page = screenshot(browser)
        browser.resize(WIDTH, HEIGHT)
        for top in range(0, page.height, SHEET_HEIGHT):
            piece = page.crop((0, top, WIDTH, min(page.height, top + SHEET_HEIGHT)))
            if sum(screen.height for screen in self.columns[-1]) + piece.height > SHEET_HEIGHT:
                self.columns.append([])
            self.columns[-1].append(piece)

    def walk(self) -> None:
        """Press each button once, from the open page on, and add each new screen."""
        browser, start = self.family.browser, self._screen()
        left_alone = set(map(self.family.say, LEFT_ALONE))
        rights = browser.texts("#rights + ul button")  # they come last, because they hide the other screens
        seen, pressed, way = {start}, set[tuple[str, str]](), list[tuple[str, str]]()
        for _ in range(PRESSES_MAX):
            screen = self._screen()
            if (state := screen + "".join(browser.texts(".error"))) not in seen:
                seen.add(state)
                self.add()
            del way[[*(earlier for earlier, _ in way), screen].index(screen) :]
            names = [name for name in self._buttons() if screen == start or name not in rights]
            new = [name for name in names if name not in left_alone and (screen, name) not in pressed]
            if len(new) > 1:
                pressed.difference_update(way)  # so that the walk comes here again
            if new:
                way.append((screen, new[0]))
                pressed.add(way[-1])
                browser.run(BUTTONS + PRESS, new[0])
            elif screen == start:
                return
            else:
                browser.run("return new Promise((done) => { onpopstate = () => done(); history.back(); })")
        raise AssertionError(f"the walk does not end: {way}")

    def _screen(self) -> str:
        """Wait for the screen, and return its name."""
        self.family.browser.wait_idle()
        return " ".join(self.family.browser.texts(".over, h1, main h1 + .soft"))

    def _buttons(self) -> list[str]:
        self.family.browser.unfold()
        return list(dict.fromkeys(self.family.browser.run(BUTTONS + "return buttons.map(nameOf)")))

    def save(self, folder: Path) -> None:
        """Write the sheets."""
        for number, at in enumerate(range(0, len(self.columns), SHEET_COLUMNS), 1):
            sheet = side_by_side(self.columns[at : at + SHEET_COLUMNS])
            sheet.save(folder / f"{self.family.language}-{number}.png")


def collect(album: Album) -> None:
    """Add the screens of a reader, of a new slip, and of a parent whose partner has asked for an erasure."""
    family, browser = album.family, album.family.browser
    family.enter()
    album.add(HEIGHT)
    link = family.make_link()
    for address in (link.partition("#")[0], link.partition("#")[0] + "#" + "0" * 32, link):
        checked(browser, address)
        album.add()
    browser.unfold()
    album.add(HEIGHT)
    other = family.further_slip()
    for address in (other.link.partition("#")[0], other.link):
        checked(browser, address)
        album.add()
    HeldSlip(family.clerk.agency.url, other.seed).open().ask("erase", {"kinds": ["project"], "period": ""})
    checked(browser, other.link)
    album.add()
    family.enter()
    album.add(HEIGHT)
    browser.run("document.querySelectorAll('.years details')[1].open = true")
    album.add()
    album.walk()
    family.enter()
    album.add()


def main(folder: str, *languages: str) -> None:
    """Write the sheets of these languages, or of both. Exit with the faults, if there are any."""
    Path(folder).mkdir(parents=True, exist_ok=True)
    faults = set[str]()
    for language in (code for code in LANGUAGES if code in languages or not languages):
        with (
            empty_backup_folder(),
            tempfile.TemporaryDirectory() as scratch,
            sample_family(Path(scratch), language) as family,
        ):
            album = Album(family)
            try:
                collect(album)
            finally:
                album.save(Path(folder))
            faults |= album.faults
    sys.exit("\n".join(sorted(faults)) or 0)


if __name__ == "__main__":
    clock.start()
    main(*sys.argv[1:])
