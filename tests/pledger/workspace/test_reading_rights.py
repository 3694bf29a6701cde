"""A colleague gets only the records that her grant lets her read, and her forms offer only her kinds."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from pledger.workspace import colleagues
from tests.support.agencies import Nodes
from tests.support.clerks import RESULTS, Clerk, awards, clerk_of, enrolled_clerk, exchange, grant
from tests.support.family_slips import slips_of
from tests.support.office_client import unlocked_office
from tests.support.office_pages import open_class, open_pupil
from tests.support.pupil_changes import at_work

pytestmark = pytest.mark.slow


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    """A clerk with marks, an award and a family's slip."""
    made = enrolled_clerk(tmp_path, nodes)
    for name, text in (("marks.csv", RESULTS), ("awards.csv", awards(1))):
        made.type("import", made.file(name, text), "--yes")
    slips_of(made, "7a-01")
    return made


@pytest.fixture
def teacher(clerk: Clerk) -> Clerk:
    """A subject teacher. Her grant also names awards, which her role may neither read nor write."""
    grant(clerk.agency, "teacher", role="subject_teacher", kinds=("contest_award", "subject_result"))
    return clerk_of(clerk.agency, clerk.home.with_name("teacher"), "teacher")


def kinds_at(member: Clerk) -> set[str]:
    with at_work(member) as session:
        return {record.kind for stored in session.shared.entries() for record in stored.records}


def test_a_teachers_file_has_names_and_marks_only(clerk: Clerk, teacher: Clerk) -> None:
    exchange(clerk, teacher)
    assert kinds_at(teacher) == {"subject_result"} and teacher.classes() == clerk.classes()
    assert clerk.register().pupils["7a-01"].slip and not teacher.register().pupils["7a-01"].slip


def test_the_folder_follows_the_grant(clerk: Clerk, teacher: Clerk, tmp_path: Path) -> None:
    """The teacher's poorer register takes nothing from the clerk's, and a wider grant brings the rest."""
    (folder := tmp_path / "shared").mkdir()
    for member, other in ((clerk, teacher), (teacher, clerk)):
        with at_work(member) as session:
            known = colleagues.add_colleague(session, bytes.fromhex(other.key), other.name)
            colleagues.write_colleagues(session.store, replace(known, folder=str(folder)))

    def meet() -> None:
        for member in (clerk, teacher, clerk):
            with at_work(member) as session:
                colleagues.exchange(session)

    meet()
    assert kinds_at(teacher) == {"subject_result"} and clerk.register().pupils["7a-01"].slip
    grant(clerk.agency, "teacher", role="class_teacher", kinds=("contest_award",))
    meet()
    assert kinds_at(teacher) == {"subject_result", "contest_award"}


def test_a_teachers_pages_offer_only_marks(clerk: Clerk, teacher: Clerk) -> None:
    exchange(clerk, teacher)
    with unlocked_office(teacher.home) as office:
        office.get("settings")
        office.press("Who has a right to this school's records, and until when")
        assert "Slips for families" not in office.get("classes")
        assert {"Add a pupil", "The new school year"}.isdisjoint(office.page.links)
        assert "Add marks" in open_class(office) and "Add an achievement" not in office.text
        assert "Leaves the school" not in open_pupil(office, "Сказкина Алёна")
        assert list(office.page.labels["New record"].options.values()) == ["subject_result"]
