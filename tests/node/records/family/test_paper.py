"""Paper forms: staff act for a single child by a signed form, and most acts take two of the staff."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest

from ledger.crypto import SigningKey
from ledger.governance.public_records import Grant, format_governance, scope_commitment
from ledger.origin import Place
from ledger.records.paper import NEEDS_CONFIRMATION, paper_act, request_fault
from ledger.records.portfolio import RecordAuthor, judge, portfolio_records
from ledger.records.record import Basis, Record
from ledger.records.requests import KEY_KIND, number_of, request_value
from ledger.records.rights import SLIP_DOMAIN, is_of_age
from ledger.records.slip import slip_key
from node.records.family import paper
from node.records.family.families import record_of
from node.records.store.bodies import StoredBody, StoredEntry
from pledger.protocol.signed_request import OfStaff, PortfolioNews, ask_news
from pledger.protocol.submission import Submission
from tests.support.agencies import mark, records_of
from tests.support.memory_ledger import HOUR, asked_by, key, portfolio_of, record, seed
from tests.support.school import (
    ANNA,
    BORIS,
    CERTIFICATE,
    SHARED,
    OfficeStaff,
    Parent,
    School,
    Staff,
    come_of_age,
    end_slip,
    key_record,
    odd_record,
    opened,
    slip_of,
    two_parents,
)
from tests.support.staff_requests import HOUR_MS, MS_PER_DAY, NOW_MS, Person, take

NO = {"action": "restrict", "arguments": {"scope": "showing"}}
YES = {"action": "allow", "arguments": SHARED}
ERASE = {"action": "erase", "arguments": {"kinds": ["subject_result"], "period": ""}}


def test_a_no_on_paper_holds_at_once_and_the_family_sees_who_entered_it(
    school: School, office: OfficeStaff, parent: Parent
) -> None:
    assert isinstance(parent.ask("allow", **SHARED), dict) and school.shows_marks()
    no = office.clerk.form(NO)
    assert isinstance(no, dict) and not school.shows_marks()
    assert school.node.records.enter_journal(NOW_MS + HOUR_MS).kept_back == 0
    seen = next(seen for seen in parent.see()["records"] if seen["record"] == no["record"])
    assert (seen["asked_by"], seen["staff"]) == ("paper", [{"role": "clerk", "school": "school-1"}])
    assert seen["fields"]["from"] == seen["on"] == "2026-09-04"


@pytest.mark.parametrize("wanted", [YES, ERASE], ids=["allow", "erase"])
def test_what_two_must_sign_is_not_in_force_before_both_have(
    school: School, office: OfficeStaff, parent: Parent, wanted: Mapping[str, Any]
) -> None:
    """The first request waits, also over a restart, and the act bears the day of the confirmation."""
    before = {seen["record"] for seen in parent.see()["records"]}
    asked = office.clerk.form(wanted)
    school.restart()
    office.clerk.node = office.deputy.node = school.node
    assert {seen["record"] for seen in parent.see()["records"]} == before
    office.later(2)
    done = office.both(asked)
    assert isinstance(done, dict), done
    seen = next(seen for seen in parent.see()["records"] if seen["record"] == done["record"])
    assert [member["role"] for member in seen["staff"]] == ["clerk", "deputy_head"]
    assert "2026-09-06" in seen["fields"].values()


def test_a_colleague_finds_a_waiting_form_by_its_number_and_the_family_sees_the_look(
    school: School, office: OfficeStaff, parent: Parent
) -> None:
    asked = office.clerk.form(YES)
    assert isinstance(asked, dict)
    number = asked["waits"].hex()[:8]
    found = office.deputy.ask("waiting", number=number)
    assert found == office.clerk.ask("waiting", number=number) and found["until"] == "2026-09-11"
    assert [look["kinds"] for look in parent.see()["looks"]] == [["consent"]]
    assert "pupil" in str(office.elsewhere.ask("waiting", number=number))


def test_a_family_takes_back_by_its_slip_what_it_asked_for_on_paper(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """A deciding slip ends any consent on paper, and any restriction that a single clerk entered."""
    father = school.print_slip("anna", "father", by_two=True, scope="see_only")
    unopened = school.print_slip("anna", "unopened", by_two=True)
    assert father.open() == {"opened": ""}
    own, others = office.clerk.form(NO, slip=unopened.slip), office.clerk.form(NO, "father's")
    given = office.both(office.clerk.form(YES, "yes"))
    assert isinstance(own, dict) and isinstance(others, dict) and isinstance(given, dict)
    assert father.ask("withdraw", record=others["record"]) == "node.unreadable"
    for act in (own, others, given):
        assert isinstance(parent.ask("withdraw", record=act["record"]), dict)
    again = SHARED | {"share": "ef" * 32}
    assert isinstance(parent.ask("allow", **again), dict) and school.shows_marks()


def test_a_no_that_two_of_the_staff_entered_takes_two_again(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    no = office.clerk.form(NO)
    assert isinstance(no, dict)
    back = {"action": "withdraw", "arguments": {"record": no["record"]}}
    assert isinstance(parent.ask("allow", **SHARED), dict) and not school.shows_marks()
    assert isinstance(office.both(office.clerk.form(back, "taken back")), dict)
    assert school.shows_marks()


@pytest.mark.slow
def test_a_no_of_a_slip_ends_by_paper_with_two(office: OfficeStaff, school: School, parent: Parent) -> None:
    """A family that lost its slip is not bound for ever, but a single clerk cannot unbind the family."""
    assert isinstance(office.both(office.clerk.form(YES, "yes")), dict)
    no = parent.ask("restrict", scope="showing")
    assert isinstance(no, dict)
    back = {"action": "withdraw", "arguments": {"record": no["record"]}}
    assert "only that slip's holder can withdraw it" in str(office.clerk.form(back))
    end_slip(school, key_record(school, parent))
    asked = office.clerk.form(back)
    assert not school.shows_marks()
    assert isinstance(office.both(asked), dict) and school.shows_marks()
    for hour in (1, 2):
        office.later(hours=hour)
    assert not school.node.records.requests.stores.journal.waiting()


def test_a_further_slip_takes_two_and_the_others_see_it(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    drawn = seed("further")[:16]
    asked = office.clerk.ask("slip", **slip_of(drawn), holder="guardian", scope="full")
    further = school.slips["further"] = Parent(school.agency, school.node, seed=drawn)
    assert further.open() == "node.unreadable" and len(parent.see()["keys"]) == 1
    assert isinstance(office.both(asked), dict) and len(parent.see()["keys"]) == 2
    assert further.open() == {"opened": ""}
    assert isinstance(further.ask("restrict", scope="showing"), dict)
    for hour in (1, 2):
        school.node.records.enter_journal(NOW_MS + hour * HOUR_MS)
    assert not school.node.records.requests.stores.journal.waiting()


def test_a_slip_that_staff_end_learns_only_that(office: OfficeStaff, school: School, parent: Parent) -> None:
    found = office.clerk.ask("family", pseudonym=ANNA[0].pseudonym)
    assert isinstance(found, dict)
    [slip] = found["slips"]
    ended = office.clerk.ask("end_slip", pseudonym=ANNA[0].pseudonym, slip=slip["slip"], reason="court")
    assert isinstance(ended, dict)
    assert parent.ask("see") == parent.ask("restrict", scope="showing") == {"ended": 1, "stolen": 0}
    assert parent.open() == {"ended": 1, "stolen": 0}
    for hour in (1, 2):
        office.later(hours=hour)
    assert not school.node.records.requests.stores.journal.waiting()
    assert parent.ask("see") == {"ended": 1, "stolen": 0}


@pytest.mark.slow
def test_who_is_of_age_decides_and_the_parents_slips_end(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """A single record gives the pupil a slip and ends the parents' slips, and no clerk can undo that."""
    father = school.print_slip("anna", "father", by_two=True, scope="see_only")
    anna = come_of_age(office)
    assert parent.ask("see") == father.ask("open") == {"ended": 1, "stolen": 0}
    assert anna.open() == {"opened": ""}
    assert isinstance(anna.ask("erase", kinds=["subject_result"], period=""), dict)
    assert [seen["fields"] for seen in anna.see()["records"] if seen["kind"] == "handover"] == [
        {"date": "2026-09-04"}
    ]
    with pytest.raises(Exception, match="the pupil has come of age"):
        school.print_slip("anna", "mother again", scope="see_only")
    for hour in range(1, 5):
        office.later(hours=hour)
        assert parent.ask("see") == {"ended": 1, "stolen": 0}
    assert not school.node.records.requests.stores.journal.waiting()
    assert {slip["number"]: slip["is_ended"] for slip in anna.see()["keys"]} == {
        number_of(slip_key(slip.seed).public_key): int(slip is not anna) for slip in (parent, father, anna)
    }


@pytest.mark.slow
def test_whoever_has_a_slip_is_told_its_state_before_any_digits(office: OfficeStaff, school: School) -> None:
    """The printed key learns only the state, and a stranger's key gets the usual refusal."""

    def state(slip: Parent, day: str = "", until: str = "") -> str:
        answer = replace(slip, own=None).ask("slip_state")
        assert isinstance(answer, dict), answer
        assert (answer["on"], answer["until"], answer["school"]) == (day, until, "school-1")
        assert answer["hour"] == (
            NOW_MS // HOUR_MS if answer["state"] in ("opened", "ended", "of_age") else 0
        )
        return str(answer["state"])

    today, mother = "2026-09-04", school.print_slip("anna", "mother")
    unopened = school.print_slip("anna", "unopened")
    assert state(mother, until="2028-08-31") == "ready" and mother.ask("see") == "node.unreadable"
    late = replace(mother, now_ms=NOW_MS + 730 * MS_PER_DAY)
    assert state(late, "2028-08-31") == "lapsed"
    assert mother.open() == {"opened": ""}
    assert state(mother, today) == "opened" and state(unopened, until="2028-08-31") == "ready"
    father = Parent(school.agency, school.node, seed=seed("father")[:16])
    assert father.ask("slip_state") == "node.unreadable"
    asked = office.clerk.ask("slip", **slip_of(father.seed), holder="guardian", scope="full")
    assert state(father, until="2026-09-11") == "waits"
    assert isinstance(office.both(asked), dict) and state(father, until="2028-08-31") == "ready"
    assert father.open() == {"opened": ""}
    end_slip(school, key_record(school, father))
    assert state(father, today) == "ended"
    come_of_age(office)
    assert state(mother, today) == "of_age" and state(father, today) == "ended"


@pytest.mark.slow
def test_no_parent_binds_a_pupil_of_age(office: OfficeStaff, school: School, parent: Parent) -> None:
    """The adult pupil can withdraw the parents' restrictions and objections without the staff."""
    said = [parent.ask("restrict", scope=scope) for scope in ("showing", "recording")]
    said.append(parent.ask("dispute", record=ANNA[2].hash, reason="wrong_fact"))
    anna = come_of_age(office)
    assert anna.open() == {"opened": ""}
    for act in said:
        assert isinstance(act, dict) and isinstance(anna.ask("withdraw", record=act["record"]), dict)
    assert isinstance(anna.ask("allow", **SHARED), dict) and school.shows_marks()


@pytest.mark.slow
def test_no_parents_old_form_destroys_the_records_of_a_pupil_of_age(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """The mother has never agreed to the father's form. Her slip ends, and Anna's lapses unopened."""
    assert isinstance(office.both(office.clerk.form(ERASE)), dict)
    office.later(1)
    come_of_age(office)
    for days in (2, 736):
        office.later(days)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"
    anna = office.clerk.form(ERASE, "own", signed_on="2028-09-09")
    assert isinstance(office.both(anna), dict)
    office.later(743)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "erased"


@pytest.mark.slow
@pytest.mark.parametrize("is_father_first", [True, False])
def test_a_request_that_was_carried_out_in_part_still_waits_for_the_rest(
    office: OfficeStaff, school: School, monkeypatch: pytest.MonkeyPatch, is_father_first: bool
) -> None:
    """The father asks for marks and certificates, the mother only for marks. Later her slip is ended.

    A node takes requests in the order of their hashes, which are random, so the test sets each order in turn.
    """
    certificate = record("certificate", number=80, **CERTIFICATE, date="2026-09-02")
    school.take(school.agency.entry([certificate], number=80))
    mother, father = two_parents(school)
    father.ask("erase", kinds=["certificate", "subject_result"], period="")
    office.later(1)
    journal = school.node.records.requests.stores.journal
    due = journal.erasures_due
    [fathers] = due(NOW_MS // MS_PER_DAY + 8)
    monkeypatch.setattr(
        journal, "erasures_due", lambda day: sorted(due(day), key=fathers.__eq__, reverse=is_father_first)
    )
    mother.ask("erase", **ERASE["arguments"])
    for days in (2, 8):
        office.later(days)
    states = school.node.stores.bodies.state
    assert (states(ANNA[2].hash), states(certificate.hash)) == ("erased", "held")
    end_slip(school, key_record(school, mother), office.clerk.now_ms)
    office.later(38)
    assert states(certificate.hash) == "erased"


@pytest.mark.slow
def test_each_parent_can_undo_an_objection_to_the_same_record(school: School, parent: Parent) -> None:
    father = opened(school.print_slip("anna", "father", by_two=True))
    for objector, reason in ((parent, "wrong_fact"), (father, "outdated")):
        assert isinstance(objector.ask("dispute", record=ANNA[2].hash, reason=reason), dict)
    seen = [record for record in parent.see()["records"] if record["kind"] == "objection"]
    assert [record["is_settled"] for record in seen] == [0, 0]


@pytest.mark.slow
def test_an_adult_pupil_gets_another_slip_and_comes_of_age_once(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """The first slip is misprinted, and the second slip is lost three days later."""
    anna = come_of_age(office)
    assert anna.open() == {"opened": ""}
    for days, name in ((0, "misprinted"), (3, "lost")):
        office.later(days)
        asked = office.clerk.ask("slip", **slip_of(seed(name)[:16]), holder="pupil", scope="full")
        assert isinstance(office.both(asked), dict)
    days_told = [seen["fields"]["date"] for seen in anna.see()["records"] if seen["kind"] == "handover"]
    assert days_told == ["2026-09-04"]


# Attacks.


def test_no_clerk_looks_unseen_while_the_notice_is_withdrawn(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """The log takes no access record without a notice, but the family still sees the look."""
    gone = record("notice", number=84, supersedes=ANNA[0].hash, period="2024/2025", reason_code="court")
    school.enter(gone, number=84)
    assert isinstance(office.clerk.ask("family", pseudonym=ANNA[0].pseudonym), dict)
    office.later(hours=1)
    assert [look["outcome"] for look in parent.see()["looks"]] == ["confirmed"]


def test_no_clerk_consents_for_a_class(office: OfficeStaff, school: School) -> None:
    """Each child needs a form, and a colleague must confirm each form."""
    asked = [
        office.clerk.form(YES, name, pseudonym=pupil[0].pseudonym)
        for name, pupil in (("one", ANNA), ("two", BORIS))
    ]
    for request in asked:
        assert isinstance(request, dict)
        assert "ask a colleague" in str(office.clerk.ask("confirm", request=request["waits"]))
    for pupil in (ANNA, BORIS):
        portfolio = school.node.records.requests.portfolios.of(pupil[0].pseudonym)
        assert not any(record.kind == "consent" for record in portfolio.live.values())


def test_nobody_elsewhere_enters_or_confirms(office: OfficeStaff) -> None:
    """Only a clerk of the pupil's own school enters a form."""
    asked = office.clerk.form(YES)
    assert isinstance(asked, dict)
    refused = office.elsewhere.ask("confirm", request=asked["waits"])
    assert refused == office.elsewhere.form(NO) == office.elsewhere.form(NO, pseudonym=b"nobody's number.")
    assert "clerk of the pupil's organisation" in str(refused)
    assert "clerk of the pupil's organisation" in str(office.deputy.form(NO))
    assert isinstance(office.both(asked), dict)


def test_a_form_is_one_childs_and_good_once(office: OfficeStaff, school: School) -> None:
    assert isinstance(office.clerk.form(NO), dict)
    for hour in (1, 2):
        again = office.clerk.form({"action": "restrict", "arguments": {"scope": "recording"}})
        assert "recorded already" in str(again)
        assert "a separate form" in str(office.clerk.form(NO, pseudonym=BORIS[0].pseudonym))
        school.node.records.enter_journal(NOW_MS + hour * HOUR_MS)


def test_two_requests_by_one_form_do_not_both_pass_the_second(office: OfficeStaff) -> None:
    asked = [
        office.clerk.form(YES),
        office.clerk.form(YES, pseudonym=BORIS[0].pseudonym),
        office.clerk.form(YES),
    ]
    assert isinstance(office.both(asked[0]), dict)
    assert "a separate form" in str(office.both(asked[1])) and "recorded already" in str(
        office.both(asked[2])
    )


@pytest.mark.parametrize("signed_on", ["2026-08-01", "2026-09-06", "yesterday"])
def test_no_old_form_is_entered(office: OfficeStaff, signed_on: str) -> None:
    assert "the form" in str(office.clerk.form(NO, signed_on=signed_on))


def test_what_nobody_confirms_lapses_and_is_destroyed(office: OfficeStaff, school: School) -> None:
    asked = office.clerk.form(YES)
    office.later(7)
    assert isinstance(asked, dict) and asked["until"] == "2026-09-11"
    assert "until" in office.clerk.ask("waiting", number=asked["waits"].hex()[:8])  # type: ignore[operator]
    office.later(8)
    assert "no request with this number is waiting" in str(office.both(asked))
    database = school.node.records.requests.stores.database
    assert database.rows("SELECT * FROM unconfirmed") == []


def test_no_clerk_fills_the_node_with_what_nobody_confirms(
    office: OfficeStaff, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A restriction needs no confirmation, so the limit does not stop a restriction."""
    monkeypatch.setattr(paper, "WAITING_MAX", 3)
    first, *_ = [office.clerk.form(YES, f"form {number}") for number in range(3)]
    assert isinstance(first, dict) and "already waiting" in office.clerk.form(ERASE, "one more")
    assert "record" in office.clerk.form(NO, "a no")
    assert "record" in office.deputy.ask("confirm", request=first["waits"])
    assert "waits" in office.clerk.form(ERASE, "one more")


def test_a_confirmed_form_is_not_confirmed_twice(office: OfficeStaff) -> None:
    asked = office.clerk.form(YES)
    assert isinstance(office.both(asked), dict)
    assert "no request with this number is waiting" in str(office.both(asked))
    form = {"pseudonym": ANNA[0].pseudonym, "scan": seed("again"), "signed_on": "2026-09-03", "slip": ""}
    request = office.clerk.sign(OfStaff(name="paper", arguments=form | NO))
    assert [office.clerk.post(request).status for _ in range(2)] == [200, 409]


def test_a_revoked_clerks_forms_are_confirmed_by_nobody(office: OfficeStaff, school: School) -> None:
    asked = office.clerk.form(YES)
    school.take(school.agency.revoke())
    assert "revoked" in str(office.both(asked))


def test_the_system_key_writes_what_staff_signed_and_nothing_else(
    office: OfficeStaff, school: School
) -> None:
    """The record must fit the signed form, and two different keys must have signed in time."""
    portfolio = school.node.records.requests.portfolios.of(ANNA[0].pseudonym)
    held = portfolio_records(portfolio)
    form = {"pseudonym": ANNA[0].pseudonym, "scan": seed("form"), "signed_on": "2026-09-03", "slip": ""}
    first = office.clerk.sign(OfStaff(name="paper", arguments=form | YES))

    def confirmed(by: Person, request: bytes = first.id, **changes: Any) -> Any:
        return by.sign(OfStaff(name="confirm", arguments={"request": request}), **changes)

    def fault(second: Any, pseudonym: bytes = ANNA[0].pseudonym, **fields: str) -> str:
        act = paper_act(first, held, second)
        act = act._replace(fields=act.fields | fields)
        made: Record = record_of(
            act, pseudonym, portfolio, request=request_value(first, second), hour=HOUR, random=bytes
        )
        return request_fault(made, held)

    second = confirmed(office.deputy)
    assert fault(second) == "" and fault(None) == NEEDS_CONFIRMATION
    assert "does not match the request" in fault(second, BORIS[0].pseudonym)
    assert "does not match the request" in fault(second, recipient="south")
    assert "ask a colleague" in fault(confirmed(office.clerk))
    assert "a different request" in fault(confirmed(office.deputy, b"1" * 32))
    assert "within 7 days" in fault(confirmed(office.deputy, created_ms=NOW_MS + 8 * MS_PER_DAY))
    forged = replace(second, signature=SigningKey(seed("nobody")).sign(second.raw))
    assert "signature" in fault(forged)
    forged = replace(first, signature=forged.signature)
    act = paper_act(first, held, second)
    made = record_of(
        act, ANNA[0].pseudonym, portfolio, request=request_value(forged, second), hour=HOUR, random=bytes
    )
    assert "signature" in request_fault(made, held)


def test_one_request_makes_one_record(office: OfficeStaff, school: School) -> None:
    """A slip has no paper form by which a second record could be recognised."""
    arguments: dict[str, Any] = {**slip_of(seed("slip")[:16]), "holder": "guardian", "scope": "full"}
    asked = office.clerk.sign(OfStaff(name="slip", arguments=arguments))
    assert office.clerk.post(asked).status == 200
    second = office.deputy.sign(OfStaff(name="confirm", arguments={"request": asked.id}))
    assert office.deputy.post(second).status == 200
    portfolio = school.node.records.requests.portfolios.of(ANNA[0].pseudonym)
    held = portfolio_records(portfolio)
    made = record_of(
        paper_act(asked, held, second),
        ANNA[0].pseudonym,
        portfolio,
        request=request_value(asked, second),
        hour=HOUR,
        random=bytes,
    )
    assert "another record" in request_fault(made, held)


def test_odd_paper_requests_of_staff_are_refused_without_a_server_error(
    office: OfficeStaff, school: School
) -> None:
    form = {"pseudonym": ANNA[0].pseudonym, "scan": seed("form"), "signed_on": "2026-09-03", "slip": ""}
    late = office.clerk.sign(OfStaff(name="paper", arguments=form | ERASE), created_ms=2**62)
    odd = office.clerk.sign(OfStaff(name="paper", arguments={"scan": b"", "slip": []}))
    values: list[dict[str, Any]] = [request_value(late), request_value(odd), request_value(late, odd)]
    values += [request_value(late) | {"second": second} for second in ({}, [], "", request_value(late, late))]
    made = [odd_record("request", {"type": "erase"}, request=value) for value in values]
    for by in ("clerk", "system"):
        posted = [school.agency.entry([made], by=by, number=300 + at) for at, made in enumerate(made)]
        answers = school.submit(*posted)
        assert all(400 <= answer.status < 500 for answer in answers)
    system = RecordAuthor(key_role="system")
    fields = {"type": "erase", "received_on": "2026-09-04", "deadline": "2026-09-11"}
    whole = odd_record("request", fields, basis=Basis(act="152-fz"), request=values[0])
    portfolio = school.node.records.requests.portfolios.of(ANNA[0].pseudonym)
    assert [breach.rule.name for breach in judge(portfolio, whole, system, day=HOUR // 24)] == [
        "record.request"
    ]


def test_no_clerk_makes_a_child_of_age(office: OfficeStaff, school: School) -> None:
    """A slip for an adult pupil would end the parents' slips."""
    with pytest.raises(Exception, match="second member of staff"):
        school.print_slip("boris", "pupil", holder="pupil")


def test_nothing_erased_on_paper_is_recorded_anew(office: OfficeStaff, school: School) -> None:
    assert isinstance(office.both(office.clerk.form(ERASE)), dict)
    with pytest.raises(Exception, match="erased"):
        school.enter(mark("anna", "physics", number=5), number=5)


def test_a_record_of_the_wrong_child_is_hidden_at_once_and_destroyed_by_two(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """Otherwise a single clerk could destroy a colleague's record by calling the record misfiled."""
    wrong = mark("anna", "physics", number=5)
    school.enter(wrong, number=5)
    hidden = record(number=6, supersedes=wrong.hash, period=wrong.period, reason_code="misfiled")
    school.enter(hidden, number=6)
    assert not school.reads("clerk", wrong) and school.node.stores.bodies.state(wrong.hash) == "held"
    asked = {"request": hidden.hash}
    assert "ask a colleague" in str(office.clerk.ask("confirm", **asked))
    assert isinstance(office.elsewhere.ask("confirm", **asked), str)
    assert school.node.stores.bodies.state(wrong.hash) == "held"
    found = office.deputy.ask("waiting", number=hidden.hash.hex()[:8])
    assert found == {"misfiled": hidden.hash, "pseudonym": wrong.pseudonym, "kind": "subject_result"}
    assert office.deputy.ask("confirm", **asked) == {"record": hidden.hash}
    assert school.node.stores.bodies.state(wrong.hash) == "erased"


def test_a_grant_with_the_role_of_a_family_makes_no_member_of_staff(
    office: OfficeStaff, school: School
) -> None:
    """No command makes such a grant, but a registrar can sign it."""
    school.take(school.agency.grant("outsider", role="guardian"))
    outsider = Staff(school.agency, school.node, "outsider")
    asked = office.clerk.form(YES)
    assert isinstance(asked, dict)
    assert "clerk of the pupil's organisation" in str(outsider.ask("confirm", request=asked["waits"]))
    hidden = record(number=6, supersedes=ANNA[2].hash, period=ANNA[2].period, reason_code="misfiled")
    school.enter(hidden, number=6)
    assert "clerk of the pupil's organisation" in str(outsider.ask("confirm", request=hidden.hash))
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"


@pytest.mark.parametrize("is_clerk_too", [False, True])
def test_a_feed_is_never_the_second_member_of_staff(
    office: OfficeStaff, school: School, is_clerk_too: bool
) -> None:
    """The clerk who runs the feed can use its key, and would be two people."""
    school.take(school.agency.grant("journal", role="feed"))
    if is_clerk_too:
        school.take(school.agency.grant("journal"))
    feed = Staff(school.agency, school.node, "journal")
    asked = office.clerk.form(YES)
    assert isinstance(asked, dict)
    hidden = record(number=6, supersedes=ANNA[2].hash, period=ANNA[2].period, reason_code="misfiled")
    school.enter(hidden, number=6)
    answers = [
        feed.ask("confirm", request=asked["waits"]),
        feed.ask("confirm", request=hidden.hash),
        feed.ask("waiting", number=asked["waits"].hex()),
        feed.ask("family", pseudonym=ANNA[2].pseudonym),
        feed.form(YES),
    ]
    assert all("clerk of the pupil's organisation" in str(answer) for answer in answers), answers
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"


@pytest.mark.parametrize("is_opened", [True, False])
def test_nobody_gives_parents_a_slip_of_a_pupil_of_age(
    office: OfficeStaff, school: School, is_opened: bool
) -> None:
    """If the age was wrong, the staff must end the pupil's slip first."""
    anna = come_of_age(office)
    office.later(hours=1)
    with pytest.raises(Exception, match="the pupil has come of age"):
        school.print_slip("anna", "mother")
    if is_opened:
        assert anna.open() == {"opened": ""}
    for scope in ("full", "see_only"):
        asked = office.clerk.ask("slip", **slip_of(seed(scope)[:16]), holder="guardian", scope=scope)
        assert "the pupil has come of age" in str(asked)
    portfolio = school.node.records.requests.portfolios.of(portfolio_of("anna"))
    end_slip(school, next(filter(is_of_age, portfolio.live.values())))
    with pytest.raises(Exception, match="second member of staff"):
        school.print_slip("anna", "father")
    asked = office.clerk.ask("slip", **slip_of(seed("again")[:16]), holder="guardian", scope="full")
    assert isinstance(office.both(asked), dict)


def test_a_form_speaks_for_a_slip_that_is_never_opened(office: OfficeStaff, school: School) -> None:
    """A family without a phone has a slip too, because the school prints slips for the whole class."""
    unopened = school.print_slip("anna")
    assert isinstance(office.both(office.clerk.form(ERASE, slip=unopened.slip)), dict)
    for days in (1, 8):
        office.later(days)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "erased"


@pytest.mark.slow
@pytest.mark.parametrize("is_confirmed", [True, False], ids=["confirmed", "waiting"])
def test_a_form_stops_speaking_for_a_slip_when_it_is_opened(
    office: OfficeStaff, school: School, parent: Parent, is_confirmed: bool
) -> None:
    """The father has named the mother's slip on a form. She opens the slip within the hour, and is asked."""
    mother = school.print_slip("anna", "mother", by_two=True)
    assert isinstance(parent.ask("erase", **ERASE["arguments"]), dict)
    asked = office.clerk.form(ERASE, slip=mother.slip)
    if is_confirmed:
        assert isinstance(office.both(asked), dict)
    opened(mother)
    if not is_confirmed:
        assert "has been opened" in str(office.both(asked))
    for days in (1, 2, 8):
        office.later(days)
    assert not school.node.records.requests.stores.journal.waiting()
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"
    assert isinstance(mother.ask("erase", **ERASE["arguments"]), dict)
    office.later(16)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "erased"


def test_a_parent_who_cannot_use_an_opened_slip_has_it_ended_and_signs_a_form(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """The form may be a stranger's, so the holder of the slip has 30 days to protest."""
    end_slip(school, key_record(school, parent))
    assert "no such slip" in str(office.clerk.form(ERASE, slip=parent.slip))
    assert isinstance(office.both(office.clerk.form(ERASE)), dict)
    for days, state in ((29, "held"), (30, "erased")):
        office.later(days)
        assert school.node.stores.bodies.state(ANNA[2].hash) == state


def test_a_consent_on_paper_ends_with_the_slip_that_it_names(office: OfficeStaff, school: School) -> None:
    """The father opens his slip after he has signed the form, and a court bars him later."""
    father = school.print_slip("anna")
    assert isinstance(office.both(office.clerk.form(YES, slip=father.slip)), dict)
    opened(father)
    assert school.shows_marks()
    end_slip(school, key_record(school, father))
    assert not school.shows_marks()


def test_a_form_decides_nothing_for_a_slip_that_only_sees(office: OfficeStaff, school: School) -> None:
    child = school.print_slip("anna", holder="pupil", scope="see_only")
    assert "for viewing only" in str(office.clerk.form(ERASE, slip=child.slip))


def test_two_parents_sign_the_same_form_on_one_day(office: OfficeStaff, school: School) -> None:
    for name in ("mother", "father"):
        slip = school.print_slip("anna", name).slip
        assert isinstance(office.both(office.clerk.form(ERASE, name, slip=slip)), dict)
    for days in (1, 8):
        office.later(days)
    assert school.node.stores.bodies.state(ANNA[2].hash) == "erased"


def test_new_digits_do_not_save_a_barred_parent(office: OfficeStaff, school: School, parent: Parent) -> None:
    """The father changes his key between the clerk's look at the slips and the clerk's request."""
    [slip] = office.clerk.ask("family", pseudonym=ANNA[0].pseudonym)["slips"]
    opened(opened(parent))
    ending = {"pseudonym": ANNA[0].pseudonym, "slip": slip["slip"], "reason": "court"}
    assert isinstance(office.clerk.ask("end_slip", **ending), dict)
    for hour in range(1, 5):
        office.later(hours=hour)
        assert parent.ask("see") == {"ended": 1, "stolen": 0}
    assert not school.node.records.requests.stores.journal.waiting()


def test_no_parent_takes_the_key_of_a_slip_that_waits(office: OfficeStaff, parent: Parent) -> None:
    """Otherwise the father, who has seen the paper, could keep the mother from getting her slip."""
    drawn = seed("mother")[:16]
    asked = office.clerk.ask("slip", **slip_of(drawn), holder="guardian", scope="full")
    assert parent.open(slip_key(drawn)) == "node.unreadable"
    assert isinstance(office.both(asked), dict)


@pytest.mark.parametrize("state", ["waiting", "logged", "erased"])
@pytest.mark.parametrize("pupil", ["anna", "boris"])
def test_no_key_is_accepted_twice(
    office: OfficeStaff, school: School, parent: Parent, pupil: str, state: str
) -> None:
    """Neither a parent nor a clerk registers the key of digits that were changed, for any child."""
    other = opened(school.print_slip(pupil, "other", by_two=True))
    spent, old = parent.signer, key_record(school, parent)
    opened(parent)
    for hour in (1, 2, 3) if state != "waiting" else ():
        office.later(hours=hour)
    if state == "erased":
        school.node.stores.bodies.eraser.erase([old.hash])
        school.restart()
        office.clerk.node = school.node
    assert other.open(spent) == "node.unreadable"
    pseudonym = portfolio_of(pupil)
    slip = {
        "pseudonym": pseudonym,
        "key": spent.public_key,
        "slip_signature": spent.sign(SLIP_DOMAIN + pseudonym),
    }
    assert "before" in str(office.clerk.ask("slip", **slip, who=bytes(32), holder="guardian", scope="full"))


def test_no_clerk_chooses_the_id_of_a_slip(school: School) -> None:
    mother = school.print_slip("anna", "mother")
    with pytest.raises(Exception, match="id is derived from its key"):
        school.print_slip("anna", "clerk's", slip=mother.slip)


def test_no_two_slips_have_one_number(school: School) -> None:
    """The number has only 32 bits, and people tell slips apart by it."""
    keys = [slip_key(number.to_bytes(16)) for number in (25475, 71156)]
    fields = {"made_by": "agency", "holder": "guardian", "scope": "full"}
    slips = [
        record(KEY_KIND, number=number, printed=printed, key=printed.public_key.hex(), **fields)
        for number, printed in enumerate(keys)
    ]
    assert len({number_of(printed.public_key) for printed in keys}) == 1
    school.take(school.agency.entry(slips[:1], number=50))
    with pytest.raises(Exception, match="has the same number"):
        school.take(school.agency.entry(slips[1:], number=51))


@pytest.mark.slow
def test_an_erasure_that_waits_for_the_other_parent_ends_with_its_slip(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """Nothing was destroyed yet, even after the week in which the erasure could be withdrawn."""
    father = opened(school.print_slip("anna", "father", by_two=True))
    assert isinstance(father.ask("erase", kinds=["subject_result"], period=""), dict)
    office.later(10)
    assert school.node.records.requests.portfolios.of(ANNA[0].pseudonym).erased
    end_slip(school, key_record(school, father), office.clerk.now_ms)
    assert not school.node.records.requests.portfolios.of(ANNA[0].pseudonym).erased


def test_what_a_thief_entered_in_the_hour_of_the_revocation_is_void(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """The form enters the log after the place from which the key is suspected."""
    assert isinstance(office.both(office.clerk.form(YES)), dict) and school.shows_marks()
    school.take(school.agency.revoke("deputy", Place(1, school.node.own.sequencer.state.size)))
    assert not school.shows_marks()
    office.later(hours=1)
    assert not school.shows_marks()


def test_one_clerk_disowns_only_what_rests_on_a_stolen_key(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    no = parent.ask("restrict", scope="showing")
    assert isinstance(no, dict)
    school.take(school.agency.revoke("deputy", Place(1, 0)))
    said = office.clerk.ask("disown", pseudonym=ANNA[0].pseudonym, record=no["record"])
    assert "only the family can withdraw it" in str(said)
    assert no["record"] in school.node.records.requests.portfolios.of(ANNA[0].pseudonym).live


@pytest.mark.parametrize("wanted", [YES, ERASE], ids=["allow", "erase"])
def test_a_form_that_a_stolen_key_has_confirmed_is_entered_again(
    office: OfficeStaff, school: School, wanted: Mapping[str, Any]
) -> None:
    """All of it happens within an hour, so that both records wait for the node's entry."""
    assert isinstance(office.both(office.clerk.form(wanted, "the form")), dict)
    school.take(school.agency.revoke("deputy", Place(1, school.node.own.sequencer.state.size)))
    school.take(school.agency.grant("head", role="deputy_head"))
    office.deputy = Staff(school.agency, school.node, "head")
    assert isinstance(office.both(office.clerk.form(wanted, "the form")), dict)
    office.later(hours=1)
    assert school.node.records.enter_journal(NOW_MS + 2 * HOUR_MS).kept_back == 0
    assert office.clerk.ask("suspect_acts", pseudonym=ANNA[0].pseudonym) == {"acts": []}
    assert school.shows_marks() == (wanted is YES)
    assert isinstance(office.elsewhere.ask("suspect_acts", pseudonym=ANNA[0].pseudonym), str)


def test_what_a_thief_called_misfiled_is_destroyed_by_nobody(office: OfficeStaff, school: School) -> None:
    """The confirming colleague would be the only honest person of the two."""
    hidden = record(number=6, supersedes=ANNA[2].hash, period=ANNA[2].period, reason_code="misfiled")
    school.enter(hidden, number=6)
    school.take(school.agency.revoke("clerk", Place(1, 0)))
    assert "stolen key" in str(office.deputy.ask("confirm", request=hidden.hash))
    assert school.node.stores.bodies.state(ANNA[2].hash) == "held"


@pytest.mark.parametrize("elsewhere", [False, True])
def test_a_slip_ends_with_the_registrar_whose_grant_it_rests_on(
    office: OfficeStaff, school: School, *, elsewhere: bool
) -> None:
    """A valid grant of the printer for another school does not save the slip."""
    agency, node = school.agency, school.node
    if elsewhere:
        take(node, agency, agency.grant("accomplice", unit="school-2"))
    since = Place(1, node.own.sequencer.state.size)
    take(node, agency, agency.grant("accomplice"))
    printed = slip_key(seed("accomplice's")[:16])
    fields = {"key": printed.public_key.hex(), "made_by": "agency", "holder": "guardian", "scope": "full"}
    slip = record(KEY_KIND, printed=printed, **fields)
    take(node, agency, agency.entry([slip], by="accomplice", number=70))
    false_parent = Parent(agency, node, seed=seed("accomplice's")[:16])
    assert false_parent.open() == {"opened": ""}
    last = node.own.sequencer.state.authority.card
    void = {key("district registrar").public_key: since}
    new = {"registrar_keys": (key("another registrar").public_key,), "void_from": void}
    card = replace(last.card, number=last.card.number + 1, prev=last.hash, **new)
    take(node, agency, Submission(entry=agency.public([format_governance(card)], by="root")))
    assert false_parent.ask("see") == {"ended": 1, "stolen": 1}


def test_a_form_at_another_school_neither_blocks_nor_tells(office: OfficeStaff, school: School) -> None:
    """A court's paper about a child who was moved lies at both schools."""
    school.take(school.agency.entry(records_of("kim", school="school-2"), by="elsewhere"))
    assert isinstance(office.clerk.form(NO, "a court's"), dict)
    assert isinstance(office.elsewhere.form(NO, "a court's", pseudonym=portfolio_of("kim", "school-2")), dict)


def test_a_family_hears_of_no_other_school_where_its_clerk_works(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """Otherwise a parent would learn where to search for a child who was moved."""
    school.take(school.agency.grant("elsewhere"))
    written = mark("anna", "physics", number=7)
    school.enter(written, by="elsewhere", number=17)
    assert isinstance(office.elsewhere.check(*ANNA), list)
    seen = parent.see()
    assert [look["school"] for look in seen["looks"]] == ["school-1"]
    assert {shown["author"]["school"] for shown in seen["records"]} == {"school-1"}


def test_an_issuer_hears_neither_when_a_child_came_nor_when_it_left(
    office: OfficeStaff, school: School
) -> None:
    school.take(school.agency.grant("examiner", unit="exams", is_issuer=True))
    day = {"date": "2026-09-03", "from_org": "school-1", "exit_type": "transferred"}
    school.enter(record("transfer", **day), number=90)
    early = {"title": "vsosh", "level": "school", "result": "Gold", "date": "2024-05-01"}
    award = record("contest_award", issuer="exams", period="2023/2024", **early)
    school.enter(award, by="examiner", number=91)
    enrolled = school.agency.entry([record("enrolment", issuer="exams", number=9)], by="examiner", number=92)
    [answer] = school.submit(enrolled)
    assert answer.status == 403 and b"2026-09-03" not in answer.body


def test_nobody_finds_a_mark_by_posting_all_without_a_trace(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """Staff without the right to marks learn nothing, and a subject teacher only that there is a mark.

    The family sees the guesses of both teachers.
    """
    coach = {"role": "coach", "kinds": ("sport_award",)}
    others = {role: {"role": role} for role in ("guardian", "subject_teacher", "class_teacher")}
    found, looks = {}, []
    for name, scope in {"coach": coach, **others}.items():
        school.take(school.agency.grant(name, **scope))
        guesses = [mark("anna", number=at, value=value) for at, value in enumerate("345", start=20)]
        posted = [school.agency.entry([guess], by=name, number=at) for at, guess in enumerate(guesses, 400)]
        answers = school.submit(*posted)
        found[name] = [b"already recorded" in answer.body for answer in answers]
        looks.append(len(parent.see()["looks"]))
    assert found.pop("class_teacher") == [False, False, True]
    assert not any(map(any, found.values())) and looks == [0, 0, 1, 2]


def test_a_share_ends_on_the_day_on_which_its_slip_is_ended(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    father = school.print_slip("anna", "father", by_two=True)
    assert father.open() == {"opened": ""} and isinstance(father.ask("allow", **SHARED), dict)
    end_slip(school, key_record(school, father))
    assert [share["ended"] for share in parent.see()["shares"]] == ["2026-09-04"]


def test_who_left_a_school_hears_no_more_what_its_families_dispute(
    office: OfficeStaff, school: School, parent: Parent
) -> None:
    """The teacher works at another school now, with the same key."""
    agency, node, own = school.agency, school.node, mark("anna", "physics", number=5)
    opening = agency.scope_opening("teacher")
    mine, scope = key("district teacher").public_key, scope_commitment(opening)
    here = Grant(key=mine, scope=scope, valid_from=0, valid_until=HOUR // 24)
    granted = Submission(entry=agency.public([format_governance(here)]), scopes=(opening,))
    entry = agency.entry([own], by="teacher", number=5)
    take(node, agency, granted, agency.grant("teacher", unit="school-2"), entry)
    assert isinstance(parent.ask("dispute", record=own.hash, reason="wrong_fact"), dict)
    teacher = Staff(agency, node, "teacher")
    for told in ({own.hash}, set()):
        heard = teacher.run(ask_news([entry.entry.header.entry_id], [], teacher.asker()))
        assert heard.objected.keys() == told
        office.later(days=2)
        teacher.now_ms = office.clerk.now_ms


def test_who_may_not_read_marks_hears_nothing_of_them(school: School, parent: Parent) -> None:
    """Entry ids are public, so a coach could ask about all entries and learn the right marks."""
    agency, node, own = school.agency, school.node, mark("anna", "physics", number=5)
    entry = agency.entry([own], number=5)
    take(
        node, agency, agency.grant("coach", role="coach"), agency.grant("awards", kinds=("gto_badge",)), entry
    )
    assert isinstance(parent.ask("dispute", record=own.hash, reason="wrong_fact", right="4"), dict)

    def heard(name: str) -> PortfolioNews:
        person = Staff(agency, node, name)
        return person.run(ask_news([entry.entry.header.entry_id], [], person.asker()))

    assert heard("clerk").objected.keys() == {own.hash}
    assert not heard("coach").objected and not heard("awards").objected
    assert isinstance(parent.ask("erase", kinds=["subject_result"], period=""), dict)
    assert own.hash in heard("clerk").hidden
    assert not heard("coach").hidden and not heard("awards").hidden


def test_a_request_of_no_known_form_stops_no_reading(school: School) -> None:
    """An era can bring such a request from another branch."""
    school.take(school.agency.revoke("clerk", Place(1, 0)))
    strange = odd_record("request", {}, period=ANNA[0].period, request={"raw": b"", "signature": b""})
    assert school.node.contents.stolen_among([strange]) == frozenset()


def test_a_stolen_key_voids_what_it_signed_on_a_branch_that_the_log_lacks(school: School) -> None:
    """The thief's slip for an adult pupil would end the parents' slips."""
    slip = {"pseudonym": ANNA[0].pseudonym, "key": seed("a thief's"), "holder": "pupil", "scope": "full"}
    strange = odd_record(
        KEY_KIND,
        {
            "key": seed("a thief's").hex(),
            "holder": "pupil",
            "scope": "full",
            "made_by": "agency",
            "who": "0f" * 32,
        },
        period=ANNA[0].period,
        request=request_value(asked_by(key("district clerk"), "slip", slip)),
    )
    tags = seed("a pseudonym")[:8], seed("an identity")[:8]
    body = StoredBody(strange.hash, 0, strange.owner_part, strange.shown_part, *tags, is_new=True)
    entry = StoredEntry(entry_id=seed("rejected"), place=Place(1, 900), records=[body])
    with school.node.records.requests.stores.database.transaction():
        school.node.stores.bodies.put([entry], {})
    school.take(school.agency.revoke("clerk", Place(1, 0)))
    assert school.node.contents.stolen_among([strange]) == {strange.hash}
