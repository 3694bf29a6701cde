"""After a theft, no honest key signs the thief's diploma or name unseen, and no link calls them genuine."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from pledger import Certificate, Fact, Newcomer, Rejected
from tests.support.agencies import Nodes
from tests.support.clerks import Clerk, clerk_of, grant, stopped_node
from tests.support.diplomas import ANA, BRUNO, institute_schema
from tests.support.office_client import OfficeClient, unlocked_office
from tests.support.operator_commands import accept, founded, say
from tests.support.programs import FIRST_DAY, NOTICE, program_of
from tests.support.pupil_changes import rename
from tests.support.rest import wait_published
from tests.support.school_staff import joined, meet
from tests.support.stolen_laptop import NOTHING_LEFT, School, decide

pytestmark = pytest.mark.slow

AGAIN = "Sign again to replace the links"
EVE = "Eve Thief"


@pytest.fixture
def school(tmp_path: Path, nodes: Nodes) -> School:
    agency = founded(tmp_path, record_schema=institute_schema())["district"]
    nodes.serve(agency)
    grant(agency, "clerk")
    clerk = clerk_of(agency, tmp_path / "clerk")
    people = Newcomer("ana", ANA, since=FIRST_DAY), Newcomer("bruno", BRUNO, since=FIRST_DAY)
    program_of(clerk).enrol(*people, notice=NOTICE)
    laptop = joined(clerk, "clerk", "laptop")
    meet(clerk)
    return School(clerk, laptop)


@pytest.fixture
def office(school: School) -> Iterator[OfficeClient]:
    with unlocked_office(school.clerk.home) as office:
        yield office


def award(clerk: Clerk, title: str, *people: str) -> str:
    facts = (Fact(person, "diploma", {"title": title, "date": FIRST_DAY}) for person in people)
    return program_of(clerk).append(*facts).records[0].entry


def rows(clerk: Clerk, entry: str) -> dict[str, Certificate]:
    return {row.number: row for row in program_of(clerk).certificates(entry)}


def verdict(school: School, row: Certificate, code: int) -> str:
    wait_published(school.clerk.agency)
    return " ".join(say("verify", row.link, "--ledger", school.clerk.agency.invitation, code=code).split())


def open_list(office: OfficeClient) -> None:
    """Open the newest list of two records."""
    office.get("signed")
    row = next(row for row in office.html.split("<tr") if '<td class="number">2</td>' in row)
    office.get(row.split('href="')[1].split('"')[0].split("/", 2)[2])


def revoke(school: School) -> None:
    """Report the theft, and tell no computer."""
    accept(school.clerk.agency, school.clerk.agency.revoke("laptop", school.stolen_from))


@pytest.fixture
def changed_list(school: School) -> str:
    """Return an honest list, in which the thief has made Ana a surgeon. The clerk has his file."""
    entry = award(school.clerk, "First aid", "ana", "bruno")
    meet(school.clerk, school.laptop)
    school.steal()
    hers = rows(school.laptop, entry)["ana"].record_id
    program_of(school.laptop).correct(hers, {"title": "Surgery"}, reason="entered_in_error")
    meet(school.laptop, school.clerk)
    return entry


def problems(school: School, entry: str) -> dict[str, str]:
    return {number: row.problem for number, row in rows(school.clerk, entry).items()}


def test_the_terminal_leaves_the_thiefs_version_out_and_says_so(school: School, changed_list: str) -> None:
    revoke(school)
    answer = school.clerk.ask("correct", changed_list, "--yes")
    assert len(answer["mended"]) == 1 and "is suspect" in answer["left_out"][0]["reason"]
    assert "is suspect" in school.clerk.type("correct", changed_list, "--yes").output
    assert (
        "without asking the node"
        in school.clerk.type("correct", changed_list, "--offline", "--yes", code=2).output
    )
    assert problems(school, changed_list) == {"ana": "suspect", "bruno": ""}


def test_the_office_leaves_the_thiefs_version_out_and_says_so(
    school: School, changed_list: str, office: OfficeClient
) -> None:
    open_list(office)
    revoke(school)
    assert f"Left out for {ANA}: This record is suspect" in office.press(AGAIN) and "First aid" in office.text
    office.press("Sign")
    assert problems(school, changed_list) == {"ana": "suspect", "bruno": ""}


def test_a_theft_that_is_reported_after_the_preview_stops_the_signature(
    school: School, changed_list: str, office: OfficeClient
) -> None:
    open_list(office)
    assert "Surgery" in office.press(AGAIN)
    revoke(school)
    assert "is suspect" in office.press("Sign")
    assert problems(school, changed_list)["ana"] == "suspect"


def test_a_list_is_not_signed_again_while_the_node_cannot_tell_of_a_theft(
    school: School, changed_list: str, office: OfficeClient, nodes: Nodes
) -> None:
    open_list(office)
    office.press(AGAIN)
    revoke(school)
    before = school.clerk.states()
    with stopped_node(school.clerk.agency, nodes):
        office.press("Sign")
    assert school.clerk.states() == before


def test_a_program_signs_a_suspect_record_again_only_if_it_vouches(school: School, changed_list: str) -> None:
    hers = rows(school.clerk, changed_list)["ana"].record_id
    revoke(school)
    with pytest.raises(Rejected, match="is suspect"):
        program_of(school.clerk).correct(hers, {}, reason="entered_in_error")
    program_of(school.clerk).correct(hers, {}, reason="key_stolen")
    assert problems(school, changed_list)["ana"] == ""


@pytest.mark.parametrize("way", ["terminal", "office"])
def test_signing_a_list_again_keeps_each_signed_name(school: School, office: OfficeClient, way: str) -> None:
    entry = award(school.clerk, "First aid", "ana", "bruno")
    rename(school.clerk, "ana", "Ana Nueva")
    if way == "terminal":
        school.clerk.type("correct", entry, "--yes")
    else:
        open_list(office)
        office.press(AGAIN)
        office.press("Sign")
    hers = rows(school.clerk, entry)["ana"]
    said = school.clerk.type("correct", hers.record_id, "--yes").output
    assert f"Ana Nueva instead of {ANA}" in said


def test_a_thiefs_name_is_not_certified_and_leaves_the_diplomas_that_got_it(
    school: School, office: OfficeClient
) -> None:
    school.steal()
    rename(school.laptop, "ana", EVE)
    meet(school.laptop, school.clerk)
    unaware = award(school.clerk, "First aid", "ana")
    old = rows(school.clerk, unaware)["ana"]
    assert old.name == EVE
    school.report()
    assert ANA in verdict(school, rows(school.clerk, award(school.clerk, "Welding", "ana"))["ana"], 0)

    assert f"Name on the certificate {EVE} {ANA}" in decide(office, "Undo", EVE)
    assert NOTHING_LEFT in office.press("Sign")
    assert "REPLACED" in verdict(school, old, 8)
    assert ANA in verdict(school, rows(school.clerk, unaware)["ana"], 0)


def test_a_forged_diplomas_link_warns_even_after_its_withdrawal(school: School, office: OfficeClient) -> None:
    honest = award(school.clerk, "First aid", "bruno")
    meet(school.clerk, school.laptop)
    school.steal()
    forged = rows(school.laptop, award(school.laptop, "Surgery", "ana"))["ana"]
    rows(school.laptop, honest)
    school.report()
    said = verdict(school, forged, 8)
    assert "DISPUTED" in said and "reported stolen" in said and "genuine" not in said

    decide(office, "Undo", "Surgery")
    office.press("Sign")
    assert "DISPUTED" in verdict(school, forged, 8)
    school.clerk.type("outbox", "send")
    assert "Surgery" not in office.get("suspect")
    assert NOTHING_LEFT in decide(office, "Done", BRUNO, "First aid")
