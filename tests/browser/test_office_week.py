"""A school's week in a real browser: each errand by keyboard, in Russian, and in English without scripts."""

from __future__ import annotations

import base64
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from cli.i18n import Language, in_language
from cli.spoken import texts
from cli.terminal.options import now
from ledger.sentence import Sentence
from tests.browser.chromium import Browser
from tests.browser.test_office import Session, start
from tests.support.agencies import Nodes, found_agencies
from tests.support.clerks import Clerk, clerk_of, grant
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

TABS_MAX = 150
ALENA, TIHON, VARVARA = "Сказкина Алёна Баюновна", "Небывалов Тихон Иванович", "Выдумкина Варвара Олеговна"
NEW = "Лужайкин Савва Ильич"


def year() -> str:
    """Return the school year of today."""
    first = now().year - (now().month < 9)
    return f"{first}/{first + 1}"


def marks(term: str, *rows: tuple[str, str, str]) -> str:
    """Return a list of marks as a school's program writes it."""
    lines = [f"{name};7а;{subject};{term};{year()};{mark}" for name, subject, mark in rows]
    return "\n".join(["Ученик;Класс;Предмет;Период;Учебный год;Итоговая отметка", *lines]) + "\n"


@dataclass
class Hands:
    """Somebody who uses the keyboard alone."""

    session: Session
    language: Language

    def say(self, sentence: str, *values: object, **named: object) -> str:
        """Return what the page calls it."""
        return in_language(Sentence(sentence, *values, **named), self.language)

    def reach(self, is_there: Callable[[], bool], what: str) -> None:
        for _ in range(TABS_MAX):
            if is_there():
                return
            self.session.browser.keys("TAB")
        raise AssertionError(f"no way by keyboard to {what} on this page: {self.session.browser.text}")

    def press(self, text: str) -> str:
        """Press a button or link that is called so, and return what the next page says."""
        self.reach(lambda: self.session.browser.focused() == text, text)
        self.session.go(lambda: self.session.browser.keys("ENTER"))
        return self.session.browser.text

    def unfold(self, text: str) -> None:
        """Open what is folded away."""
        self.reach(lambda: self.session.browser.focused() == text, text)
        self.session.browser.keys("ENTER")

    def fill(self, name: str, value: str) -> None:
        """Type into a field, or choose in a list."""
        browser = self.session.browser
        self.reach(lambda: browser.driver.switch_to.active_element.get_attribute("name") == name, name)
        field = browser.driver.switch_to.active_element
        if field.tag_name != "select":
            field.send_keys(value)
            return
        browser.keys("HOME")
        for _ in field.find_elements("tag name", "option"):
            if browser.run("return arguments[0].selectedOptions[0].text", field) == value:
                return
            browser.keys("ARROW_DOWN")
        raise AssertionError(f"{name} has no {value}")

    def choose(self, name: str, value: str) -> None:
        """Choose one of some answers, by the arrows."""
        browser = self.session.browser

        def active(attribute: str) -> str | None:
            return browser.driver.switch_to.active_element.get_attribute(attribute)

        self.reach(lambda: active("name") == name, name)
        browser.keys("SPACE")
        for _ in range(12):
            if active("value") == value:
                return
            browser.keys("ARROW_DOWN")
        raise AssertionError(f"{name} has no {value}")

    def find(self, typed: str) -> str:
        self.fill("typed", typed)
        self.session.go(lambda: self.session.browser.keys("ENTER"))
        return self.session.browser.text

    def sheets(self) -> int:
        """Return how many sheets of paper the open page takes."""
        options = {"preferCSSPageSize": True, "printBackground": True}
        made = self.session.browser.driver.execute_cdp_cmd("Page.printToPDF", options)
        return len(re.findall(rb"/Type\s*/Page\b", base64.b64decode(made["data"])))


@pytest.fixture
def clerks(tmp_path: Path, nodes: Nodes) -> tuple[Clerk, Clerk]:
    """A clerk with a class and its marks, and a colleague who begins."""
    agency = found_agencies(tmp_path / "agencies")["district"]
    nodes.serve(agency)
    grant(agency, "clerk", "colleague")
    clerk, colleague = (clerk_of(agency, tmp_path / name, name) for name in ("clerk", "colleague"))
    roster = "\n".join(["Фамилия Имя Отчество;Класс", *(f"{name};7а" for name in (ALENA, TIHON, VARVARA))])
    notice = ("--notice-hash", "ab" * 32, "--shown-on", f"{year()[:4]}-09-01")
    clerk.type("import", clerk.file("class.csv", roster), "--yes", *notice)
    everybody = [
        (name, subject, "4") for subject in ("Алгебра", "Физика") for name in (ALENA, TIHON, VARVARA)
    ]
    files = {
        "first.csv": marks("1 четверть", *everybody),
        "third.csv": marks("3 четверть", (ALENA, "Алгебра", "5"), (TIHON, "Алгебра", "3")),
        "wrong.csv": marks("4 четверть", (ALENA, "Физика", "2")),
    }
    for name, text in files.items():
        clerk.type("import", clerk.file(name, text), "--yes", "--set", "scale=ru5")
    return clerk, colleague


@pytest.fixture
def sit(tmp_path: Path) -> Iterator[Callable[..., Hands]]:
    """Sit down at a clerk's computer."""
    desks = list[Session]()

    def sat(clerk: Clerk, language: Language, *, with_script: bool) -> Hands:
        folder = tmp_path / f"temporary {clerk.name}"
        folder.mkdir()
        process, address = start(clerk, folder)
        browser = Browser(language, with_script=with_script)
        desks.append(Session(clerk, process, browser, folder, with_script))
        browser.open(address)
        hands = Hands(desks[-1], language)
        hands.fill("passphrase", PASSPHRASE)
        desks[-1].go(lambda: browser.keys("ENTER"))
        return hands

    yield sat
    for session in desks:
        session.browser.quit()
        session.process.kill()
        session.process.communicate()


@pytest.mark.parametrize(
    ("language", "with_script"), [("ru", True), pytest.param("en", False, marks=pytest.mark.long)]
)
def test_the_errands_of_a_week(
    clerks: tuple[Clerk, Clerk],
    sit: Callable[..., Hands],
    language: Language,
    with_script: bool,
) -> None:
    """What is missing, a new pupil, wrong marks and lists, a freed pupil, a report card, a lost slip."""
    hands = sit(clerks[0], language, with_script=with_script)
    say, press, browser = hands.say, hands.press, hands.session.browser

    # What is missing, and from whom
    press(say("Classes"))
    press(say("quarter {number}", "3"))
    assert "Физика, " + say("{count} mark", count=1, plural="{count} marks") in browser.text

    # A new pupil, who gets a slip
    press(say("Add a pupil"))
    hands.fill("name", NEW)
    hands.fill("class", "7а")
    press(say("Check it"))
    assert NEW in press(say("Sign"))

    # Yesterday's list belongs to another term
    press(say("Signed"))
    press("clerk-third.csv")
    hands.unfold(say("Something is wrong in the whole list"))
    hands.fill("field-term", spoken(language, "q2"))
    press(say("Correct it", count=2, plural="Correct all {count}"))
    press(say("Sign"))
    assert spoken(language, "q2") in browser.text

    # A list that must not be there
    press(say("Signed"))
    press("clerk-wrong.csv")
    again = say("Take it back", count=1, plural="Take all {count} back")
    press(again)
    assert say("The list is taken back.") in press(again)

    # One mark is wrong
    hands.find("сказ")
    press("5")
    hands.choose("wrong", "value")
    hands.fill("value", "3")
    press(say("Check it"))
    assert say("Recorded.") in press(say("Sign"))

    # A pupil who is freed from a subject
    press(say("Classes"))
    press(say("quarter {number}", "2"))
    press("7а")
    press("?")
    hands.choose("said", "year")
    press(say("Next"))
    assert browser.text.count("?") < 3

    # Everything about a child on paper: one sheet; of the class as many as it has pupils
    hands.find("сказ")
    assert hands.sheets() == 1
    press(say("Class {name}", "7а"))
    press(say("Report cards of all"))
    assert hands.sheets() == 4

    # A lost slip ends before there is a new one
    hands.find("небыв")
    press(say("Make the family's slip"))
    press(say("Yes"))
    press(say("Slip: lost, or one more"))
    hands.choose("happened", "lost")
    press(say("Next"))
    press(say("Yes"))
    assert TIHON in browser.text


def spoken(language: Language, term: str) -> str:
    """Return what forms call a term."""
    return in_language(Sentence(texts()["word"]["term"][term]), language)


@pytest.mark.parametrize("language", ["ru", pytest.param("en", marks=pytest.mark.long)])
def test_a_colleague_goes_on_and_gives_it_back_after_a_lost_key(
    clerks: tuple[Clerk, Clerk], sit: Callable[..., Hands], language: Language, tmp_path: Path
) -> None:
    """Through a folder that both computers see; then a clerk with a new key gets all of it."""
    first, second = (sit(clerk, language, with_script=True) for clerk in clerks)
    say, folder = first.say, tmp_path / "drive"
    folder.mkdir()
    assert say("Has somebody of your school worked with pledger before?") in second.session.browser.text
    second.press(say("Take over from a colleague"))
    first.press(say("Add a colleague"))
    for hands, other in ((first, clerks[1]), (second, clerks[0])):
        hands.fill("name", other.name)
        hands.fill("key", other.key)
        hands.press(say("Add"))
        hands.fill("folder", str(folder))
        hands.press(say("Save"))
    second.press(say("Classes"))
    second.press("7а")
    second.find("сказ")
    second.press("4")
    second.choose("wrong", "value")
    second.fill("value", "5")
    second.press(say("Check it"))
    assert say("Recorded.") in second.press(say("Sign"))

    grant(clerks[0].agency, "new")
    new = clerk_of(clerks[0].agency, tmp_path / "new", "new")
    second.session.open("colleagues")
    second.unfold(say("Add a colleague"))
    second.fill("name", "new")
    second.fill("key", new.key)
    second.press(say("Add"))
    third = sit(new, language, with_script=True)
    third.press(say("Take over from a colleague"))
    third.fill("name", "colleague")
    third.fill("key", clerks[1].key)
    third.press(say("Add"))
    third.fill("folder", str(folder))
    third.press(say("Save"))
    assert "5" in third.find("сказ"), "the correction too"
