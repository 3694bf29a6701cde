"""ledger.forks.repair: what a move breaks is nobody's fault, and what told the agency to stop still
does."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from ledger.forks.repair import FirstPlace, add_moved, add_rejected, is_displaced, judge_moved
from ledger.records.family import OPEN_DOMAIN
from ledger.records.portfolio import portfolio_records
from ledger.records.record import Record, make_record
from ledger.records.requests import request_value
from ledger.records.rights import SLIP_DOMAIN
from tests.ledger.records.test_portfolio import (
    CLERK,
    DAY,
    DESK,
    Pupil,
    consent,
    consent_withdrawal,
    newcomer,
    pupil,
    staff,
    under,
    withdrawal,
)
from tests.support.attacks import covers
from tests.support.memory_ledger import asked_by, family, key, record


def two_branches(*shared: Record) -> tuple[Pupil, Pupil]:
    """One pupil in the branch that is kept and in the one that is closed, with what both have."""
    kept = pupil()
    for one in shared:
        kept.take(one)
    return kept, Pupil(kept.portfolio)


def first(of: Pupil, author: object = CLERK, day: int = DAY) -> FirstPlace:
    """The place where a branch goes on."""
    return FirstPlace(portfolio=of.portfolio, author=author, day=day)  # type: ignore[arg-type]


def moved(kept: Pupil, one: Record, place: FirstPlace, author: object = CLERK) -> list[str]:
    """What a moved record breaks; the kept portfolio goes on with it."""
    found = judge_moved(kept.portfolio, one, author, day=DAY + 1, first=place)  # type: ignore[arg-type]
    kept.portfolio = add_moved(kept.portfolio, one, found)
    return [each.rule.name for each in found]


@covers("record.displaced")
def test_the_same_fact_in_two_branches_is_displaced() -> None:
    """The second is no conflict of its author's, and the first stays what is live."""
    kept, closed = two_branches()
    stands = kept.take(record(number=1, value="4"))
    one, place = record(number=2, value="5"), first(closed)
    found = judge_moved(kept.portfolio, one, CLERK, day=DAY + 1, first=place)
    assert is_displaced(found)
    assert [(each.existing, each.is_equal) for each in found] == [(stands.hash, False)]
    assert "record.identity" in found[0].detail
    assert add_moved(kept.portfolio, one, found) == kept.portfolio


def test_a_correction_of_what_the_kept_branch_corrected_is_displaced() -> None:
    """Both colleagues corrected what they saw."""
    wrong = record(number=1, value="4")
    kept, closed = two_branches(wrong)
    right = kept.take(record(number=2, value="5", supersedes=wrong.hash))
    late = record(number=3, value="3", supersedes=wrong.hash)
    assert set(moved(kept, late, first(closed))) == {"record.displaced"}
    assert right.hash in kept.portfolio.live and late.hash not in kept.portfolio.live


def test_a_record_that_the_move_does_not_touch_stands() -> None:
    """Most are such."""
    kept, closed = two_branches()
    one = record(number=4, subject_code="physics")
    assert moved(kept, one, first(closed)) == [] and one.hash in kept.portfolio.live


def test_what_was_wrong_at_its_first_place_is_its_authors_fault() -> None:
    """A move excuses nobody."""
    kept, closed = two_branches()
    stranger = staff(unit="school-9")
    names = moved(kept, record(number=5), first(closed, stranger), stranger)
    assert names == ["record.scope"]
    untold = newcomer()
    assert "record.notice" in moved(newcomer(), record(number=6), first(untold))


def test_a_grant_that_ended_before_the_move_displaces() -> None:
    """At the hour of the opening the author's scopes may be gone."""
    kept, closed = two_branches()
    names = moved(kept, record(number=7), first(closed), replace(CLERK, scopes=()))
    assert names == ["record.displaced"]


def test_what_stands_only_after_the_move_stands() -> None:
    """The verdict is that of the place where the log has it."""
    kept, closed = pupil(), newcomer()
    assert moved(kept, record(number=8), first(closed)) == []


def test_a_request_of_another_form_is_refused_wherever_it_stands() -> None:
    """A thief of a node's keys wrote it on a branch of his own: the portfolio stays readable."""
    fields = {"type": "erase", "received_on": "2026-10-01", "deadline": "2026-10-08", "state": "open"}
    kept, closed = two_branches()
    one = record("request", number=5, **fields, kinds=["subject_result"])
    one = make_record(
        subject=one.subject,
        kind=one.kind,
        period=one.period,
        fields=one.fields,
        basis=one.basis,
        salts=(bytes(16), bytes(16)),
        request={"raw": b"", "signature": b""},
    )
    before = kept.portfolio
    assert "record.request" in moved(kept, one, first(closed, DESK), DESK)
    assert kept.portfolio == before == add_rejected(kept.portfolio, one, first(closed, DESK))


def test_a_withdrawn_consent_stays_withdrawn_whatever_becomes_of_the_entry() -> None:
    """Displaced or rejected: what rests on the consent is refused from there on."""
    given = consent()
    for aside in (False, True):
        kept, closed = two_branches(given)
        stop = consent_withdrawal(given)
        if aside:
            kept.portfolio = add_rejected(kept.portfolio, stop, first(closed, DESK))
        else:
            assert moved(kept, stop, first(closed, DESK), replace(CLERK, scopes=())) == ["record.displaced"]
        names = [one.rule.name for one in kept.judge(under(given, number=9))]
        assert names == ["record.basis"]


def test_a_withdrawal_ends_its_record_even_when_its_entry_is_set_aside() -> None:
    """A record entered in error is not live again because the log was repaired."""
    wrong = record(number=10)
    kept, closed = two_branches(wrong)
    kept.portfolio = add_rejected(kept.portfolio, withdrawal(wrong), first(closed))
    assert wrong.hash not in kept.portfolio.live
    kept.take(record(number=11, value="3"))


RESTRICTION = {"scope": "showing", "from": "2026-09-04"}
ERASURE = {"type": "erase", "received_on": "2026-09-04", "deadline": "2026-09-11", "state": "open"}


@pytest.mark.parametrize(
    ("kind", "fields"), [("restriction", RESTRICTION), ("request", {**ERASURE, "kinds": ["project"]})]
)
def test_what_a_family_forbade_is_in_force_though_set_aside(kind: str, fields: dict[str, Any]) -> None:
    """And counts once, if it is moved later after all."""
    kept, closed = two_branches()
    stop = record(kind, **fields)
    place = first(closed, DESK)
    if closed.judge(stop, DESK):
        pytest.fail(str(closed.judge(stop, DESK)))
    for _ in range(2):
        kept.portfolio = add_rejected(kept.portfolio, stop, place)
        assert stop.hash in kept.portfolio.live


def test_an_opened_slip_stays_opened_though_that_was_set_aside() -> None:
    """Whoever finds the printed slip could open it again."""
    slip, opened = family()
    kept = newcomer()
    for one in (record("notice"), record("enrolment"), slip):
        kept.take(one)
    kept.portfolio = add_rejected(kept.portfolio, opened, first(Pupil(kept.portfolio), DESK))
    assert slip.hash not in kept.portfolio.live and opened.hash in kept.portfolio.live


def test_who_came_of_age_in_a_branch_that_was_set_aside_still_did() -> None:
    """The parents' slips would else open again what is no longer theirs."""
    slip, opened = family()
    kept = newcomer()
    for one, author in (
        (record("notice"), CLERK),
        (record("enrolment"), CLERK),
        (slip, CLERK),
        (opened, DESK),
    ):
        kept.take(one, author)
    own = {"key": key("own").public_key, "holder": "pupil", "scope": "full", "who": bytes(32)}
    proof = key("own").sign(SLIP_DOMAIN + slip.subject)
    asked = asked_by(key("clerk"), "slip", {"subject": slip.subject, "proof": proof, **own})
    second = asked_by(key("colleague"), "confirm", {"request": asked.id})
    of_age = make_record(
        subject=slip.subject,
        kind=slip.kind,
        period=slip.period,
        fields={**own, "key": own["key"].hex(), "who": "00" * 32, "made_by": "agency"},  # type: ignore[attr-defined]
        basis=slip.basis,
        salts=(b"1" * 16, b"2" * 16),
        request=request_value(asked, second),
    )
    kept.portfolio = add_rejected(kept.portfolio, of_age, first(Pupil(kept.portfolio), DESK))
    assert opened.hash not in kept.portfolio.live and of_age.hash in kept.portfolio.live


def test_a_slip_that_staff_ended_stays_ended_though_it_had_new_digits() -> None:
    """A parent whom a court has barred chose them on the branch that is kept."""
    slip, opened = family()
    (kept, closed), own = two_branches(), key("new digits")
    proof = own.sign(OPEN_DOMAIN + key("anna family").public_key)
    digits = asked_by(key("anna family"), "open", {"key": own.public_key, "proof": proof})
    court = {"subject": slip.subject, "record": opened.hash, "reason": "court"}
    again, ended = (
        make_record(
            subject=slip.subject,
            kind=slip.kind,
            period=slip.period,
            fields=fields,
            basis=slip.basis,
            salts=(b"1" * 16, b"2" * 16),
            supersedes=opened.hash,
            request=request_value(asked),
        )
        for fields, asked in (
            ({**opened.fields, "key": own.public_key.hex()}, digits),
            ({"reason_code": "court"}, asked_by(key("clerk"), "end_slip", court)),
        )
    )
    kept.take(again, DESK)
    assert list(portfolio_records(kept.portfolio).keys()) == [own.public_key]
    assert set(moved(kept, ended, first(closed, DESK), DESK)) == {"record.displaced"}
    assert not portfolio_records(kept.portfolio).keys()


def test_what_was_false_at_its_first_place_acts_nowhere() -> None:
    """Somebody without the right could not stop anything in the branch either."""
    wrong = record(number=12)
    kept, closed = two_branches(wrong)
    before = kept.portfolio
    stranger = staff(unit="school-9")
    assert add_rejected(before, withdrawal(wrong), first(closed, stranger)) == before


def test_nothing_is_loosened_from_a_branch_that_is_closed() -> None:
    """The withdrawal of a withdrawal, rejected, would give a consent back that the family took."""
    given = consent()
    stop = consent_withdrawal(given)
    kept, closed = two_branches(given, stop)
    before = kept.portfolio
    again = withdrawal(stop)
    assert [one.rule.name for one in closed.judge(again)] == ["record.request"]
    assert add_rejected(before, again, first(closed, DESK)) == before


def test_an_ordinary_record_that_was_set_aside_is_not_live() -> None:
    """It may be appended later, like any other."""
    kept, closed = two_branches()
    before = kept.portfolio
    assert add_rejected(before, record(number=13), first(closed)) == before
