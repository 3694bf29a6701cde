"""Signed requests of staff: checks, readings, and refusals that tell a stranger nothing."""

import time
from dataclasses import replace
from pathlib import Path

import pytest

from ledger import codec, crypto
from ledger.errors import LedgerError, Malformed, VerificationError
from ledger.records.record import Record
from ledger.records.requests import DOMAIN
from pledger.client.http_client import HttpClient
from pledger.protocol.entries import SUBMISSION_BYTES_MAX
from pledger.protocol.messages import PROBLEM, ProblemDocument, Response, parse_problem
from pledger.protocol.signed_request import (
    AGE_MS_MAX,
    CHECK,
    READ,
    REQUESTS_PATH,
    Read,
    ask_check,
    ask_newest,
    ask_news,
    ask_read,
    check_of,
    format_request,
)
from tests.support.agencies import Nodes, found_agencies, mark, records_of
from tests.support.memory_ledger import HOUR, portfolio_of, record, seed
from tests.support.operator_commands import accept
from tests.support.procedures import send
from tests.support.raw_requests import ask_staff
from tests.support.school import ANNA
from tests.support.staff_requests import NOW_MS, LocalAgency, Person, dump
from tests.support.whole_requests import answer_request, parse_request


@pytest.fixture
def local(local: LocalAgency) -> LocalAgency:
    """Return an agency with four staff keys and a pupil."""
    agency = local.agency
    local.take(agency.grant("clerk"), agency.grant("stranger", unit="school-9"))
    local.take(agency.grant("coach", role="coach"), agency.grant("awards", kinds=("contest_award",)))
    local.take(agency.enrol("anna"))
    return local


def rows_but_nonces(local: LocalAgency) -> list[str]:
    return [row for row in local.content() if 'INSERT INTO "nonce"' not in row]


def try_to_read(person: Person, record_hash: bytes) -> Response:
    return person.post(person.sign(READ.request(Read(record_hash))))


def test_each_key_is_told_its_own_newest_entry(local: LocalAgency) -> None:
    """A clerk with two computers learns at the second computer what the first has signed."""
    signed = local.agency.entry([mark("anna", "physics")], number=1)
    local.take(signed)
    person = local.person()
    assert person.run(ask_newest(person.asker())) == (signed.entry.header.entry_id, HOUR)
    coach = local.person("coach")
    assert coach.run(ask_newest(coach.asker())) is None


def test_each_school_is_told_what_was_destroyed_of_its_own_entries(local: LocalAgency) -> None:
    """A school's computers have copies of the records; another school learns nothing."""
    own, other = local.agency.enrol("boris"), local.agency.entry([mark("anna", "physics")], number=1)
    local.take(own, other, local.agency.grant("elsewhere", unit="school-2"))
    assert own.private is not None
    gone = own.private.records[2].hash
    local.node.stores.bodies.eraser.erase([gone])
    asked = [submission.entry.header.entry_id for submission in (own, other)] + [seed("no entry")]
    for name, known in (("clerk", {gone}), ("coach", {gone}), ("elsewhere", set[bytes]())):
        person = local.person(name)
        assert person.run(ask_news(asked, [], person.asker()))[:4] == (known, {}, set(), set())


# check


def test_a_check_gives_each_record_a_verdict_with_its_rule(local: LocalAgency) -> None:
    again = records_of("anna", 1)
    asked = [
        mark("anna", "physics"),
        again[2],
        mark("anna", number=2, value="2"),
        mark("nobody"),
        mark("anna", "chemistry", value="17"),
    ]
    verdicts = local.person().check(*asked)
    assert isinstance(verdicts, list)
    existing = ANNA[2].hash
    assert [(verdict.word, verdict.rule, verdict.existing) for verdict in verdicts] == [
        ("new", None, None),
        ("recorded", "record.identity", existing),
        ("conflict", "record.identity", existing),
        ("refused", "record.notice", None),
        ("refused", "record.fields", None),
    ]
    assert verdicts[4].text and "value" in verdicts[4].text


def test_a_check_agrees_with_a_submission(local: LocalAgency) -> None:
    for asked in (
        mark("anna", "physics"),
        mark("anna", number=1),
        mark("anna", number=2, value="2"),
        mark("x"),
    ):
        verdicts = local.person().check(asked)
        assert isinstance(verdicts, list)
        [response] = local.submit(local.agency.entry([asked]))
        if verdicts[0].word == "new":
            assert response.status == 200
        else:
            assert parse_problem(response).code == verdicts[0].rule


@pytest.mark.parametrize("reason", ["decision_changed", "misfiled"])
def test_a_check_says_that_the_very_fact_was_taken_back(local: LocalAgency, reason: str) -> None:
    """A list that is imported again must not bring a withdrawn fact back unnoticed."""
    withdrawal = record(supersedes=ANNA[2].hash, number=9, period=ANNA[2].period, reason_code=reason)
    local.enter(withdrawal)
    if reason == "misfiled":
        local.node.stores.bodies.eraser.erase([ANNA[2].hash], is_misfiled=True)
    for again in (mark("anna", number=1), mark("anna", number=2, value="2")):
        asked = local.person().check(again, mark("anna", "physics"))
        assert isinstance(asked, list)
        assert [(verdict.word, verdict.text) for verdict in asked] == [("withdrawn", reason), ("new", None)]
        assert (asked[0].signer is None) == (reason == "misfiled")
    local.take(local.agency.entry([again], number=1))  # told otherwise, it is taken
    assert [verdict.word for verdict in local.person().check(again)] == ["recorded"]  # type: ignore[union-attr]


def test_a_check_judges_a_whole_list_as_one_entry(local: LocalAgency) -> None:
    """A notice and an enrolment further down in the list hold for the marks above."""
    notice, enrolment, math = records_of("boris")
    verdicts = local.person().check(math, enrolment, notice, mark("boris", number=5, value="2"))
    assert isinstance(verdicts, list)
    assert sorted(verdict.word for verdict in verdicts) == ["conflict", "new", "new", "new"]
    [conflict] = [verdict for verdict in verdicts if verdict.word == "conflict"]
    assert conflict.existing is None, "a record of the question stands nowhere: no command can correct it"


def test_a_check_writes_nothing(local: LocalAgency) -> None:
    before, size = rows_but_nonces(local), local.node.own.sequencer.state.size
    for _ in range(3):
        verdicts = local.person().check(*records_of("boris"))
        assert isinstance(verdicts, list) and {verdict.word for verdict in verdicts} == {"new"}
    assert rows_but_nonces(local) == before
    assert local.node.own.sequencer.state.size == size
    local.take(local.agency.enrol("boris"))


@pytest.mark.slow
def test_a_check_of_the_full_4096_records_and_more_is_answered(local: LocalAgency) -> None:
    pupils = ("anna", "vera", "gleb")
    local.take(*map(local.agency.enrol, pupils[1:]))
    asked = [mark(pupils[number % 3], f"s{number}", number=number) for number in range(4100)]
    verdicts = local.person().check(*asked)
    assert isinstance(verdicts, list)
    assert [verdict.word for verdict in verdicts] == ["new"] * 4100


@pytest.mark.parametrize("changes", [{}, {"value": "2"}, {"subject_title": "physics"}])
def test_a_clerk_elsewhere_hears_the_same_of_a_known_child_and_of_an_unknown(
    local: LocalAgency, changes: dict[str, str]
) -> None:
    """A child may have been moved for safety, so no refusal may name the child's school."""
    heard = list[object]()
    for child in ("anna", "nobody"):
        asked = mark(child, number=7, **changes)
        [verdict] = local.person("stranger").check(asked)  # type: ignore[misc]
        assert (verdict.word, verdict.rule) == ("refused", "record.scope")
        entry = local.agency.entry([asked], by="stranger", number=70)
        [answer] = local.submit(entry)
        [violation] = parse_problem(answer).violations
        heard.append((verdict, replace(violation, record=None)))
    assert heard[0] == heard[1] and "school-1" not in str(heard)


def test_families_see_who_learned_that_a_fact_stands(local: LocalAgency) -> None:
    """The journal has a row for each child, asker and hour, but no row for the record's own author."""
    journal = local.node.records.requests.stores.journal
    local.take(local.agency.grant("colleague"))
    again = mark("anna", number=1)
    local.person().check(again)
    assert journal.waiting() == []
    for _ in range(2):
        local.person("colleague").check(again, records_of("anna", 1)[1], mark("anna", "physics"))
    [row] = journal.waiting()
    assert row.record.fields["outcome"] == "confirmed" and row.record.pseudonym == ANNA[0].pseudonym
    assert row.record.fields["kinds"] == ["enrolment", "subject_result"]


# read


def _forbidden(local: LocalAgency) -> dict[str, Response]:
    """Return the answers to all readings that must be refused, by reason."""
    taken_back = record(
        "subject_result", pseudonym="anna", number=8, period="2024/2025",
        supersedes=ANNA[2].hash, reason_code="entered_in_error",
    )  # fmt: skip
    answers = {
        "unknown": try_to_read(local.person(), seed("nothing")),
        "another unit": try_to_read(local.person("stranger"), ANNA[2].hash),
        "a role that reads no marks": try_to_read(local.person("coach"), ANNA[2].hash),
        "a scope without the kind": try_to_read(local.person("awards"), ANNA[2].hash),
    }
    local.enter(taken_back, number=9)
    answers["withdrawn"] = try_to_read(local.person(), ANNA[2].hash)
    local.node.stores.bodies.eraser.erase([ANNA[1].hash])
    answers["erased"] = try_to_read(local.person(), ANNA[1].hash)
    return answers


def test_unknown_and_forbidden_look_the_same_byte_for_byte(local: LocalAgency) -> None:
    """A refusal must not tell whether a record exists."""
    answers = _forbidden(local)
    first = answers["unknown"]
    assert (first.status, first.content_type, parse_problem(first).code) == (403, PROBLEM, "node.unreadable")
    assert all(answer == first for answer in answers.values()), answers


def test_a_record_of_padding_or_a_leaf_hash_is_unknown(local: LocalAgency) -> None:
    for unknown in (local.agency.enrol("anna").private.hashes[-1], local.node.own.sequencer.state.head):  # type: ignore
        if unknown not in {record.hash for record in ANNA}:
            answer = local.person().read(unknown)
            assert isinstance(answer, ProblemDocument) and answer.code == "node.unreadable"


# who may ask


@pytest.mark.slow
def test_the_same_request_twice_is_answered_once(local: LocalAgency) -> None:
    """A replay learns nothing and leaves no second access record, also after a restart."""
    request = local.person().sign(READ.request(Read(ANNA[2].hash)))
    assert local.person().post(request).status == 200
    before = rows_but_nonces(local)
    again = local.person().post(request)
    assert (again.status, parse_problem(again).code) == (409, "node.nonce")
    assert rows_but_nonces(local) == before
    local.restart()
    assert parse_problem(local.person().post(request)).code == "node.nonce"


def test_a_nonce_stays_spent_for_as_long_as_its_request_is_fresh(local: LocalAgency) -> None:
    """A replay is refused minutes later too, and after the clock was set back."""
    request = local.person().sign(CHECK.request(check_of((mark("anna", "music"),))), created_ms=NOW_MS)
    for minutes in (0, 5, 10, 5, -5):
        person = Person(local.agency, local.node, "clerk", NOW_MS + minutes * 60_000)
        assert (person.post(request).status == 200) == (minutes == 0)
        other = person.sign(CHECK.request(check_of((mark("anna", "physics"),))), created_ms=person.now_ms)
        assert person.post(other).status == 200


def test_two_people_may_draw_the_same_nonce(local: LocalAgency) -> None:
    """Nonces count for each key, so nobody can spend a colleague's nonce."""
    nonce = seed("nonce")[:16]
    for name in ("clerk", "coach"):
        person = local.person(name)
        assert (
            person.post(person.sign(CHECK.request(check_of((mark("anna", "art"),))), nonce=nonce)).status
            == 200
        )


@pytest.mark.parametrize("off_ms", [AGE_MS_MAX + 1, -AGE_MS_MAX - 1])
def test_a_stale_request_is_refused_with_the_nodes_time(local: LocalAgency, off_ms: int) -> None:
    """The refusal does not spend the nonce."""
    person = local.person()
    request = person.sign(READ.request(Read(ANNA[2].hash)))
    person.now_ms = NOW_MS + max(off_ms, 0)
    if off_ms < 0:
        request = person.sign(READ.request(Read(ANNA[2].hash)), created_ms=NOW_MS - off_ms)
    before = dump(local.agency.log_path)
    problem = parse_problem(person.post(request))
    assert (problem.status, problem.code, problem.now_ms) == (403, "node.stale", person.now_ms)
    assert dump(local.agency.log_path) == before


@pytest.mark.parametrize("changes", [{"ledger_id": seed("other ledger")}, {"agency": "sport"}])
def test_a_request_to_another_ledger_or_agency_is_refused(
    local: LocalAgency, changes: dict[str, object]
) -> None:
    before = dump(local.agency.log_path)
    answer = local.person().post(local.person().sign(READ.request(Read(ANNA[2].hash)), **changes))
    assert (answer.status, parse_problem(answer).code) == (422, "node.unverified")
    assert dump(local.agency.log_path) == before


@pytest.mark.parametrize(
    ("name", "code"),
    [("nobody", "author.unknown"), ("registrar", "author.key_role"), ("system", "author.key_role")],
)
def test_a_key_without_a_staff_grant_is_refused_and_writes_nothing(
    local: LocalAgency, name: str, code: str
) -> None:
    before = dump(local.agency.log_path)
    person = local.person(name)
    for action in (
        READ.request(Read(ANNA[2].hash)),
        READ.request(Read(seed("x"))),
        CHECK.request(check_of((mark("anna", "art"),))),
    ):
        answer = person.post(person.sign(action))
        assert (answer.status, parse_problem(answer).code) == (403, code)
    assert dump(local.agency.log_path) == before


def test_a_revoked_key_reads_no_more(local: LocalAgency) -> None:
    local.take(local.agency.revoke())
    answer = local.person().read(ANNA[2].hash)
    assert isinstance(answer, ProblemDocument) and answer.code == "author.revoked"


def test_a_request_signed_by_another_key_than_it_names_is_refused(local: LocalAgency) -> None:
    honest = local.person().sign(READ.request(Read(ANNA[2].hash)))
    forged = replace(honest, signature=local.person("coach").signer.sign(DOMAIN + honest.raw))
    assert parse_problem(local.person().post(forged)).code == "node.unverified"


def test_an_answer_is_opened_by_the_asker_only(local: LocalAgency) -> None:
    person = local.person()
    answer = person.post(person.sign(READ.request(Read(ANNA[2].hash))))
    assert b"math" not in answer.body and ANNA[2].shown_part not in answer.body
    with pytest.raises(VerificationError):
        crypto.open_sealed(
            crypto.SealPurpose.ANSWER, crypto.sealing_seed_of(local.person("coach").signer), answer.body
        )
    assert ANNA[2].shown_part in crypto.open_sealed(
        crypto.SealPurpose.ANSWER, crypto.sealing_seed_of(person.signer), answer.body
    )


def test_a_request_shows_nothing_to_whoever_carries_it(local: LocalAgency) -> None:
    procedure = ask_check([mark("anna", "physics")], local.person().asker())
    body = next(procedure).body
    for secret in (b"physics", local.person().signer.public_key, portfolio_of("anna"), b"check"):
        assert secret not in body


def test_an_answer_forged_by_somebody_in_between_is_not_believed(local: LocalAgency) -> None:
    """Anybody can seal to a staff key, but only the node knows the request's id."""
    person = local.person()
    for forged in ({"verdicts": [["recorded", None, None, None]]}, {"parts": [b"", b""]}):
        plain = codec.encode([1, seed("a guess"), forged, b""])
        body = crypto.seal(crypto.SealPurpose.ANSWER, crypto.sealing_key_of(person.signer.public_key), plain)
        procedure = ask_check([mark("anna", "physics")], person.asker())
        next(procedure)
        with pytest.raises(VerificationError, match="another request"):
            procedure.send(Response(status=200, body=body))


def test_an_honest_answer_with_another_record_is_not_believed(local: LocalAgency) -> None:
    person = local.person()
    procedure = ask_read(ANNA[2].hash, person.asker())
    request = next(procedure)
    opened = crypto.open_sealed(crypto.SealPurpose.REQUEST, seed("district sealing"), request.body)
    plain = codec.encode(
        [1, parse_request(opened).id, {"parts": [ANNA[1].owner_part, ANNA[1].shown_part]}, b""]
    )
    body = crypto.seal(crypto.SealPurpose.ANSWER, crypto.sealing_key_of(person.signer.public_key), plain)
    with pytest.raises(VerificationError, match="a different record"):
        procedure.send(Response(status=200, body=body))


def test_garbage_is_a_client_error_and_writes_nothing(local: LocalAgency) -> None:
    person, before = local.person(), dump(local.agency.log_path)
    data = format_request(person.sign(READ.request(Read(ANNA[2].hash))))
    answers = [person.post(data[:length]) for length in range(0, len(data), 7)]
    answers += [answer_request(local.node.records, body, NOW_MS) for body in (b"", data, bytes(100))]
    elsewhere = crypto.seal(crypto.SealPurpose.REQUEST, crypto.sealing_public_key(seed("another")), data)
    answers.append(answer_request(local.node.records, elsewhere, NOW_MS))
    assert {answer.status for answer in answers} <= {400, 422}
    assert dump(local.agency.log_path) == before
    assert person.read(ANNA[2].hash) == ANNA[2]


def test_a_node_whose_clock_stands_behind_its_log_answers_nothing(local: LocalAgency) -> None:
    local.take(local.agency.enrol("boris"), hour=HOUR + 5)
    answer = try_to_read(local.person(), ANNA[2].hash)
    assert answer.status == 503


@pytest.mark.parametrize("action", ["portfolio", "certificate", "confirm", "resent"])
def test_arguments_of_another_form_are_refused_before_anything_is_written(
    local: LocalAgency, action: str
) -> None:
    person, before = local.person(), local.content()
    refusal = person.run(ask_staff(action, {"unknown": 1}, person.asker()))
    assert isinstance(refusal, ProblemDocument) and refusal.code == "node.malformed"
    assert local.content() == before


def test_a_malformed_answer_is_told_as_that(local: LocalAgency) -> None:
    """A node of another version causes `Malformed`, and no traceback."""
    person = local.person()
    for plain in (b"\x01", codec.encode([2, bytes(32), {}]), codec.encode("hello")):
        procedure = ask_read(ANNA[2].hash, person.asker())
        next(procedure)
        body = crypto.seal(crypto.SealPurpose.ANSWER, crypto.sealing_key_of(person.signer.public_key), plain)
        with pytest.raises(LedgerError) as caught:
            procedure.send(Response(status=200, body=body))
        assert isinstance(caught.value, Malformed)


@pytest.mark.slow
def test_over_http_check_read_and_refusals_are_the_same(tmp_path: Path, nodes: Nodes) -> None:
    agency = found_agencies(tmp_path)["district"]
    nodes.serve(agency)
    person = Person(agency, None)  # type: ignore[arg-type]
    asker = replace(person.asker(), now_ms=time.time_ns() // 1_000_000)
    accept(agency, agency.grant(), agency.enrol("anna"))
    with HttpClient(agency.url) as client:
        [verdict] = client.run(ask_check([mark("anna", number=1)], asker))
        assert (verdict.word, verdict.existing) == ("recorded", ANNA[2].hash)
        assert client.run(ask_read(ANNA[2].hash, asker)) == ANNA[2]
        assert client.run(send("GET", REQUESTS_PATH, b"")).status == 405
        for size, status in ((1, 422), (SUBMISSION_BYTES_MAX + 1, 413)):
            assert client.run(send("POST", REQUESTS_PATH, bytes(size))).status == status
        assert isinstance(client.run(ask_read(ANNA[1].hash, asker)), Record)
