"""The new school year and a teacher's column of marks, in a real browser and by keyboard."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.browser.office_window import Sit
from tests.support.agencies import Nodes
from tests.support.clerks import enrolled_clerk

pytestmark = pytest.mark.slow


def test_a_class_moves_up_and_gets_its_first_marks(tmp_path: Path, nodes: Nodes, sit: Sit) -> None:
    clerk = enrolled_clerk(tmp_path, nodes)
    window = sit(clerk, "en", program="tests.browser.office_in_september")
    browser = window.browser
    window.unlock()
    window.press("The new school year")
    assert browser.accessibility_faults() == []
    window.press("Save the draft")
    window.press("Check the new classes: 3")
    assert "Recorded." in window.press("Sign")
    assert clerk.classes() == {"7a-01": "8а", "7a-02": "8а", "7b-01": "8б"}

    window.open("classes")
    window.press("8а")
    window.unfold("Add marks")
    window.fill("subject", "Алгебра")
    window.press("Type marks")
    assert browser.accessibility_faults() == []
    window.fill("scale", "marks from 2 to 5, of which 5 is the best")
    browser.keys("TAB", "4", "ENTER", "5")
    window.go(lambda: browser.keys("ENTER"))
    assert "Recorded." in window.press("Sign")
    assert clerk.marks("value") == [("7a-01", "5"), ("7a-02", "4")]
    assert browser.complaints() == []
