"""No enrolment puts today's class into an earlier school year, and the office corrects those that did."""

from datetime import date

import pytest

from cli.terminal.options import now
from pledger.workspace.tasks.pupils.misdated import misdated_enrolments
from pledger.workspace.tasks.recording.corrections import DEFAULT_REASON, Corrector, record_corrections
from tests.support.agencies import Nodes, wait_for
from tests.support.clerks import AWARD_FIELDS, NOTICE, ROSTER, Clerk, live_records
from tests.support.moved_clock import MovedClock
from tests.support.office_client import unlocked_office
from tests.support.office_pages import open_pupil
from tests.support.pupil_changes import at_work, leave, move_up

pytestmark = pytest.mark.slow

ADVICE = "for a pupil who came earlier, enter 2026-09-01"
OLD_AWARD = ("append", "contest_award", *AWARD_FIELDS, "--pupil", "7a-01")


def enrolments(clerk: Clerk) -> list[str]:
    records = live_records(clerk, "enrolment")
    return sorted("{date} {class_level} {entry_type}".format(**record.fields) for record in records)


def misdated(clerk: Clerk, today: date) -> dict[str, str]:
    with at_work(clerk) as session:
        found = misdated_enrolments(session.register.pupils.values(), session.history(), today)
        return {pupil.local_id: cells["date"] for pupil, _, cells in found}


def test_no_command_signs_this_years_class_for_an_earlier_year(clerk: Clerk) -> None:
    before = enrolments(clerk)
    roster = f"{ROSTER.splitlines()[0]}\n11a-01;Ёлкина Вера;secondary;11;new;2021-09-01;11А\n"
    notice = ("--notice", "model", "--shown-on", "2026-09-01")
    earlier = ("append", "enrolment", "--pupil", "7a-01", "stage=basic", "entry_type=new", "date=2025-09-01")
    for words in (
        ("correct", live_records(clerk, "enrolment")[0].hash.hex(), "date=2021-09-01", "--yes"),
        (*earlier, "class_level=7"),
    ):
        assert ADVICE in " ".join(clerk.type(*words, code=4).output.split())
    assert ADVICE in move_up(clerk, "7а", "7б", "2021-09-01").value["refused"][0]["text"]
    assert enrolments(clerk) == before
    clerk.type(*earlier, "class_level=6")
    clerk.type("import", clerk.file("class.csv", roster), *NOTICE, "--yes")
    clerk.type("enrol", "p9", "Ежов Пётр", "--class", "11А", "--since", "2026-08-31", "--how", "new", *notice)
    newcomers = (clerk.register().pupils[local_id].enrolment for local_id in ("11a-01", "p9"))
    assert [enrolment.day for enrolment in newcomers] == ["2026-09-01"] * 2
    assert not misdated(clerk, now().date())


@pytest.mark.usefixtures("two_marks")
def test_older_marks_and_achievements_are_shown_without_a_class(clerk: Clerk) -> None:
    clerk.type(*OLD_AWARD)
    with unlocked_office(clerk.home) as office:
        open_pupil(office, "Сказкина")
        card = office.follow("Report card").partition("school year 2024/2025")[2]
        assert "Алгебра 5" in card and "VSOSH" in card and "7а" not in card
        assert "7а" not in office.get("achievements/2024-2025") and office.status == 200


@pytest.mark.usefixtures("since_2024")
def test_the_office_corrects_enrolments_unless_later_records_bear_them_out(clerk: Clerk) -> None:
    """The class list of 2024 was signed in this school year, as release 0.3.0 allowed."""
    move_up(clerk, "", "9", "2026-09-02", local_id="7a-01")
    leave(clerk, "7b-01", "2026-06-01")
    with unlocked_office(clerk.home) as office:
        wait_for(lambda: "Children affected: 1" in office.get("classes"))
        assert "Небывалов Тихон (7а)" in office.press("Correct the enrolments")
        assert "Recorded." in office.press("Sign") and "Children affected" not in office.text
    assert enrolments(clerk) == [
        "2024-09-01 7 new",
        "2024-09-01 7 next_year",
        "2026-09-01 7 next_year",
        "2026-09-02 9 next_year",
    ]
    assert clerk.classes()["7a-02"] == "7а"


def test_a_backdated_enrolment_returns_to_the_year_in_which_it_was_signed(clerk: Clerk) -> None:
    """The other enrolments are old by then, but true."""
    with at_work(clerk) as session:
        corrector = Corrector(session)
        old = corrector.find(session.known_pupil("7a-01").enrolments[0].record.hex())
        unchecked = corrector.correct(old, {"date": "2021-09-01"}, DEFAULT_REASON, "")
        record_corrections(session, [unchecked])
    assert misdated(clerk, date(2028, 10, 1)) == {"7a-01": "2026-09-01"}


def test_a_first_day_in_august_is_corrected_in_september(
    clerk: Clerk, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    MovedClock(monkeypatch, clerk.agency, nodes).go_to(date(2027, 8, 25))
    notice = ("--notice", "model", "--shown-on", "2027-08-25")
    clerk.type(
        "enrol", "p9", "Ёлкина Вера", "--class", "8А", "--since", "2027-08-25", "--how", "new", *notice
    )
    assert not misdated(clerk, date(2027, 8, 31))
    assert misdated(clerk, date(2027, 9, 1)) == {"p9": "2027-09-01"}
