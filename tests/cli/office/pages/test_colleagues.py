"""The page of the colleagues: mistakes, the alarm, and the file for a club."""

import re
from pathlib import Path

import pytest

from pledger.workspace.store.local.colleagues import read_colleagues
from pledger.workspace.sync.joining import ask_for_rights
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, clerk_of, grant
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.pupil_changes import at_work

CODE = re.compile(r"(?:[0-9A-Z]{4}-){4}[0-9A-Z]{4}")
ERROR = 'role="alert"'
UNKNOWN = "7K2M-Q0ZD-41XB-N8RT-W5HE"


@pytest.mark.slow
def test_mistakes_and_the_alarm_are_shown_and_no_page_has_a_whole_key(clerk: Clerk, tmp_path: Path) -> None:
    grant(clerk.agency, "new", "spy")
    new, spy = (clerk_of(clerk.agency, tmp_path / name, name) for name in ("new", "spy"))
    with unlocked_office(clerk.home) as office, unlocked_office(new.home) as other:
        office.get("colleagues")
        for code, folder in ((UNKNOWN[:-1], tmp_path), (UNKNOWN, tmp_path / "nowhere")):
            office.press("Add", name="Marina", code=code, folder=str(folder))
            assert ERROR in office.html and 'value="Marina"' in office.html
        assert "no answer yet" in office.press("Add", code=UNKNOWN, folder=str(tmp_path))
        office.press("Remove")
        assert read_colleagues(clerk.store).greetings == ()

        other.get("classes")
        other.follow("Take over from a colleague")
        [code] = CODE.findall(other.press("Join my colleagues", folder=str(tmp_path)))
        office.press("Add", name="Marina", code=code, gets="names")
        for page in (other, office, other):
            page.get("colleagues")
            page.press("Check the folder now")
        assert "Marina" in office.text and "names only" in office.text and "7а" in other.get("classes")
        assert "the colleague who added you" in other.get("colleagues")
        assert "Olga Petrovna" in other.press("Save", name="Olga Petrovna")
        other.get("settings")
        assert "Olga Petrovna" in other.press("Who has access to our records, and until when")
        for path in ("colleagues", "settings", "first/key", "lost"):
            office.get(path)
            assert not re.search("[0-9a-f]{64}", office.html.replace(" ", "")), path

        spy.type("workspace", "colleagues", "--add", code, "--shared-folder", tmp_path)
        other.get("colleagues")
        other.press("Check the folder now")
        assert "Two different people" in other.get("classes")
        office.get("colleagues")
        office.press("Remove")
        assert read_colleagues(clerk.store).all == ()


@pytest.mark.slow
def test_a_club_gets_names_by_check_codes(clerk: Clerk, tmp_path: Path) -> None:
    club = clerk_of(clerk.agency, tmp_path / "club", "club", unit="chess", is_issuer=True)
    grant(clerk.agency, "club", unit="chess", is_issuer=True)
    with at_work(clerk) as session:
        of_staff = ask_for_rights(session.workspace, lambda: session.signer, session.now().date())
    with unlocked_office(clerk.home) as school, unlocked_office(club.home) as office:
        office.get("colleagues")
        [code] = CODE.findall(office.press("Get a check code"))
        [sender] = CODE.findall(school.get("colleagues"))
        school.fill("7б")
        for wrong in (UNKNOWN, of_staff):
            school.press("Save the names", club=wrong)
            assert ERROR in school.html and school.saved == b""
        school.press("Save the names", club=code)
        file = {"file": ("names.pledger", school.saved)}
        office.press("Load the file", files=file, sender=UNKNOWN)
        assert ERROR in office.html and not club.register().pupils
        office.press("Load the file", files=file, sender=sender)
    assert list(club.register().pupils) == ["7b-01"]


@pytest.mark.slow
def test_the_command_says_when_a_code_has_expired(clerk: Clerk, nodes: Nodes, monkeypatch, tmp_path) -> None:
    clock = MovedClock(monkeypatch, clerk.agency, nodes)
    added = clerk.type("workspace", "colleagues", "--add", UNKNOWN, "--shared-folder", tmp_path)
    assert "no answer yet" in added.stdout
    clock.later(days=60)
    assert "the check code has expired" in clerk.type("workspace", "colleagues").stdout
