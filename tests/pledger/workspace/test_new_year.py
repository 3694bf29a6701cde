"""The draft of a new school year: the proposed steps, and what a new class list changes in them."""

from __future__ import annotations

from dataclasses import replace
from datetime import date
from hashlib import sha256

import pytest

from pledger.drafts.rows import Row
from pledger.errors import ListRefused, Usage
from pledger.workspace.new_year import Step, YearDraft, check_draft, with_class_list, with_proposed_steps
from pledger.workspace.pupil import Movement, Pupil
from pledger.workspace.register import Register

EMPTY = YearDraft(year=2027, last_day="2027-07-20", first_day="2027-09-01")


def pupil(name: str, class_name: str, since: str = "2026-09-01") -> Pupil:
    pseudonym = sha256(f"{name} {class_name}".encode()).digest()
    facts = {"school": "school-1", "class": class_name, "level": class_name[:-1], "since": since}
    enrolment = Movement(record=pseudonym, facts=facts)  # type: ignore[arg-type]
    return Pupil(local_id=pseudonym.hex()[:6], pseudonym=pseudonym, name=name, movements=(enrolment,))


ADA, BEN, LEAVER = pupil("Byron Ada", "7A"), pupil("O'Neill Ben", "7A"), pupil("Quill Clara", "11A")


def listed(pupils: list[Pupil], *lines: str) -> YearDraft:
    """Return the draft after a class list with lines such as ``Byron Ada;8A``."""
    register = Register(pupils={member.local_id: member for member in pupils})
    rows = [Row(2, dict(zip(("name", "class", "local_id"), line.split(";"), strict=False))) for line in lines]
    return with_class_list(with_proposed_steps(EMPTY, pupils), register, rows)


def test_classes_move_up_and_the_last_year_leaves() -> None:
    early, moved = pupil("Thistle Dev", "7B", "2027-06-15"), pupil("Moonbeam Esme", "8B", "2027-09-01")
    assert with_proposed_steps(EMPTY, [ADA, LEAVER, early, moved]).steps == {
        ADA.pseudonym: Step("8A"),
        LEAVER.pseudonym: Step(exit_type="completed"),
        early.pseudonym: Step("7B"),
    }


def test_the_next_year_does_not_leave_after_the_last_has_left() -> None:
    draft = with_proposed_steps(replace(EMPTY, is_saved=True), [LEAVER])
    assert draft.steps == {LEAVER.pseudonym: Step("12A")}


def test_a_list_moves_known_pupils_and_names_those_whom_it_lacks() -> None:
    draft = listed([ADA, BEN, LEAVER], "Ada Byron;8-B", "Goosefeather Gus;8A", "Quill Clara;7A")
    assert draft.steps[ADA.pseudonym] == Step("8B") and draft.steps[LEAVER.pseudonym].exit_type
    assert [child.name for child in draft.newcomers] == ["Goosefeather Gus", "Quill Clara"]
    assert draft.unlisted == (BEN.pseudonym,)


def test_a_name_that_fits_two_pupils_moves_neither() -> None:
    twin = pupil("Byron Ada", "7B")
    with pytest.raises(ListRefused):
        listed([ADA, twin], "Byron Ada;8C")
    assert listed([ADA, twin], f"Byron Ada;8C;{twin.local_id}").steps[twin.pseudonym] == Step("8C")


def test_a_pupil_who_has_moved_up_already_moves_again_on_another_day() -> None:
    assert EMPTY.day_of_move(ADA, date(2027, 9, 5)) == "2027-09-01"
    assert EMPTY.day_of_move(pupil("Byron Ada", "8A", "2027-09-01"), date(2027, 9, 1)) == "2027-09-02"


@pytest.mark.parametrize(
    "draft",
    [
        replace(EMPTY, first_day="2028-09-01"),
        replace(EMPTY, last_day="2027-09-02"),
        replace(EMPTY, last_day="20.07.2027"),
        replace(EMPTY, steps={ADA.pseudonym: Step("Oak")}),
        replace(EMPTY, steps={ADA.pseudonym: Step()}),
    ],
)
def test_a_draft_with_a_wrong_day_or_class_is_refused(draft: YearDraft) -> None:
    with pytest.raises(Usage):
        check_draft(draft)
