"""Follows docs/TUTORIAL.md in a real terminal. A ``text`` block is on the screen, up to a line's "…"."""

import re
from pathlib import Path

import pytest

from pledger.workspace.store.folder import open_workspace
from tests.docs.newcomer import PASSPHRASE, PRINTED, TUTORIAL, Newcomer
from tests.support.family_slips import HeldSlip, printed_slips
from tests.support.office_client import OfficeClient
from tests.support.ports import usual_ports
from tests.support.terminal import terminal

pytestmark = pytest.mark.usefixtures("real_clock")

COMMAND = re.compile(r"(?ms)^cat .*?^END$|^[^\n]+")
ANSWERS = {
    "Number (Enter to skip)": "1",
    "Number or your own answer": "1",
    "Sign ": "y",
    "Accept the": "y",
    "Enter another column": "",
}


def open_first_slip(workspace: Path, buttons: list[str]) -> HeldSlip:
    """Print slips in the office by the tutorial's buttons, and open the first slip as its family."""
    unlock, classes, make, yes = buttons
    with OfficeClient(workspace) as office:
        office.press(unlock, passphrase=PASSPHRASE)
        office.follow(classes)
        office.press(make)
        slips = printed_slips(office.html, open_workspace(workspace).settings.url)
        office.press(yes)
        return slips[0].open()


@pytest.mark.slow
@pytest.mark.long
def test_the_tutorial_leads_to_marks_a_slip_a_repaired_fork_and_a_restored_node(tmp_path: Path) -> None:
    person, marks, screens = Newcomer(tmp_path / "home", "en"), [], []
    answers = person.answers | {question: lambda _, text=text: text for question, text in ANSWERS.items()}
    with usual_ports(), terminal(tmp_path, "en", answers, person.secrets) as shell:
        for section in TUTORIAL.split("\n## "):
            screen = ""
            for command in COMMAND.findall("".join(re.findall(r"(?ms)^```sh\n(.*?)^```", section))):
                screen += person.follow(shell, command)
                if command == "pledger invite":
                    [person.known["INVITATION"]] = set(re.findall(PRINTED["INVITATION"], screen))
            screens.append(screen)
            for line in "".join(re.findall(r"(?ms)^```text\n(.*?)^```", section)).splitlines():
                assert line.removesuffix("…") in " ".join(screen.split()), screen
            if "`pledger office`" in section:
                slip = open_first_slip(tmp_path / "home/.pledger", re.findall(r"\*\*(.*?)\*\*", section))
                marks = [item for item in slip.ask("see")["records"] if item["kind"] == "subject_result"]
    assert len(marks) == 2
    assert re.search("moved: [1-9]", " ".join(screens))
    assert re.search(r"lyceum as it was on .* UTC, with [1-9]\d* records", " ".join(screens[-1].split()))
