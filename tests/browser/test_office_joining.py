"""A second member of staff joins in a real browser, and every step of the three people is counted."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest

from tests.browser.office_window import Sit
from tests.support.agencies import PASSPHRASE as AGENCY_PASSPHRASE
from tests.support.agencies import Nodes
from tests.support.clerks import NOTICE, ROSTER, Clerk
from tests.support.new_users import LAST_DAY, NewUser
from tests.support.rest import at_rest
from tests.support.staff_workspace import PASSPHRASE

pytestmark = pytest.mark.slow

INSTALLER_STEPS = 2


def test_a_newcomer_needs_eight_steps_the_secretary_three_and_the_registrar_one(
    sit: Sit, nodes: Nodes, tmp_path: Path
) -> None:
    """For the newcomer each field counts as a step; the secretary fills in her form during one call."""
    district, drive = NewUser(tmp_path / "district"), tmp_path / "drive"
    district.init("--school", "school-7", "--record-schema", "russia")
    district.serve(nodes)
    drive.mkdir()
    (tmp_path / "class.csv").write_text(ROSTER, encoding="utf-8")
    district.say("import", tmp_path / "class.csv", "--yes", *NOTICE)
    homes = {"secretary": district.home / ".pledger", "newcomer": tmp_path / "new"}
    secretary, newcomer = (
        sit(Clerk(None, name, home), "en", program="tests.browser.hasty_office")  # type: ignore[arg-type]
        for name, home in homes.items()
    )
    secretary.fill("passphrase", AGENCY_PASSPHRASE)
    secretary.press("Open")
    steps = Counter(newcomer=INSTALLER_STEPS)

    secretary.press("Add a colleague")
    invitation = secretary.browser.one("#invitation").get_attribute("value")
    assert invitation
    steps["secretary"] += 1

    newcomer.fill("invitation", invitation)
    assert not newcomer.browser.one("#unit").is_displayed()
    steps["newcomer"] += 1
    newcomer.fill("passphrase", PASSPHRASE)
    newcomer.fill("again", PASSPHRASE)
    steps["newcomer"] += 1
    newcomer.press("Make the key")
    steps["newcomer"] += 1
    code = newcomer.browser.one("strong.digits").text
    steps["newcomer"] += 1

    for name, value in (("name", "Marina"), ("code", code.lower()), ("folder", str(drive))):
        secretary.fill(name, value)
    steps["secretary"] += 1
    assert str(drive) in secretary.press("Add")
    steps["secretary"] += 1

    newcomer.fill("folder", str(drive))
    steps["newcomer"] += 1
    assert code in newcomer.press("Join my colleagues")
    steps["newcomer"] += 1

    district.say("admit", code, "--role", "deputy_head", "--until", LAST_DAY, "--yes")
    steps["registrar"] += 1
    at_rest(nodes)

    newcomer.browser.wait(lambda: "7а" in newcomer.browser.run("return document.body?.innerText ?? ''"))
    assert steps == {"newcomer": 8, "secretary": 3, "registrar": 1}
