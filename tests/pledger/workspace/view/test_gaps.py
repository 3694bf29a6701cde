"""An empty or incomplete list says why, and only to those who may know."""

import re
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest

from pledger.protocol.signed_request import ErasedGroup, ask_erased
from pledger.workspace.store.from_node.hidden import HIDDEN
from pledger.workspace.store.index import RecordIndex
from pledger.workspace.view.gaps import MARKS, Reason, find_gaps
from pledger.workspace.view.workspace_view import WorkspaceView
from tests.support.agencies import Nodes
from tests.support.clerks import ROSTER, Clerk, clerk_of, exchange, give_names, grant
from tests.support.family_slips import slips_of
from tests.support.lying_node import lying_node
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.office_pages import ALENA, open_class, open_pupil
from tests.support.pupil_changes import at_work
from tests.support.school_staff import (
    FIRST_DAY,
    WINNER,
    YEAR,
    joined,
    meet,
    member_of,
    reasons_on,
    school_with_records,
)

pytestmark = pytest.mark.slow
SPORT, LOSER = ["sport_award"], "7a-02"


@pytest.fixture
def clerk(tmp_path: Path, nodes: Nodes) -> Clerk:
    return school_with_records(tmp_path, nodes)


def why_empty(member: Clerk, kinds: Sequence[str], local_id: str = WINNER, year: str = YEAR) -> list[Reason]:
    view = WorkspaceView(member.workspace, member.store)
    return [
        gap.reason for gap in find_gaps(view, [view.register.pupils[local_id]], kinds, year, is_empty=True)
    ]


def erase_sport(clerk: Clerk) -> None:
    [slip] = slips_of(clerk, WINNER)
    slip.open().ask("erase", {"kinds": SPORT, "period": YEAR})


def erased_for(asker: Clerk, clerk: Clerk) -> list[ErasedGroup]:
    with at_work(asker) as session:
        return session.ask(partial(ask_erased, [clerk.register().pupils[WINNER].pseudonym]))


def test_rights_are_not_mistaken_for_an_empty_list(clerk: Clerk) -> None:
    head, teacher = joined(clerk, "deputy_head", "head"), joined(clerk, "subject_teacher", "teacher")
    assert why_empty(head, [*MARKS, *SPORT], LOSER) == [Reason.NONE_RECORDED]
    assert why_empty(teacher, SPORT) == [Reason.NO_RIGHTS]
    assert why_empty(teacher, MARKS) == [Reason.ONLY_OWN]
    assert {gap["reason"] for gap in teacher.ask("portfolio", WINNER)["gaps"]} == {"no_rights", "only_own"}
    refused = teacher.type("portfolio", WINNER, "-o", teacher.folder / "a.csv", code=2)
    assert "Your rights" in refused.output and not (teacher.folder / "a.csv").exists()


def test_a_club_is_not_told_that_the_school_has_recorded_nothing(clerk: Clerk) -> None:
    grant(clerk.agency, "club", unit="club", is_issuer=True)
    club = clerk_of(clerk.agency, clerk.home.with_name("club"), "club", unit="club", is_issuer=True)
    give_names(clerk, club)
    assert why_empty(club, SPORT) == [Reason.ONLY_ISSUERS]


@pytest.mark.parametrize("role", ["deputy_head", "coach"])
def test_names_without_records_are_not_mistaken_for_an_empty_list(clerk: Clerk, role: str) -> None:
    member = member_of(clerk, role)
    give_names(clerk, member)
    assert why_empty(member, SPORT, LOSER) == [Reason.NOT_HERE]


def test_a_new_key_with_only_the_heads_records_claims_nothing_about_marks_or_slips(clerk: Clerk) -> None:
    slips_of(clerk, WINNER)
    successor = member_of(clerk, "clerk", "successor")
    exchange(joined(clerk, "deputy_head", "head"), successor)
    with unlocked_office(successor.home) as office:
        assert "have none" not in office.get("classes") and reasons_on(office) == {"not_here"}
        assert "Missing" not in open_class(office) and reasons_on(office) == {"not_here"}
    successor.type("outbox", "send")
    assert why_empty(successor, MARKS, LOSER) == [Reason.NONE_RECORDED]


def test_only_readers_of_the_kind_learn_of_a_familys_request(clerk: Clerk) -> None:
    """The head joins after the request, so her computer never has the record."""
    erase_sport(clerk)
    head, teacher = joined(clerk, "deputy_head", "head"), joined(clerk, "subject_teacher", "teacher")
    for reader in (clerk, head):
        assert why_empty(reader, SPORT) == [Reason.FAMILY_REQUEST]
        assert why_empty(reader, MARKS) == why_empty(reader, SPORT, LOSER) == [Reason.NONE_RECORDED]
        assert why_empty(reader, SPORT, year="2020/2021") == [Reason.NONE_RECORDED]
    assert why_empty(teacher, SPORT) == [Reason.NO_RIGHTS]
    assert erased_for(teacher, clerk) == []


def test_one_familys_request_does_not_make_a_list_read_the_other_pupils(clerk: Clerk) -> None:
    erase_sport(clerk)
    meet(clerk)
    view = WorkspaceView(clerk.workspace, clerk.store)
    pupils = view.register.pupils
    with patch.object(RecordIndex, "records", autospec=True, side_effect=RecordIndex.records) as reading:
        gaps = find_gaps(view, pupils.values(), SPORT, YEAR)
    assert [gap.reason for gap in gaps] == [Reason.FAMILY_REQUEST]
    assert {name for call in reading.call_args_list for name in call.args[1]} == {pupils[WINNER].pseudonym}


def test_the_reason_outlasts_the_destruction_and_stays_at_the_school(
    clerk: Clerk, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = MovedClock(monkeypatch, clerk.agency, nodes)
    erase_sport(clerk)
    for _ in range(2):
        clock.later(35)
        meet(clerk)
    assert not any(record.kind in SPORT for record in clerk.records())
    assert not HIDDEN.read(clerk.store).hashes()
    assert why_empty(clerk, SPORT) == [Reason.FAMILY_REQUEST]
    grant(clerk.agency, "stranger", unit="school-2")
    stranger = clerk_of(clerk.agency, clerk.home.with_name("stranger"), "stranger", unit="school-2")
    assert erased_for(stranger, clerk) == []


def test_the_nodes_unproven_word_is_not_called_a_familys_request(clerk: Clerk) -> None:
    with lying_node(*(record.hash for record in clerk.records() if record.kind in SPORT)):
        meet(clerk)
    assert why_empty(clerk, SPORT) == [Reason.UNPROVEN]


def test_paper_says_that_records_are_missing_and_never_why(clerk: Clerk) -> None:
    with unlocked_office(clerk.home) as office:
        open_pupil(office, ALENA)
        office.follow("Report card")
        assert "data-incomplete" not in office.html
    erase_sport(clerk)
    meet(clerk)
    with unlocked_office(clerk.home) as office:
        open_pupil(office, ALENA)
        assert reasons_on(office) == {"family_request"}
        office.press("all")
        assert "-incomplete-" in office.office.view().downloads[-1].name
        open_pupil(office, ALENA)  # a slow download leaves its progress page on the screen
        office.follow("Report card")
        [sheet] = re.findall(r'<section class="report-card">.*</section>', office.html, re.DOTALL)
        assert "data-incomplete" in sheet and "request" not in sheet
        assert reasons_on(office) == {"family_request"}


def test_a_former_school_matters_only_for_the_time_before_the_first_day(clerk: Clerk) -> None:
    row = f"7a-09;Новикова Вера;basic;7;transfer;{FIRST_DAY};7а"
    clerk.enrol(roster=f"{ROSTER.splitlines()[0]}\n{row}\n")
    assert why_empty(clerk, MARKS, "7a-09") == [Reason.NONE_RECORDED]
    for year in ("", "2020/2021"):
        assert why_empty(clerk, MARKS, "7a-09", year) == [Reason.NONE_RECORDED, Reason.FORMER_SCHOOL]
    assert why_empty(clerk, MARKS, LOSER, "") == [Reason.NONE_RECORDED]
