"""A copy of a workspace on a second computer is noticed before anything is signed."""

import shutil
from pathlib import Path

import pytest

from pledger.errors import OtherWorkspace
from pledger.workspace.tasks.recording.corrections import Corrector, record_corrections
from tests.support.clerks import AWARD_FIELDS, NOTICE, ROSTER_2024, Clerk
from tests.support.pupil_changes import at_work, move_up

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("since_2024")]

NEW = ROSTER_2024.splitlines(keepends=True)[0] + "8a-01;Новичков Яков;basic;8;new;2024-09-01;8а\n"


@pytest.fixture
def copy(clerk: Clerk, tmp_path: Path) -> Clerk:
    """A copy of the clerk's key, register and outbox."""
    shutil.copytree(clerk.home, tmp_path / "second")
    return Clerk(clerk.agency, clerk.name, tmp_path / "second")


def test_one_child_does_not_get_two_pseudonyms_from_two_copies(clerk: Clerk, copy: Clerk) -> None:
    """The copy signs nothing until it has taken over from the first computer."""
    clerk.enrol(roster=NEW)
    pseudonym = clerk.register().pseudonyms()["8a-01"]
    before = copy.entries()
    for words in (
        ("import", copy.file("new.csv", NEW), *NOTICE, "--yes"),
        ("append", "contest_award", *AWARD_FIELDS, "--pupil", "7a-01"),
        ("withdraw", before[0].records[0].hash.hex(), "--reason", "court", "--yes"),
        ("outbox", "send"),
    ):
        refused = copy.type(*words, code=4).stderr
        assert clerk.entries()[-1].entry_id.hex()[:16] in refused
        assert all(
            words in refused
            for words in ("pledger workspace backup", "pledger workspace restore", "pledger join")
        )
        assert copy.entries() == before
    move_up(clerk, "7", "8", "2025-09-01")
    clerk.type("workspace", "backup", clerk.folder)
    copy.type("workspace", "restore", clerk.folder)
    assert copy.classes() == clerk.classes()
    assert copy.enrol(roster=NEW)["left_alone"] == 1 and copy.register().pseudonyms()["8a-01"] == pseudonym
    assert copy.ask("append", "contest_award", *AWARD_FIELDS, "--pupil", "7a-01")["recorded"] == 1
    assert (
        "another workspace"
        in clerk.type("append", "contest_award", *AWARD_FIELDS, "--pupil", "7a-01", code=4).stderr
    )


def test_an_entry_signed_offline_in_a_copy_is_not_sent(clerk: Clerk, copy: Clerk) -> None:
    """Both computers have enrolled the child; the second pseudonym must not reach the log."""
    copy.enrol("--offline", roster=NEW)
    clerk.enrol(roster=NEW)
    copy.type("outbox", "send", code=4)
    assert copy.states() == ["accepted", "waiting"]


def test_a_copy_signs_no_correction_that_was_checked_earlier(clerk: Clerk, copy: Clerk) -> None:
    """The office checks in one job and signs in another. The other computer may sign in between."""
    with at_work(copy) as session:
        withdrawal = Corrector(session).withdraw(copy.records()[0], "court", "by hand")
    clerk.enrol(roster=NEW)
    with at_work(copy) as session, pytest.raises(OtherWorkspace):
        record_corrections(session, [withdrawal])
    assert copy.states() == ["accepted"]


def test_one_workspace_is_never_taken_for_two(clerk: Clerk) -> None:
    clerk.enrol("--again")
    move_up(clerk, "7", "8", "2025-09-01")
    clerk.enrol("--offline", roster=NEW)
    clerk.type("outbox", "send")
    assert "nothing in another workspace" in clerk.type("outbox", "only-here").stdout
