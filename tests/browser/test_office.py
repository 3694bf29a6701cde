"""The school office in a real browser at a real node: by keyboard, without scripts, and after kill -9."""

from collections.abc import Mapping
from pathlib import Path

import axe_core_python
import pytest

from cli.terminal.options import now
from ledger.schema.record_types import school_year
from tests.browser.chromium import Browser
from tests.browser.office_window import Sit, every_page, start_office
from tests.support.agencies import DEADLINE_S, Nodes, found_agencies
from tests.support.canaries import found_in
from tests.support.clerks import RESULTS, Clerk, other_marks
from tests.support.lone_school import VERA, lone_school
from tests.support.office_client import OfficeClient
from tests.support.ports import free_ports
from tests.support.staff_workspace import PASSPHRASE
from tests.support.web_pages import WebPages

pytestmark = pytest.mark.slow

NAMES = ("Сказкина", "Небывалов")
"""Stand in no other file of the computer."""
MARKS = "Ученик;Предмет;Оценка;Телефон\nСказкина Алёна;{0};5;5501\nНебывалов Тихон;{0};{1};5502\n"
"""Headers that no program has."""
AXE = (Path(axe_core_python.__file__).parent / "axe.min.js").read_text(encoding="utf-8")
VIOLATIONS = """
const options = Object.assign({resultTypes: ["violations"]}, arguments[0] && {runOnly: arguments[0]});
return axe.run(options).then((all) =>
  all.violations.map((fault) => [fault.id, ...fault.nodes.map((node) => node.html)]));
"""
"""Runs all rules of axe, or the named rules. In the dark only colours differ."""
LINKED = {
    "class/{class}/{year}/{term}",
    "class/{class}/{year}/{term}/cards",
    "pupils/{pupil}",
    "pupils/{pupil}/years",
    "pupils/{pupil}/record/{record}",
    "pupils/{pupil}/gap/{year}/{term}/{subject}",
    "signed/{list}",
    "signed/{list}/back",
}
"""Some pages that only links of other pages lead to."""


def test_the_import_page_suggests_for_the_chosen_kind_and_colours_its_question(
    clerk: Clerk, sit: Sit
) -> None:
    window = sit(clerk, "en")
    browser = window.browser
    window.unlock()
    window.choose_file("year.csv", "Name,Year,Subject,Mark\nСказкина Алёна,7,Алгебра,5\n")
    for kind, meaning in (("contest_award", "Subject or event"), ("subject_result", "Subject")):
        window.go(browser.one(f"#kind [value={kind}]").click)
        assert browser.one("thead th:nth-child(4) > small").text == f"suggested: {meaning}"
        assert browser.run("return document.activeElement.innerText") == "The columns"
        window.unfold("All answers and settings")
    window.click("Accept the suggestions")
    assert browser.run("return [...document.querySelectorAll('td.ask')].map((cell) => cell.innerText)") == [
        "7"
    ]


def test_by_keyboard_a_list_becomes_records_and_leaves_no_name(clerk: Clerk, sit: Sit) -> None:
    """Afterwards no file on the disk names a pupil."""
    window = sit(clerk, "ru")
    browser = window.browser
    window.unlock()
    window.choose_file("marks.csv", MARKS.format("Алгебра", 7))
    window.fill("kind", "Итоговые отметки, как в табеле")
    window.go(lambda: browser.keys("TAB"))
    window.press("Принять предложенное")
    for name, word in (("school_year", "2024/2025"), ("term", "1 четверть"), ("scale", "отметки от 2 до 5")):
        browser.reach(name=name)
        browser.driver.switch_to.active_element.send_keys(word)
    window.press("Дальше")
    assert "✗ 7" in browser.text
    window.press("Подписать 1 отметку")
    assert "В реестр внесена 1 запись." in browser.text
    assert clerk.states() == ["accepted", "accepted"]
    assert browser.complaints() == []

    (window.folder / "marks.csv").unlink()
    browser.quit()
    window.process.kill()
    canaries = {name: name for name in NAMES}
    roster = clerk.home.with_name("clerk-roster.csv")
    assert found_in(roster.read_bytes(), canaries) == set(NAMES)
    files = [path for path in clerk.folder.rglob("*") if path.is_file() and path != roster]
    assert {str(path): found for path in files if (found := found_in(path.read_bytes(), canaries))} == {}
    assert len(files) > 50, "the browser's profile is among them"


def test_without_script_the_next_file_takes_four_clicks_and_the_same_again_adds_nothing(
    clerk: Clerk, sit: Sit
) -> None:
    """A school's old browser may run no scripts."""
    window = sit(clerk, "en", with_script=False)
    browser = window.browser
    window.unlock()
    window.choose_file("marks.csv", MARKS.format("Алгебра", 4))
    answer(browser, "subject_result")
    window.click("Next")
    window.click("Accept the suggestions")
    answer(browser, "q1", "2024/2025", "ru5")
    window.click("Next")
    window.click("Sign 2 marks")

    window.choose_file("marks-2.csv", MARKS.format("История", 3))
    answer(browser, "q2", "2024/2025")
    window.click("Next")
    window.click("Sign 2 marks")
    assert "2 records are now in the ledger." in browser.text

    window.choose_file("marks-2.csv", MARKS.format("История", 3))
    answer(browser, "q2", "2024/2025")
    window.click("Next")
    assert "Everything in this file is recorded already." in browser.text
    assert len(clerk.entries()) == 3


def answer(browser: Browser, *values: str) -> None:
    """Choose values in the open question about a file."""
    for value in values:
        browser.one(f".question option[value='{value}']").click()


def test_a_killed_office_loses_nothing_and_doubles_nothing(clerk: Clerk, tmp_path: Path) -> None:
    """The office is killed before the signature, after it, and while it sends."""
    for number, after_s in enumerate((None, 0.01, 0.1, 0.2, DEADLINE_S)):
        process, address = start_office(clerk, tmp_path)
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
        records = [record for record in clerk.records() if record.kind == "subject_result"]
        assert len(records) == 2 * (number + 1)
    assert again["already_recorded"] == 2, "the last kill comes after the answer"


@pytest.mark.long
def test_every_page_can_be_read_pressed_and_found_by_everybody(clerk: Clerk, sit: Sit) -> None:
    """A page of each sort passes axe and our own measures, and fits a telephone."""
    columns, first, _ = RESULTS.replace("2024/2025", school_year(now().date())).splitlines()
    terms = [first.replace("q1", term) for term in ("q1", "q2", "q3", "q4")]
    year = first.replace("q1", "year").replace(";term", ";year")
    clerk.type("import", clerk.file("marks.csv", "\n".join([columns, *terms, year])), "--yes")
    window = sit(clerk, "ru")
    browser = window.browser
    assert judged(browser) == {}
    window.unlock()
    judgements, titles = dict[str, object](), dict[str, str]()
    for path in every_page(window):
        judgements[path], titles[browser.heading] = judged(browser), browser.driver.title
    assert len(set(titles.values())) > 15 and not [title for title in titles.values() if NAMES[0] in title]
    assert {path: faults for path, faults in judgements.items() if faults} == {}
    assert judgements.keys() >= LINKED
    window.choose_file("marks.csv", MARKS.format("Алгебра", 7))
    assert judged(browser) == {}
    window.go(lambda: answer(browser, "subject_result"))
    window.click("Принять предложенное")
    assert judged(browser) == {}
    answer(browser, "q1", "2024/2025", "ru5")
    window.click("Дальше")
    assert judged(browser) == {}


@pytest.mark.long
def test_every_page_of_a_school_with_six_imported_years_passes(
    tmp_path: Path, nodes: Nodes, sit: Sit
) -> None:
    window = sit(lone_school(tmp_path, nodes), "ru")
    window.unlock()
    window.find(VERA)
    assert judged(window.browser) == {}
    assert {path: faults for path in every_page(window) if (faults := judged(window.browser))} == {}


def test_a_node_s_own_pages_can_be_read_by_everybody(browser: Browser, tmp_path: Path, nodes: Nodes) -> None:
    district = found_agencies(tmp_path)["district"]
    nodes.serve(district)
    for path in ("/", "/status/en", "/no-such-page"):
        browser.open(district.url + path)
        browser.unfold()
        assert judged(browser) == {}, path
    assert browser.complaints(but=["404"]) == []


def judged(browser: Browser) -> Mapping[str, object]:
    """Return the faults of the open page, in light and in dark."""
    browser.run(AXE)
    found = {"light": browser.run(VIOLATIONS, None), "faults": browser.faults()}
    _emulate_scheme(browser, "dark")
    found["dark"] = browser.run(VIOLATIONS, ["color-contrast", "link-in-text-block"])
    _emulate_scheme(browser, "")
    browser.resize(320)
    found["wider"] = browser.overflow()
    browser.resize(1280)
    return {name: faults for name, faults in found.items() if faults}


def _emulate_scheme(browser: Browser, scheme: str) -> None:
    features = [{"name": "prefers-color-scheme", "value": scheme}]
    browser.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})


def test_no_server_on_another_port_gets_the_cookie(clerk: Clerk, sit: Sit) -> None:
    """A browser sends cookies to all ports of a computer, so the cookie is bound to the secret path."""
    window = sit(clerk, "en")
    with WebPages(free_ports(1)[0], 404) as other:
        window.browser.driver.get(f"http://127.0.0.1:{other.port}/classes")
    assert other.heard and not any("Cookie" in headers for headers in other.heard)
