"""A secretary imports her school's first four lists into a new Russian ledger."""

import csv
from collections import Counter
from pathlib import Path

import pytest

from tests.browser.office_window import OfficeWindow, open_window
from tests.support.agencies import REPOSITORY, Nodes
from tests.support.clerks import Computer
from tests.support.new_users import NewUser
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

LISTS = REPOSITORY / "tests" / "vectors" / "first_day"
ACTIONS_MAX = 9
NEXT = "main .main"
ACCEPT = "[value=accept]"
UPDATE = ".question .main"
SIGN = "[value=sign]"
MARKS = ("#kind [value=subject_result]", ACCEPT, "#scale [value=ru5]")
ACTIONS = {
    "class": (
        NEXT,
        ACCEPT,
        "#date",
        "#entry_type [value=next_year]",
        UPDATE,
        "[name=is_model]",
        "#shown_on",
        UPDATE,
        SIGN,
    ),
    "marks": (NEXT, *MARKS, "#school_year [value='2026/2027']", "#term [value=q1]", UPDATE, SIGN),
    "years": (NEXT, *MARKS, "#term [value=year]", UPDATE, SIGN),
    "awards": (NEXT, "#kind [value=contest_award]", ACCEPT, SIGN),
}
"""All that she clicks, chooses or types."""
LEVELS = {"школьный": "school", "муниципальный": "municipal", "региональный": "regional"}
FIELDS = {
    "notice": ("shown_on",),
    "enrolment": ("class_level", "date", "entry_type"),
    "subject_result": ("school_year", "term", "subject_title", "value"),
    "contest_award": ("title", "level", "result", "date"),
}
DAY = "2026-09-09"
"""Is typed alike whether the browser wants the day or the month first."""


def act(window: OfficeWindow, selector: str) -> None:
    element = window.browser.one(selector)
    if element.tag_name == "button" or selector.startswith("#kind"):
        window.go(element.click)
    elif element.get_attribute("type") == "date":
        element.send_keys("09092026")
    else:
        element.click()


def rows_of(name: str) -> list[list[str]]:
    return list(csv.reader((LISTS / f"ru-{name}.csv").read_text("utf-8-sig").splitlines(), delimiter=";"))


def true_records() -> list[tuple[object, ...]]:
    """Return the pupil's name and the `FIELDS` of each record that the lists state."""
    records = list[tuple[object, ...]]()
    subjects = [*rows_of("marks")[1][2:-1], "Физическая культура"]  # suggested for «Физкультура»
    for _, name, class_name, _ in rows_of("class")[1:]:
        records += [(name, DAY), (name, int(class_name[:-1]), DAY, "next_year")]
    for name, _, *marks in rows_of("marks")[2:]:
        records += [(name, "2026/2027", "q1", *pair) for pair in zip(subjects, marks, strict=True)]
    for name, _, year, *marks in rows_of("years")[1:]:
        records += [(name, year, "year", *pair) for pair in zip(subjects, marks, strict=True)]
    for name, _, title, level, result, day in rows_of("awards")[1:]:
        records.append((name, title, LEVELS[level], result, "-".join(reversed(day.split(".")))))
    return records


@pytest.mark.long
def test_each_list_takes_at_most_nine_actions(tmp_path: Path, nodes: Nodes) -> None:
    user = NewUser(tmp_path / "home", environment={"PLEDGER_PASSPHRASE": PASSPHRASE})
    user.init("--lang", "ru", "--school-title", "Школа № 7")
    user.serve(nodes)
    clerk = Computer(user.home / ".pledger")
    with open_window(clerk, tmp_path / "window", "ru") as window:
        window.unlock()
        for name, actions in ACTIONS.items():
            assert len(actions) <= ACTIONS_MAX
            window.open("import")
            window.browser.one("#file").send_keys(str(LISTS / f"ru-{name}.csv"))
            for selector in actions:
                act(window, selector)
        window.browser.resize(1280)
        assert window.browser.one(".band .row").size["height"] < 60, "the header fits one line"

    names = {pupil.pseudonym: pupil.name for pupil in clerk.register().pupils.values()}
    signed = Counter(
        (names[record.pseudonym], *(record.fields[name] for name in FIELDS[record.kind]))
        for record in clerk.records()
    )
    assert signed == Counter(true_records())
    assert set(clerk.states()) == {"accepted"}
