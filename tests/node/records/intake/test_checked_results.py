"""A list that a check has accepted is not judged again, unless its verdict may have changed."""

from collections.abc import Iterator
from dataclasses import replace
from unittest import mock

import pytest

from ledger.errors import StoreError
from ledger.origin import Place
from ledger.records.record import Basis, Record
from node.records.intake import admission, portfolio_limit
from node.records.store import checked_results
from node.records.store.bodies import StoredEntry
from pledger.protocol.messages import parse_problem
from tests.support.agencies import mark, records_of
from tests.support.memory_ledger import HOUR, record
from tests.support.school import ANNA, School, opened, school
from tests.support.staff_requests import HOUR_MS, NOW_MS

__all__ = ["school"]

ART = mark("anna", "art", number=10)
LIST = [ART, mark("anna", "music", number=11), mark("boris", "art", number=12)]
PRIZE = record("contest_award", title="Bebras", date="2026-09-02")


@pytest.fixture
def judge() -> Iterator[mock.Mock]:
    with mock.patch.object(admission, "judge", wraps=admission.judge) as spy:
        yield spy


def check(school: School, *records: Record) -> None:
    assert [verdict.word for verdict in school.person().check(*records)] == ["new"] * len(records)


def refusal(school: School, *records: Record, by: str = "clerk", hour: int = HOUR) -> str:
    [answer] = school.post(school.agency.seal(school.agency.entry(records, by=by, number=99)), hour=hour)
    return parse_problem(answer).code


@pytest.mark.parametrize("signed", [LIST, LIST[1:]], ids=["all", "a part"])
def test_a_checked_list_is_stored_without_a_second_judgement(
    school: School, judge: mock.Mock, signed: list[Record]
) -> None:
    check(school, *LIST)
    judge.reset_mock()
    summaries = school.node.stores.bodies.summaries
    with mock.patch.object(summaries, "read", wraps=summaries.read) as read:
        school.enter(*signed, number=10)
    assert not judge.called and not read.called
    assert [verdict.existing for verdict in school.person().check(*signed)] == [one.hash for one in signed]


def test_only_the_pupils_that_have_changed_are_judged_again(school: School, judge: mock.Mock) -> None:
    check(school, *LIST)
    school.enter(mark("boris", "drama", number=13), number=13)
    judge.reset_mock()
    school.enter(*LIST, number=10)
    assert [call.args[1] for call in judge.call_args_list] == LIST[2:]


def test_a_colleague_may_record_the_fact_first(school: School) -> None:
    check(school, *LIST)
    school.take(school.agency.grant("second"))
    school.enter(mark("anna", "art", number=20), by="second", number=20)
    assert refusal(school, *LIST) == "record.identity"


def test_a_checked_fact_enters_once_in_a_commit_and_once_in_an_entry(school: School) -> None:
    again = mark("anna", "art", number=20)
    check(school, ART)
    assert refusal(school, ART, again) == "record.identity"
    check(school, ART)
    first, second = school.submit(
        school.agency.entry([ART], number=1), school.agency.entry([again], number=2)
    )
    assert (first.status, parse_problem(second).code) == (200, "record.identity")


@pytest.mark.parametrize(
    ("signed", "rule"),
    [
        (mark("anna", "art", value="6"), "record.fields"),
        (mark("anna", "art", basis=Basis(act="152-fz")), "record.basis"),
        (mark("anna", "art", issuer="club"), "record.scope"),
        (mark("anna", "art", supersedes=bytes(32)), "record.supersedes"),
        (mark("anna", number=5), "record.identity"),
    ],
)
def test_a_verdict_covers_only_what_was_checked(school: School, signed: Record, rule: str) -> None:
    check(school, ART)
    assert refusal(school, signed) == rule


def test_a_verdict_is_no_right_for_another_key(school: School) -> None:
    school.take(school.agency.grant("stranger", unit="school-2"))
    check(school, ART)
    assert refusal(school, ART, by="stranger") == "record.scope"


def test_a_verdict_ends_with_its_day(school: School) -> None:
    check(school, ART)
    assert refusal(school, ART, hour=HOUR + 24 * 365 * 30) == "record.period"


def test_a_verdict_ends_with_the_summaries(school: School, judge: mock.Mock) -> None:
    """A vote, a theft and a late entry all forget the summaries."""
    check(school, ART)
    school.take(school.agency.revoke("colleague", Place(1, 0)))
    judge.reset_mock()
    school.enter(ART, number=10)
    assert judge.called


def test_only_results_keep_their_verdicts(school: School, judge: mock.Mock) -> None:
    """A summary names an enrolment by its hash, which a check does not know."""
    next_year = record("enrolment", class_level=8, entry_type="next_year", date="2026-09-01")
    check(school, next_year)
    judge.reset_mock()
    school.enter(next_year, number=10)
    assert judge.called


def test_a_family_may_decline_between_the_check_and_the_signature(school: School) -> None:
    parent = opened(school.print_slip("anna"))
    school.node.records.enter_journal(NOW_MS + HOUR_MS)
    check(school, PRIZE)
    assert isinstance(parent.ask("restrict", scope="recording"), dict)
    assert refusal(school, PRIZE) == "record.declined"


def test_an_erasure_ends_a_verdict(school: School) -> None:
    check(school, ART)
    school.node.stores.bodies.eraser.erase([ANNA[0].hash])
    assert refusal(school, ART) == "record.notice"


def test_a_mark_that_rests_on_an_unsigned_enrolment_has_no_verdict(school: School) -> None:
    newcomer = records_of("vera")
    check(school, *newcomer)
    assert refusal(school, newcomer[2]) == "record.notice"


def test_the_limit_of_a_portfolio_holds_across_two_checks(
    school: School, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(portfolio_limit, "RESULTS_MAX", 2)
    check(school, LIST[0])
    check(school, LIST[1])
    assert refusal(school, *LIST[:2]) == "record.too_many"


def test_the_oldest_verdicts_make_room(
    school: School, judge: mock.Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(checked_results, "RESULTS_MAX", 2)
    check(school, *LIST[:2])
    check(school, LIST[2])
    judge.reset_mock()
    school.enter(*LIST, number=10)
    assert {call.args[1].pseudonym for call in judge.call_args_list} == {ART.pseudonym}


def withdrawal(old: Record, reason: str = "entered_in_error", number: int = 90) -> Record:
    return record(number=number, supersedes=old.hash, period=old.period, reason_code=reason)


@pytest.mark.parametrize(
    "change",
    [mark("anna", supersedes=ANNA[2].hash, value="3"), withdrawal(ANNA[2]), withdrawal(ANNA[2], "misfiled")],
    ids=["corrected", "withdrawn", "misfiled"],
)
def test_a_checked_change_is_stored_as_a_judged_one(school: School, judge: mock.Mock, change: Record) -> None:
    def stored_entry() -> StoredEntry:
        with mock.patch.object(school.node.stores.bodies, "put", side_effect=StoreError("not now")) as put:
            school.submit(school.agency.entry([change, ART], number=10))
        [entry] = put.call_args.args[0]
        return replace(entry, records=sorted(entry.records))

    judged = stored_entry()
    check(school, change, ART)
    judge.reset_mock()
    assert stored_entry() == judged and judged.summaries and not judge.called


def test_a_withdrawal_that_is_checked_but_not_signed_displaces_nothing(
    school: School, judge: mock.Mock
) -> None:
    check(school, withdrawal(ANNA[2]), ART)
    judge.reset_mock()
    school.enter(ART, number=10)
    assert judge.called and refusal(school, mark("anna", number=5)) == "record.identity"


def test_a_checked_withdrawal_enters_once(school: School) -> None:
    check(school, withdrawal(ANNA[2]))
    assert refusal(school, withdrawal(ANNA[2]), withdrawal(ANNA[2], number=91)) == "record.identity"
