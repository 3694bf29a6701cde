"""No way of correcting puts an honest signature on a thief's values, unless the signer vouches for them."""

from collections.abc import Callable

import pytest

from ledger.records.record import Record
from pledger import Rejected, Workspace
from pledger.errors import ListRefused
from pledger.workspace.sync.session import Session
from pledger.workspace.tasks.recording.corrections import Correction, Corrector, record_corrections
from tests.support.agencies import Nodes
from tests.support.clerks import (
    RESULTS,
    Clerk,
    colleague_of,
    exchange,
    live_records,
    sign_marks,
    stopped_node,
)
from tests.support.office_client import unlocked_office
from tests.support.office_pages import open_class, open_pupil, say_what_is_wrong
from tests.support.operator_commands import accept
from tests.support.pupil_changes import at_work
from tests.support.staff_workspace import PASSPHRASE
from tests.support.stolen_laptop import NOTHING_LEFT, School

pytestmark = pytest.mark.slow

REASON = "entered_in_error"


@pytest.fixture
def school(clerk: Clerk) -> School:
    """A thief has given 7a-01 a 5 in algebra, which the clerk's computer has. Nobody knows of the theft."""
    school = School(clerk, colleague_of(clerk, "laptop"))
    school.steal()
    sign_marks(school.laptop, "Алгебра", 5)
    exchange(school.laptop, clerk)
    return school


def forged(school: School) -> Record:
    return next(mark for mark in live_records(school.clerk, "subject_result") if mark.fields["value"] == "5")


def report_quietly(school: School) -> None:
    """Report the theft, and leave the clerk's computer as it is."""
    accept(school.clerk.agency, school.clerk.agency.revoke("laptop", school.stolen_from))


def honest_mark(session: Session) -> Record:
    [held] = session.history().of_pupils([session.known_pupil("7a-02").pseudonym], None, ["subject_result"])
    return held.record


WAYS: dict[str, Callable[[Session, Record], Correction]] = {
    "correct": lambda session, old: Corrector(session).correct(old, {"value": "4"}, REASON, "row"),
    "move": lambda session, old: Corrector(session).refile(
        old, session.known_pupil("7b-01").pseudonym, "row"
    ),
    "copy": lambda session, old: Corrector(session).copy(honest_mark(session), old, REASON, "row"),
}


@pytest.mark.parametrize("way", WAYS)
def test_a_theft_that_is_reported_after_the_preview_stops_the_signature(school: School, way: str) -> None:
    fields = ("school_year=2026/2027", "term=q1", "subject_title=Алгебра", "scale=ru5", "result_type=term")
    school.clerk.type("append", "subject_result", "--pupil", "7a-02", *fields, "value=3")
    old, signed = forged(school), school.clerk.entries()
    with at_work(school.clerk) as session:
        correction = WAYS[way](session, old)
        report_quietly(school)
        with pytest.raises(ListRefused) as refused:
            record_corrections(session, [correction])
        assert [problem.code for problem in refused.value.problems] == ["record.disputed"]
        assert len(session.outbox.ids()) == len(signed)
        assert record_corrections(session, [correction], vouched={old.hash}).recorded


def test_the_office_signs_nothing_that_has_become_suspect_since_check_it(school: School) -> None:
    with unlocked_office(school.clerk.home) as office:
        open_pupil(office, "Сказкина")
        assert "vouch" not in say_what_is_wrong(office, "5", "value", value="4")
        report_quietly(school)
        assert "This record is suspect" in office.press("Sign")
    assert school.suspect() == {"Алгебра": True}


def test_another_scale_for_a_column_says_that_it_vouches(school: School) -> None:
    school.report()
    with unlocked_office(school.clerk.home) as office:
        open_class(office)
        office.press("Type marks", subject="Алгебра", term="q1")
        assert "You vouch for 1 record" in office.press("Check it", scale="pt100")
        office.press("Sign")
    assert school.suspect() == {"Алгебра": False}


def test_a_program_vouches_only_with_the_reason_key_stolen(school: School) -> None:
    report_quietly(school)
    program, name = Workspace(school.clerk.home, passphrase=PASSPHRASE), forged(school).hash.hex()
    for fields in ({"value": "4"}, {}):
        with pytest.raises(Rejected, match="suspect") as refused:
            program.correct(name, fields, reason=REASON)
        assert refused.value.problems[0].code == "record.disputed"
    program.correct(name, {"value": "4"}, reason="key_stolen")
    assert school.suspect() == {"Алгебра": False}


def test_an_import_corrects_no_suspect_record(school: School) -> None:
    report_quietly(school)
    rows = f"{RESULTS.splitlines()[0]}\n7a-01;2026/2027;q1;Алгебра;ru5;4;term"
    said = school.clerk.type("import", school.clerk.file("m.csv", rows), "--correct", "--yes", code=4).output
    assert "This record is suspect" in said and "m.csv" in said
    assert school.suspect() == {"Алгебра": True}


def test_a_correction_from_before_the_report_is_not_sent_after_it(school: School) -> None:
    school.clerk.type("correct", forged(school).hash.hex(), "value=4", "--yes", "--offline")
    report_quietly(school)
    for again in ((), ("--again",)):
        assert "This record is suspect" in school.clerk.type("outbox", "send", *again, code=None).output
        assert school.clerk.states()[-1] == "refused"
    assert school.suspect() == {"Алгебра": True}


def test_a_correction_that_vouches_offline_is_sent(school: School) -> None:
    school.report()
    name = forged(school).hash.hex()
    school.clerk.type("correct", name, "value=4", "--yes", "--offline", code=4)
    school.clerk.type("correct", name, "value=4", "--yes", "--offline", "--reason=key_stolen")
    school.clerk.type("outbox", "send")
    assert school.suspect() == {"Алгебра": False}


def test_the_review_gives_an_all_clear_only_after_the_node_has_answered(
    school: School, nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cli.office.web.state.NEWS_WAIT_S", 60.0)
    with unlocked_office(school.clerk.home) as office:
        assert NOTHING_LEFT in office.get("suspect")
        with stopped_node(school.clerk.agency, nodes):
            assert "not complete yet" in office.get("suspect") and NOTHING_LEFT not in office.text
    nodes.serve(school.clerk.agency)
    with unlocked_office(school.clerk.home) as office:
        assert NOTHING_LEFT in office.get("suspect")
        report_quietly(school)
        assert NOTHING_LEFT not in office.get("suspect") and "Алгебра" in office.text
