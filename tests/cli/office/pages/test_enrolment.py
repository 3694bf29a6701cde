"""A pupil is enrolled by a form, which is checked like a class list."""

from datetime import date

import pytest

from tests.support.clerks import ROSTER, Clerk, Computer, live_records, sign_marks
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.office_pages import ALENA, TIHON, award, fill_in, open_class, open_pupil

pytestmark = pytest.mark.slow

ZLATA = "Лукоморьева Злата"
CHILD = {"name": ZLATA, "class": "7а", "date": "2026-12-01", "entry_type": "transfer"}


def names(computer: Computer) -> list[str]:
    """Return the names in the class register."""
    return [pupil.name for pupil in computer.register().pupils.values()]


def test_a_new_pupil_is_enrolled_by_one_form(computer: Computer, office: OfficeClient) -> None:
    """The class comes from the page before, and the notice from the other families."""
    open_class(office)
    office.follow("Add a pupil")
    assert ("class", "7а") in office.page.forms[-1].fields
    text = office.press("Check it", **CHILD)
    assert "Class 7а" in text and "First day in the class 1 Dec 2026" in text
    assert ZLATA not in names(computer)
    text = office.press("Sign")
    assert "The enrolment is complete. Now make the family's slip" in text
    [pupil] = [pupil for pupil in computer.register().pupils.values() if pupil.name == ZLATA]
    assert (pupil.class_name, pupil.since) == ("7а", "2026-12-01")
    kinds = {record.kind for record in computer.entries()[-1].records}
    notices = [record for record in computer.records() if record.kind == "notice"]
    assert kinds <= {"enrolment", "notice"}
    assert {notice.fields["text_hash"] for notice in notices} == {"ab" * 32}


def test_a_namesake_is_asked_about_and_enrolled_as_another_child(
    computer: Computer, office: OfficeClient
) -> None:
    """A second portfolio of the same child would stay for good."""
    office.get("add")
    text = office.press("Check it", **CHILD | {"name": "Сказкина Алёна", "class": "5б"})
    assert "Yes, this is a different person" in text
    assert "Сказкина Алёна" not in names(computer)
    office.press("Check it", is_another="1")
    assert "Recorded." in office.press("Sign")
    assert {"Сказкина Алёна", ALENA} <= {*names(computer)}


def test_namesakes_are_told_apart_by_their_numbers(office: OfficeClient) -> None:
    """The new child gets the number from the school's own system."""
    office.get("add")
    office.press("Check it", **CHILD | {"name": ALENA, "local_id": "A926"})
    office.press("Check it", is_another="1")
    office.press("Sign")
    namesakes = [f"{ALENA} · 7a-01", f"{ALENA} · A926"]
    open_class(office)
    assert {*namesakes, TIHON} <= office.page.links.keys()
    cards = office.follow("Report cards for the class")
    assert all(name in cards for name in namesakes)
    open_class(office)
    office.press("Type marks", subject="Алгебра", term="year")
    office.fill(namesakes[1], "5")
    assert f"{namesakes[1]} 5" in office.press("Check it", scale="ru5")


def test_the_number_of_another_pupil_is_refused(computer: Computer, office: OfficeClient) -> None:
    office.get("add")
    assert ALENA in office.press("Check it", **CHILD, local_id="7a-01")
    assert "Sign" not in office.buttons and ZLATA not in names(computer)


def test_an_enrolled_pupil_is_not_enrolled_again(computer: Computer, office: OfficeClient) -> None:
    before = names(computer)
    office.get("add")
    text = office.press("Check it", **CHILD | {"name": ALENA, "date": "2026-09-01"})
    assert "enrolled already" in text
    assert "Sign" not in office.buttons
    assert names(computer) == before


@pytest.mark.parametrize("field", ["date", "entry_type"])
def test_the_form_proposes_no_first_day_and_no_way_of_entry(office: OfficeClient, field: str) -> None:
    office.get("add")
    office.press("Check it", **{name: text for name, text in CHILD.items() if name != field})
    assert office.status == 422 and "Sign" not in office.buttons


def test_a_change_of_class_is_signed_on_the_given_day_and_is_no_move_up(
    computer: Computer, office: OfficeClient
) -> None:
    office.get("add")
    office.press("Check it", **CHILD | {"class": "7б"})
    office.press("Sign")
    office.follow("Change class, name or number")
    office.press("Change", to="7а")
    assert "Sign" not in office.buttons
    office.follow("Back")
    office.follow("Change class, name or number")
    office.press("Change", to="7а", date="2026-12-07")
    office.press("Sign")
    [record] = computer.entries()[-1].records
    assert (record.fields["date"], record.fields["entry_type"]) == ("2026-12-07", "other")


@pytest.mark.parametrize(
    ("day", "text"),
    [
        (
            "2026-10-12",
            "These marks go along to 7б, because the pupil ends their term there: Алгебра (quarter 1).",
        ),
        ("2026-11-09", "None of the pupil's marks so far go along to 7б."),
        ("2027-01-05", "Sign the move on or after 5 Jan 2027."),
    ],
)
def test_the_check_page_of_a_move_has_its_day_and_the_marks_that_go_along(
    clerk: Clerk, day: str, text: str
) -> None:
    sign_marks(clerk, "Алгебра", 5)
    with unlocked_office(clerk.home) as office:
        open_pupil(office, "Сказкина Алёна")
        office.follow("Change class, name or number")
        assert text in office.press("Change", to="7б", date=day)
        assert f"{date.fromisoformat(day):%-d %b %Y}" in office.text


def test_nobody_is_enrolled_without_a_notice(computer: Computer, office: OfficeClient) -> None:
    office.get("add")
    text = office.press("Check it", **CHILD, shown_on="")
    assert (office.status, "Choose the privacy notice that the family was shown" in text) == (422, True)
    assert ("name", ZLATA) in office.page.forms[-1].fields


def test_a_malformed_date_is_refused(office: OfficeClient) -> None:
    """An old browser has no calendar, so the clerk types the date."""
    for field in ("date", "shown_on"):
        office.get("add")
        text = office.press("Check it", **CHILD | {field: "1.12.26?"})
        assert "An internal error occurred" not in text and office.status < 500
        assert "Sign" not in office.buttons


def test_the_first_day_is_corrected_for_a_pupil_and_for_a_whole_class_list(clerk: Clerk) -> None:
    with unlocked_office(clerk.home) as office:
        office.get("signed")
        office.follow(next(link for link in office.page.links if "roster.csv" in link))
        office.press("Correct all 3 records", **{"field-date": "2026-09-07"})
        office.press("Sign")
        assert {record.fields["date"] for record in live_records(clerk, "enrolment")} == {"2026-09-07"}
        open_pupil(office, TIHON)
        office.follow("Correct the first day")
        assert "must be in that school year" in fill_in(office, {"date": "2024-05-01"})
        fill_in(office, {"date": "2026-09-02"})
        office.press("Sign")
        assert "Recorded." in award(office, date="2024-05-20")
    assert clerk.register().pupils["7a-02"].since == "2026-09-02"


@pytest.mark.parametrize(
    ("name", "level"), [("Солнышко", 0), ("SS1A", 10), ("Year 7 Oak", 7), ("#1 Bees", 2)]
)
def test_a_free_name_stays_as_typed_and_only_its_year_is_signed(
    computer: Computer, office: OfficeClient, name: str, level: int
) -> None:
    office.get("add")
    office.press("Check it", **CHILD | {"class": name})
    assert office.status == 422, "no digit in the name is taken for the year"
    office.press("Check it", class_level=str(level))
    office.press("Sign")
    office.get("add")
    office.press("Check it", **CHILD | {"name": "Ёлкина Маша", "class": name})
    office.press("Sign")
    entry = computer.entries()[-1]
    assert [record.fields["class_level"] for record in entry.records if record.kind == "enrolment"] == [level]
    assert not any(name.encode() in record.owner_part + record.shown_part for record in entry.records)
    assert f"Class {name}" in open_class(office, name) and ZLATA in office.text
    assert f"Class {name}" in office.follow("Report cards for the class")
    office.get("classes")
    order = [link for link in office.page.links if link in (name, "7а")]
    assert order == ([name, "7а"] if level < 7 else ["7а", name])


def test_a_free_name_survives_a_correction(computer: Computer, office: OfficeClient) -> None:
    office.get("add")
    office.press("Check it", **CHILD | {"class": "Солнышко", "class_level": "0"})
    office.press("Sign")
    office.follow("Correct the first day")
    fill_in(office, {"date": "2026-09-01"})
    office.press("Sign")
    [pupil] = [pupil for pupil in computer.register().pupils.values() if pupil.name == ZLATA]
    assert (pupil.class_name, pupil.level) == ("Солнышко", "0")


def test_a_wrong_leaving_is_taken_back_unless_the_pupil_was_enrolled_again(clerk: Clerk) -> None:
    def leave() -> None:
        office.follow("Leaves the organisation")
        fill_in(office, {"exit_type": "transferred", "date": "2026-10-10"})
        office.press("Sign")

    before = clerk.register().pupils["7a-02"]
    with unlocked_office(clerk.home) as office:
        open_pupil(office, TIHON)
        leave()
        office.press("Cancel the leaving record")
        office.press("Sign")
        assert clerk.register().pupils["7a-02"] == before and not live_records(clerk, "transfer")
        leave()
    back = f"{ROSTER.splitlines()[0]}\n7a-02;Небывалов Тихон;basic;7;re_entry;2026-11-01;7а\n"
    clerk.enrol("--again", roster=back)
    [leaving] = live_records(clerk, "transfer")
    clerk.type("withdraw", leaving.hash.hex(), "--reason", "entered_in_error", "--yes", code=2)
    assert live_records(clerk, "transfer") == [leaving]
