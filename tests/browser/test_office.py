"""The school office in a real browser, at a real node: by keyboard, without script, and what is left."""

from __future__ import annotations

import http.server
import os
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

import axe_core_python
import pytest

from cli.terminal.options import now
from cli.web.run import ROUTES
from ledger.records.record_types import school_year
from tests.browser.chromium import Browser
from tests.support.agencies import DEADLINE_S, REPOSITORY, Nodes
from tests.support.canaries import found_in
from tests.support.clerks import RESULTS, Clerk, enrolled_clerk, other_marks
from tests.support.office_client import OfficeClient
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

NAMES = ("Сказкина", "Небывалов")
"""Stand in no other file of the computer."""
MARKS = "Ученик;Предмет;Оценка;Телефон\nСказкина Алёна;{0};5;1\nНебывалов Тихон;{0};{1};2\n"
"""Headers that no program has."""
AXE = (Path(axe_core_python.__file__).parent / "axe.min.js").read_text(encoding="utf-8")
LINKED = {
    "class/{class}/{year}/{term}",
    "class/{class}/{year}/{term}/cards",
    "pupils/{pupil}",
    "pupils/{pupil}/record/{record}",
    "pupils/{pupil}/gap/{year}/{term}/{subject}",
    "signed/{list}",
    "signed/{list}/back",
}
"""Some pages that only links of other pages lead to."""
TABS_MAX = 80
PROGRAMS = {"ru": "tests.support.windows", "en": "cli.main"}
"""Schools of Russia have Windows."""


@dataclass
class Session:
    """A clerk's computer: the office as its own process, and a browser."""

    clerk: Clerk
    process: subprocess.Popen[str]
    browser: Browser
    folder: Path
    with_script: bool = True

    @property
    def inside(self) -> str:
        """The address of this run's pages."""
        return "/".join(self.browser.driver.current_url.split("/")[:4])

    def open(self, path: str) -> None:
        self.browser.open(f"{self.inside}/{path}")

    def go(self, press: Callable[[], object]) -> None:
        """Press something, and wait for the page that follows, whatever is under way until then."""
        browser, before = self.browser, self.browser.one("html").id

        def is_there() -> bool:
            if browser.one("html").id == before or not browser.heading:
                return False
            running = browser.driver.find_elements("css selector", "[data-running]")
            if running and not self.with_script:
                browser.driver.find_element("link text", "Refresh").click()
            return not running

        press()
        browser.wait(is_there)

    def choose(self, name: str, text: str) -> None:
        """Choose a file, and take it."""
        path = self.folder / name
        path.write_text(text)
        self.open("import")
        self.browser.one("[type=file]").send_keys(str(path))
        self.go(lambda: self.browser.one("[type=file]").submit())


def start(clerk: Clerk, folder: Path, program: str = "cli.main") -> tuple[subprocess.Popen[str], str]:
    """The office, and the address that opens it once."""
    environment = {**os.environ, "PLEDGER_LANG": "en", "TMPDIR": str(folder), "PYTHONUNBUFFERED": "1"}
    process = subprocess.Popen(
        [sys.executable, "-m", program, "office", "--no-browser", "--home", str(clerk.home)],
        env=environment,
        cwd=REPOSITORY,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stderr is not None
    found = next(one for line in process.stderr if (one := re.search(r"http://\S+", line)))
    return process, found[0]


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk with rights and pupils, whose node runs."""
    return enrolled_clerk(tmp_path, nodes)


@pytest.fixture
def sit(clerk: Clerk, tmp_path: Path) -> Iterator[Callable[..., Session]]:
    """Sit down at the clerk's computer."""
    desks = list[Session]()

    def sat(language: str, **how: bool) -> Session:
        (tmp_path / "temporary").mkdir()
        process, address = start(clerk, tmp_path / "temporary", PROGRAMS[language])
        browser = Browser(language, tmp_path / "profile", **how)
        desks.append(Session(clerk, process, browser, tmp_path, **how))
        browser.open(address)
        return desks[-1]

    yield sat
    for session in desks:
        session.browser.quit()
        session.process.kill()
        session.process.communicate()


def reach(browser: Browser, found: Callable[[], bool]) -> None:
    """Press Tab until what has the focus is what is looked for."""
    for _ in range(TABS_MAX):
        if found():
            return
        browser.keys("TAB")
    raise AssertionError(f"no way by keyboard on this page: {browser.text}")


def press_by_key(session: Session, text: str) -> None:
    """Reach a button or link with the keyboard, and press it."""
    reach(session.browser, lambda: session.browser.focused() == text)
    session.go(lambda: session.browser.keys("ENTER"))


def fill_by_key(browser: Browser, name: str, text: str) -> None:
    """Reach a field with the keyboard, and fill it in."""
    reach(browser, lambda: browser.driver.switch_to.active_element.get_attribute("name") == name)
    browser.driver.switch_to.active_element.send_keys(text)


def test_by_keyboard_a_list_becomes_records_and_leaves_no_name(
    clerk: Clerk, sit: Callable[..., Session]
) -> None:
    """From passphrase to receipt without a mouse, in Russian; then nothing on the disk names a pupil."""
    session = sit("ru")
    browser = session.browser
    fill_by_key(browser, "passphrase", PASSPHRASE)
    session.go(lambda: browser.keys("ENTER"))
    session.choose("marks.csv", MARKS.format("Алгебра", 7))
    for place, word in enumerate(("первая четверть", "2024/2025", "отметки от 2 до 5")):
        fill_by_key(browser, f"answer-{place}", word)
    press_by_key(session, "Дальше")
    assert "✗ 7" in browser.text
    press_by_key(session, "Подписать 1 отметку")
    assert "В реестр внесена 1 запись." in browser.text
    assert clerk.states() == ["accepted", "accepted"]
    assert browser.complaints() == []

    (session.folder / "marks.csv").unlink()
    browser.quit()
    session.process.kill()
    canaries = {name: name for name in NAMES}
    roster = clerk.home.with_name("clerk-roster.csv")
    assert found_in(roster.read_bytes(), canaries) == set(NAMES)
    files = [one for one in session.folder.rglob("*") if one.is_file() and one != roster]
    assert {str(one): found for one in files if (found := found_in(one.read_bytes(), canaries))} == {}
    assert len(files) > 50, "the browser's profile is among them"


def test_without_script_the_next_file_takes_four_clicks_and_the_same_again_adds_nothing(
    clerk: Clerk, sit: Callable[..., Session]
) -> None:
    """A school's old browser may run no script at all: every page works, and a known file is quick."""
    session = sit("en", with_script=False)
    browser = session.browser
    browser.type("passphrase", PASSPHRASE)
    session.go(lambda: browser.press("Open"))
    session.choose("marks.csv", MARKS.format("Алгебра", 4))
    answer(browser, "q1", "2024/2025", "ru5")
    session.go(lambda: browser.press("Next"))
    session.go(lambda: browser.press("Sign 2 marks"))

    session.choose("marks-2.csv", MARKS.format("История", 3))
    answer(browser, "q2", "2024/2025")
    session.go(lambda: browser.press("Next"))
    session.go(lambda: browser.press("Sign 2 marks"))
    assert "2 records stand in the ledger." in browser.text

    session.choose("marks-2.csv", MARKS.format("История", 3))
    answer(browser, "q2", "2024/2025")
    session.go(lambda: browser.press("Next"))
    assert "Everything in this file is recorded already." in browser.text
    assert len(clerk.entries()) == 3


def answer(browser: Browser, *values: str) -> None:
    """Say of a file what it does not say itself."""
    for value in values:
        browser.one(f".asked option[value='{value}']").click()


def test_a_killed_office_loses_nothing_and_doubles_nothing(clerk: Clerk, tmp_path: Path) -> None:
    """kill -9 before the signature, after it, while it is sent: each record stands once or not at all."""
    for number, after_s in enumerate((None, 0.01, 0.1, 0.2, DEADLINE_S)):
        process, address = start(clerk, tmp_path)
        office, marks = OfficeClient(address=address), other_marks(RESULTS, number)
        office.press("Open", passphrase=PASSPHRASE)
        office.get("import")
        assert "Sign 2 marks" in office.press("Next", files={"file": ("marks.csv", marks.encode())})
        if after_s is not None:
            office.press_and_leave("Sign 2 marks", after_s)
        process.kill()
        process.communicate()
        office.close()

        clerk.ask("outbox", "send")
        again = clerk.ask("import", clerk.file("marks.csv", marks), "--yes")
        assert (again["recorded"], again["already_recorded"]) in {(2, 0), (0, 2)}
        records = [one for entry in clerk.entries() for one in entry.records if one.kind == "subject_result"]
        assert len(records) == 2 * (number + 1)
    assert again["already_recorded"] == 2, "the last kill comes after the answer"


def route_of(address: str) -> str:
    """Return the path of the page that an address leads to; "" if it is none of the office."""
    path = "/".join(address.split("#")[0].split("/")[4:])
    found = [
        one.path
        for one in ROUTES
        if one.method == "GET" and re.fullmatch(re.sub(r"{\w+}", "[^/]+", one.path), path)
    ]
    return min(found, key=lambda one: one.count("{"), default="")


def every_page(session: Session) -> Iterator[str]:
    """Open a page of each sort, as links lead from one to the next; yield the path of its route."""
    paths = [one.path for one in ROUTES if one.method == "GET" and "{" not in one.path]
    pages = {path: f"{session.inside}/{path}" for path in sorted(paths)}
    rest = list(pages)
    for path in rest:
        session.browser.open(pages[path])
        for address in session.browser.run("return [...document.links].map((one) => one.href)"):
            if (found := route_of(address)) not in pages:
                pages[found] = address
                rest.append(found)
        yield path


def test_every_page_can_be_read_pressed_and_found_by_everybody(
    clerk: Clerk, sit: Callable[..., Session]
) -> None:
    """axe and our own measures find nothing, and on a telephone's width only tables are wider.

    Links lead from each page to the next: one page of each sort is judged.
    """
    columns, first, _ = RESULTS.replace("2024/2025", school_year(now().date())).splitlines()
    terms = [first.replace("q1", term) for term in ("q1", "q2", "q3", "q4")]
    year = first.replace("q1", "year").replace(";term", ";year")
    clerk.type("import", clerk.file("marks.csv", "\n".join([columns, *terms, year])), "--yes")
    session = sit("ru")
    browser = session.browser
    assert judged(browser) == {}
    browser.type("passphrase", PASSPHRASE)
    session.go(lambda: browser.press("Открыть"))
    judgements = {path: judged(browser) for path in every_page(session)}
    assert {path: faults for path, faults in judgements.items() if faults} == {}
    assert judgements.keys() >= LINKED
    session.choose("marks.csv", MARKS.format("Алгебра", 7))
    assert judged(browser) == {}
    answer(browser, "q1", "2024/2025", "ru5")
    session.go(lambda: browser.press("Дальше"))
    assert judged(browser) == {}


def judged(browser: Browser) -> Mapping[str, object]:
    """What is wrong with the open page."""
    browser.run(AXE)
    found = browser.run(
        "return axe.run().then((all) =>"
        " all.violations.map((one) => [one.id, ...one.nodes.map((at) => at.html)]))"
    )
    faults = browser.faults()
    browser.resize(320)
    wider = browser.overflow()
    browser.resize(1280)
    return {name: one for name, one in {"axe": found, "faults": faults, "wider": wider}.items() if one}


def test_no_server_on_another_port_gets_the_cookie(sit: Callable[..., Session]) -> None:
    """A browser sends cookies to all ports of a computer; ours has the folder's path."""
    session, got = sit("en"), list[str]()

    class Other(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            got.append(str(self.headers))
            self.send_error(404)

        def log_message(self, *_: object) -> None:
            """Say nothing."""

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Other) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        session.browser.driver.get(f"http://127.0.0.1:{server.server_port}/classes")
        server.shutdown()
    assert got and not [one for one in got if "Cookie" in one]
